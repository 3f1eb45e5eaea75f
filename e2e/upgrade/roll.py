#!/usr/bin/env python3
"""roll.py OLD NEW: three brokers under load roll from 0.1.0 to the new program, back, forward, and finish the upgrade."""

import contextlib
import sys
import tempfile
from pathlib import Path

import scenario
from ledger import Ledger, verify, wait_for_traffic
from process import Broker, until


def engine_version(broker):
    return broker.admin("GET", "/broker")["engine"]["version"]


def roll(brokers, program, ledgers):
    """Restarts one broker after the other. The first is killed, so that each program replays a log of the other."""
    for at, broker in enumerate(brokers):
        if at == 0:
            broker.kill()
        else:
            broker.stop()
        broker.start(program)
        wait_for_traffic(ledgers)
        assert engine_version(broker) == 1
        print(broker.data_dir.name, "runs", broker.admin("GET", "/broker")["version"], flush=True)


def publish_into_old_queue(brokers):
    first, second, third = brokers
    first.cmq("CreateTopic", topicName="events")
    subscription = {"protocol": "queue", "endpoint": "purged", "notifyContentFormat": "SIMPLIFIED"}
    first.cmq("Subscribe", topicName="events", subscriptionName="old-queue", **subscription)
    second.cmq("PublishMessage", topicName="events", msgBody="published")
    until("the message is in the queue", lambda: third.messages("purged", "contains=published"))
    assert sorted(third.drain("purged")) == ["after the purge", "published"]


def declare_grants(broker):
    """Returns the codes of the problems."""
    queue = {
        "namespace": "shop",
        "name": "granted",
        "spec": {"grants": [{"serviceAccount": "web", "rights": ["send"]}]},
    }
    return [problem["code"] for problem in broker.admin("POST", "/declare", {"queues": [queue]})["problems"]]


def main(old, new, stack):
    work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    brokers = [stack.enter_context(Broker(work / f"broker-{number}", "--shards=2")) for number in range(3)]
    first, _, last = brokers
    for broker in brokers:
        broker.flags.append("--peers=" + ",".join(peer.address("peer") for peer in brokers))
        broker.spawn(old)
    until("the cluster is ready", lambda: all(broker.is_ready() for broker in brokers))
    scenario.fill_states(first)
    scenario.fill_sqs(first)
    at_rest = scenario.describe(first)
    volumes = [broker.admin("GET", "/members")["volume"] for broker in brokers]

    ledgers = []
    for broker, queue, flag in zip(brokers, ("load-0", "load-1", "held"), ("--lease=5", "--lease=5", "--hold")):
        broker.cmq("CreateQueue", queueName=queue, visibilityTimeout=5)
        ledgers.append(stack.enter_context(Ledger(f"http://{broker.address('client')}", queue, flag)))
    wait_for_traffic(ledgers)

    roll(brokers, new, ledgers)
    scenario.fill_backlogs(first)
    roll(brokers, old, ledgers)
    at_rest = {name: queue for name, queue in scenario.describe(first).items() if name == "backlog"} | at_rest
    assert len(at_rest["backlog"]["messages"]) == scenario.BACKLOG, "the old program reads what the new one wrote"

    roll(brokers[:-1], new, ledgers)
    assert first.admin("POST", "/upgrade/finish", status=409)["error"]["code"] == "members_not_ready"
    assert declare_grants(first) == ["engine_waits"]
    roll([last], new, ledgers)
    until("the upgrade finishes", lambda: first.request("admin", "POST", "/api/v1/upgrade/finish")[0] == 200)
    until("all brokers follow", lambda: all(engine_version(broker) == 2 for broker in brokers))
    wait_for_traffic(ledgers)
    verify(ledgers)

    last.stop()
    last.spawn(old)
    assert last.process.wait(60) == 1
    assert "engine version 2" in last.log.read_text().splitlines()[-1]
    last.start(new)

    for broker in brokers:
        scenario.assert_contains(scenario.describe(broker), at_rest)
    # A broker that cannot read its data, or diverges, would hide it by fetching a copy under a new volume id.
    assert [broker.admin("GET", "/members")["volume"] for broker in brokers] == volumes
    publish_into_old_queue(brokers)
    assert declare_grants(first) == []
    print("the upgrade is finished, and a topic delivers into a queue of 0.1.0")


if __name__ == "__main__":
    with contextlib.ExitStack() as resources:
        main(*sys.argv[1:], resources)
