#!/usr/bin/env python3
"""Has the broker of a release write the archive that broker/tests/releases opens.

    make_fixture.py target/releases/825601a4/cmq-broker broker/tests/releases/0.4.0.tar.gz
    make_fixture.py target/releases/ee530fa4/cmq-broker broker/tests/releases/0.3.0.tar.gz
    make_fixture.py target/releases/8560191c/cmq-broker broker/tests/releases/0.2.0.tar.gz
    make_fixture.py target/releases/1c0bbb34/cmq-broker broker/tests/releases/0.1.0.tar.gz
    make_fixture.py target/releases/4e862080/cmq-broker broker/tests/releases/format-1.tar.gz --format-1

The archive has the volume `killed`, and in `expected.json` what that release itself finds in it. It also has a `backup`
or, for format 1, the volume `stopped`. From 0.3.0 on, it has `backup.age` too, with its key in `backup.key`.

So that no message and no entry of the trash ever expires, the broker runs with a manual clock. The one of format 1 has
none, and runs in the next century by libfaketime.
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
import topics
import trash
from process import Broker

# A key pair of age that protects nothing but these archives.
PUBLIC_KEY = "age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7"
PRIVATE_KEY = "AGE-SECRET-KEY-1DAHXC7FQVEHHYGR5DPJJQCMVW4EHGETJYP6X2UM5WVAZQCMDWYHQ4WESH3"
# For so long the trash holds delayed messages and those in flight. The other checks advance the clock by less.
HIDDEN_S = 3600


def expectation(broker):
    return {"clusterId": broker.admin("GET", "/broker")["clusterId"], "queues": scenario.describe(broker)}


def forget_messages(expected: topics.Json, queues: tuple[str, ...]) -> None:
    """A later release may resume a fan-out or an undo at once. The tests receive these messages instead."""
    for queue in queues:
        for field in ("messages", "counts", "shards"):
            del expected["queues"][queue][field]


def switch_naming(broker: Broker, program: str) -> None:
    """Existing queues keep their names, so those that `scenario.fill_sqs` declares are made first."""
    for queue in ("paused", "backoff"):
        scenario.declare(broker, queue)
    broker.stop()
    broker.flags.append(names.FLAG)
    broker.start(program)


def write_encrypted_backup(broker: Broker, program: str, out: Path) -> None:
    flags = [f"--from=http://{broker.address('admin')}", f"--to={out / 'backup.age'}", f"--encrypt-to={PUBLIC_KEY}"]
    subprocess.run([program, "backup", *flags], check=True)
    (out / "backup.key").write_text(f"{PRIVATE_KEY}\n")


def write_current(program, work, out):
    with Broker(work / "data", "--shards=2", "--clock=manual") as broker:
        broker.start(program)
        engine = broker.engine_version()
        if engine >= 4:
            floors.fill_dead_letters(broker)
            floors.fill_redriven(broker)
        if engine >= 3:
            schedules.fill(broker)
        if engine >= 4:
            redriven_ms = floors.restart_retention(broker)
            trash.fill_entries(broker, HIDDEN_S)
        scenario.fill_backlogs(broker)
        # Each start begins a segment of the log, and from nine segments on the oldest moves to the tables.
        for _ in range(10):
            broker.stop()
            broker.start(program)
        scenario.fill_states(broker)
        if engine >= 2:
            topics.fill_outboxes(broker)
            topics.fill_fan_out(broker)
        if engine >= 3:
            parked.fill_standard(broker)
            parked.declare_fifo(broker)
            switch_naming(broker, program)
            names.fill(broker)
        # A checkpoint follows a second after a change. What comes after it is only in the log.
        time.sleep(2)
        if engine >= 3:
            parked.fill_fifo(broker)
        if engine >= 4:
            trash.begin_undos(broker, HIDDEN_S)
        handle = scenario.fill_sqs(broker)
        broker.kill()
        assert list(broker.data_dir.glob("db/trees/keyspaces/[1-9]/tables/*")), "no rows are in tables"
        inspect = [program, "inspect", "--data-dir", broker.data_dir, "--output=json"]
        groups = json.loads(subprocess.check_output(inspect))["groups"]
        assert all(group["entriesBehindCheckpoint"] >= 4 for group in groups), "too little log to replay: run it again"
        shutil.copytree(broker.data_dir, out / "killed")
        broker.start(program)
        status, backup = broker.request("admin", "POST", "/api/v1/backup")
        assert status == 200
        (out / "backup").write_bytes(backup)
        expected = expectation(broker) | {"receiptHandle": handle}
        if engine >= 3:
            write_encrypted_backup(broker, program, out)
            expected |= {"parked": parked.describe(broker), "schedules": broker.admin("GET", "/schedules")["queues"]}
        if engine >= 2:
            topics.assert_half_done(broker)
            expected |= topics.describe(broker)
            forget_messages(expected, topics.FIFO_TARGETS)
        if engine >= 4:
            trash.assert_half_done(broker)
            expected |= {"trash": trash.describe(broker), "redrivenMs": redriven_ms}
            forget_messages(expected, trash.RETURNING)
        return expected


def write_format_1(program, work, out):
    (library,) = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    future = {"LD_PRELOAD": str(library), "FAKETIME": "+100y", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
    with Broker(work / "data", "--shards=2") as broker:
        broker.start(program, **future)
        scenario.fill_backlogs(broker)
        scenario.fill_states(broker)
        broker.kill()
        shutil.copytree(broker.data_dir, out / "killed")
        broker.start(program, **future)
        expected = expectation(broker)
        broker.stop()
        shutil.copytree(broker.data_dir, out / "stopped")
        return expected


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
    parser.add_argument("--format-1", action="store_true")
    flags = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        out = Path(work, "out")
        expected = (write_format_1 if flags.format_1 else write_current)(flags.program, Path(work), out)
        (out / "expected.json").write_text(json.dumps(expected))
        pack(out, flags.archive)


if __name__ == "__main__":
    main()
