"""The same options select messages for every command, in every place."""

import re
from pathlib import Path

import pytest
from support import NEGATIVE, at_terminal, aws_client, until

FIFO = {"contentBasedDeduplication": True}


@pytest.fixture
def broker(start):
    return start("--clock=manual", "--shards=2").ready()


def send(broker, queue, *bodies, group=None):
    return broker.cmq("send", queue, "--lines", *(["--group", group] if group else []), stdin="\n".join(bodies)).stdout


def texts(messages):
    return sorted(message["body"]["text"] for message in messages)


def trash(broker):
    return {entry["kind"]: entry["messages"] for entry in broker.json("trash")}


def drain(broker, queue):
    """The bodies of each group, in the order of their delivery."""
    groups = {}
    while messages := broker.json("receive", queue, "--limit=16", "--delete", code=None):
        for message in messages:
            groups.setdefault(message["group"], []).append(message["body"]["text"])
    return groups


def test_expired_messages_return_in_order_with_a_new_retention(broker):
    broker.declare("work.fifo", fifo=FIFO, retentionSeconds=3600)
    sent = {group: [f"{group}{number}" for number in range(20)] for group in "ab"}
    for group, bodies in sent.items():
        send(broker, "work.fifo", *bodies, group=group)
    broker.admin("POST", "/clock?advance=2h")
    broker.cmq("receive", "work.fifo", code=NEGATIVE)
    until(lambda: trash(broker) == {"expired": 40})
    assert re.search("work.fifo +expired +40", broker.cmq("trash").stdout)
    assert "brings back 20 messages" in broker.error("undo", "work.fifo", "--in=expired", "--group=a")
    assert broker.json("undo", "work.fifo", "--in=expired", "--group=a", "--yes")[0]["returned"] == 20
    assert "Returned 20 messages" in broker.cmq("undo", "work.fifo", "--yes").stdout
    broker.admin("POST", "/clock?advance=59m")
    assert (drain(broker, "work.fifo"), trash(broker)) == (sent, {})


def test_a_plain_undo_names_what_it_leaves(broker):
    broker.declare("work", retentionSeconds=60)
    broker.cmq("delete", "work", send(broker, "work", "deleted", "expired").split()[0], "--yes")
    broker.admin("POST", "/clock?advance=2m")
    until(lambda: trash(broker) == {"expired": 1, "discarded": 1})
    both = "(?s)undo work --in expired.*undo work --in discarded"
    assert re.search(both, broker.error("undo", "work", "--yes"))
    send(broker, "work", "purged")
    broker.cmq("purge", "work", "--yes")
    assert re.search(both, broker.cmq("undo", "work", "--yes").stderr)
    assert broker.bodies("work") == ["purged"]
    broker.cmq("undo", "work", "--in=all", "--yes")
    assert sorted(broker.bodies("work")) == ["deleted", "expired", "purged"]


@pytest.mark.parametrize("place", ["history", "expired", "discarded", "trash"])
def test_a_selection_is_read_returned_and_deleted_in_each_place(broker, place):
    broker.declare("work", retentionSeconds=3600, rewindSeconds=3600)
    send(broker, "work", "red", "green", "blue")
    match place:
        case "history":
            until(lambda: broker.cmq("receive", "work", "--delete", code=None) and not broker.backlog("work"))
        case "expired":
            broker.admin("POST", "/clock?advance=2h")
        case "discarded":
            broker.cmq("delete", "work", "--state=ready", "--yes")
        case "trash":
            broker.cmq("purge", "work", "--yes")
    until(lambda: len(broker.json("peek", "work", "--in", place, code=None)) == 3)
    assert f"Not searched: 3 messages in {place}" in broker.cmq("search", "red", code=NEGATIVE).stderr
    [red] = broker.json("search", "RED", "--in=all")
    assert (red["queue"], red["place"]) == ("work", place)
    assert texts(broker.json("export", "work", "--in=queue", "--in", place, "--contains=blue")) == ["blue"]

    broker.cmq("redrive" if place == "history" else "undo", "work", "--in", place, "--id", red["id"], "--yes")
    assert [message["id"] for message in broker.json("peek", "work")] == [red["id"]]
    delete = ["delete", "work", "--in", place, "--search=green"]
    assert re.search("deletes 1 message .* cannot be undone", broker.error(*delete))
    broker.cmq(*delete, "--yes")
    assert texts(broker.json("peek", "work", "--in=all")) == ["blue", "red"]


def test_a_selection_is_deleted_and_returned_among_the_copies_of_a_subscription(broker):
    broker.cmq("queue", "create", "work")
    broker.cmq("topic", "create", "news")
    broker.cmq("subscription", "create", "news", "work", "--name=mail")
    broker.cmq("subscription", "pause", "news/mail")
    for body in ["red", "green", "blue"]:
        broker.cmq("publish", "news", body)
    broker.cmq("delete", "news/mail", "--in=backlog", "--contains=re", "--yes")
    for option in ["--backlog", "--in=backlog"]:
        assert texts(broker.json("peek", "news/mail", option)) == ["blue"]
    broker.cmq("undo", "news/mail", "--search=green", "--yes")
    broker.cmq("subscription", "resume", "news/mail")
    until(lambda: sorted(broker.bodies("work")) == ["blue", "green"])


