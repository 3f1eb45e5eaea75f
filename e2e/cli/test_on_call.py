"""Names that users know, queues and topics without YAML, and answers that lead on."""

import json
import subprocess
from pathlib import Path

import boto3
import pytest
from botocore.config import Config
from support import BROKER, NEGATIVE, aws_client, manifest, serve, until

ARN = "arn:aws:sqs:us-east-1:000000000000:"


@pytest.fixture
def sqs(broker):
    return aws_client("sqs", broker.client_url)


@pytest.fixture
def subscribe(broker):
    """Subscribes to the topic `events` as an SDK does, and returns the name that the broker made up."""
    sns = aws_client("sns", broker.client_url)
    topic = sns.create_topic(Name="events")["TopicArn"]

    def subscribe(target, **attributes):
        protocol, endpoint = ("http", target) if "://" in target else ("sqs", ARN + target)
        options = {"Attributes": attributes, "ReturnSubscriptionArn": True}
        arn = sns.subscribe(TopicArn=topic, Protocol=protocol, Endpoint=endpoint, **options)["SubscriptionArn"]
        return next(one["name"] for one in broker.json("topics", "events")[0]["subscriptions"] if one["arn"] == arn)

    return subscribe


def test_messages_are_shown_with_the_id_of_the_sdk(broker, sqs):
    url = sqs.create_queue(QueueName="jobs.fifo", Attributes={"FifoQueue": "true"})["QueueUrl"]
    send = {"QueueUrl": url, "MessageBody": "x", "MessageGroupId": "g"}
    first, _ = (sqs.send_message(**send, MessageDeduplicationId=key)["MessageId"] for key in "ab")
    for _ in range(3):
        assert broker.cmq("receive", "jobs.fifo", "--visibility-timeout=0").stdout.startswith(first)
    cmq_id = broker.json("peek", "jobs.fifo")[0]["id"]
    peeked, blocked = broker.cmq("peek", "jobs.fifo").stdout, broker.cmq("blocked", "jobs.fifo", code=NEGATIVE).stdout
    assert peeked.startswith(first) and f"CMQ id: {cmq_id}" in peeked
    assert f"behind {first} (CMQ id {cmq_id})" in blocked and f"delete jobs.fifo {first}" in blocked


def test_consumers_at_one_address_are_told_apart(broker, sqs):
    url = sqs.create_queue(QueueName="orders")["QueueUrl"]
    broker.cmq("trace", "--queue=orders", "--on")
    for key, program in [("one", "worker"), ("one", "reports"), ("two", "worker")]:
        options = {"aws_access_key_id": key, "aws_secret_access_key": "x", "config": Config(user_agent_appid=program)}
        client = boto3.client("sqs", endpoint_url=broker.client_url, region_name="us-east-1", **options)
        sqs.send_message(QueueUrl=url, MessageBody="x")
        (message,) = client.receive_message(QueueUrl=url)["Messages"]
        client.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
    rows = broker.json("consumers", "orders")
    found = sorted((row["keyId"], row["userAgent"].split()[1], row["received"], row["deleted"]) for row in rows)
    assert found == [("one", "app/reports", 1, 1), ("one", "app/worker", 1, 1), ("two", "app/worker", 1, 1)]
    assert all(row["caller"] == {"name": "anonymous", "address": "127.0.0.1"} for row in rows)
    assert "key two, Boto3/" in broker.cmq("consumers", "orders").stdout
    assert broker.cmq("trace", message["MessageId"]).stdout.count("anonymous at 127.0.0.1") == 3


