"""What 0.5.0 added to undos: they return all messages at once, and receipt handles follow their messages."""

import scenario
import trash
from process import Broker, until

# A command returns 16 groups at most, so the undo of so many takes over sixty commands.
GROUPS = 1000
LONG = "halfway.fifo"
LEASED = scenario.numbered("leased", 2)


def fill_followed(broker: Broker) -> str:
    """Purges `LEASED` while they are in flight, and undoes that. Returns the receipt handle of the first."""
    broker.cmq("CreateQueue", queueName="followed", visibilityTimeout=trash.HIDDEN_S)
    broker.send("followed", LEASED)
    handles = {message["msgBody"]: message["receiptHandle"] for message in broker.receive("followed", len(LEASED))}
    broker.cmq("ClearQueue", queueName="followed")
    trash.undo_and_wait(broker, "followed")
    assert len(broker.messages("followed", "state=delayed")) == len(LEASED)
    return str(handles[LEASED[0]])


def assert_handle_follows(broker: Broker, handle: str) -> None:
    broker.cmq("DeleteMessage", queueName="followed", receiptHandle=handle)
    assert [message["body"]["text"] for message in broker.messages("followed")] == LEASED[1:]


def fill_long(broker: Broker) -> None:
    """Leaves a purge of `GROUPS` groups, each with one message, in the trash."""
    attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "43200"}
    url = broker.sqs("CreateQueue", QueueName=LONG, Attributes=attributes)["QueueUrl"]
    for first in range(0, GROUPS, 10):
        numbers = map(str, range(first, first + 10))
        entries = [{"Id": number, "MessageBody": f"group {number}", "MessageGroupId": number} for number in numbers]
        assert not broker.sqs("SendMessageBatch", QueueUrl=url, Entries=entries).get("Failed")
    broker.sqs("PurgeQueue", LONG)


def left_in_trash(broker: Broker) -> int:
    return sum(entry["messages"] for entry in trash.entries(broker, LONG))


def begin_long(broker: Broker) -> None:
    """Returns as soon as the first messages are back. The rest takes a fraction of a second."""
    trash.undo(broker, LONG)
    until("the undo has begun", lambda: left_in_trash(broker) < GROUPS, pause_s=0)


def assert_under_way(broker: Broker) -> None:
    left = left_in_trash(broker)
    assert 0 < left < GROUPS, f"{left} of {GROUPS} messages are in the trash: run it again"


def assert_long_ends(broker: Broker) -> None:
    until("the undo ends", lambda: not left_in_trash(broker))
    bodies = [message["body"]["text"] for message in broker.messages(LONG, "state=ready")]
    assert sorted(bodies) == sorted(scenario.numbered("group", GROUPS))
