#!/usr/bin/env python3
"""roll.py OLD NEW: three brokers under load roll from the last release to NEW, back, forward, and finish the upgrade."""

import contextlib
import sys
import tempfile
from pathlib import Path

import floors
import parked
import scenario
import schedules
import teams
import topics
import trash
import undos
from ledger import Ledger, verify, wait_for_traffic
from process import Broker, newest_engine_version, until


def roll(brokers, program, ledgers):
    """Restarts one broker after the other. The first is killed, so that each program replays a log of the other."""
    before = brokers[0].engine_version()
    for at, broker in enumerate(brokers):
        if at == 0:
            broker.kill()
        else:
            broker.stop()
        broker.start(program)
        wait_for_traffic(ledgers)
        assert broker.engine_version() == before
        print(broker.data_dir.name, "runs", broker.admin("GET", "/broker")["version"], flush=True)


def publish_into_old_queue(brokers):
    first, second, third = brokers
    first.cmq("CreateTopic", topicName="events")
    subscription = {"protocol": "queue", "endpoint": "purged", "notifyContentFormat": "SIMPLIFIED"}
    first.cmq("Subscribe", topicName="events", subscriptionName="old-queue", **subscription)
    second.cmq("PublishMessage", topicName="events", msgBody="published")
    until("the message is in the queue", lambda: third.messages("purged", "contains=published"))
    assert sorted(third.drain("purged")) == ["after the purge", "published"]


def undo_purge_of_old_messages(brokers: list[Broker]) -> None:
    """The backlog was stored under the old engine version."""
    first, second, third = brokers

    def ids() -> list[str]:
        return sorted(message["id"] for message in third.messages("backlog"))

    before = ids()
    first.cmq("ClearQueue", queueName="backlog")
    assert [len(trash.entries(second, name)) for name in ("purged", "deleted")] == [1, 1]
    (entry,) = trash.entries(second, "backlog")
    assert entry["messages"] == scenario.BACKLOG
    second.admin("POST", f"/trash/{entry['id']}/undo")
    until("the backlog is back", lambda: ids() == before)


def declare_grants(broker: Broker, account: str) -> None:
    scenario.declare(broker, "granted", grants=[{"serviceAccount": account, "rights": ["send"]}])


def main(old, new, stack):
    work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    brokers = [stack.enter_context(Broker(work / f"broker-{number}", "--shards=2")) for number in range(3)]
    first, _, last = brokers
    for broker in brokers:
        broker.flags.append("--peers=" + ",".join(peer.address("peer") for peer in brokers))
        broker.spawn(old)
    until("the cluster is ready", lambda: all(broker.is_ready() for broker in brokers))
    # These two take a minute to show anything, which passes during the roll.
    floors.fill_dead_letters(first)
    schedules.fill(first)
    waiting = scenario.describe(first).keys()
    last.stop()
    with teams.with_keys(last, old):
        teams.fill_created(last)
    last.start(old)
    teams.fill_retained(first)
    scenario.fill_states(first)
    scenario.fill_sqs(first)
    trash.fill_entries(first)
    trash.fill_returned(first)
    handle = undos.fill_followed(first)
    parked.fill(first)
    at_rest = {name: queue for name, queue in scenario.describe(first).items() if name not in waiting}
    removed, given_up = trash.describe(first), parked.describe(first)
    undos.fill_long(first)
    topics.fill_outboxes(first)
    topics.fill_fan_out(first)
    topics.assert_half_done(first)
    subscribed, newest = topics.describe(first), newest_engine_version()
    volumes = [broker.admin("GET", "/members")["volume"] for broker in brokers]

    ledgers = []
    for broker, queue, flag in zip(brokers, ("load-0", "load-1", "held"), ("--lease=5", "--lease=5", "--hold")):
        broker.cmq("CreateQueue", queueName=queue, visibilityTimeout=5)
        ledgers.append(stack.enter_context(Ledger(f"http://{broker.address('client')}", queue, flag)))
    wait_for_traffic(ledgers)

    undos.begin_long(first)
    roll(brokers, new, ledgers)
    scenario.fill_backlogs(first)
    first.admin("PUT", "/queues/load-0/trace", {"trace": True})
    roll(brokers, old, ledgers)
    at_rest = {name: queue for name, queue in scenario.describe(first).items() if name == "backlog"} | at_rest
    assert len(at_rest["backlog"]["messages"]) == scenario.BACKLOG, "the old program reads what the new one wrote"

    roll(brokers[:-1], new, ledgers)
    assert first.admin("POST", "/upgrade/finish", status=409)["error"]["code"] == "members_not_ready"
    declare_grants(first, "web")
    roll([last], new, ledgers)
    until("the upgrade finishes", lambda: first.request("admin", "POST", "/api/v1/upgrade/finish")[0] == 200)
    until("all brokers follow", lambda: all(broker.engine_version() == newest for broker in brokers))
    ticks = schedules.count_ticks(first)
    wait_for_traffic(ledgers)
    assert last.admin("GET", "/trace?queue=load-0")["events"], "the switch survives a rollback"
    verify(ledgers)

    last.stop()
    last.spawn(old)
    assert last.process.wait(60) == 1
    assert f"engine version {newest}" in last.log_tail(1)
    last.start(new)

    for broker in brokers:
        scenario.assert_contains(scenario.describe(broker), at_rest)
    # A broker that cannot read its data, or diverges, would hide it by fetching a copy under a new volume id.
    assert [broker.admin("GET", "/members")["volume"] for broker in brokers] == volumes
    scenario.assert_contains(topics.describe(first), subscribed)
    topics.assert_backlogs_arrive(first)
    scenario.assert_contains(parked.describe(first), given_up)
    parked.assert_redrives_arrive(first)
    undos.assert_long_ends(first)
    undos.assert_handle_follows(first, handle)
    scenario.assert_contains(trash.describe(first), removed)
    trash.assert_all_comes_back(first)
    teams.assert_topic_delivers(first)
    teams.assert_taken_back(first)
    publish_into_old_queue(brokers)
    undo_purge_of_old_messages(brokers)
    declare_grants(first, "worker")
    last.stop()
    with teams.with_keys(last, new):
        teams.assert_grants_apply(last)
        teams.assert_creators_apply(last)
    floors.assert_dead_letters_stay(first)
    schedules.assert_each_tick_once(first, ticks)
    print("the upgrade is finished, and a topic delivers into a queue of the old release")


if __name__ == "__main__":
    with contextlib.ExitStack() as resources:
        main(*sys.argv[1:], resources)
