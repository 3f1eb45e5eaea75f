#!/usr/bin/env python3
"""migrate.py OLD NEW: kills a real broker of format 1 with rows in journals and tables, and migrates its volume."""

import hashlib
import subprocess
import sys
import tempfile
from pathlib import Path

import scenario
from process import Broker, until

MANIFESTS = Path(__file__).parents[2] / "examples/quickstart.yaml"


def digests(data_dir):
    files = [data_dir / "durable", *filter(Path.is_file, (data_dir / "db").rglob("*"))]
    return {file.relative_to(data_dir): hashlib.sha256(file.read_bytes()).digest() for file in files}


def write_old_volume(broker, old):
    broker.start(old)
    scenario.fill_backlogs(broker)
    broker.cmq("CreateQueue", queueName="large", **scenario.HIDDEN)
    for number in range(500):
        broker.send("large", [f"{number:06}" * 10_000])
    until("bodies are in tables", lambda: list(broker.data_dir.glob("db/keyspaces/1/tables/*")))
    scenario.fill_states(broker)
    broker.kill()


def main(old, new, data_dir):
    # The programs have different defaults for this field, so the new one would modify the queues after the migration.
    manifests = data_dir.with_name("queues.yaml")
    manifests.write_text(MANIFESTS.read_text().replace("\nspec:\n", "\nspec:\n  maxDelayed: 20000\n"))
    flags = ["--shards=3", f"--memory={64 << 20}", f"--manifests={manifests}"]
    with Broker(data_dir, *flags) as broker, Broker(data_dir / "format-1", *flags) as kept:
        write_old_volume(broker, old)
        before = digests(data_dir)
        command = [new, "migrate", "--data-dir", data_dir, "--old-program", old]

        with subprocess.Popen(command) as interrupted:
            until("the new volume is begun", lambda: (data_dir / "migrating/new").exists() or interrupted.poll() == 0)
            interrupted.kill()
        subprocess.run(command, check=True)
        assert digests(kept.data_dir) == before, "the old data was changed"

        kept.start(old)
        broker.flags.append(f"--cluster-id={kept.admin('GET', '/broker')['clusterId']}")
        broker.start(new)
        expected, found = scenario.describe(kept), scenario.describe(broker)
        assert found.keys() == expected.keys()
        scenario.assert_contains(found, expected)

        delivered = 0
        for each in (kept, broker):
            scenario.rewind(each, "history")
        for queue in expected.keys() - {"ordered.fifo"}:
            bodies = sorted(broker.drain(queue))
            assert bodies == sorted(kept.drain(queue)), f"{queue} delivers other messages"
            delivered += len(bodies)
        assert delivered > 2 * scenario.BACKLOG + 500
        print(f"both programs show the same {len(expected)} queues, and deliver the same {delivered} messages")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work:
        main(*sys.argv[1:], Path(work, "data"))
