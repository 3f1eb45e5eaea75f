"""The trash: what SDKs and operators remove, `cmq undo` brings back."""

import re
import subprocess
from pathlib import Path

import pytest
from support import BROKER, NEGATIVE, aws_client, free_address, manifest, until


def fill(broker, name, *bodies):
    sqs = aws_client("sqs", broker.client_url)
    url = sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "77"})["QueueUrl"]
    for body in bodies:
        sqs.send_message(QueueUrl=url, MessageBody=body)
    return sqs, url


def trash(broker):
    return [(entry["name"], entry["kind"], entry["messages"]) for entry in broker.json("trash")]


def repair(broker, *flags):
    command = [BROKER, "repair", f"--data-dir={broker.data_dir}", "--apply", *flags]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    return result.returncode, result.stdout + result.stderr


def test_an_sdk_sees_a_deleted_queue_as_gone_until_the_undo(broker):
    sqs, url = fill(broker, "work", "one", "two")
    ids = [message["id"] for message in broker.json("peek", "work")]
    sqs.delete_queue(QueueUrl=url)
    assert not sqs.list_queues().get("QueueUrls")
    with pytest.raises(sqs.exceptions.QueueDoesNotExist):
        sqs.receive_message(QueueUrl=url)
    assert trash(broker) == [("work", "deleted_queue", 2)]
    until(lambda: "cmq undo" in broker.cmq("status", code=None).stdout)
    assert "brings back 2 messages" in broker.error("undo", "work")
    assert "Restored work with 2 messages" in broker.cmq("undo", "work", "--yes").stdout
    assert [message["id"] for message in broker.json("peek", "work")] == ids
    assert sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]["VisibilityTimeout"] == "77"
    assert "no messages of work" in broker.error("undo", "work", "--yes")


def test_a_deleted_queue_goes_into_its_successor_or_gets_a_new_name(broker):
    for body in ["first", "second"]:
        sqs, url = fill(broker, "work", body)
        sqs.delete_queue(QueueUrl=url)
    fill(broker, "work", "third")
    assert "Returned 1 message to work" in broker.cmq("undo", "work", "--yes").stdout
    for bad in ["work", "a b", "old.fifo"]:
        broker.error("undo", "work", "--yes", "--new-name", bad)
    broker.cmq("undo", "work", "--yes", "--new-name", "old")
    assert (sorted(broker.bodies("work")), broker.bodies("old")) == (["second", "third"], ["first"])


def test_a_purged_fifo_queue_returns_each_group_in_order_after_a_kill(broker):
    broker.declare("work.fifo", fifo={"contentBasedDeduplication": True})
    sent = {group: [f"{group}{number}" for number in range(40)] for group in "ab"}
    for group, bodies in sent.items():
        broker.cmq("send", "work.fifo", "--lines", "--group", group, stdin="\n".join(bodies))
    assert "`cmq undo` can bring the messages back" in broker.error("purge", "work.fifo")
    broker.cmq("purge", "work.fifo", "--yes")
    broker.cmq("receive", "work.fifo", code=NEGATIVE)
    broker.cmq("send", "work.fifo", "later", "--group=a")
    broker.kill()
    broker.launch()
    assert "Returned 80 messages" in broker.ready().cmq("undo", "work.fifo", "--yes").stdout
    received = {"a": [], "b": []}
    while messages := broker.json("receive", "work.fifo", "--limit=16", "--delete", code=None):
        for message in messages:
            received[message["group"]].append(message["body"]["text"])
    assert received == {"a": ["later", *sent["a"]], "b": sent["b"]}


def test_a_trace_shows_the_undo(broker):
    broker.declare("work", trace=True)
    sent = broker.cmq("send", "work", "one").stdout
    broker.cmq("purge", "work", "--yes")
    broker.cmq("undo", "work", "--yes")
    assert "from the trash, by an undo" in broker.cmq("trace", sent).stdout


