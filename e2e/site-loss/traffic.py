"""Producers and consumers, and a ledger that follows them from one site to the other."""

import collections
import contextlib
import math
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor

from sites import Site

QUEUES = ("orders", "orders.fifo")
GROUPS = 8
BODY_BYTES = 1024
DRAIN_SECONDS = 300
# Runs until the event is set.
Client = Callable[[threading.Event], None]


@contextlib.contextmanager
def running(clients: Iterable[Client]) -> Iterator[None]:
    """Runs each client on a thread during the block, and raises their errors after it."""
    stop, each = threading.Event(), list(clients)
    with ThreadPoolExecutor(len(each)) as pool:
        results = [pool.submit(client, stop) for client in each]
        try:
            yield
        finally:
            stop.set()
    for result in results:
        result.result()


def schedule(stop: threading.Event, rate: float, offset: float = 0) -> Iterator[float]:
    """Yields the times at which calls are due. A slow call does not move the later ones."""
    due = time.monotonic() + offset
    while not stop.wait(max(0, due - time.monotonic())):
        yield due
        due += 1 / rate


def body(number: int) -> str:
    return f"{number:015} " * (BODY_BYTES // 16)


def consume(site: Site, queue: str) -> list[str]:
    """Receives a batch, tries to delete it, and returns its bodies."""
    response = site.sqs("ReceiveMessage", QueueUrl=queue, MaxNumberOfMessages=10, WaitTimeSeconds=1)
    if messages := (response or {}).get("Messages", []):
        entries = [{"Id": str(at), "ReceiptHandle": message["ReceiptHandle"]} for at, message in enumerate(messages)]
        site.sqs("DeleteMessageBatch", QueueUrl=queue, Entries=entries)
    return [message["Body"] for message in messages]


class Ledger:
    """When each message of a queue was acknowledged, and how often it was processed."""

    def __init__(self, queue: str) -> None:
        self.queue = queue
        self._is_fifo = queue.endswith(".fifo")
        self._sends = 0
        self._acknowledged: dict[int, float] = {}
        self._processed: collections.Counter[int] = collections.Counter()

    def create_queue(self, site: Site) -> None:
        fifo = {"FifoQueue": "true", "ContentBasedDeduplication": "true"} if self._is_fifo else {}
        site.sqs_with_retries("CreateQueue", QueueName=self.queue, Attributes={"VisibilityTimeout": "5", **fifo})

    def load(self, site: Site, rate: float) -> list[Client]:
        """A producer, and a consumer at a third of its pace, so that some messages survive only in the backup."""

        def producer(stop: threading.Event) -> None:
            for _ in schedule(stop, rate):
                self.send(site)

        def consumer(stop: threading.Event) -> None:
            while not stop.wait(0.01):
                if len(self._processed) < self.count() / 3:
                    self._process(site)

        return [producer, consumer]

    def send(self, site: Site) -> bool:
        """Returns whether the message was acknowledged."""
        self._sends = number = self._sends + 1
        group = {"MessageGroupId": str(number % GROUPS)} if self._is_fifo else {}
        if site.sqs("SendMessage", QueueUrl=self.queue, MessageBody=body(number), **group):
            self._acknowledged[number] = time.monotonic()
        return number in self._acknowledged

    def drain(self, site: Site) -> None:
        """Processes all messages, and checks that the acknowledged ones of each FIFO group first arrive in order."""
        numbers: list[int] = []
        deadline = time.monotonic() + DRAIN_SECONDS
        while (batch := self._process(site)) or site.backlog(self.queue):
            assert time.monotonic() < deadline, f"{self.queue} does not become empty"
            numbers += batch
        arrivals = [number for number in dict.fromkeys(numbers) if number in self._acknowledged]
        for group in range(GROUPS if self._is_fifo else 0):
            in_group = [number for number in arrivals if number % GROUPS == group]
            assert in_group == sorted(in_group), f"group {group} is out of order: {in_group}"

    def count(self) -> int:
        return len(self._acknowledged)

    def unprocessed(self, before: float = math.inf) -> list[float]:
        """When the messages were acknowledged that no consumer has had."""
        return [at for number, at in self._acknowledged.items() if at < before and number not in self._processed]

    def duplicates(self) -> int:
        return self._processed.total() - len(self._processed)

    def _process(self, site: Site) -> list[int]:
        bodies = consume(site, self.queue)
        numbers = [int(text.split()[0]) for text in bodies]
        assert bodies == [body(number) for number in numbers if number <= self._sends], "damaged or never sent"
        self._processed.update(numbers)
        return numbers
