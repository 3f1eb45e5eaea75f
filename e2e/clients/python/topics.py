#!/usr/bin/env python3
"""Uses topics through the unmodified CMQ Python SDK. It takes the arguments of smoke.py.

The broker must run on this machine, with --push-loopback-only.
"""

import json
import time
from contextlib import contextmanager

from cmq.queue import QueueMeta
from cmq.subscription import SubscriptionMeta
from cmq.topic import Message, TopicMeta
from endpoint import Endpoint
from smoke import BAD_PARAMETER, TOO_LARGE, check, connect, equal, near, read_flags, refused, unique_name

NO_TOPIC = 4440
TOPIC_EXISTS = 4460
NO_MATCH = 6030


def main():
    flags = read_flags()
    # A team may subscribe only queues.
    actions = [management, tags, routing_keys] + ([] if flags.team else [push])
    for method in ("POST", "GET"):
        for action in actions:
            check(f"{method}: {action.__name__}", action, connect(flags, method))


def management(account):
    with new_topic(account) as topic:
        refused(TOPIC_EXISTS, topic.create, TopicMeta())
        equal([row["topicName"] for row in account.list_topic(topic.topicName)[1]], [topic.topicName])
        refused(NO_MATCH, topic.publish_message, Message("nobody listens"))
        topic.set_attributes(meta(TopicMeta, maxMsgSize=1024))
        seen = topic.get_attributes()
        equal((seen.maxMsgSize, seen.filterType, seen.msgCount, seen.msgRetentionSeconds), (1024, 1, 0, 86_400))
        near(seen.createTime, time.time(), 120)

        names = sorted(subscribe_queue(account, topic)[0].subscriptionName for _ in range(3))
        total, rows, _ = topic.list_subscription(limit=1, offset=1)
        equal((total, [row["subscriptionName"] for row in rows]), (3, names[1:2]))
        refused(TOO_LARGE, topic.publish_message, Message("x" * 1025))
        refused(BAD_PARAMETER, topic.delete)
    refused(NO_TOPIC, topic.get_attributes)


def tags(account):
    with new_topic(account) as topic:
        subscription, some = subscribe_queue(account, topic, FilterTag=["R&D", "红"])
        equal(subscription.get_attributes().FilterTag, ["R&D", "红"])
        refused(NO_MATCH, topic.publish_message, Message("unmatched", ["blue"]))
        _, every = subscribe_queue(account, topic)
        topic.publish_message(Message("a", ["blue", "R&D"]))
        topic.publish_message(Message("b"))
        batch = topic.batch_publish_message([Message("c"), Message("d&e=你")], ["红"])
        equal(len({message.msgId for message in batch}), 2)
        subscription.clearFilterTags()
        topic.publish_message(Message("f"))
        equal(drain(some), ["a", "c", "d&e=你", "f"])
        equal(drain(every), ["a", "b", "c", "d&e=你", "f"])


def routing_keys(account):
    with new_topic(account, filterType=2) as topic:
        subscription, paid = subscribe_queue(account, topic, bindingKey=["order.*.paid"])
        _, orders = subscribe_queue(account, topic, bindingKey=["order.#"])
        refused(BAD_PARAMETER, topic.publish_message, Message("no key"))
        refused(NO_MATCH, topic.publish_message, Message("unmatched"), "user")
        for key in ("order", "order.1.paid"):
            topic.publish_message(Message(key), key)
        changes = {"NotifyContentFormat": "SIMPLIFIED", "NotifyStrategy": "BACKOFF_RETRY", "bindingKey": ["user"]}
        subscription.set_attributes(meta(SubscriptionMeta, **changes))
        seen = vars(subscription.get_attributes())
        equal({name: seen[name] for name in changes}, changes)
        topic.publish_message(Message("user"), "user")
        equal(drain(paid), ["order.1.paid", "user"])
        equal(drain(orders), ["order", "order.1.paid"])


def push(account):
    endpoint = Endpoint()
    with new_topic(account) as topic:
        subscription = account.get_subscription(topic.topicName, "hook")
        subscription.create(meta(SubscriptionMeta, Protocal="http", Endpoint=endpoint.url))
        endpoint.failures = 1
        sent = topic.publish_message(Message("你好", ["a", "b"]))
        for _attempt in range(2):
            headers, body = endpoint.next()
            equal((headers["x-cmq-message-id"], headers["x-cmq-message-tag"]), (sent.msgId, "a, b"))
            seen = json.loads(body)
            equal((seen["topicName"], seen["subscriptionName"]), (topic.topicName, "hook"))
            equal((seen["msgId"], seen["msgBody"]), (sent.msgId, "你好"))
            near(seen["publishTime"], time.time(), 120)
        subscription.set_attributes(meta(SubscriptionMeta, NotifyContentFormat="SIMPLIFIED"))
        topic.publish_message(Message("plain"))
        equal(endpoint.next()[1], "plain")


def meta(kind, **attributes):
    made = kind()
    vars(made).update(attributes)
    return made


@contextmanager
def new_topic(account, **attributes):
    topic = account.get_topic(unique_name())
    topic.create(meta(TopicMeta, **attributes))
    yield topic
    for row in topic.list_subscription()[1]:
        account.get_subscription(topic.topicName, row["subscriptionName"]).delete()
        if row["protocol"] == "queue":
            account.get_queue(row["endpoint"]).delete()
    topic.delete()


def subscribe_queue(account, topic, **filters):
    name = unique_name()
    queue, subscription = account.get_queue(name), account.get_subscription(topic.topicName, name)
    queue.create(QueueMeta())
    target = {"Protocal": "queue", "Endpoint": name, "NotifyContentFormat": "SIMPLIFIED"}
    subscription.create(meta(SubscriptionMeta, **target, **filters))
    return subscription, queue


def drain(queue):
    return sorted(queue.receive_message(10).msgBody for _ in range(queue.get_attributes().activeMsgNum))


if __name__ == "__main__":
    main()