def test_a_delete_asks_with_the_count_of_what_matches_all_options(broker):
    broker.declare("work")
    send(broker, "work", "old", "old and received")
    broker.cmq("receive", "work", "--limit=16", "--visibility-timeout=0")
    broker.admin("POST", "/clock?advance=2h")
    send(broker, "work", "new", "new too", "newer")
    for option, count in [("--sent-before=1h", 2), ("--sent-after=1h", 3), ("--state=ready", 5)]:
        question = broker.error("delete", "work", option)
        assert f"deletes {count} messages from work on test-broker" in question and "`cmq undo` can" in question
    broker.cmq("delete", "work", "--sent-after=1h", "--min-receives=1", code=NEGATIVE)
    broker.cmq("delete", "work", "--yes", code=2)
    assert "is empty" in broker.error("delete", "work", "--search=", "--yes")
    assert "allowed: expired" in broker.error("undo", "work", "--in=queue", "--yes")
    assert broker.json("delete", "work", "--sent-after=1h", "--search=too", "--yes")[0]["deleted"] == 1
    assert (broker.backlog("work"), trash(broker)) == (4, {"discarded": 1})


@pytest.mark.parametrize("way", ["selection", "ids", "all"])
def test_fifo_messages_go_to_another_fifo_queue_in_order(broker, way):
    for queue in ["work.fifo", "other.fifo"]:
        broker.declare(queue, fifo=FIFO)
    # More than a step takes.
    bodies = [f"{number} {'move' if number % 10 else 'stay'}" for number in range(1200)]
    ids = send(broker, "work.fifo", *bodies, group="a").split()
    chosen = {id: body for id, body in zip(ids, bodies, strict=True) if way == "all" or "move" in body}
    options = {"selection": ["--search=move"], "ids": ["--ids=-"], "all": []}[way]
    [task] = broker.json("redrive", "work.fifo", "--to=other.fifo", *options, stdin="\n".join(reversed(chosen)))
    assert (task["moved"], broker.bodies("other.fifo")) == (len(chosen), list(chosen.values()))
    assert broker.backlog("work.fifo") == len(bodies) - len(chosen)


def test_a_redrive_of_a_live_queue_to_another_kind_asks(broker):
    broker.declare("orders.fifo", fifo=FIFO)
    broker.declare("jobs")
    send(broker, "orders.fifo", "one", group="a")
    code, shown = at_terminal(broker.command("redrive", "orders.fifo", "--to=jobs"), b"n\n")
    assert code != 0 and "cannot be undone" in shown and broker.bodies("orders.fifo") == ["one"]


def test_a_redrive_from_all_places_moves_the_oldest_first(broker):
    for queue in ["work.fifo", "other.fifo"]:
        broker.declare(queue, fifo=FIFO)
    send(broker, "work.fifo", "purged", group="a")
    broker.cmq("purge", "work.fifo", "--yes")
    send(broker, "work.fifo", "discarded", "live", group="a")
    broker.cmq("delete", "work.fifo", "--search=discarded", "--yes")
    broker.cmq("redrive", "work.fifo", "--in=all", "--to=other.fifo", "--yes")
    assert drain(broker, "other.fifo") == {"a": ["purged", "discarded", "live"]}


def test_a_move_takes_small_steps_under_a_rate_quota(start):
    Path("quotas.yaml").write_text("[{namespace: shop, sendsPerSecond: 10}]")
    broker = start("--quotas=quotas.yaml").ready()
    broker.declare("work.fifo", namespace="bank", fifo=FIFO)
    broker.declare("other.fifo", fifo=FIFO)
    bodies = [str(number) for number in range(30)]
    send(broker, "work.fifo", *bodies, group="a")
    [place] = broker.admin("GET", "/places")["places"]
    assert broker.admin("POST", f"/places/{place['id']}/move", {"to": "other.fifo"})["done"] == 5
    assert broker.json("redrive", "work.fifo", "--to=other.fifo")[0]["moved"] == 25
    assert broker.bodies("other.fifo") == bodies


def test_an_empty_list_of_ids_moves_nothing(broker):
    for queue in ["work", "other"]:
        broker.declare(queue)
    send(broker, "work", "one")
    assert broker.json("redrive", "work", "--to=other", "--ids=-")[0]["moved"] == 0
    assert broker.bodies("work") == ["one"]


def test_delayed_messages_are_made_ready_and_those_in_flight_only_on_request(broker):
    broker.declare("work")
    send(broker, "work", "held")
    broker.cmq("receive", "work")
    for body in ["soon", "later"]:
        aws_client("sqs", broker.client_url).send_message(QueueUrl="work", MessageBody=body, DelaySeconds=900)
    assert "ends the delay of 2 messages" in broker.error("ready", "work")
    broker.cmq("ready", "work", "--search=held", "--yes", code=NEGATIVE)
    assert "Made 1 message" in broker.cmq("ready", "work", "--search=soon", "--yes").stdout
    assert texts(broker.json("peek", "work", "--state=ready")) == ["soon"]
    broker.cmq("ready", "work", "--state=in_flight", "--yes")
    assert texts(broker.json("peek", "work", "--state=ready")) == ["held", "soon"]
