#!/usr/bin/env python3
"""unfinished.py OLD NEW: three brokers under load roll from 0.5.0 to NEW, though the upgrade to 0.5.0 is not finished.

OLD keeps the engine version of a backup that it restores, so the cluster begins with the backup of 0.4.0.
"""

import contextlib
import re
import struct
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import names
import xxhash
from ledger import Ledger, verify, wait_for_traffic
from process import Broker, until

ARCHIVE = Path(__file__).parents[2] / "broker/tests/releases/0.4.0.tar.gz"
MAGIC = b"cmq-backup\n"
BLOCK_HEAD = struct.Struct(">IQ")


def with_system_clock(backup: bytes) -> bytes:
    """The archive was made with the manual clock, under which no lease would end. The first block ends with its flag and its time."""
    length, _ = BLOCK_HEAD.unpack_from(backup, len(MAGIC))
    start = len(MAGIC) + BLOCK_HEAD.size
    block = re.sub(rb"\x01[\x80-\xff]+[\x00-\x7f]\Z", b"\0\0", backup[start : start + length])
    return MAGIC + BLOCK_HEAD.pack(len(block), xxhash.xxh3_64_intdigest(block)) + block + backup[start + length :]


def found_cluster(brokers: list[Broker], old: str, work: Path) -> None:
    first = brokers[0]
    with tarfile.open(ARCHIVE) as archive:
        archive.extract("./backup", work, filter="data")
    (work / "backup").write_bytes(with_system_clock((work / "backup").read_bytes()))
    subprocess.run([old, "restore", "--from", work / "backup", "--data-dir", first.data_dir], check=True)
    for broker in brokers:
        broker.spawn(old)
    first.wait_ready()
    members = [
        {"slot": slot, "volume": volume_of(broker), "address": broker.address("peer")}
        for slot, broker in enumerate(brokers, 1)
    ]
    first.admin("PUT", "/members", {"members": members})

    def all_vote() -> bool:
        cluster = first.admin("GET", "/members")
        return bool(cluster["settled"]) and sum(member["votes"] > 0 for member in cluster["members"]) == len(brokers)

    until("the cluster has grown", lambda: all(broker.is_ready() for broker in brokers) and all_vote())


def volume_of(broker: Broker) -> str:
    """An empty broker tells it before it is ready."""
    broker.wait_ready(lambda: broker.request("admin", "GET", "/api/v1/members")[0] == 200)
    return str(broker.admin("GET", "/members")["volume"])


def catalogue_leader_last(brokers: list[Broker]) -> list[Broker]:
    """So the first new program must get version 5 from an old leader."""
    leads = {member["address"]: member["leadsCatalogue"] for member in brokers[0].admin("GET", "/members")["members"]}
    return sorted(brokers, key=lambda broker: leads[broker.address("peer")])


def main(old: str, new: str, stack: contextlib.ExitStack) -> None:
    work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    flags = ("--join", "--push-paused", "--push-loopback-only", names.FLAG)
    brokers = [stack.enter_context(Broker(work / f"broker-{number}", *flags)) for number in range(3)]
    found_cluster(brokers, old, work)
    volumes = [volume_of(broker) for broker in brokers]

    ledgers = []
    for broker, queue, flag in zip(brokers, ("load-0", "load-1", "load-held"), ("--lease=5", "--lease=5", "--hold")):
        broker.cmq("CreateQueue", queueName=queue, visibilityTimeout=5)
        ledgers.append(stack.enter_context(Ledger(f"http://{broker.address('client')}", queue, flag)))
    wait_for_traffic(ledgers)
    assert [broker.engine_version() for broker in brokers] == [4] * len(brokers)

    for broker in catalogue_leader_last(brokers):
        broker.stop()
        broker.start(new)
        assert broker.engine_version() == 5, "a ready broker has finished the earlier upgrade, and not its own"
        wait_for_traffic(ledgers)

    brokers[0].stop()
    brokers[0].start(old)
    wait_for_traffic(ledgers)
    verify(ledgers)
    # A broker that cannot read its data, or diverges, would hide it by fetching a copy under a new volume id.
    assert [volume_of(broker) for broker in brokers] == volumes
    print("the rollout has finished the earlier upgrade, and can still be rolled back")


if __name__ == "__main__":
    with contextlib.ExitStack() as resources:
        main(sys.argv[1], sys.argv[2], resources)
