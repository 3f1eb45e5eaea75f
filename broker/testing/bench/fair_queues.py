#!/usr/bin/env python3
"""Measures how long a quiet customer waits beside another one on a standard queue. It starts the broker programs itself.

broker/testing/bench/fair_queues.py slow-jobs PROGRAM...                   # 30 s for each
broker/testing/bench/fair_queues.py backlog PROGRAM docs/fair-queues.svg
"""

import argparse
import contextlib
import http.client
import json
import random
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[3] / "e2e"))
from broker_process import BrokerProcess  # type: ignore[import-not-found]

NOISY_MESSAGES = 100_000
CONSUMERS = 20
WORK_S = 0.05  # of a consumer, for up to 10 messages
QUIET_EVERY_S = 0.1
SENDERS = 8
FIRST = 200  # quiet messages before which the others are counted

WORKERS = 50
RUN_S = 30
SLOW_JOBS = 500  # more than the workers can finish
SLOW_JOB_S = (3, 9)
QUIET_JOBS_PER_S = 20
QUIET_JOB_S = 0.1

type Waits = list[tuple[float, float]]
"""For each message, when it was sent and how long it waited, in seconds."""


class Queue:
    """A new queue, called on one connection for each thread."""

    def __init__(self, address: str, has_groups: bool) -> None:
        self.address, self.has_groups, self.local = address, has_groups, threading.local()
        self.name = f"fair-{time.time_ns()}"
        self.call("CreateQueue")

    def call(self, action: str, **parameters: object) -> Any:
        if not hasattr(self.local, "connection"):
            self.local.connection = http.client.HTTPConnection(self.address)
        parameters["QueueName" if action == "CreateQueue" else "QueueUrl"] = self.name
        headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"}
        self.local.connection.request("POST", "/", json.dumps(parameters), headers)
        answer = self.local.connection.getresponse()
        text = answer.read()
        assert answer.status == 200, text
        return json.loads(text or "{}")

    def send(self, customer: str, count: int = 1) -> None:
        group = {"MessageGroupId": customer} if self.has_groups else {}
        body = f"{customer} {time.monotonic()}"
        entries = [{"Id": str(at), "MessageBody": body, **group} for at in range(count)]
        assert len(self.call("SendMessageBatch", Entries=entries)["Successful"]) == count

    def receive(self, most: int, wait_s: int = 0) -> tuple[list[tuple[str, float]], list[str]]:
        """Customers of the messages, and for how long each has waited; the receipt handles."""
        messages = self.call("ReceiveMessage", MaxNumberOfMessages=most, WaitTimeSeconds=wait_s).get("Messages", [])
        bodies = [message["Body"].split() for message in messages]
        seen = [(customer, time.monotonic() - float(sent)) for customer, sent in bodies]
        return seen, [message["ReceiptHandle"] for message in messages]

    def delete(self, handles: list[str]) -> None:
        entries = [{"Id": str(at), "ReceiptHandle": handle} for at, handle in enumerate(handles)]
        assert not entries or self.call("DeleteMessageBatch", Entries=entries)["Successful"]


@contextlib.contextmanager
def broker_of(program: Path) -> Iterator[str]:
    """Yields the client address of a new broker."""
    with tempfile.TemporaryDirectory() as folder, BrokerProcess(Path(folder, "data"), "--push-loopback-only") as broker:
        broker.start(program)
        yield broker.address("client")


def in_parallel(*tasks: Callable[[], None]) -> None:
    with ThreadPoolExecutor(len(tasks)) as threads:
        for result in [threads.submit(task) for task in tasks]:
            result.result()


