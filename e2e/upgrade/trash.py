"""The trash, which 0.4.0 added: purges and deletions that can be undone, and undos that are under way."""

import parked
import scenario
import topics
from process import Broker, until
from topics import Json, in_shop

# These queues get messages back when the clock or a later release lets them, so only their settings are at rest.
RETURNING = ("returning", "returning.fifo")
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


def fill_standard(broker: Broker, queue: str, hidden_s: int) -> None:
    """Leaves `STATES` in a new queue."""
    broker.cmq("CreateQueue", queueName=queue, visibilityTimeout=hidden_s)
    broker.send(queue, ["in flight"])
    assert broker.receive(queue)
    broker.send(queue, ["delayed"], delaySeconds=hidden_s)
    broker.send(queue, ["ready"])


def fill_fifo(broker: Broker, queue: str, hidden_s: int) -> None:
    """Leaves `GROUPED` in a new queue."""
    attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": str(hidden_s)}
    broker.sqs("CreateQueue", QueueName=queue, Attributes=attributes)
    for group in "abc":
        broker.admin("PATCH", f"/queues/{queue}", {"delaySeconds": hidden_s if group == "b" else 0})
        for body in scenario.numbered(group, 3):
            broker.sqs("SendMessage", queue, MessageBody=body, MessageGroupId=group)
        if group == "a":
            assert broker.sqs("ReceiveMessage", queue)["Messages"][0]["Body"] == "a 0"


def subscribe(broker: Broker, queue: str = "audit-log") -> None:
    topics.declare(broker, "subscriptions", "audit-log", topic=in_shop("audit"), target={"queue": queue})


def fill_entries(broker: Broker, hidden_s: int) -> None:
    """Leaves an entry of each kind. Delays and visibility timeouts last `hidden_s`."""
    fill_standard(broker, "cleared", hidden_s)
    broker.send("cleared", scenario.numbered("cleared", scenario.BACKLOG))
    broker.cmq("ClearQueue", queueName="cleared")

    fill_fifo(broker, "dropped.fifo", hidden_s)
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


def begin_undos(broker: Broker, hidden_s: int) -> None:
    """Undoes a purge of each of `RETURNING`. In 0.4.0, what is not ready stays in the trash for `hidden_s`."""
    fill_standard(broker, "returning", hidden_s)
    fill_fifo(broker, "returning.fifo", hidden_s)
    for queue, ready in zip(RETURNING, (1, 3)):
        broker.sqs("PurgeQueue", queue)
        undo(broker, queue)
        wait_for_ready(broker, queue, ready)


def wait_for_ready(broker: Broker, queue: str, count: int) -> None:
    until(f"{queue} has {count} ready messages", lambda: len(broker.messages(queue, "state=ready")) == count)


def assert_half_done(broker: Broker) -> None:
    found = [(entry["returning"], entry["messages"]) for queue in RETURNING for entry in entries(broker, queue)]
    assert found == [(True, 2), (True, 6)], found


def describe(broker: Broker) -> list[Json]:
    """The entries that nobody has undone."""
    return [entry for entry in broker.admin("GET", "/trash")["entries"] if not entry["returning"]]


def assert_all_comes_back(broker: Broker) -> None:
    """Undoes the entries, and waits for the end of the delays and visibility timeouts."""
    scenario.declare(broker, "audit-log")
    subscribe(broker)
    for name in ("cleared", "dropped.fifo", SUBSCRIPTION):
        undo(broker, name)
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
