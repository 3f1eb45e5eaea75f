#!/usr/bin/env python3
"""Has the broker of the last release write the archive that broker/tests/releases opens.

    make_fixture.py ~/.cache/cmq/71479160/cmq-broker broker/tests/releases/0.5.0.tar.gz

The archive has the volume `killed`, and in `expected.json` what that release itself finds in it. It also has a `backup`,
and `backup.age` with its key in `backup.key`. The script that wrote an older archive is in the commit that added it.

So that no message and no entry of the trash ever expires, the broker runs with a manual clock. This needs botocore.
"""

import argparse
import json
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import floors
import names
import parked
import scenario
import schedules
import teams
import topics
import trash
import undos
from process import Broker

# A key pair of age that protects nothing but these archives.
PUBLIC_KEY = "age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7"
PRIVATE_KEY = "AGE-SECRET-KEY-1DAHXC7FQVEHHYGR5DPJJQCMVW4EHGETJYP6X2UM5WVAZQCMDWYHQ4WESH3"


def forget_messages(expected: topics.Json, queues: tuple[str, ...]) -> None:
    """A later release may resume a fan-out or an undo at once. The tests receive these messages instead."""
    for queue in queues:
        for field in ("messages", "counts", "shards"):
            del expected["queues"][queue][field]


def fill(broker: Broker, program: str) -> topics.Json:
    """Ends with a kill. Returns what the tests cannot ask the broker."""
    broker.start(program)
    floors.fill_dead_letters(broker)
    floors.fill_redriven(broker)
    schedules.fill(broker)
    redriven_ms = floors.restart_retention(broker)
    trash.fill_entries(broker)
    undos.fill_long(broker)
    scenario.fill_backlogs(broker)
    broker.stop()
    with teams.with_keys(broker, program):
        teams.fill_created(broker)
    # Each start begins a segment of the log, and from nine segments on the oldest moves to the tables.
    for _ in range(9):
        broker.start(program)
        broker.stop()
    broker.start(program)
    scenario.fill_states(broker)
    topics.fill_outboxes(broker)
    topics.fill_fan_out(broker)
    parked.fill_standard(broker)
    parked.declare_fifo(broker)
    teams.fill_retained(broker)
    followed = undos.fill_followed(broker)
    # Existing queues keep their names, so those that `scenario.fill_sqs` declares are made before the naming changes.
    for queue in ("paused", "backoff"):
        scenario.declare(broker, queue)
    broker.stop()
    broker.flags.append(names.FLAG)
    broker.start(program)
    names.fill(broker)
    # A checkpoint follows a second after a change. What comes after it is only in the log.
    time.sleep(2)
    parked.fill_fifo(broker)
    trash.fill_returned(broker)
    handle = scenario.fill_sqs(broker)
    undos.begin_long(broker)
    broker.kill()
    return {"receiptHandle": handle, "followedHandle": followed, "redrivenMs": redriven_ms}


def write_backups(broker: Broker, program: str, out: Path) -> None:
    backup = [program, "backup", f"--from=http://{broker.address('admin')}"]
    subprocess.run([*backup, f"--to={out / 'backup'}"], check=True)
    subprocess.run([*backup, f"--to={out / 'backup.age'}", f"--encrypt-to={PUBLIC_KEY}"], check=True)
    (out / "backup.key").write_text(f"{PRIVATE_KEY}\n")


def describe(broker: Broker) -> topics.Json:
    expected = topics.describe(broker) | {
        "clusterId": broker.admin("GET", "/broker")["clusterId"],
        "queues": scenario.describe(broker),
        "parked": parked.describe(broker),
        "schedules": broker.admin("GET", "/schedules")["queues"],
        "trash": trash.describe(broker),
    }
    forget_messages(expected, (*topics.FIFO_TARGETS, undos.LONG))
    return expected


def write(program: str, work: Path, out: Path) -> None:
    with Broker(work / "data", "--shards=2", "--clock=manual") as broker:
        noted = fill(broker, program)
        assert list(broker.data_dir.glob("db/trees/keyspaces/[1-9]/tables/*")), "no rows are in tables"
        inspect = [program, "inspect", "--data-dir", broker.data_dir, "--output=json"]
        groups = json.loads(subprocess.check_output(inspect))["groups"]
        assert all(group["entriesBehindCheckpoint"] >= 4 for group in groups), "too little log to replay: run it again"
        shutil.copytree(broker.data_dir, out / "killed")

        # With so few syncs, the undo outlasts the backups. So it is under way in them, and was in the killed volume.
        broker.flags.append("--disk-iops=10")
        broker.start(program)
        write_backups(broker, program, out)
        undos.assert_under_way(broker)
        undos.assert_long_ends(broker)
        topics.assert_half_done(broker)
        (out / "expected.json").write_text(json.dumps(describe(broker) | noted))


def pack(out, archive):
    for path in list(out.rglob("*")):
        if path.name == "ballast":
            path.unlink()
        elif path.is_file() and path.stat().st_size:
            subprocess.run(["fallocate", "--dig-holes", path], check=True)
    subprocess.run(["tar", "--sparse", "--sort=name", "--numeric-owner", "-czf", archive, "-C", out, "."], check=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("archive")
    flags = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        out = Path(work, "out")
        write(flags.program, Path(work), out)
        pack(out, flags.archive)


if __name__ == "__main__":
    main()
