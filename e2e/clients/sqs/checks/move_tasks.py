"""Tasks that move dead letters back."""

import base64
import json
import time
import uuid

from support import BAD_VALUE, NO_RESOURCE, equal, eventually, refused, within


def _dead_letters(sqs, *bodies):
    """A queue, and its dead-letter queue with these messages."""
    queue, dead = sqs.with_dead_letters(1, VisibilityTimeout="0")
    for body in bodies:
        queue.send(body)
        queue.receive_one()
        equal(queue.receive(), [], "messages after the last receive")
    return queue, dead


def _newest(sqs, dead):
    return sqs.list_message_move_tasks(SourceArn=dead.arn)["Results"][0]


def back_to_where_they_came_from(sqs):
    queue, dead = _dead_letters(sqs, "one", "two")
    handle = json.loads(base64.b64decode(sqs.start_message_move_task(SourceArn=dead.arn)["TaskHandle"]))
    equal((set(handle), handle["sourceArn"]), ({"taskId", "sourceArn"}, dead.arn))
    eventually(lambda: _newest(sqs, dead)["Status"], "COMPLETED")
    task = _newest(sqs, dead)
    equal((task["ApproximateNumberOfMessagesMoved"], task["ApproximateNumberOfMessagesToMove"]), (2, 2))
    equal(task["SourceArn"], dead.arn)
    within(time.time() - 60, task["StartedTimestamp"] / 1000, time.time() + 60, "StartedTimestamp")
    absent = {"TaskHandle", "DestinationArn", "MaxNumberOfMessagesPerSecond", "FailureReason"}
    equal(absent & set(task), set(), "members that an ended task does not have")
    got = queue.receive_all(2, VisibilityTimeout=30)
    equal(sorted(message["Body"] for message in got), ["one", "two"])
    equal({message["Attributes"]["ApproximateReceiveCount"] for message in got}, {"1"})


def to_another_queue(sqs):
    queue, dead = _dead_letters(sqs, "one")
    other = sqs.queue()
    sqs.start_message_move_task(SourceArn=dead.arn, DestinationArn=other.arn, MaxNumberOfMessagesPerSecond=500)
    equal(other.receive_one()["Body"], "one")
    eventually(lambda: _newest(sqs, dead)["Status"], "COMPLETED")
    task = _newest(sqs, dead)
    equal((task["DestinationArn"], task["MaxNumberOfMessagesPerSecond"]), (other.arn, 500))
    sqs.start_message_move_task(SourceArn=dead.arn)
    equal("DestinationArn" in _newest(sqs, dead), False, "destination of a task without one")
    tasks = sqs.list_message_move_tasks(SourceArn=dead.arn, MaxResults=10)["Results"]
    equal([task.get("DestinationArn") for task in tasks], [None, other.arn], "destinations, newest first")
    equal(tasks[1]["ApproximateNumberOfMessagesMoved"], 1)
    equal(queue.receive(), [], "messages at their source")


def cancelled(sqs):
    _, dead = sqs.with_dead_letters(1)
    for _ in range(20):
        dead.send()
    other = sqs.queue()
    slowly = {"SourceArn": dead.arn, "DestinationArn": other.arn, "MaxNumberOfMessagesPerSecond": 1}
    handle = sqs.start_message_move_task(**slowly)["TaskHandle"]
    other.receive_one()
    task = _newest(sqs, dead)
    equal((task["Status"], task["TaskHandle"]), ("RUNNING", handle))
    text = "There is already a task running. Only one active task is allowed for a source queue arn at a given time."
    refused(BAD_VALUE, sqs.start_message_move_task, text, SourceArn=dead.arn)
    within(1, sqs.cancel_message_move_task(TaskHandle=handle)["ApproximateNumberOfMessagesMoved"], 19, "messages moved")
    eventually(lambda: _newest(sqs, dead)["Status"], "CANCELLED")


def refused_ones(sqs):
    plain = sqs.queue()
    _, dead = sqs.with_dead_letters(1)
    text = "Source queue must be configured as a Dead Letter Queue."
    if sqs.has_token:
        text += " If it is one, the caller needs a grant on a queue that uses it."
    refused(BAD_VALUE, sqs.start_message_move_task, text, SourceArn=plain.arn)
    missing = plain.arn + "-missing"
    for call, member, arguments in (
        (sqs.start_message_move_task, "SourceArn", {"SourceArn": missing}),
        (sqs.start_message_move_task, "DestinationArn", {"SourceArn": dead.arn, "DestinationArn": missing}),
        (sqs.list_message_move_tasks, "SourceArn", {"SourceArn": missing}),
    ):
        text = f"The resource that you specified for the {member} parameter doesn't exist."
        refused(NO_RESOURCE, call, text, **arguments)
    for bad in (0, 501):
        refused(BAD_VALUE, sqs.start_message_move_task, SourceArn=dead.arn, MaxNumberOfMessagesPerSecond=bad)
    refused(
        BAD_VALUE, sqs.cancel_message_move_task, "Value for parameter TaskHandle is invalid.", TaskHandle="no-handle"
    )
    task = json.dumps({"taskId": str(uuid.uuid4()), "sourceArn": dead.arn})
    handle = base64.b64encode(task.encode()).decode()
    refused(NO_RESOURCE, sqs.cancel_message_move_task, "Task does not exist.", TaskHandle=handle)