def test_the_backlog_of_a_subscription_returns_to_its_successor(broker):
    def subscribe():
        broker.admin("PUT", "/topics/news/subscriptions/mail", {"target": {"queue": "work"}, "format": "Raw"})

    fill(broker, "work")
    broker.admin("PUT", "/topics/news", {})
    subscribe()
    broker.admin("POST", "/topics/news/subscriptions/mail/pause")
    broker.cmq("publish", "news", "one")
    broker.admin("DELETE", "/topics/news/subscriptions/mail?force=true")
    assert trash(broker) == [("news/mail", "backlog", 1)]
    assert "again" in broker.error("undo", "news/mail", "--yes")
    subscribe()
    broker.cmq("undo", "news/mail", "--yes")
    until(lambda: broker.bodies("work") == ["one"])


def test_erased_messages_are_in_no_later_backup(broker):
    for name in ["kept", "purged", "emptied"]:
        sqs, url = fill(broker, name, f"body of {name}")
        sqs.purge_queue(QueueUrl=url)
    fill(broker, "purged", "body of the second purge")
    assert "cannot be undone" in broker.error("purge", "purged", "--erase")
    broker.cmq("purge", "purged", "--erase", "--yes")
    fill(broker, "deleted", "body of deleted")
    broker.cmq("queue", "delete", "deleted", "--erase", "--yes")
    assert "It cannot be undone" in broker.error("queue", "delete", "kept")
    assert "Erased 1 message" in broker.cmq("trash", "empty", "emptied", "--yes").stdout
    broker.cmq("trash", "empty", "emptied", "--yes", code=NEGATIVE)
    assert trash(broker) == [("kept", "purged_queue", 1)]
    broker.cmq("backup", "--to", "saved")
    saved = Path("saved").read_bytes()
    assert saved.count(b"body of") == saved.count(b"body of kept") == 1


def test_erasing_a_queue_takes_its_predecessor_too(broker):
    sqs, url = fill(broker, "work", "deleted")
    sqs.delete_queue(QueueUrl=url)
    fill(broker, "work", "of the successor")
    broker.cmq("queue", "delete", "work", "--erase", "--yes")
    assert trash(broker) == []


def test_erasing_a_queue_follows_a_new_name(broker):
    sqs, url = fill(broker, "work", "purged")
    sqs.purge_queue(QueueUrl=url)
    fill(broker, "work", "deleted", "too")
    sqs.delete_queue(QueueUrl=url)
    assert "The trash also has 1 message" in broker.cmq("undo", "work", "--yes", "--new-name", "old").stderr
    assert trash(broker) == [("old", "purged_queue", 1)]
    broker.cmq("purge", "old", "--erase", "--yes")
    assert trash(broker) == []


def test_erasing_a_queue_spares_and_names_that_of_another_namespace(broker):
    broker.declare("work", deletionPolicy="Delete")
    broker.cmq("send", "work", "declared")
    broker.cmq("apply", "-f", "-", "--prune", "--yes", stdin=manifest("Queue", "other"))
    fill(broker, "work", "undeclared")
    assert "keeps 1 message that work had in namespace shop" in broker.cmq("purge", "work", "--erase", "--yes").stderr
    assert trash(broker) == [("work", "deleted_queue", 1)]


@pytest.mark.parametrize(
    "erase",
    [
        ["topic", "delete", "news", "--erase"],
        ["subscription", "delete", "news/mail", "--erase"],
        ["trash", "empty", "news"],
    ],
)
def test_the_copies_of_a_topic_are_erased(broker, erase):
    def subscribe():
        broker.admin("PUT", "/topics/news/subscriptions/mail", {"target": {"queue": "work"}})
        broker.admin("POST", "/topics/news/subscriptions/mail/pause")
        broker.cmq("publish", "news", "one")

    fill(broker, "work")
    broker.admin("PUT", "/topics/news", {})
    subscribe()
    broker.cmq("subscription", "delete", "news/mail", "--yes")
    assert trash(broker) == [("news/mail", "backlog", 1)]
    subscribe()
    broker.cmq(*erase, "--yes")
    assert trash(broker) == []


