"""A made-up shop that keeps real brokers busy, for screenshots."""

import json
import math
import random

from harness import BATCH, dead_letter_policy, resource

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
rng = random.Random(1)


def order():
    item = rng.choice(["espresso-beans-1kg", "grinder-steel", "filter-paper-100", "kettle-900ml"])
    total = {"amount": rng.randrange(900, 24_000), "currency": rng.choice(["EUR", "USD", "CHF"])}
    return json.dumps({"order": rng.randrange(48_000, 49_000), "sku": item, "total": total, "postcode": None})


def set_up(broker, failing_endpoint):
    grants = [
        {"serviceAccount": "web", "rights": ["send"]},
        {"serviceAccount": "worker", "namespace": "billing", "rights": ["view", "receive"]},
    ]
    topic = {"name": "order-events"}
    broker.apply(
        resource("Queue", "orders", deadLetter=dead_letter_policy("orders-dead", 5), grants=grants),
        resource("Queue", "orders-dead"),
        resource("Queue", "emails"),
        resource("Queue", "search-index"),
        resource("Queue", "invoices", "billing", paused=True),
        resource("Queue", "payments.fifo", "billing", fifo={}),
        resource("Topic", "order-events", grants=grants[:1]),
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
