#!/usr/bin/env python3
"""Fills a real small volume under a real broker, and proves that nothing acknowledged is lost.

    sudo .venv/bin/python e2e/machine/full_disk.py [--broker target/release/cmq-broker]

Makes an ext4 file system of about the smallest size in a file, mounts it by a loop device, and then: fills it until sends
are refused, receives and deletes meanwhile, kills the broker in that state, lets a foreign file eat the reserve until the
system has no room at all, opens the full volume again, drains it, and sends again. On a larger volume it purges one of two
queues, whose space must come back although there is no room to copy the other. It drains volumes that a foreign file has
nearly filled: while the broker runs, after starts with only the room of the ballast, and after one without it. It lets a sync
fail in a thin volume whose pool is full. Needs root and a loop device; exits with 3 when this machine has none.
Takes a few minutes.
"""

import argparse
import contextlib
import http.client
import itertools
import os
import subprocess
import sys
import tempfile
import threading
import time

from broker import Broker, until

MIB = 1 << 20
IMAGE_BYTES = 950 * MIB
LARGE_IMAGE_BYTES = 1600 * MIB
SMALL_IMAGE_BYTES = 700 * MIB
# It has a log of the full size.
USUAL_IMAGE_BYTES = 2000 * MIB
BODY_BYTES = 60_000
BATCH = 10
SENDERS = 4
VISIBILITY_S = 15
REFUSED = 6000
NOT_POSSIBLE = 3


class Ledger:
    """What was acknowledged."""

    def __init__(self):
        self.lock = threading.Lock()
        self.sent = set()
        self.in_doubt = set()
        self.deleted = set()
        self.delete_in_doubt = set()
        self.next = 0

    def number(self):
        with self.lock:
            self.next += 1
            return self.next

    def open(self):
        return self.sent - self.deleted


def body(number):
    # Nothing in it has to be escaped: Python would then take most of the time for that.
    return f"{number:012}-" + chr(97 + number % 26) * (BODY_BYTES - 13)


def number_of(text):
    number = int(text[:12])
    assert text == body(number), f"message {number} came back changed"
    return number


class Volume:
    """A file system in a file."""

    def __init__(self, root, size, is_thin=False):
        self.image, self.path = os.path.join(root, f"{size}.img"), os.path.join(root, f"volume-{size}")
        os.mkdir(self.path)
        with open(self.image, "wb") as image:
            image.truncate(size)
        # A journal that cannot be written would make all of it read-only.
        run("mkfs.ext4", "-q", "-m", "0", *(["-O", "^has_journal"] if is_thin else []), self.image)
        self.mount()

    def mount(self):
        run("mount", "-o", "loop", self.image, self.path)

    def free(self):
        figures = os.statvfs(self.path)
        return figures.f_bavail * figures.f_frsize

    def total(self):
        figures = os.statvfs(self.path)
        return figures.f_blocks * figures.f_frsize

    def close(self):
        run("umount", self.path)
        os.rmdir(self.path)
        os.remove(self.image)


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        print(f"this machine cannot do it: {' '.join(command)}: {done.stderr.strip()}")
        sys.exit(NOT_POSSIBLE)


def say(text):
    print(text, flush=True)


def send_batch(client, ledger, queue="orders"):
    """The answer's code and text; the ledger knows what it means for the messages."""
    numbers = [ledger.number() for _ in range(BATCH)]
    bodies = {f"msgBody.{at + 1}": body(number) for at, number in enumerate(numbers)}
    with ledger.lock:
        ledger.in_doubt.update(numbers)
    answer = client.call("BatchSendMessage", queueName=queue, **bodies)
    with ledger.lock:
        ledger.in_doubt.difference_update(numbers)
        if answer["code"] == 0:
            ledger.sent.update(numbers)
    return answer


def fill(broker, **ledgers):
    """Sends to these queues in turn until it is refused; answers the refusal."""
    refusals = []

    def work():
        client = broker.client()
        for queue, ledger in itertools.cycle(ledgers.items()):
            if refusals:
                return
            answer = send_batch(client, ledger, queue)
            if answer["code"] != 0:
                refusals.append(answer)

    workers = [threading.Thread(target=work) for _ in range(SENDERS)]
    [worker.start() for worker in workers]
    [worker.join(300) for worker in workers]
    assert refusals, f"never refused:\n{broker.log_tail()}"
    return refusals[0]


