"""The trash, which 0.4.0 added: purges and deletions that can be undone, and some that have been."""

import parked
import scenario
import topics
from process import Broker, until
from topics import Json, in_shop

# Delays and visibility timeouts last so long. No check advances the clock as far, or takes as long, unless it means to.
HIDDEN_S = 3600
STATES = ["delayed", "in flight", "ready"]
# The first letter is the group. Group `a` is behind a message in flight, `b` is delayed, and `c` is ready.
GROUPED = [body for group in "abc" for body in scenario.numbered(group, 3)]
WAITING = scenario.numbered("waiting", 3)
SUBSCRIPTION = "audit/shop.audit-log"


def entries(broker: Broker, name: str) -> list[Json]:
    return [entry for entry in broker.admin("GET", "/trash")["entries"] if entry["name"] == name]


def undo(broker: Broker, name: str) -> None:
    found = entries(broker, name)
    assert found, f"the trash has nothing of {name}"
    for entry in found:
        broker.admin("POST", f"/trash/{entry['id']}/undo")


def undo_and_wait(broker: Broker, queue: str) -> None:
    undo(broker, queue)
    until(f"the messages of {queue} are back", lambda: not entries(broker, queue))


def fill_standard(broker: Broker, queue: str) -> None:
    """Leaves `STATES` in a new queue."""
    broker.cmq("CreateQueue", queueName=queue, visibilityTimeout=HIDDEN_S)
    broker.send(queue, ["in flight"])
    assert broker.receive(queue)
    broker.send(queue, ["delayed"], delaySeconds=HIDDEN_S)
    broker.send(queue, ["ready"])


def fill_fifo(broker: Broker, queue: str) -> None:
    """Leaves `GROUPED` in a new queue."""
    attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": str(HIDDEN_S)}
    broker.sqs("CreateQueue", QueueName=queue, Attributes=attributes)
    for group in "abc":
        broker.admin("PATCH", f"/queues/{queue}", {"delaySeconds": HIDDEN_S if group == "b" else 0})
        for body in scenario.numbered(group, 3):
            broker.sqs("SendMessage", queue, MessageBody=body, MessageGroupId=group)
        if group == "a":
            assert broker.sqs("ReceiveMessage", queue)["Messages"][0]["Body"] == "a 0"


def subscribe(broker: Broker, queue: str = "audit-log") -> None:
    topics.declare(broker, "subscriptions", "audit-log", topic=in_shop("audit"), target={"queue": queue})


def fill_entries(broker: Broker) -> None:
    """Leaves an entry of each kind."""
    fill_standard(broker, "cleared")
    broker.send("cleared", scenario.numbered("cleared", scenario.BACKLOG))
    broker.cmq("ClearQueue", queueName="cleared")

    fill_fifo(broker, "dropped.fifo")
    broker.sqs("DeleteQueue", "dropped.fifo")

    topics.declare(broker, "topics", "audit", topicName="audit")
    scenario.declare(broker, "audit-log", **parked.SMALL)
    subscribe(broker)
    for body in parked.BODIES:
        topics.sns(broker, "Publish", "audit", {"Message": body})
    parked.wait_for_copies(broker, "audit", "audit-log")
    subscribe(broker, "missing")
    for body in WAITING:
        topics.sns(broker, "Publish", "audit", {"Message": body})
    withdrawal = in_shop("audit-log") | {"deletionPolicy": "Delete"}
    broker.admin("POST", "/declare/topics", {"withdrawSubscriptions": [withdrawal]})
    until("the copies are in the trash", lambda: len(entries(broker, SUBSCRIPTION)) == 2)


def fill_returned(broker: Broker) -> None:
    """Leaves two queues whose purge was undone."""
    for queue, fill in {"returning": fill_standard, "returning.fifo": fill_fifo}.items():
        fill(broker, queue)
        broker.sqs("PurgeQueue", queue)
        undo_and_wait(broker, queue)


def describe(broker: Broker) -> list[Json]:
    """The entries that nobody has undone."""
    return [entry for entry in broker.admin("GET", "/trash")["entries"] if not entry["returning"]]


def assert_all_comes_back(broker: Broker) -> None:
    """Undoes the entries. What is delayed or in flight is still hidden afterwards, and is then made ready."""
    scenario.declare(broker, "audit-log")
    subscribe(broker)
    undo(broker, SUBSCRIPTION)
    for queue in ("cleared", "dropped.fifo"):
        undo_and_wait(broker, queue)
    for queue, count in {"cleared": 2, "returning": 2, "dropped.fifo": 4, "returning.fifo": 4}.items():
        hidden = broker.messages(queue, "state=in_flight") + broker.messages(queue, "state=delayed")
        assert len(hidden) == count, (queue, hidden)
        for message in hidden:
            broker.admin("POST", f"/queues/{queue}/messages/{message['ref']}/return")
    standard = {
        "cleared": STATES + scenario.numbered("cleared", scenario.BACKLOG),
        "returning": STATES,
        "audit-log": parked.BODIES + WAITING,
    }
    for queue, bodies in standard.items():
        assert sorted(topics.first_deliveries(broker, queue, len(bodies))) == sorted(bodies), queue
    for queue in ("dropped.fifo", "returning.fifo"):
        delivered = topics.first_deliveries(broker, queue, len(GROUPED))
        assert sorted(delivered, key=lambda body: body[0]) == GROUPED, (queue, delivered)