def test_a_fifo_queue_that_is_created_again_gets_all_its_entries_back_in_order(start):
    broker = start("--shards=3").ready()
    sqs = aws_client("sqs", broker.client_url)
    attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    for bodies, remove in [("12", sqs.purge_queue), ("34", sqs.delete_queue)]:
        url = sqs.create_queue(QueueName="work.fifo", Attributes=attributes)["QueueUrl"]
        broker.cmq("send", "work.fifo", "--lines", "--group=g", stdin="\n".join(bodies))
        remove(QueueUrl=url)
    sqs.create_queue(QueueName="work.fifo", Attributes=attributes)
    question = broker.error("undo", "work.fifo")
    assert "also has 2 messages of its purge" in question
    broker.cmq("undo", "work.fifo", "--yes", "--id", re.search(r"--id ([\d,]+)", question)[1])
    received = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
    assert [message["Body"] for message in received] == list("1234")


def test_a_consumer_deletes_its_message_after_an_undo_and_frees_its_group(broker):
    sqs = aws_client("sqs", broker.client_url)
    attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "3600"}
    url = sqs.create_queue(QueueName="work.fifo", Attributes=attributes)["QueueUrl"]
    broker.cmq("send", "work.fifo", "--lines", "--group=g", stdin="a\nb\nc")
    (held,) = sqs.receive_message(QueueUrl=url)["Messages"]
    sqs.purge_queue(QueueUrl=url)
    assert "Returned 3 messages" in broker.cmq("undo", "work.fifo", "--yes").stdout
    assert "Messages" not in sqs.receive_message(QueueUrl=url)
    sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=held["ReceiptHandle"], VisibilityTimeout=600)
    sqs.delete_message(QueueUrl=url, ReceiptHandle=held["ReceiptHandle"])
    received = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
    assert [message["Body"] for message in received] == ["b", "c"]


def test_the_retention_in_force_is_shown_until_a_lower_one_ends_it(start):
    broker = start("--clock=manual").ready()
    broker.declare("work", retentionSeconds=86400)
    broker.cmq("send", "work", "one")
    broker.cmq("purge", "work", "--yes")
    broker.declare("work", retentionSeconds=3600)
    broker.cmq("undo", "work", "--yes")
    broker.admin("POST", "/clock?advance=2h")
    assert "retentionInForceSeconds: 86400" in broker.cmq("queues", "work").stdout
    lowered = manifest("Queue", "work", retentionSeconds=60)
    plan = broker.cmq("apply", "-f", "-", stdin=lowered, code=None)
    assert "from 3600 (86400 in force) to 60" in plan.stdout + plan.stderr
    broker.cmq("apply", "-f", "-", "--yes", stdin=lowered)
    until(lambda: broker.bodies("work") == [])
    assert "retentionInForceSeconds: 60" in broker.cmq("queues", "work").stdout


def test_a_lowered_retention_asks_where_an_old_dead_letter_may_be_out_of_sight(broker):
    fill(broker, "dead", "one", "two")
    broker.cmq("queue", "create", "work", "--dead-letter-queue=dead")
    assert "at least" in broker.error("queue", "change", "dead", "--retention=3600")
    broker.admin("PATCH", "/queues/dead", {"retentionSeconds": 3600}, status=409)
    broker.cmq("queue", "change", "dead", "--retention=3600", "--yes")


def test_without_a_time_the_trash_keeps_what_it_has_and_takes_nothing_more(broker):
    fill(broker, "work", "one")
    broker.cmq("purge", "work", "--yes")
    broker.kill()
    broker.flags.append("--undo-seconds=0")
    broker.launch()
    fill(broker.ready(), "work", "two")
    assert "It cannot be undone" in broker.error("purge", "work")
    broker.cmq("purge", "work", "--yes")
    assert trash(broker) == [("work", "purged_queue", 1)]
    broker.cmq("trash", "empty", "--yes")
    assert "keeps no trash" in broker.cmq("trash").stderr


