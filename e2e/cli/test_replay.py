"""The archive of a topic, and `cmq replay`."""

import json
import subprocess
from pathlib import Path

import pytest
from support import BROKER, NEGATIVE, Broker, at_terminal, until

ALICE, BOB = "alice@example.com", "bob@example.com"


def archived(broker: Broker, topic: str) -> int:
    return broker.json("topics", topic)[0]["topic"]["archived"]["messages"]


def fill(broker: Broker, topic: str, *bodies: str) -> None:
    """Creates a topic with an archive, and publishes while it has no subscription."""
    broker.cmq("topic", "create", topic, "--archive=7d")
    for body in bodies:
        order = ["--group=g", f"--deduplication-id={body}"] if topic.endswith(".fifo") else []
        broker.cmq("publish", topic, body, f"--attribute=to={body}", *order)
    until(lambda: archived(broker, topic) == len(bodies))


def subscribe(broker: Broker, topic: str, queue: str, *options: str) -> None:
    broker.cmq("queue", "create", queue)
    broker.cmq("subscription", "create", topic, queue, *options)


@pytest.mark.parametrize("suffix", ["", ".fifo"])
def test_a_replay_counts_asks_and_delivers_what_passes_the_filter(broker, suffix):
    topic, queue = f"news{suffix}", f"mails{suffix}"
    fill(broker, topic, ALICE, BOB)
    subscribe(broker, topic, queue, "--name=mails", "--policy", json.dumps({"to": [BOB]}))
    replay = ["replay", f"{topic}/mails"]

    question = broker.error(*replay, "--since=1d")
    assert "delivers 1 message" in question and "nothing for" in question and "--yes" in question
    assert "has no replay" in broker.cmq(*replay, code=NEGATIVE).stderr

    assert at_terminal(broker.command(*replay, "--since=1d"), b"y\n")[0] == 0
    until(lambda: broker.bodies(queue) == [BOB])
    assert broker.json(*replay)[0]["state"] == "Completed"
    assert "Replayed to" in broker.cmq(*replay, "--since=1d", "--yes").stdout
    until(lambda: broker.bodies(queue) == [BOB, BOB])


def test_a_new_subscription_starts_from_a_time_and_keeps_the_order(broker):
    fill(broker, "news.fifo", "1", "2", "3")
    subscribe(broker, "news.fifo", "mails.fifo", "--name=mails", "--since=1h")
    broker.cmq("publish", "news.fifo", "4", "--group=g", "--deduplication-id=4")
    broker.cmq("replay", "news.fifo/mails")
    until(lambda: broker.backlog("mails.fifo") == 4)
    assert broker.bodies("mails.fifo") == ["1", "2", "3", "4"]


@pytest.mark.parametrize("suffix", ["", ".fifo"])
def test_a_restored_backup_has_the_archive_and_goes_on_with_its_replay(broker, start, suffix):
    topic, queue = f"news{suffix}", f"mails{suffix}"
    fill(broker, topic, "1", "2", "3")
    subscribe(broker, topic, queue, "--name=mails")
    broker.cmq("subscription", "pause", f"{topic}/mails")
    broker.cmq("replay", f"{topic}/mails", "--since=1h", "--no-wait", "--yes")
    broker.cmq("backup", "--to=saved")
    subprocess.check_call([BROKER, "restore", "--from=saved", "--data-dir=restored"])

    restored = start("--data-dir=restored").ready()
    order = ["--group=g", "--deduplication-id=4"] if suffix else []
    restored.cmq("subscription", "resume", f"{topic}/mails")
    restored.cmq("replay", f"{topic}/mails")
    restored.cmq("publish", topic, "4", *order)
    until(lambda: restored.backlog(queue) == 4 and archived(restored, topic) == 4)
    restored.cmq("replay", f"{topic}/mails", "--since=1h", "--yes")
    assert restored.bodies(queue) == ["1", "2", "3", "4"] * 2


def test_a_replay_that_waits_is_shown_and_can_be_stopped(broker):
    fill(broker, "news", ALICE)
    subscribe(broker, "news", "mails")
    broker.cmq("subscription", "pause", "news/mails")
    assert "Replaying to" in broker.cmq("replay", "news/mails", "--since=1h", "--no-wait", "--yes").stdout
    assert "paused, replaying" in broker.cmq("topics").stdout
    assert "replaces the running replay" in broker.error("replay", "news/mails", "--since=1h")
    assert "Stopped" in broker.cmq("replay", "news/mails", "--stop").stdout
    assert "replaying" not in broker.cmq("topics").stdout