def test_a_subscription_of_an_sdk_is_called_by_its_target(broker, subscribe):
    broker.cmq("queue", "create", "billing")
    broker.cmq("queue", "create", "dead")
    name = subscribe("billing", FilterPolicy='{"status": ["paid"]}')
    subscribe("gone", RedrivePolicy=json.dumps({"deadLetterTargetArn": ARN + "dead"}))
    broker.cmq("trace", "--topic=events", "--on")
    published = broker.cmq("publish", "events", "x", "-a", "status=Paid").stdout
    until(lambda: broker.backlog("dead") == 1)
    expected = {
        ("topics", "events"): "\nbilling ",
        ("status",): "`cmq test-filter events/billing`",
        ("test-filter", "events", "-a", "status=Paid"): "billing does not match",
        ("test-filter", "events/billing", "-a", "status=paid"): "billing matches",
        ("test-filter", f"events/{name}", "-a", "status=paid"): "billing matches",
        ("trace", published): "events/billing",
        ("dead-letters", "dead"): "--source events/gone",
        ("peek", "dead", "--source=events/gone"): "given up: by events/gone",
    }
    for command, text in expected.items():
        shown = broker.cmq(*command).stdout
        assert text in shown and "sns-" not in shown, shown
    assert broker.json("test-filter", "events/billing", "-a", "status=paid")[0]["subscription"] == name
    assert broker.json("peek", "dead", "--source=events/billing", code=NEGATIVE) == []


@pytest.mark.parametrize("successor", ["sdk", "cmq"])
def test_the_trash_calls_a_subscription_by_its_target(broker, subscribe, successor):
    broker.cmq("queue", "create", "billing")
    subscribe("billing", RawMessageDelivery="true")
    broker.cmq("subscription", "pause", "events/billing")
    broker.cmq("publish", "events", "one")
    broker.cmq("subscription", "delete", "events/billing", "--yes")
    for command in ["trash", "status"]:
        shown = broker.cmq(command).stdout
        assert "events/billing " in shown and "sns-" not in shown, shown
    assert "subscribe again" in broker.error("undo", "events/billing", "--yes")
    if successor == "sdk":
        subscribe("billing", RawMessageDelivery="true")
    else:
        broker.cmq("subscription", "create", "events", "billing")
    assert broker.cmq("undo", "events/billing", "--yes").stdout == "Returned 1 message to events/billing.\n"
    until(lambda: broker.bodies("billing") == ["one"])


def test_a_target_never_stands_for_another_subscription(broker, subscribe):
    for queue in ["billing", "other"]:
        broker.cmq("queue", "create", queue)
    name = subscribe("billing")
    broker.cmq("subscription", "create", "events", "other", "--name=billing")
    assert name in broker.cmq("topics", "events").stdout
    assert broker.json("subscription", "pause", "events/billing")[0]["endpoint"] == "other"
    broker.cmq("subscription", "create", "events", "other")
    broker.cmq("subscription", "delete", "events/other", "--yes")
    broker.cmq("subscription", "create", "events", "other", "--name=second")
    assert "events/billing, events/second" in broker.error("subscription", "delete", "events/other", "--yes")
    with serve(lambda *_: (500, "")) as url:
        subscribe(f"{url}/secret-path")
        until(lambda: f"events/{url.removeprefix('http://')} is failing" in broker.cmq("status").stdout)
        assert "secret-path" not in broker.cmq("status").stdout
        broker.cmq("subscription", "delete", f"events/{url}/secret-path", "--yes")


