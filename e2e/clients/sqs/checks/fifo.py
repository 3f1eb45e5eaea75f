"""FIFO queues: groups, order, and duplicates."""

import time

from support import BAD_VALUE, MISSING, NO_DEDUPLICATION, SLACK, equal, refused, within


def in_order(sqs):
    queue = sqs.fifo()
    queue.send_to("a", "a1", "a2", "a3")
    queue.send_to("b", "b1", "b2")
    # As many as possible of one group, then of the next.
    equal(queue.bodies(), ["a1", "a2", "a3", "b1", "b2"])


def a_message_in_flight_locks_its_group(sqs):
    queue = sqs.fifo(VisibilityTimeout="30")
    queue.send_to("a", "a1", "a2", "a3")
    queue.send_to("b", "b1")
    first, second = queue.receive(2)
    equal((first["Body"], second["Body"]), ("a1", "a2"))
    equal(queue.bodies(), ["b1"], "messages of other groups")
    queue.delete(first)
    equal(queue.bodies(), [], "messages behind one in flight")
    queue.delete(second)
    equal(queue.bodies(), ["a3"])


def those_before_a_hidden_one_are_free(sqs):
    """Three messages are in flight. What can be received depends on which of them is hidden for longer."""
    queues = [sqs.fifo(VisibilityTimeout="3") for _ in range(3)]
    for extended, queue in enumerate(queues):
        queue.send_to("a", "1", "2", "3")
        queue.hide(queue.receive_all(3)[extended], 60)
    time.sleep(3.2)
    for extended, free in ((0, []), (1, ["1"]), (2, ["1", "2"])):
        queue = queues[extended]
        equal(queue.bodies(WaitTimeSeconds=1), free, f"free messages when number {extended + 1} is hidden")


def given_back(sqs):
    queue = sqs.fifo(VisibilityTimeout="30")
    queue.send_to("a", "1", "2")
    first, _ = queue.receive(2)
    queue.hide(first, 0)
    equal(queue.bodies(), ["1"])


def received_for_no_time(sqs):
    queue = sqs.fifo(VisibilityTimeout="0")
    queue.send_to("a", "1", "2")
    for _ in range(2):
        equal(queue.bodies(), ["1", "2"])


def repeated_receives(sqs):
    """Who did not get the answer asks again."""
    queue = sqs.fifo(VisibilityTimeout="30")
    queue.send_to("a", "1", "2", "3")
    first = queue.receive(2, ReceiveRequestAttemptId="one")
    equal([message["Body"] for message in first], ["1", "2"])
    equal(queue.receive(2, ReceiveRequestAttemptId="one"), first, "the same answer")
    equal(queue.receive(2, ReceiveRequestAttemptId="other"), [], "messages of a locked group")
    queue.delete(first[0])
    equal(queue.receive(2, ReceiveRequestAttemptId="one"), [], "messages after one of them was deleted")
    refused(BAD_VALUE, queue.receive_message, ReceiveRequestAttemptId="x" * 129)
    equal(sqs.queue().receive(ReceiveRequestAttemptId="one"), [], "messages of a standard queue")


def handles_expire(sqs):
    queue = sqs.fifo(VisibilityTimeout="3")
    queue.send_to("a", "1", "2")
    first, second = queue.receive_all(2)
    queue.hide(second, 30)
    time.sleep(3.2)
    handle = first["ReceiptHandle"]
    text = f"Value {handle} for parameter ReceiptHandle is invalid. Reason: The receipt handle has expired."
    refused(BAD_VALUE, queue.delete_message, text, ReceiptHandle=handle)
    queue.delete(second)
    equal(queue.bodies(WaitTimeSeconds=1), ["1"])


def what_messages_have(sqs):
    queue = sqs.fifo()
    sent = [queue.send("1", MessageGroupId="a"), queue.send("2", MessageGroupId="a", MessageDeduplicationId="!~")]
    got = [message["Attributes"] for message in queue.receive_all(2)]
    equal([message["MessageGroupId"] for message in got], ["a", "a"])
    # The SHA-256 digest of the body stands in for an id.
    digest = "6b86b273ff34fce19d6b804eff5a3f5747ada4eaa22f1d49c01e52ddb7875b4b"
    equal([message["MessageDeduplicationId"] for message in got], [digest, "!~"])
    numbers = [message["SequenceNumber"] for message in got]
    equal(numbers, [answer["SequenceNumber"] for answer in sent])
    equal(int(numbers[0]) < int(numbers[1]), True, "the sequence number rises")


def duplicates(sqs):
    queue = sqs.fifo()
    first = queue.send("same", MessageGroupId="a")
    again = queue.send("same", MessageGroupId="b", MessageAttributes={"x": {"DataType": "String", "StringValue": "y"}})
    equal((again["MessageId"], again["SequenceNumber"]), (first["MessageId"], first["SequenceNumber"]))
    queue.send("same", MessageGroupId="a", MessageDeduplicationId="another")
    got = queue.receive_all(2)
    equal(queue.bodies(), [], "duplicates")
    for message in got:
        queue.delete(message)
    queue.send("same", MessageGroupId="a")
    equal(queue.bodies(), [], "duplicates of a deleted message")
    queue.purge_queue()
    queue.send("same", MessageGroupId="a")
    equal(queue.bodies(), ["same"], "messages after a purge, which forgets duplicates")


def duplicates_by_group(sqs):
    queue = sqs.fifo(DeduplicationScope="messageGroup")
    for group in ("a", "b", "a"):
        queue.send(MessageGroupId=group)
    equal([message["Attributes"]["MessageGroupId"] for message in queue.receive_all(2)], ["a", "b"])
    equal(queue.bodies(), [], "duplicates")


def wrong_sends(sqs):
    queue = sqs.fifo(ContentBasedDeduplication="false")
    good = {"MessageBody": "x", "MessageGroupId": "a", "MessageDeduplicationId": "1"}
    no_group = {name: good[name] for name in ("MessageBody", "MessageDeduplicationId")}
    refused(MISSING, queue.send_message, "The request must contain the parameter MessageGroupId.", **no_group)
    no_id = {name: good[name] for name in ("MessageBody", "MessageGroupId")}
    refused(BAD_VALUE, queue.send_message, NO_DEDUPLICATION, **no_id)
    for name in ("MessageGroupId", "MessageDeduplicationId"):
        refused(BAD_VALUE, queue.send_message, **good | {name: "x" * 129})
        for bad in ("a b", "é"):
            text = (
                f"Value {bad} for parameter {name} is invalid. "
                f"Reason: {name} can only include alphanumeric and punctuation characters. 1 to 128 in length."
            )
            refused(BAD_VALUE, queue.send_message, text, **good | {name: bad})
    text = (
        "Value 1 for parameter DelaySeconds is invalid. "
        "Reason: The request include parameter that is not valid for this queue type."
    )
    refused(BAD_VALUE, queue.send_message, text, **good, DelaySeconds=1)
    queue.send_message(**good, DelaySeconds=0)


def delay_of_the_queue(sqs):
    queue = sqs.fifo(DelaySeconds="1")
    started = time.monotonic()
    queue.send("later", MessageGroupId="a", DelaySeconds=0)
    equal(queue.receive_one()["Body"], "later")
    within(0.9, time.monotonic() - started, 1 + SLACK)