def test_a_replay_fails_visibly_when_its_archive_goes(broker):
    fill(broker, "news", ALICE)
    subscribe(broker, "news", "mails")
    broker.cmq("subscription", "pause", "news/mails")
    broker.cmq("replay", "news/mails", "--since=1h", "--no-wait", "--yes")
    broker.cmq("topic", "change", "news", "--no-archive", "--yes")
    broker.cmq("subscription", "resume", "news/mails")
    assert "has failed" in broker.error("replay", "news/mails")
    assert "replay failed" in broker.cmq("topics").stdout
    assert "Dismissed" in broker.cmq("replay", "news/mails", "--stop").stdout


def test_a_replay_of_nothing_is_not_ordered(broker):
    fill(broker, "news")
    subscribe(broker, "news", "mails")
    assert "No archived message" in broker.cmq("replay", "news/mails", "--since=1h", "--yes", code=NEGATIVE).stderr
    assert "TOPIC/SUBSCRIPTION" in broker.error("replay", "news", "--since=1h")
    broker.cmq("topic", "change", "news", "--no-archive")
    assert "archive" in broker.error("replay", "news/mails", "--since=1h", "--yes")


def test_archived_messages_go_only_with_consent(broker):
    fill(broker, "news", ALICE)
    change = ["topic", "change", "news"]
    assert "keeps 30d; has 1 message" in broker.cmq(*change, "--archive=30d").stdout
    for command in [[*change, it] for it in ["--archive=1h", "--archive-max-bytes=1Gi", "--no-archive"]]:
        assert "1 archived message" in broker.error(*command)
    assert "1 archived message" in broker.error("topic", "delete", "news")

    limited = broker.json(*change, "--archive-max-bytes=1Gi", "--yes")[0]["archive"]
    assert limited == {"retentionSeconds": 30 * 86_400, "maxBytes": 1 << 30}
    assert "maxBytes" not in broker.json(*change, "--archive-max-bytes=none")[0]["archive"]
    assert "Archive: keeps 30d; has 1 message" in broker.cmq("topics", "news").stdout
    broker.cmq("topic", "delete", "news", "--yes")
    assert broker.json("topics") == []


def test_an_archive_is_read_by_the_name_of_its_topic(broker):
    fill(broker, "news", ALICE, BOB)
    assert sorted(broker.bodies("news")) == [ALICE, BOB]
    assert "2 messages in archive" in broker.cmq("search", ALICE, code=NEGATIVE).stderr
    assert [it["place"] for it in broker.json("search", ALICE, "--in=archive")] == ["archive"]
    broker.cmq("export", "news", f"--attribute=to={BOB}", "--to=saved")
    exported = json.loads(Path("saved").read_text())
    assert (exported["body"]["text"], exported["attributes"][0]["value"]) == (BOB, BOB)

    broker.cmq("queue", "create", "news")
    broker.cmq("load", "news", "saved")
    assert broker.bodies("news") == [BOB]
    assert len(broker.json("peek", "news", "--in=archive")) == 2
    assert "does not work --in archive" in broker.error("delete", "news", "--in=archive", "--yes")


def test_an_expired_archive_is_exported_and_erased_in_the_trash(start):
    broker = start("--clock=manual").ready()
    fill(broker, "news", ALICE, BOB)
    subscribe(broker, "news", "mails")
    broker.admin("POST", "/clock?advance=170h")
    until(lambda: archived(broker, "news") == 0)
    assert "expired (topic)" in broker.cmq("trash").stdout
    assert "No archived message" in broker.cmq("replay", "news/mails", "--since=30d", "--yes", code=NEGATIVE).stderr
    for within in [[], ["--in=expired"]]:
        assert "cmq export" in broker.error("undo", "news", *within, "--yes")

    assert broker.json("erase", "news", "--search", ALICE, "--yes")[0]["erased"] == 1
    broker.cmq("export", "news", "--in=expired", "--to=saved")
    broker.cmq("queue", "create", "news")
    broker.cmq("load", "news", "saved")
    assert broker.bodies("news") == [BOB]
    broker.cmq("purge", "news", "--erase", "--yes")
    assert len(broker.json("peek", "news", "--in=archive,expired")) == 1


def test_no_replay_delivers_what_an_erase_has_removed(broker):
    fill(broker, "news", ALICE, BOB)
    subscribe(broker, "news", "mails")
    broker.cmq("subscription", "pause", "news/mails")
    broker.cmq("replay", "news/mails", "--since=1h", "--no-wait", "--yes")
    assert "A replay can deliver them again" in broker.cmq("erase", "mails", "--search", ALICE, "--yes").stdout
    assert "archive" in broker.error("erase", "news", "--search", ALICE)
    assert broker.json("erase", "--search", ALICE, "--yes")[0]["erased"] == 1

    broker.cmq("subscription", "resume", "news/mails")
    broker.cmq("replay", "news/mails")
    until(lambda: broker.bodies("mails") == [BOB])
    broker.cmq("search", ALICE, "--in=all", code=NEGATIVE)