def fill_trash(broker):
    sqs, url = fill(broker, "purged", "purged body")
    sqs.purge_queue(QueueUrl=url)
    fill(broker, "purged", "live body")
    sqs.delete_queue(QueueUrl=fill(broker, "deleted", "deleted body")[1])


def undo_all(broker):
    assert broker.bodies("purged") == ["live body"]
    for name in ["purged", "deleted"]:
        broker.cmq("undo", name, "--yes")
    assert sorted(broker.bodies("purged") + broker.bodies("deleted")) == ["deleted body", "live body", "purged body"]


def test_a_restored_backup_has_the_trash(broker, start):
    fill_trash(broker)
    broker.cmq("backup", "--to", "saved")
    subprocess.run([BROKER, "restore", "--from=saved", "--data-dir=restored"], check=True)
    undo_all(start("--data-dir=restored").ready())


def test_a_repair_keeps_an_intact_trash(broker):
    fill_trash(broker)
    broker.stop()
    (broker.data_dir / "durable").unlink()
    code, output = repair(broker)
    assert code == 0, output
    broker.launch()
    undo_all(broker.ready())


def test_a_repair_reports_a_damaged_trash_and_delivers_none_of_it(broker):
    fill_trash(broker)
    broker.stop()
    (log,) = [file for file in broker.data_dir.glob("db/log/*.log") if b"deleted body" in file.read_bytes()]
    log.write_bytes(log.read_bytes().replace(b"deleted body", b"damaged body"))
    code, output = repair(broker)
    assert code != 0 and "in the trash" in output, output
    assert repair(broker, "--accept-loss")[0] == 0
    broker.launch()
    assert [queue["name"] for queue in broker.ready().json("queues")] == ["purged"]
    assert (broker.bodies("purged"), trash(broker)) == (["live body"], [])


@pytest.mark.parametrize("naming", ["shared", "per-namespace"])
def test_a_team_has_only_its_own_trash(cluster, naming):
    names = {"staging": "jobs", "prod": "jobs" if naming == "per-namespace" else "work"}
    for team, name in names.items():
        cluster.queue(team, name)
        cluster.cmq(team, f"send {name} of-{team}")
        cluster.cmq(team, f"purge {name} --yes")
    (foreign,) = [entry for entry in cluster.broker.json("trash") if entry["namespace"] == "staging"]
    assert "staging" not in cluster.cmq("prod", "trash") + cluster.cmq("admin", "-n prod trash")
    cluster.cmq("prod", f"undo {foreign['name']} --id {foreign['id']} --yes", code=1)
    cluster.cmq("prod", f"undo {names['prod']} --yes")
    assert "of-prod" in cluster.cmq("prod", f"peek {names['prod']}")
    cluster.cmq("prod", f"purge {names['prod']} --erase --yes")
    assert "Erased 0 messages" in cluster.cmq("prod", "trash empty --yes")
    assert cluster.broker.json("trash") == [foreign]


def test_a_new_member_copies_the_trash_and_undoes_alone(start):
    *peers, address = (free_address() for _ in range(4))
    old = [start("--peers", ",".join(peers), "--peer-addr", peer, "--shards=2") for peer in peers]
    fill_trash(old[0].ready())
    new = start("--join", "--peer-addr", address)
    new.wait_ready(lambda: new.request("admin", "GET", "/api/v1/members")[0] == 200)
    joined = {"slot": 4, "volume": new.admin("GET", "/members")["volume"], "address": address, "zone": ""}
    members = [{key: it.get(key, "") for key in joined} for it in old[0].admin("GET", "/members")["members"]]
    for broker, wanted in [(old[0], [*members, joined]), (new, [joined])]:
        broker.ready().admin("PUT", "/members", {"members": wanted})
        until(lambda broker=broker: broker.admin("GET", "/members")["settled"])
    for broker in old:
        broker.kill()
    undo_all(new.ready())
