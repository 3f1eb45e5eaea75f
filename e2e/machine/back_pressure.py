#!/usr/bin/env python3
"""Keeps a real volume full for minutes, and proves that its tables are still merged.

    sudo .venv/bin/python e2e/machine/back_pressure.py [--broker target/release/cmq-broker] [--minutes 5]

Producers send whenever they may, and two queues are consumed at different speeds, so that most tables have to be rewritten.
A broker that puts merges off here never has room for them again: its runs pile up until it ends. At last all that was
acknowledged must come. Needs root, a loop device and 3 GB of disk.
"""

import argparse
import os
import re
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from broker import Broker
from full_disk import BODY_BYTES, MIB, Ledger, Volume, consume, fill, say

IMAGE_BYTES = 3000 * MIB
# Messages a second that are consumed, by queue.
RATES = {"orders": 320, "mails": 112}
# The broker lets eight wait. A merge that lacks room for a moment adds a few.
RUNS_MAX = 24


def runs(broker):
    page = urllib.request.urlopen(f"http://{broker.address('admin')}/metrics").read().decode()
    return int(re.search(r'^cmq_storage_table_runs{tree="log"} (\d+)', page, re.MULTILINE)[1])


def produce(broker, ledgers, until):
    while time.monotonic() < until:
        fill(broker, **ledgers)
        time.sleep(0.2)


def keep_full(broker, volume, ledgers, seconds):
    client, until = broker.client(), time.monotonic() + seconds
    most_runs, least_free = 0, volume.free()
    with ThreadPoolExecutor() as pool:
        producer = pool.submit(produce, broker, ledgers, until)
        try:
            while (began := time.monotonic()) < until:
                for queue, rate in RATES.items():
                    consume(client, ledgers[queue], rate, queue=queue)
                most_runs, least_free = max(most_runs, runs(broker)), min(least_free, volume.free())
                assert most_runs <= RUNS_MAX, f"{most_runs} runs wait to be merged:\n{broker.log_tail()}"
                time.sleep(max(0, began + 1 - time.monotonic()))
        except BaseException:
            # That ends the producer.
            broker.kill()
            raise
        producer.result()
    say(f"at most {most_runs} runs waited, and at least {least_free // MIB} MiB were free")


def main():
    flags = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    flags.add_argument("--broker", default="target/release/cmq-broker")
    flags.add_argument("--minutes", type=int, default=5)
    options = flags.parse_args()
    ledgers = {queue: Ledger() for queue in RATES}
    with tempfile.TemporaryDirectory(prefix="cmq-back-pressure-") as root:
        volume = Volume(root, IMAGE_BYTES)
        broker = Broker(os.path.abspath(options.broker), os.path.join(volume.path, "data"), {"CMQ_SHARDS": "16"})
        try:
            client = broker.wait_ready().client()
            for queue in ledgers:
                client.must("CreateQueue", queueName=queue)
            fill(broker, **ledgers)
            keep_full(broker, volume, ledgers, 60 * options.minutes)
            client = broker.client()
            for queue, ledger in ledgers.items():
                consume(client, ledger, len(ledger.sent), wait=1, queue=queue)
                assert not ledger.open(), f"{len(ledger.open())} messages of {queue} do not come"
        finally:
            broker.kill()
            volume.close()
    say(f"PASS: all {sum(len(ledger.sent) for ledger in ledgers.values()) * BODY_BYTES // MIB} MiB came")


if __name__ == "__main__":
    main()