def beside_slow_jobs(queue: Queue) -> dict[str, list[float]]:
    """For each customer, the waits of the jobs that started."""
    for _ in range(SLOW_JOBS // 10):
        queue.send("slow", 10)
    waits: dict[str, list[float]] = {"slow": [], "quiet": []}
    begin, lengths, is_over = time.monotonic(), random.Random(1), threading.Event()

    def work() -> None:
        while not is_over.is_set():
            seen, handles = queue.receive(1, wait_s=1)
            for customer, waited in seen:
                waits[customer].append(waited)
                is_over.wait(lengths.uniform(*SLOW_JOB_S) if customer == "slow" else QUIET_JOB_S)
            queue.delete(handles)

    def send() -> None:
        try:
            for number in range(1, RUN_S * QUIET_JOBS_PER_S + 1):
                queue.send("quiet")
                time.sleep(max(0, begin + number / QUIET_JOBS_PER_S - time.monotonic()))
        finally:
            is_over.set()

    in_parallel(send, *[work] * WORKERS)
    return waits


def slow_jobs(programs: list[Path]) -> None:
    print(
        f"{WORKERS} workers for {RUN_S} s. The slow customer has {SLOW_JOBS} jobs of {SLOW_JOB_S[0]} to {SLOW_JOB_S[1]} s "
        f"waiting, and the quiet one sends {QUIET_JOBS_PER_S} a second of {QUIET_JOB_S} s. Waits are those of the jobs that started.\n"
    )
    print("| program | customer | jobs started | median wait, s | p99, s | longest, s |\n|---|---|---|---|---|---|")
    sent = {"slow": SLOW_JOBS, "quiet": RUN_S * QUIET_JOBS_PER_S}
    for program in programs:
        with broker_of(program) as address:
            for customer, waits in beside_slow_jobs(Queue(address, has_groups=True)).items():
                p99 = statistics.quantiles(waits, n=100, method="inclusive")[-1]
                figures = " | ".join(f"{wait:.2f}" for wait in (statistics.median(waits), p99, max(waits)))
                print(f"| {program} | {customer} | {len(waits)} of {sent[customer]} | {figures} |", flush=True)


def load(queue: Queue) -> None:
    def send() -> None:
        for _ in range(NOISY_MESSAGES // SENDERS // 10):
            queue.send("noisy", 10)

    in_parallel(*[send] * SENDERS)


def others_before(queue: Queue) -> int:
    """How many others are received before a quiet message, at most, by a consumer that takes one at a time."""
    most = 0
    for _ in range(FIRST):
        queue.send("quiet")
        customer, others = None, -1
        while customer != "quiet":
            [(customer, _)], handles = queue.receive(1)
            queue.delete(handles)
            others += 1
        most = max(most, others)
    return most


def waiting_times(queue: Queue) -> Waits:
    """Those of the quiet messages, until the backlog is gone."""
    times: Waits = []
    begin, is_over = time.monotonic(), threading.Event()

    def consume() -> None:
        while not is_over.is_set():
            seen, handles = queue.receive(10)
            now = time.monotonic() - begin
            times.extend((now - waited, waited) for customer, waited in seen if customer == "quiet")
            if not handles:
                is_over.set()
            time.sleep(WORK_S)
            queue.delete(handles)

    def send() -> None:
        while not is_over.is_set():
            queue.send("quiet")
            time.sleep(QUIET_EVERY_S)

    in_parallel(send, *[consume] * CONSUMERS)
    return sorted(times)


def plot(series: dict[str, Waits]) -> str:
    """An SVG with a line for each name."""
    width, height, left, top = 800, 260, 50, 40
    longest = max(at for times in series.values() for at, _ in times)
    highest = max(waited for times in series.values() for _, waited in times)

    def x(at: float) -> float:
        return left + at / longest * (width - left - 20)

    def y(waited: float) -> float:
        return height - 40 - waited / highest * (height - 40 - top)

    size = f'viewBox="0 0 {width} {height}"'
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">']
    out.append(f'<rect width="{width}" height="{height}" fill="#fff"/>')
    title = "Seconds until a message of the quiet customer is received"
    out.append(f'<text x="{left}" y="20" font-weight="bold">{title}</text>')
    for tick in range(0, int(highest) + 1, 5):
        out.append(f'<line x1="{left}" x2="{width - 20}" y1="{y(tick):.1f}" y2="{y(tick):.1f}" stroke="#ddd"/>')
        out.append(f'<text x="{left - 8}" y="{y(tick) + 4:.1f}" text-anchor="end" fill="#555">{tick}</text>')
    for tick in range(0, int(longest) + 1, 5):
        out.append(f'<text x="{x(tick):.1f}" y="{height - 22}" text-anchor="middle" fill="#555">{tick}</text>')
    below = "sent so many seconds after the start"
    out.append(f'<text x="{width - 20}" y="{height - 6}" text-anchor="end" fill="#555">{below}</text>')
    for at, ((name, times), color) in enumerate(zip(series.items(), ("#d55e00", "#0072b2"), strict=True)):
        points = " ".join(f"{x(sent):.1f},{y(waited):.1f}" for sent, waited in times)
        out.append(f'<polyline fill="none" stroke="{color}" stroke-width="2" points="{points}"/>')
        out.append(f'<text x="{width - 20}" y="{top + 20 + 18 * at}" text-anchor="end" fill="{color}">{name}</text>')
    return "\n".join([*out, "</svg>\n"])


def backlog(address: str, file: Path) -> None:
    series = {}
    for name, has_groups in {"without group ids": False, "with a group id for each customer": True}.items():
        queue = Queue(address, has_groups)
        load(queue)
        if has_groups:
            print(f"{name}: at most {others_before(queue)} others before a quiet message, in {FIRST} times")
        series[name] = waiting_times(queue)
        waited = sorted(waited for _, waited in series[name])
        median, longest = waited[len(waited) // 2], waited[-1]
        print(f"{name}: {len(waited)} quiet messages waited {median:.3f} s (median), {longest:.3f} s at most")
        queue.call("DeleteQueue")
    file.write_text(plot(series))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    scenarios = parser.add_subparsers(dest="scenario", required=True)
    slow = scenarios.add_parser("slow-jobs", help="print the waits beside a customer whose jobs are slow")
    slow.add_argument("programs", type=Path, nargs="+")
    deep = scenarios.add_parser("backlog", help="plot the waits beside a backlog, with and without group ids")
    deep.add_argument("program", type=Path)
    deep.add_argument("svg", type=Path)
    arguments = parser.parse_args()
    if arguments.scenario == "slow-jobs":
        slow_jobs(arguments.programs)
    else:
        with broker_of(arguments.program) as address:
            backlog(address, arguments.svg)


if __name__ == "__main__":
    main()
