"""What 0.2.0 added: topics with deliveries that are under way, and grants."""

import contextlib
import http.server
import threading
import urllib.parse
from collections.abc import Iterator
from typing import Any

import scenario
from process import Broker, until

Json = dict[str, Any]

GROUPS = "abc"
# Of each group: what both FIFO targets have, and what is published.
DELIVERED, PUBLISHED = 2, 25
FIFO_TARGETS = ("ahead.fifo", "full.fifo")
EVENTS = scenario.numbered("event", 5)
ARN = "arn:aws:{}:us-east-1:000000000000:{}"


def sns(broker: Broker, action: str, topic: str, parameters: dict[str, str]) -> None:
    form = {"Action": action, "Version": "2010-03-31", "TopicArn": ARN.format("sns", topic)} | parameters
    headers = {"Content-Type": "application/x-www-form-urlencoded"}
    status, response = broker.request("client", "POST", "/", urllib.parse.urlencode(form), headers)
    assert status == 200 and b"<Code>" not in response, response


def declare(broker: Broker, kind: str, name: str, **fields: Any) -> None:
    response = broker.admin("POST", "/declare/topics", {kind: [{"object": in_shop(name), **fields}]})
    assert "done" in response[kind][0], response


def in_shop(name: str) -> Json:
    return {"namespace": "shop", "name": name}


def declare_target(broker: Broker, queue: str, **spec: Any) -> None:
    scenario.declare(broker, queue.removesuffix(".fifo"), queueName=queue, fifo={}, **spec)


def publish_payments(broker: Broker, numbers: range) -> None:
    """One batch for each group, which the fan-out takes as a whole."""
    for group in GROUPS:
        entries = {
            f"PublishBatchRequestEntries.member.{at}.{field}": value
            for at, number in enumerate(numbers, 1)
            for field, value in {"Id": str(at), "Message": f"{group} {number}", "MessageGroupId": group}.items()
        }
        sns(broker, "PublishBatch", "payments.fifo", entries)


def wait_for_payments(broker: Broker, queue: str, count: int) -> None:
    until(
        f"{queue} has {count} of each group", lambda: len(broker.messages(queue, "state=ready")) == count * len(GROUPS)
    )


def fill_fan_out(broker: Broker) -> None:
    """Leaves `ahead.fifo` with messages of each group that `full.fifo` lacks."""
    declare(broker, "topics", "payments", topicName="payments.fifo", fifo="Queue", contentBasedDeduplication=True)
    for queue in FIFO_TARGETS:
        declare_target(broker, queue)
        declare(
            broker, "subscriptions", queue.removesuffix(".fifo"), topic=in_shop("payments"), target={"queue": queue}
        )
    publish_payments(broker, range(DELIVERED))
    for queue in FIFO_TARGETS:
        wait_for_payments(broker, queue, DELIVERED)
    # The lowest `maxMessages` is a million. A queue is also full when it has no room for one more delayed message.
    declare_target(broker, "full.fifo", delaySeconds=900, maxDelayed=1)
    broker.sqs("SendMessage", "full.fifo", MessageBody="filler", MessageGroupId="filler", MessageDeduplicationId="1")
    for first in range(DELIVERED, PUBLISHED, 10):
        publish_payments(broker, range(first, min(first + 10, PUBLISHED)))
    wait_for_payments(broker, "ahead.fifo", PUBLISHED)
    wait_for_failure(broker, "queue_full")


def assert_half_done(broker: Broker) -> None:
    found = [len(broker.messages(queue, "state=ready")) for queue in FIFO_TARGETS]
    assert found == [PUBLISHED * len(GROUPS), DELIVERED * len(GROUPS)], found


def wait_for_failure(broker: Broker, cause: str) -> None:
    def is_reported() -> bool:
        rows = broker.admin("GET", "/subscriptions?failing=true")["subscriptions"]
        return any(row["failure"]["cause"] == cause for row in rows)

    until(f"a subscription reports {cause}", is_reported)


class NotFound(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(404)

    def log_message(self, *_: Any) -> None:
        """The broker reports the failures."""


@contextlib.contextmanager
def failing_endpoint() -> Iterator[str]:
    """Yields its URL. Pause its subscriptions within the block: afterwards the port may belong to somebody else."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), NotFound) as endpoint:
        threading.Thread(target=endpoint.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{endpoint.server_port}/"
        endpoint.shutdown()


def fill_outboxes(broker: Broker) -> None:
    """Leaves `EVENTS` in the outboxes of a missing queue and of an endpoint. Some pushes have failed."""
    grants = [{"serviceAccount": "web", "rights": ["send"]}]
    declare(broker, "topics", "news", topicName="news", grants=grants)
    scenario.declare(broker, "filtered", grants=[{"serviceAccount": "worker", "rights": ["receive"]}])
    subscription = {"Protocol": "sqs", "Endpoint": ARN.format("sqs", "filtered")}
    for at, (key, value) in enumerate({"RawMessageDelivery": "true", "FilterPolicy": '{"paid":["yes"]}'}.items(), 1):
        subscription |= {f"Attributes.entry.{at}.key": key, f"Attributes.entry.{at}.value": value}
    sns(broker, "Subscribe", "news", subscription)
    declare(broker, "subscriptions", "late", topic=in_shop("news"), target={"queue": "late"})

    with failing_endpoint() as url:
        hook = {"topic": in_shop("news"), "target": {"http": {"url": url}}}
        declare(broker, "subscriptions", "hook", **hook)
        for body in EVENTS[:2]:
            sns(broker, "Publish", "news", {"Message": body})
        wait_for_failure(broker, "endpoint_failing")
        wait_for_failure(broker, "queue_missing")
        declare(broker, "subscriptions", "hook", **hook, paused=True)
    for body in EVENTS[2:]:
        sns(broker, "Publish", "news", {"Message": body})


def describe(broker: Broker) -> Json:
    """Every topic and subscription, without the state of its deliveries."""
    changing = {"backlog", "oldestAgeMs", "oldestParkedAgeMs", "failure"}
    # These are counted in memory, or depend on the size of the volume.
    changing |= {"matched", "filtered", "lastMatchedMs", "backlogPercent", "parkedPercent"}
    return {
        kind: [
            {name: row[name] for name in row if name not in changing} for row in broker.admin("GET", f"/{kind}")[kind]
        ]
        for kind in ("topics", "subscriptions")
    }


def assert_backlogs_arrive(broker: Broker) -> None:
    """Repairs the target queues, and takes what arrives."""
    declare_target(broker, "full.fifo")
    scenario.declare(broker, "late")
    assert sorted(first_deliveries(broker, "late", len(EVENTS))) == EVENTS
    for queue in FIFO_TARGETS:
        bodies = first_deliveries(broker, queue, PUBLISHED * len(GROUPS))
        for group in GROUPS:
            assert [body for body in bodies if body[0] == group] == scenario.numbered(group, PUBLISHED), (queue, bodies)


def first_deliveries(broker: Broker, queue: str, count: int) -> list[str]:
    bodies: list[str] = []

    def has_all() -> bool:
        for message in broker.sqs("ReceiveMessage", queue, MaxNumberOfMessages=10).get("Messages", []):
            bodies.append(message["Body"])
            broker.sqs("DeleteMessage", queue, ReceiptHandle=message["ReceiptHandle"])
        return len(set(bodies)) >= count

    until(f"{count} messages arrive in {queue}", has_all)
    return list(dict.fromkeys(bodies))
