"""Receives: what they return, and how long they wait."""

import threading
import time

from support import BAD_VALUE, SLACK, equal, refused, within

ALWAYS = {"SenderId", "SentTimestamp", "ApproximateReceiveCount", "ApproximateFirstReceiveTimestamp"}


def nothing_there(sqs):
    equal("Messages" in sqs.queue().receive_message(), False, "messages of an empty queue")


def parameters(sqs):
    queue = sqs.queue()
    for name, low, high, allowed in (
        ("MaxNumberOfMessages", 1, 10, "Must be between 1 and 10, if provided."),
        ("WaitTimeSeconds", 0, 20, "Must be >= 0 and <= 20, if provided."),
    ):
        for bad in (low - 1, high + 1):
            text = f"Value {bad} for parameter {name} is invalid. Reason: {allowed}"
            refused(BAD_VALUE, queue.receive_message, text, **{name: bad})
    for bad in (-1, 43_201):
        refused(BAD_VALUE, queue.receive_message, VisibilityTimeout=bad)


def up_to_ten(sqs):
    queue = sqs.queue()
    sent = {queue.send(str(number))["MessageId"]: str(number) for number in range(15)}
    equal(len(sent), 15, "different message ids")
    equal(len(queue.receive_message().get("Messages", [])), 1, "messages if no number is given")
    first = queue.receive()
    within(1, len(first), 10, "messages of one receive")
    queue.receive_all(14 - len(first))


def system_attributes(sqs):
    queue = sqs.queue(VisibilityTimeout="0")
    queue.send()
    first, second = queue.receive_one()["Attributes"], queue.receive_one()["Attributes"]
    equal(set(first), ALWAYS, "system attributes")
    equal((first["ApproximateReceiveCount"], second["ApproximateReceiveCount"]), ("1", "2"))
    for name in ("SentTimestamp", "ApproximateFirstReceiveTimestamp"):
        within(time.time() - 60, int(first[name]) / 1000, time.time() + 60, name)
        equal(second[name], first[name], f"{name} at the second receive")
    some = queue.receive_one(AttributeNames=["SentTimestamp", "MessageGroupId"])
    equal(set(some["Attributes"]), {"SentTimestamp"})
    equal("Attributes" in queue.receive_one(AttributeNames=[]), False, "attributes though none were asked for")


def both_lists_of_names(sqs):
    """Newer SDKs have a second list, which replaces the first."""
    if (
        "MessageSystemAttributeNames"
        not in sqs.meta.service_model.operation_model("ReceiveMessage").input_shape.members
    ):
        return
    queue = sqs.queue(VisibilityTimeout="0")
    queue.send()
    got = queue.receive_one(AttributeNames=["SenderId"], MessageSystemAttributeNames=["SentTimestamp"])
    equal(set(got["Attributes"]), {"SenderId", "SentTimestamp"})
    got = queue.receive_one(AttributeNames=[], MessageSystemAttributeNames=["All"])
    equal(set(got["Attributes"]), ALWAYS)


def a_quiet_group_comes_soon(sqs):
    queue = sqs.queue()
    for _ in range(10):
        for group in ("a", "b", "c"):
            queue.send_to(group, *"0123456789")
    queue.send_to("quiet", "hello")
    # Each shard is fair to its groups, and each broker likes its own shards better.
    first = [queue.receive_one()["Body"] for _ in range(150)]
    equal("hello" in first, True, "a message of the quiet group before half of the others")


def a_long_poll_wakes(sqs):
    queue = sqs.queue()
    started = time.monotonic()
    later = threading.Timer(1, queue.send, ["wake up"])
    later.start()
    got = queue.receive(10, WaitTimeSeconds=20)
    within(0.9, time.monotonic() - started, 1 + SLACK)
    equal([message["Body"] for message in got], ["wake up"])
    later.join()


def an_empty_poll_ends(sqs):
    short, long = (sqs.queue(ReceiveMessageWaitTimeSeconds=seconds) for seconds in ("3", "20"))
    for queue, more, low in ((short, {}, 3), (long, {"WaitTimeSeconds": 1}, 1), (long, {"WaitTimeSeconds": 0}, 0)):
        started = time.monotonic()
        equal("Messages" in queue.receive_message(**more), False, "messages of an empty queue")
        within(low - 0.1, time.monotonic() - started, low + SLACK)


def a_poll_sees_what_becomes_visible(sqs):
    queue = sqs.queue()
    queue.send("again")
    started = time.monotonic()
    queue.receive_one(VisibilityTimeout=1)
    equal(queue.receive_one(WaitTimeSeconds=20)["Body"], "again")
    within(0.9, time.monotonic() - started, 1 + SLACK)