def test_a_queue_is_created_changed_and_deleted(broker, sqs):
    broker.cmq("queue", "create", "dead")
    created = broker.cmq("queue", "create", "jobs", "--delay=0", "--retention=600", "--dead-letter-queue=dead").stdout
    url = sqs.get_queue_url(QueueName="jobs")["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    assert created == f"Created jobs.\nURL: {url}\nARN: {arn}\n"
    assert url in broker.cmq("queues", "jobs").stdout
    (changed,) = broker.json("queue", "change", "jobs", "--visibility-timeout=7", "--max-receives=2")
    assert (changed["attributes"]["visibilityTimeoutSeconds"], changed["attributes"]["retentionSeconds"]) == (7, 600)
    assert (changed["deadLetter"]["queue"], changed["deadLetter"]["maxReceiveCount"]) == ("dead", 2)
    assert "43200" in broker.error("queue", "change", "jobs", "--visibility-timeout=50000")
    assert "name a setting" in broker.error("queue", "change", "jobs")
    assert "needs --dead-letter-queue" in broker.error("queue", "change", "dead", "--max-receives=2")
    assert "--no-dead-letter-queue" in broker.error("queue", "delete", "dead", "--yes")
    assert broker.json("queue", "change", "jobs", "--no-dead-letter-queue")[0]["deadLetter"] is None
    broker.cmq("send", "jobs", "x")
    assert "with 1 message (0 in flight). `cmq undo` can" in broker.error("queue", "delete", "jobs")
    for queue in ["jobs", "dead"]:
        broker.cmq("queue", "delete", queue, "--yes")
    assert broker.json("queues") == []
    broker.declare("orders")
    for command in [("change", "orders", "--delay=1"), ("delete", "orders")]:
        assert "declared by shop/orders" in broker.error("queue", *command)


def test_a_retention_that_drops_messages_is_confirmed(start):
    broker = start("--clock=manual").ready()
    broker.cmq("queue", "create", "jobs")
    broker.cmq("send", "jobs", "x")
    broker.admin("POST", "/clock?advance=10m")
    broker.cmq("queue", "change", "jobs", "--retention=3600")
    assert "The oldest is 10m old. `cmq undo` can" in broker.error("queue", "change", "jobs", "--retention=60")
    assert broker.backlog("jobs") == 1
    broker.cmq("queue", "change", "jobs", "--retention=60", "--yes")
    until(lambda: broker.backlog("jobs") == 0)


def test_topics_and_subscriptions_need_no_yaml(broker):
    broker.cmq("queue", "create", "billing")
    assert "ARN: arn:aws:sns:" in broker.cmq("topic", "create", "events").stdout
    broker.cmq("subscription", "create", "events", "billing", "--policy", '{"status": ["paid"]}')
    assert "pass --name" in broker.error("subscription", "create", "events", "http://127.0.0.1:1/")
    broker.cmq("subscription", "create", "events", "http://127.0.0.1:1/", "--name=hook", "--format=sns")
    broker.cmq("subscription", "pause", "events/billing")
    for status in ["paid", "open"]:
        broker.cmq("publish", "events", status, "-a", f"status={status}")
    assert broker.bodies("billing") == []
    broker.cmq("subscription", "resume", "events/billing")
    until(lambda: broker.bodies("billing") == ["paid"])
    assert "with 2 waiting" in broker.error("subscription", "delete", "events/hook")
    broker.cmq("subscription", "delete", "events/hook", "--yes")
    assert "TOPIC/SUBSCRIPTION" in broker.error("subscription", "pause", "events")
    assert "with 1 subscription" in broker.error("topic", "delete", "events")
    broker.cmq("topic", "delete", "events", "--yes")
    assert (broker.json("topics"), broker.bodies("billing")) == ([], ["paid"])


def test_a_search_covers_all_queues(broker):
    for queue, bodies in {
        "orders": "Order 4711\norder 4711 again\norder 1",
        "mails": "re: ORDER 4711",
        "empty": "",
    }.items():
        broker.cmq("queue", "create", queue)
        broker.cmq("send", queue, "--lines", stdin=bodies)
    assert [found["queue"] for found in broker.json("search", "order 4711")] == ["mails", "orders", "orders"]
    limited = broker.cmq("search", "order 4711", "--limit=1")
    assert limited.stdout.startswith("mails  ") and limited.stdout.count("4711") >= 2
    assert "orders may have more: cmq peek orders" in limited.stderr
    assert "No message found in 2 queues" in broker.cmq("search", "nowhere", code=NEGATIVE).stderr


def test_the_history_has_backlogs_and_purges(broker):
    for queue in ["orders", "quiet"]:
        broker.cmq("queue", "create", queue)
    broker.cmq("send", "orders", "--lines", stdin="a\nb\nc")
    until(lambda: broker.json("history", "orders")[0]["backlog"][-1:] == [3])
    assert broker.cmq("history", "orders").stdout.splitlines()[-1].split()[1] == "3"
    broker.cmq("purge", "orders", "--yes")
    until(lambda: ": 1 purge in orders" in broker.cmq("history", "--day").stdout)
    assert "purge" not in broker.cmq("history", "quiet").stdout


def test_a_trace_says_where_it_was_off(broker):
    broker.declare("orders", trace=True)
    broker.cmq("queue", "create", "emails")
    sent = broker.cmq("send", "emails", "x").stdout
    broker.cmq("receive", "emails", "--delete")
    shown = broker.cmq("trace", sent, code=NEGATIVE).stdout
    assert "Events may be missing: for emails, the trace is off" in shown and "--on" in shown
    broker.cmq("trace", "--queue=emails", "--on")
    assert "trace is off" not in broker.cmq("trace", sent, code=NEGATIVE).stdout


def test_a_trace_leads_to_the_edited_message(broker):
    broker.cmq("queue", "create", "dead")
    broker.cmq("queue", "create", "orders", "--dead-letter-queue=dead", "--max-receives=1")
    broker.cmq("trace", "--queue=orders", "--on")
    original = broker.cmq("send", "orders", "wrong").stdout.strip()
    broker.fail_all("orders")
    edit = broker.json("edit", "dead", original, "--body=right", "--yes")[0]["sqsId"]
    (trace,) = broker.json("trace", original)
    assert f"It was edited, and went on in orders as {edit}." in trace["summary"]
    assert [(it["to"], it["editId"]) for it in trace["events"] if it["kind"] == "replaced"] == [("orders", edit)]
    assert "is ready in queue orders" in broker.cmq("trace", edit).stdout


@pytest.mark.parametrize("witness", ["raw", "sns", "backlog"])
def test_the_filter_tester_starts_from_a_real_message(broker, witness):
    for queue in ["audit", "billing"]:
        broker.cmq("queue", "create", queue)
    broker.cmq("topic", "create", "events")
    broker.cmq("subscription", "create", "events", "billing", "--policy", '{"status": ["paid"]}')
    broker.cmq("subscription", "create", "events", "audit", "--format=" + ("raw" if witness == "raw" else "sns"))
    # The filter of its queue's subscription shows that this one was not published.
    broker.cmq("send", "billing", "stray", "-a", "status=stray")
    assert "warning: testing an empty message" in broker.cmq("test-filter", "events/billing", code=NEGATIVE).stderr
    if witness == "backlog":
        broker.cmq("subscription", "pause", "events/audit")
    broker.cmq("publish", "events", "x", "-a", "status=PAID")
    result = broker.cmq("test-filter", "events/billing", code=NEGATIVE)
    assert 'Attribute status is "PAID"' in result.stdout and "Testing a real message" in result.stderr


def test_a_forgotten_flag_of_a_message_is_named(broker):
    broker.cmq("queue", "create", "jobs.fifo")
    broker.cmq("topic", "create", "events.fifo")
    broker.cmq("topic", "create", "routed", "--routing-keys")
    assert "Pass --group." in broker.error("send", "jobs.fifo", "x")
    assert "Pass --group." in broker.error("publish", "events.fifo", "x")
    assert "Pass --routing-key." in broker.error("publish", "routed", "x")


@pytest.mark.parametrize("kind", ["Queue", "Topic"])
def test_a_forgotten_naming_flag_is_named(start, kind):
    broker = start("--naming=per-namespace").ready()
    broker.cmq("apply", "-f", "-", stdin=manifest(kind, "jobs"))
    broker.kill()
    broker.flags = []
    broker.launch()
    refused = broker.ready().cmq("apply", "-f", "-", stdin=manifest(kind, "jobs"), code=None)
    assert refused.returncode != 0 and "--naming per-namespace" in refused.stdout + refused.stderr
    Path("two.yaml").write_text(manifest(kind, "jobs") + "\n---\n" + manifest(kind, "jobs", "bank"))
    checked = subprocess.run([BROKER, "check", "two.yaml"], capture_output=True, text=True, check=False)
    assert checked.returncode != 0 and "or --naming per-namespace" in checked.stdout + checked.stderr


@pytest.mark.parametrize("naming", ["per-namespace"])
def test_in_kubernetes_teams_search_their_own_and_create_nothing(cluster):
    for team in ["staging", "prod"]:
        cluster.queue(team, "jobs")
        cluster.cmq(team, f"send jobs order-of-{team}")
    for user in ["prod", "admin"]:
        found = cluster.cmq(user, "-n prod search order")
        assert "order-of-prod" in found and "staging" not in found
        assert "from manifests" in cluster.cmq(user, "-n prod queue create mine", code=1)
    cluster.cmq("admin", "-n platform queue create spare")
    assert "no object declares that one" in cluster.cmq("admin", "-n prod queue delete spare --yes", code=1)
    cluster.cmq("admin", "-n platform queue delete spare --yes")
