"""A made-up shop that keeps real brokers busy, for screenshots."""

import json
import math
import random

from harness import BATCH, dead_letter_policy, resource, wait_until
from pods import Pod

FLAGS = {
    "client_url": "http://main-cmq.shop.svc:9324",
    "access_keys": [{"id": "AKIDexample", "secret": "not-a-secret"}],
    "quotas": [
        {"namespace": "*", "queues": 20, "backlog": "1Gi"},
        {"namespace": "shop", "queues": 5, "backlog": "5Gi", "sendsPerSecond": 2000},
    ],
}
# Batches that each queue's producers send, and its consumers can take, in one step.
LOAD = {"orders": (4, 3), "emails": (2, 2), "invoices": (1, 0), "payments.fifo": (1, 1), "search-index": (3, 2)}
GRANTS = [
    {"serviceAccount": "web", "rights": ["send"]},
    {"serviceAccount": "worker", "namespace": "billing", "rights": ["view", "receive"]},
]
TRACE_HEADER = "Root=1-5759e988-bd862e3fe1be46a994272793"
rng = random.Random(1)


def order():
    item = rng.choice(["espresso-beans-1kg", "grinder-steel", "filter-paper-100", "kettle-900ml"])
    total = {"amount": rng.randrange(900, 24_000), "currency": rng.choice(["EUR", "USD", "CHF"])}
    return json.dumps({"order": rng.randrange(48_000, 49_000), "sku": item, "total": total, "postcode": None})


def set_up(broker, failing_endpoint):
    topic = {"name": "order-events"}
    broker.apply(
        resource("Queue", "orders", deadLetter=dead_letter_policy("orders-dead", 5), grants=GRANTS),
        resource("Queue", "orders-dead"),
        resource("Queue", "emails"),
        resource("Queue", "search-index"),
        resource("Queue", "invoices", "billing", paused=True),
        resource("Queue", "payments.fifo", "billing", fifo={}),
        resource("Topic", "order-events", grants=GRANTS[:1]),
        resource("Topic", "price-changes"),
        resource("Subscription", "emails", topicRef=topic, queueRef={"name": "emails"}),
        resource("Subscription", "search", topicRef=topic, queueRef={"name": "search-index"}),
        resource("Subscription", "shipping", topicRef=topic, http={"url": f"{failing_endpoint}orders"}),
    )
    attributes = [{"name": "source", "type": "String", "value": "checkout"}]
    broker.send("orders", *(order() for _ in range(14)), attributes=attributes)
    broker.fail_all("orders")


def step(broker, progress, held):
    """Sends in waves as `progress` goes from 0 to 1. `held` has the receipt handles of each queue's consumers."""
    broker.call("POST", "topics/order-events/messages", body={"text": order()})
    for index, (queue, (sends, receives)) in enumerate(LOAD.items()):
        count = round(BATCH * sends * (0.75 + 0.5 * math.sin(11 * progress + index / 2)))
        options = {"group": f"account-{rng.randrange(99)}"} if queue.endswith(".fifo") else {}
        broker.send(queue, *(order() for _ in range(count)), **options)
        for _ in range(receives):
            if held.get(queue):
                broker.call("POST", f"queues/{queue}/acknowledge", receiptHandles=held[queue])
            held[queue] = [message["receiptHandle"] for message in broker.receive(queue, max=BATCH)]


def lose_a_refund(members, issuer):
    """Two workers are too slow for a traced message. Returns its id once the last broker knows all callers."""
    first, second, last = members
    policy = dead_letter_policy("refunds-dead", 2)
    grants = [{"namespace": "shop", **grant} for grant in GRANTS]
    first.apply(
        resource("Queue", "refunds", "billing", deadLetter=policy, grants=grants, trace=True),
        resource("Queue", "refunds-dead", "billing"),
    )
    workers = [Pod(second, issuer.token("billing/worker", pod), "refunds") for pod in ["worker-7f2a", "worker-c41e"]]
    header = {"AWSTraceHeader": {"DataType": "String", "StringValue": TRACE_HEADER}}
    message_id = Pod(first, issuer.token("shop/web", "web-5d9c"), "refunds").send(
        order(), MessageSystemAttributes=header
    )
    handles = [worker.receive(visibility_s=2) for worker in workers]
    second.fail_all("refunds")
    workers[-1].delete(handles[-1])
    wait_until(lambda: sum("caller" in event for event in last.call("GET", f"trace?id={message_id}")["events"]) >= 4)
    return message_id
