"""What 0.3.0 added to topics: parked copies, and dead letters that can go back to their subscription."""

import scenario
import topics
from process import Broker, until
from topics import Json, in_shop

# The target queues take 1,024 bytes, so these copies are given up at once.
BODIES = [body.ljust(2000, ".") for body in scenario.numbered("invoice", 3)]
SMALL = {"maxMessageBytes": 1024}
# Topic and name of each subscription with parked copies.
PARKING = (("invoices", "small"), ("invoices", "rejecting"), ("receipts.fifo", "small-fifo"))


def path(topic: str, subscription: str) -> str:
    return f"/topics/{topic}/subscriptions/shop.{subscription}/parked"


def copies(broker: Broker, topic: str, subscription: str) -> list[Json]:
    page = broker.admin("GET", f"{path(topic, subscription)}?body=full")
    return [{name: copy[name] for name in copy if name != "ref"} for copy in page["messages"]]


def wait_for_copies(broker: Broker, topic: str, subscription: str) -> None:
    until(f"{subscription} parks its copies", lambda: len(copies(broker, topic, subscription)) == len(BODIES))


def fill_standard(broker: Broker) -> None:
    """Leaves `BODIES` parked for a queue and for an endpoint, and as dead letters in `undelivered`."""
    invoices = {"topic": in_shop("invoices")}
    topics.declare(broker, "topics", "invoices", topicName="invoices", whenBacklogFull="Refuse")
    scenario.declare(broker, "small", **SMALL)
    scenario.declare(broker, "undelivered")
    topics.declare(broker, "subscriptions", "small", **invoices, target={"queue": "small"})
    with topics.failing_endpoint() as url:
        hooks: dict[str, Json] = {"rejecting": {}, "dead-lettered": {"deadLetterQueue": "undelivered"}}
        for name, hook in hooks.items():
            hook |= invoices | {"target": {"http": {"url": url + name}}, "retry": {"phases": {"retries": 0}}}
            topics.declare(broker, "subscriptions", name, **hook)
        for body in BODIES:
            topics.sns(broker, "Publish", "invoices", {"Message": body})
        wait_for_copies(broker, "invoices", "small")
        wait_for_copies(broker, "invoices", "rejecting")
        until("the dead letters arrive", lambda: len(broker.messages("undelivered")) == len(BODIES))
        for name, hook in hooks.items():
            topics.declare(broker, "subscriptions", name, **hook, paused=True)


def declare_fifo(broker: Broker) -> None:
    topics.declare(
        broker, "topics", "receipts", topicName="receipts.fifo", fifo="Queue", contentBasedDeduplication=True
    )
    topics.declare_target(broker, "small-fifo.fifo", **SMALL)
    target = {"queue": "small-fifo.fifo"}
    topics.declare(broker, "subscriptions", "small-fifo", topic=in_shop("receipts"), target=target)


def fill_fifo(broker: Broker) -> None:
    """Leaves `BODIES` parked as one group."""
    for body in BODIES:
        topics.sns(broker, "Publish", "receipts.fifo", {"Message": body, "MessageGroupId": "a"})
    wait_for_copies(broker, "receipts.fifo", "small-fifo")


def fill(broker: Broker) -> None:
    fill_standard(broker)
    declare_fifo(broker)
    fill_fifo(broker)


def describe(broker: Broker) -> Json:
    """The parked copies, by their path in the admin API."""
    return {path(topic, name): copies(broker, topic, name) for topic, name in PARKING}


def assert_redrives_arrive(broker: Broker) -> None:
    """Repairs the target queues, and sends their parked copies again."""
    scenario.declare(broker, "small")
    topics.declare_target(broker, "small-fifo.fifo")
    for topic, subscription in (("invoices", "small"), ("receipts.fifo", "small-fifo")):
        done = broker.admin("POST", f"{path(topic, subscription)}/redrive")["done"]
        assert done == len(BODIES), (subscription, done)
    assert sorted(topics.first_deliveries(broker, "small", len(BODIES))) == BODIES
    assert topics.first_deliveries(broker, "small-fifo.fifo", len(BODIES)) == BODIES
