#!/usr/bin/env python3
"""Rehearses docs/backup.md#site-loss with two clusters on loopback, and prints the loss window and the time to recover.

Kills the first cluster under load one interval after its last backup has ended, which is the worst moment.
Then restores the second, and moves what was stranded. With --latency, it measures how backups delay sends.
"""

import argparse
import contextlib
import tempfile
import time
from pathlib import Path

import latency
from sites import Site, until
from traffic import QUEUES, Ledger, running

BACKUPS = 3


def drill(old: Site, new: Site, cli: Path, interval: float, rate: float) -> None:
    old.start()
    ledgers = [Ledger(queue) for queue in QUEUES]
    for ledger in ledgers:
        ledger.create_queue(old)

    with running(work for ledger in ledgers for work in ledger.load(old, rate / len(ledgers))):
        began = time.monotonic()
        for _ in range(BACKUPS):
            time.sleep(max(0, began + interval - time.monotonic()))
            began, ended = old.back_up()
        time.sleep(interval)
        old.kill()
        killed = time.monotonic()
    acknowledged = sum(ledger.count() for ledger in ledgers)
    backed_up = sum(len(ledger.unprocessed(began)) for ledger in ledgers)
    assert all(ledger.unprocessed(began) for ledger in ledgers), "the consumers left nothing to restore"

    restore_began = time.monotonic()
    new.restore(old.backups)
    until("the new site takes sends", lambda: all(ledger.send(new) for ledger in ledgers))
    serving = time.monotonic()
    new.grow()
    replicated = time.monotonic()
    for ledger in ledgers:
        ledger.drain(new)
        assert not ledger.unprocessed(began), f"the backup lacks messages of {ledger.queue}"
        assert ledger.unprocessed(), f"no message of {ledger.queue} was stranded"
    stranded = [sent for ledger in ledgers for sent in ledger.unprocessed()]
    repeated = sum(ledger.duplicates() for ledger in ledgers)

    old.start()
    for ledger in ledgers:
        new.move_from(old, ledger.queue, cli)
        ledger.drain(new)
        assert not ledger.unprocessed(), f"{ledger.queue} has lost {len(ledger.unprocessed())} messages"

    print(f"{acknowledged} messages acknowledged, a backup every {interval:g} s; the last took {ended - began:.1f} s")
    print(f"window: the last {killed - min(stranded):.1f} s, with {len(stranded)} messages")
    print(
        f"time to recover: {serving - restore_began:.1f} s to a send, {replicated - restore_began:.1f} s to all replicas"
    )
    print(f"after the restore: all {backed_up} waiting messages of the backup processed, {repeated} duplicates")
    print(f"after the move: all messages processed, {sum(ledger.duplicates() for ledger in ledgers)} duplicates")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("broker", type=Path, help="the program cmq-broker")
    parser.add_argument("cmq", type=Path, help="the program cmq")
    parser.add_argument("--brokers", type=int, choices=(1, 3), default=3, help="at each site (3)")
    parser.add_argument("--interval", type=float, default=10, help="seconds between backups (10)")
    parser.add_argument("--rate", type=float, default=200, help="sends a second (200)")
    parser.add_argument("--latency", action="store_true", help="measure sends with and without backups")
    parser.add_argument("--delayed", type=int, default=1_000_000, help="the backlog for --latency (1000000)")
    flags = parser.parse_args()
    if min(flags.interval, flags.rate, flags.delayed) <= 0:
        parser.error("--interval, --rate and --delayed must be above 0")
    with contextlib.ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        old, new = (Site(stack, work / name, flags.broker.resolve(), flags.brokers) for name in ("old", "new"))
        if flags.latency:
            latency.compare(old, flags.interval, flags.rate, flags.delayed)
        else:
            drill(old, new, flags.cmq.resolve(), flags.interval, flags.rate)


if __name__ == "__main__":
    main()
