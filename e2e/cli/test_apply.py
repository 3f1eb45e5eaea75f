"""The question and the warnings of `cmq apply`."""

import os
import pty
import select
import subprocess
from pathlib import Path

from support import free_address, manifest, until


def next_question(terminal):
    text = b""
    while b"[y/N]" not in text:
        assert select.select([terminal], [], [], 90)[0], text
        text += os.read(terminal, 4096)
    return text.decode()


def test_a_yes_removes_only_what_the_question_named(broker):
    broker.declare("idle")
    broker.declare("busy")
    broker.cmq("send", "busy", "one")
    Path("new.yaml").write_text(manifest("Queue", "new"))
    terminal, other_end = pty.openpty()
    command = broker.command("apply", "-f", "new.yaml", "--prune")
    process = subprocess.Popen(command, stdin=other_end, stderr=other_end)
    os.close(other_end)
    try:
        question = next_question(terminal)
        for words in ["shop/idle", "shop/busy", "keeps 1 message", "closes 1 queue, creates 1 queue, deletes 1 queue"]:
            assert words in question
        broker.declare("late")
        os.write(terminal, b"y\n")
        assert "shop/late" in next_question(terminal)
        assert [queue["name"] for queue in broker.json("queues")] == ["busy", "idle", "late"]
        os.write(terminal, b"y\n")
        assert process.wait(90) == 0
    finally:
        process.kill()
        os.close(terminal)
    assert [queue["name"] for queue in broker.json("queues")] == ["busy", "new"]


def test_a_script_is_warned_of_a_lost_protection_and_strict_stops_it(broker):
    safe, slipped = manifest("Queue", "work", deletionPolicy="Retain"), manifest("Queue", "work")
    for flags in [[], ["--strict", "--yes"]]:
        broker.cmq("apply", "-f", "-", "--strict", stdin=safe)
        assert "Pass --yes" in broker.error("apply", "-f", "-", "--strict", stdin=slipped)
        assert "loses deletionPolicy: Retain" in broker.cmq("apply", "-f", "-", *flags, stdin=slipped).stderr


def test_a_script_takes_no_queue_over_without_its_retention(start):
    peers = [free_address() for _ in range(3)]
    brokers = [start("--peers", ",".join(peers), "--peer-addr", peer, "--shards=2") for peer in peers]
    first, second, third = [broker.ready() for broker in brokers]
    first.admin("PUT", "/queues/work", {"retentionSeconds": 1209600})
    slipped = manifest("Queue", "work")
    error = second.error("apply", "-f", "-", stdin=slipped)
    assert "because retentionSeconds is left out" in error and "Pass --yes" in error
    assert third.admin("GET", "/queues/work")["attributes"]["retentionSeconds"] == 1209600
    second.cmq("apply", "-f", "-", "--yes", stdin=slipped)
    assert second.admin("GET", "/queues/work")["attributes"]["retentionSeconds"] == 345600


def test_an_unquoted_no_in_a_filter_is_refused(broker):
    link = manifest("Subscription", "a", topicRef={"name": "t"}, queueRef={"name": "q"}, filterPolicy={"land": ["NO"]})
    quoted = "\n---\n".join([manifest("Topic", "t"), manifest("Queue", "q"), link])
    assert "NO is read as false" in broker.error("apply", "-f", "-", "--yes", stdin=quoted.replace('"NO"', "NO"))
    assert not broker.json("queues")
    broker.cmq("apply", "-f", "-", stdin=quoted)


def subscribed(name, **queue):
    link = manifest("Subscription", name, topicRef={"name": "events"}, queueRef={"name": "work"})
    return "\n".join([manifest("Topic", "events"), manifest("Queue", "work", **queue), link])


def test_a_rename_without_prune_doubles_no_message(broker):
    broker.cmq("apply", "-f", "-", stdin=subscribed("old"))
    refused = broker.cmq("apply", "-f", "-", stdin=subscribed("new"), code=None)
    assert "arrive twice" in refused.stdout + refused.stderr
    assert len(broker.json("topics", "events")[0]["subscriptions"]) == 1
    assert broker.cmq("apply", "-f", "-", "--prune", stdin=subscribed("new")).stderr == ""


def test_a_copied_topic_takes_nothing_over_without_prune(broker):
    broker.cmq("apply", "-f", "-", stdin=manifest("Topic", "events"))
    refused = broker.cmq("apply", "-f", "-", stdin=manifest("Topic", "copy", topicName="events"), code=1)
    assert "declared by Topic" in refused.stdout + refused.stderr


def test_a_pruned_topic_refuses_publishes_and_goes_once_it_has_drained(broker):
    broker.cmq("apply", "-f", "-", stdin=subscribed("link", maxMessageBytes=1024))
    broker.cmq("publish", "events", "x" * 2000)
    until(lambda: broker.json("peek", "events/shop.link", code=None))
    assert "keeps 1 message" in broker.cmq("apply", "-f", "-", "--prune", stdin="# none").stdout
    assert "declare it again" in broker.error("publish", "events", "late")
    broker.declare("work")
    broker.cmq("redrive", "events/shop.link", "--yes")
    until(lambda: not broker.json("topics", code=None))
    assert broker.backlog("work") == 1