def consume(client, ledger, most, wait=0, queue="orders"):
    """Receives and deletes up to so many messages; answers how many were deleted."""
    done = 0
    while done < most:
        answer = client.call("BatchReceiveMessage", queueName=queue, numOfMsg=16, pollingWaitSeconds=wait)
        if answer["code"] == 7000:
            break
        assert answer["code"] == 0, answer
        numbers = []
        for message in answer["msgInfoList"]:
            number = number_of(message["msgBody"])
            with ledger.lock:
                assert number in ledger.sent or number in ledger.in_doubt, f"nobody sent message {number}"
            assert number not in ledger.deleted, f"message {number} came back after its delete"
            numbers.append(number)
        handles = {f"receiptHandle.{at + 1}": m["receiptHandle"] for at, m in enumerate(answer["msgInfoList"])}
        ledger.delete_in_doubt.update(numbers)
        deleted = client.must("BatchDeleteMessage", queueName=queue, **handles)
        assert deleted["code"] == 0
        ledger.delete_in_doubt.difference_update(numbers)
        ledger.deleted.update(numbers)
        done += len(numbers)
    return done


def count(client):
    counts = client.must("GetQueueAttributes", queueName="orders")
    return counts["activeMsgNum"] + counts["inactiveMsgNum"] + counts["delayMsgNum"]


def check_counts(client, ledger):
    there = count(client)
    certain = len(ledger.open() - ledger.delete_in_doubt)
    possible = len((ledger.sent | ledger.in_doubt) - ledger.deleted)
    assert certain <= there <= possible, f"{there} messages are there, {certain} to {possible} must be"


def try_small(program, root):
    volume = Volume(root, SMALL_IMAGE_BYTES)
    try:
        broker = Broker(program, os.path.join(volume.path, "data"))
        code = broker.process.wait(60)
        assert code == 1 and "at least" in broker.log_tail() and volume.path in broker.log_tail(), broker.log_tail()
        say(f"a volume of {volume.total() // MIB} MiB is refused: {broker.log_tail(1)}")
    finally:
        volume.close()


def main():
    flags = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    flags.add_argument("--broker", default="target/release/cmq-broker")
    program = os.path.abspath(flags.parse_args().broker)
    if os.geteuid() != 0:
        print("this machine cannot do it: mounting needs root")
        sys.exit(NOT_POSSIBLE)
    started = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="cmq-full-disk-") as root:
        try_small(program, root)
        fail_a_sync(program, root)
        for size, scenario in [
            (LARGE_IMAGE_BYTES, fill_and_purge_half),
            (IMAGE_BYTES, fill_and_drain),
            (USUAL_IMAGE_BYTES, drain_without_reserve),
            (USUAL_IMAGE_BYTES, start_without_reserve),
            (IMAGE_BYTES, start_without_ballast),
        ]:
            volume = Volume(root, size)
            try:
                scenario(program, volume)
            finally:
                volume.close()
    say(f"PASS in {time.monotonic() - started:.0f} s")


