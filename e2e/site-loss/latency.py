"""The latency of sends with and without backups: first with no backlog, then beside many delayed messages."""

import functools
import math
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from sites import Site
from traffic import body, consume, running, schedule

ROUNDS = 3
SENDERS = 8
# Bodies would only lengthen the copy. It is the number of delayed messages that lengthens the capture of a shard.
DELAYED = {
    "MessageBody": "." * 100,
    "MessageAttributes": {"cmq.delaySeconds": {"DataType": "Number", "StringValue": "86400"}},
}
Span = tuple[float, float]


def compare(site: Site, interval: float, rate: float, delayed: int) -> None:
    site.start()
    for queue in ("orders", "later"):
        site.sqs_with_retries("CreateQueue", QueueName=queue)
    print("| Delayed messages | Sends | Count | p50, ms | p99, ms | Longest, ms |\n|--:|---|--:|--:|--:|--:|")
    measure(site, interval, rate)
    fill(site, delayed)
    measure(site, interval, rate)


def fill(site: Site, count: int) -> None:
    def send(size: int) -> None:
        entries = [{"Id": str(at), **DELAYED} for at in range(size)]
        response = site.sqs_with_retries("SendMessageBatch", QueueUrl="later", Entries=entries)
        assert not response.get("Failed"), response

    with ThreadPoolExecutor(SENDERS) as pool:
        list(pool.map(send, (min(10, count - first) for first in range(0, count, 10))))


def measure(site: Site, interval: float, rate: float) -> None:
    """Intervals without and with a backup alternate. A send counts from when it was due, and includes its retries."""
    sends: list[Span] = []

    def producer(offset: float, stop: threading.Event) -> None:
        for due in schedule(stop, rate / SENDERS, offset):
            site.sqs_with_retries("SendMessage", QueueUrl="orders", MessageBody=body(0))
            sends.append((due, time.monotonic()))

    def consumer(stop: threading.Event) -> None:
        while not stop.is_set():
            consume(site, "orders")

    without, with_backup, backups = [], [], []
    with running([consumer, *(functools.partial(producer, at / rate) for at in range(SENDERS))]):
        for _ in range(ROUNDS):
            time.sleep(interval)
            began, ended = site.back_up()
            time.sleep(max(0, began + interval - ended))
            without.append((began - interval, began))
            with_backup.append((began, time.monotonic()))
            backups.append((began, ended))

    backlog, longest = site.backlog("later"), max(ended - began for began, ended in backups)
    for label, spans in [
        ("without backups", without),
        (f"with a backup every {interval:g} s", with_backup),
        (f"during a backup, of up to {longest:.2f} s", backups),
    ]:
        times = sorted(done - due for due, done in sends if any(start <= due < end for start, end in spans))
        cells = [f"{times[math.ceil(len(times) * rank) - 1] * 1000:.1f}" if times else "–" for rank in (0.5, 0.99, 1)]
        print(f"| {backlog:,} | {label} | {len(times):,} | {' | '.join(cells)} |", flush=True)
