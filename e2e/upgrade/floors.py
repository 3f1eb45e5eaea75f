"""Retention floors, which 0.4.0 added: messages that outlive the retention of their queue."""

import json
import time

import parked
import scenario
import topics
from process import Broker, until
from topics import in_shop

BRIEF_S, DAY_S = 60, 86400
LETTERS = scenario.numbered("letter", 2)


def fill_dead_letters(broker: Broker) -> None:
    """Leaves the dead letters of a queue and of a subscription in queues with a retention of `BRIEF_S`."""
    broker.cmq("CreateQueue", queueName="brief-letters", msgRetentionSeconds=BRIEF_S)
    policy = json.dumps({"policy": 0, "deadLetterQueue": "brief-letters", "maxReceiveCount": 1})
    settings = {"deadLetterPolicy": policy, "msgRetentionSeconds": 2 * DAY_S, **scenario.HIDDEN}
    broker.cmq("CreateQueue", queueName="patient", **settings)
    broker.send("patient", LETTERS)
    assert len(broker.receive("patient", len(LETTERS))) == len(LETTERS)
    scenario.make_ready(broker, "patient", "state=in_flight")
    assert not broker.receive("patient")

    topics.declare(broker, "topics", "bills", topicName="bills")
    scenario.declare(broker, "narrow", **parked.SMALL)
    scenario.declare(broker, "brief-copies", retentionSeconds=BRIEF_S)
    fields = {"topic": in_shop("bills"), "target": {"queue": "narrow"}, "deadLetterQueue": "brief-copies"}
    topics.declare(broker, "subscriptions", "narrow", **fields)
    for body in parked.BODIES:
        topics.sns(broker, "Publish", "bills", {"Message": body})
    until("the dead letters arrive", lambda: len(broker.messages("brief-copies")) == len(parked.BODIES))


def fill_redriven(broker: Broker) -> None:
    """Leaves `LETTERS` in flight in a queue with a retention of one day."""
    broker.cmq("CreateQueue", queueName="redriven", msgRetentionSeconds=DAY_S, **scenario.HIDDEN)
    broker.send("redriven", LETTERS)
    assert len(broker.receive("redriven", len(LETTERS))) == len(LETTERS)


def restart_retention(broker: Broker) -> int:
    """A redrive leaves the messages in flight, but starts their retention anew. Returns when, in Unix milliseconds."""
    broker.admin("POST", "/queues/redriven/redrive", {"to": "patient"})
    return int(broker.admin("GET", "/clock")["nowMs"])


def assert_dead_letters_stay(broker: Broker) -> None:
    """Waits until they are well past the retention of their queues."""
    for queue, bodies in {"brief-letters": LETTERS, "brief-copies": parked.BODIES}.items():
        sent_s = max(message["sentMs"] for message in broker.messages(queue)) / 1000
        time.sleep(max(0, sent_s + BRIEF_S + 10 - time.time()))
        assert sorted(broker.drain(queue)) == bodies, queue