def fill_and_purge_half(program, volume):
    """The messages of both queues are mixed in every table."""
    ledger = Ledger()
    broker = Broker(program, os.path.join(volume.path, "data"), {"CMQ_SHARDS": "8"}).wait_ready()
    try:
        for queue in ["orders", "junk"]:
            broker.client().must("CreateQueue", queueName=queue)
        fill(broker, orders=ledger, junk=Ledger())
        stays = len(ledger.sent) * BODY_BYTES
        say(f"refused with {stays // MIB} MiB in each of two queues, {volume.free() // MIB} MiB free")
        client = broker.client()
        client.must("ClearQueue", queueName="junk")
        before = volume.free()
        began = time.monotonic()
        until("the space of a purged queue comes back", lambda: volume.free() > before + stays // 2, 90, 1)
        waited = time.monotonic() - began
        until("sends come back", lambda: send_batch(client, ledger)["code"] == 0, 10)
        say(f"one is purged: {volume.free() // MIB} MiB free after {waited:.0f} s")
        consume(client, ledger, len(ledger.sent), wait=1)
        assert not ledger.open(), f"{len(ledger.open())} messages do not come"
    finally:
        broker.kill()


def fill_and_drain(program, volume):
    data = os.path.join(volume.path, "data")
    ledger = Ledger()
    broker = Broker(program, data).wait_ready()
    try:
        client = broker.client()
        client.must("CreateQueue", queueName="orders", visibilityTimeout=VISIBILITY_S)
        say(f"volume of {volume.total() // MIB} MiB, {volume.free() // MIB} MiB free")

        refusal = fill(broker, orders=ledger)
        say(f"refused after {len(ledger.sent) * BODY_BYTES // MIB} MiB, {volume.free() // MIB} MiB free: {refusal}")
        assert refusal["code"] == REFUSED and "10050" in refusal["message"], refusal
        assert "again" in refusal["message"] or "retry" in refusal["message"], refusal

        done = consume(client, ledger, 300)
        assert done >= 300
        say(f"{done} messages received and deleted while sends are refused")
        check_counts(client, ledger)

        broker.kill()
        broker = Broker(program, data).wait_ready()
        client = broker.client()
        check_counts(client, ledger)
        say(f"killed and started again: {len(ledger.open())} messages are there, {volume.free() // MIB} MiB free")

        broker = eat_the_reserve(broker, volume, ledger, program, data)

        client = broker.client()
        until("drained", lambda: consume(client, ledger, 10_000, wait=1) == 0 and count(client) == 0, 400, 0.5)
        # A delete that got no answer may have been done.
        ledger.deleted |= ledger.delete_in_doubt
        assert not ledger.open(), f"{len(ledger.open())} messages do not come"
        say(f"drained: all {len(ledger.sent)} acknowledged messages came, each whole")
        began = time.monotonic()
        until("sends come back", lambda: send_batch(client, ledger)["code"] == 0, 400, 1)
        waited = time.monotonic() - began
        say(f"sends came back by themselves after {waited:.0f} s, {volume.free() // MIB} MiB free")
        consume(client, ledger, 10_000, wait=1)
        until("empty", lambda: consume(client, ledger, 10_000) == 0 and not ledger.open(), 60)
        broker.stop()
    finally:
        broker.kill()


class Backlog:
    """A broker with so many bytes of messages, on a volume that a foreign file is going to fill."""

    def __init__(self, program, volume, size):
        self.program, self.volume, self.size = program, volume, size
        self.data, self.ledger = os.path.join(volume.path, "data"), Ledger()

    def __enter__(self):
        with contextlib.ExitStack() as cleanup:
            self.start()
            cleanup.push(self)
            client = self.broker.client()
            client.must("CreateQueue", queueName="orders")
            while len(self.ledger.sent) * BODY_BYTES < self.size:
                assert send_batch(client, self.ledger)["code"] == 0
            cleanup.pop_all()
        return self

    def __exit__(self, *_):
        self.broker.kill()

    def start(self):
        self.broker = Broker(self.program, self.data).wait_ready()

    def leave_free(self, size):
        os.sync()
        with open(os.path.join(self.volume.path, "foreign"), "wb") as file:
            take_all_room(file, self.volume, spared=size)

    def win_space_back(self):
        """Takes half of the messages."""
        consume(self.broker.client(), self.ledger, len(self.ledger.sent) // 2)
        until("space comes back", lambda: self.volume.free() > 150 * MIB or not self.broker.is_alive(), 90, 1)
        assert self.broker.is_alive(), self.broker.log_tail()

    def drain(self, how):
        consume(self.broker.client(), self.ledger, len(self.ledger.sent), wait=1)
        assert not self.ledger.open(), f"{len(self.ledger.open())} messages do not come"
        say(f"drained {how}: {self.volume.free() // MIB} MiB free")


def drain_without_reserve(program, volume):
    """The log holds more than is free, and all of it must be moved before deletes free anything."""
    with Backlog(program, volume, 250 * MIB) as backlog:
        backlog.leave_free(64 * MIB)
        backlog.win_space_back()
        backlog.drain("after a foreign file left 64 MiB")


def start_without_reserve(program, volume):
    """The same by a broker that starts again and again, with only the room of the ballast. Each start begins a file of the log."""
    with Backlog(program, volume, 250 * MIB) as backlog:
        backlog.broker.kill()
        backlog.leave_free(0)
        for _ in range(7):
            backlog.broker.kill()
            backlog.start()
        backlog.win_space_back()
        backlog.drain("with only the room of the ballast")


def start_without_ballast(program, volume):
    """There is room for a file of the log, and for no move."""
    with Backlog(program, volume, 20 * MIB) as backlog:
        until("a file is made ahead", lambda: len(os.listdir(os.path.join(backlog.data, "db", "log"))) == 3, 60)
        backlog.broker.stop()
        os.remove(os.path.join(backlog.data, "ballast"))
        backlog.leave_free(4 * MIB)
        backlog.start()
        backlog.drain("after a start without ballast, and with 4 MiB")


def fail_a_sync(program, root):
    """What a failed sync has left in the page cache is gone after a reboot. The next process must not build on it."""
    pool = os.path.join(root, "pool")
    os.mkdir(pool)
    with contextlib.ExitStack() as cleanup:
        run("mount", "-t", "tmpfs", "-o", "size=200M", "tmpfs", pool)
        cleanup.callback(run, "umount", "--lazy", pool)
        volume, ledger = Volume(pool, IMAGE_BYTES, is_thin=True), Ledger()
        cleanup.callback(volume.close)

        def start():
            broker = Broker(program, os.path.join(volume.path, "data"))
            cleanup.callback(broker.kill)
            return broker.wait_ready()

        broker = start()
        client = broker.client()
        client.must("CreateQueue", queueName="orders")
        # Only the write to the log is to fail.
        ballast = os.path.join(volume.path, "data", "ballast")
        until("the ballast", lambda: os.path.exists(ballast) and os.path.getsize(ballast) == 64 * MIB, 60)
        run("sync", "--file-system", ballast)
        foreign = os.path.join(pool, "foreign")
        with open(foreign, "wb", buffering=0) as file, contextlib.suppress(OSError):
            while file.write(bytes(MIB)):
                pass
        with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
            assert send_batch(client, Ledger())["code"] != 0
        assert broker.process.wait(60) == 1 and "write the log" in broker.log_tail(), broker.log_tail()
        os.remove(foreign)

        try:
            broker = start()
        except AssertionError as error:
            # Some kernels refuse to read what they failed to write, until the next mount. Nobody can build on that either.
            if not all(words in str(error) for words in ("read the log", "os error 5")):
                raise
            say("this kernel reads the log again only after a mount")
            run("umount", volume.path)
            volume.mount()
            broker = start()
        client = broker.client()
        client.must("GetQueueAttributes", queueName="orders")
        client.must("CreateQueue", queueName="later")
        assert send_batch(client, ledger, "later")["code"] == 0
        broker.kill()
        run("umount", volume.path)
        volume.mount()
        consume(start().client(), ledger, BATCH, wait=1, queue="later")
        assert not ledger.open(), f"{len(ledger.open())} messages do not come"
        say("a sync failed; what the next process took is there after a reboot")


def take_all_room(file, volume, spared=0):
    with contextlib.suppress(OSError):
        os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, volume.free() - spared)


def eat_the_reserve(broker, volume, ledger, program, data):
    """A foreign file takes all room; the process ends with a word, and opens again."""
    foreign = os.path.join(volume.path, "foreign")
    client = broker.client()
    deadline = time.monotonic() + 60
    with open(foreign, "wb", buffering=0) as file:
        # Whatever the broker frees is taken too. Its log is allocated ahead, so it fails when it next writes a table.
        while broker.is_alive():
            assert time.monotonic() < deadline, f"the broker never met the full disk:\n{broker.log_tail()}"
            take_all_room(file, volume)
            try:
                consume(client, ledger, 1)
            except (OSError, ValueError, http.client.HTTPException):
                break
            except AssertionError as error:
                # The call that is in flight when it fails may still get an answer: which one depends on whether it had begun.
                if not any(words in str(error) for words in ("the broker is stopping", "may have been done")):
                    raise
                break
            time.sleep(0.2)
    code = broker.process.wait(60)
    say(f"a foreign file takes all room; the broker ended with {code}: {broker.log_tail(1)}")
    assert code == 1 and "ERROR" in broker.log_tail(1) and "panicked" not in broker.log_tail(), broker.log_tail()
    assert "No space left" in broker.log_tail(1), broker.log_tail()
    broker = Broker(program, data).wait_ready()
    assert "ballast" in broker.log(), broker.log_tail()
    check_counts(broker.client(), ledger)
    say(f"opened again without its ballast, and {consume(broker.client(), ledger, 50)} messages came")
    os.remove(foreign)
    return broker


if __name__ == "__main__":
    main()
