"""Runs the load program of e2e/clients/python, which keeps a ledger of every message."""

import json
import subprocess
import sys
import threading
from pathlib import Path

from process import until

LOAD = Path(__file__).parents[1] / "clients/python/load.py"


class Ledger:
    def __init__(self, endpoint, queue, *flags, runner=()):
        command = [*runner, sys.executable, LOAD, endpoint, queue, "--rate=20", "--senders=2", *flags]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.queue, self.report = queue, {"sent": 0}
        self.reader = threading.Thread(target=self.follow, daemon=True)
        self.reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def follow(self):
        for line in self.process.stdout:
            self.report = json.loads(line)


def wait_for_traffic(ledgers):
    goals = [(ledger, ledger.report["sent"] + 30) for ledger in ledgers]
    until("sends succeed", lambda: all(ledger.report["sent"] >= goal for ledger, goal in goals))


def verify(ledgers):
    """Drains the queues. Fails if a message was lost, corrupted, or delivered after its delete."""
    for ledger in ledgers:
        ledger.process.stdin.close()
    for ledger in ledgers:
        ledger.reader.join()
        assert ledger.process.wait() == 0, ledger.report
        print(f"{ledger.queue}: {ledger.report['sent']} sent, {ledger.report['lost']} lost")


def expect_no_failed_call(ledgers):
    """After `verify`."""
    errors = {ledger.queue: ledger.report["errors"] for ledger in ledgers if ledger.report["errors"]}
    assert not errors, errors
