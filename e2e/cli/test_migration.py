"""`import` and `move`: from moto, and from a broker that checks signatures."""

import itertools
import json
import signal
import subprocess
from pathlib import Path

import pytest
import yaml
from support import BROKER, NEGATIVE, aws_client, until

ARN = "arn:aws:sqs:us-east-1:123456789012:"
TRACE = "Root=1-5759e988-bd862e3fe1be46a994272793"
ATTRIBUTES = {
    "note": {"DataType": "String.json", "StringValue": '{"订单": "<&>"}'},
    "price": {"DataType": "Number", "StringValue": "9007199254740993"},
    "seal": {"DataType": "Binary.raw", "BinaryValue": b"\x00\xff"},
}


def create_queue(sqs, name, **attributes):
    if name.endswith(".fifo"):
        attributes |= {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    return sqs.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]


def fill(sqs, url, count):
    for first in range(0, count, 10):
        entries = [
            {
                "Id": str(number),
                "MessageBody": str(number),
                "MessageAttributes": ATTRIBUTES,
                "MessageSystemAttributes": {"AWSTraceHeader": {"DataType": "String", "StringValue": TRACE}},
                **({"MessageGroupId": str(number % 3)} if url.endswith(".fifo") else {}),
            }
            for number in range(first, first + 10)
        ]
        assert len(sqs.send_message_batch(QueueUrl=url, Entries=entries)["Successful"]) == 10


def drain(sqs, url):
    everything = {"MaxNumberOfMessages": 10, "MessageAttributeNames": ["All"], "MessageSystemAttributeNames": ["All"]}
    while batch := sqs.receive_message(QueueUrl=url, **everything).get("Messages"):
        yield from batch
        entries = [{"Id": message["MessageId"], "ReceiptHandle": message["ReceiptHandle"]} for message in batch]
        sqs.delete_message_batch(QueueUrl=url, Entries=entries)


def assert_in_order(messages, count):
    for group in range(3):
        bodies = [int(each["Body"]) for each in messages if each["Attributes"]["MessageGroupId"] == str(group)]
        assert bodies == list(range(group, count, 3))


def interrupt(moto, command, moment, how=signal.SIGKILL):
    """Signals the command when `moment` comes for the second time, and fails that request. Returns code and output."""
    occurrences, processes = itertools.count(1), []

    def intercept(now):
        is_due = now == moment and next(occurrences) == 2
        if is_due:
            until(lambda: processes)[0].send_signal(how)
        return is_due

    moto.intercept = intercept
    processes.append(subprocess.Popen(command, stdout=subprocess.PIPE))
    output, _ = processes[0].communicate(timeout=120)
    return processes[0].returncode, output


@pytest.mark.parametrize(("name", "concurrency"), [("orders", 2), ("orders.fifo", 1)])
def test_a_killed_move_loses_nothing(broker, moto, name, concurrency):
    sqs = aws_client("sqs", broker.client_url)
    source, destination = create_queue(moto.sqs, name), create_queue(sqs, name)
    fill(moto.sqs, source, 100)
    move = ["move", "--from", source, name, "--yes", "--visibility-timeout=8", f"--concurrency={concurrency}"]
    for moment in ["after ReceiveMessage", "before DeleteMessageBatch"]:
        assert interrupt(moto, broker.command(*move), moment)[0] == -signal.SIGKILL
        if name.endswith(".fifo"):
            moto.await_redelivery(name)
    assert 0 < broker.backlog(name) < 100
    assert broker.json(*move)[0]["complete"]

    left = moto.sqs.get_queue_attributes(QueueUrl=source, AttributeNames=["All"])["Attributes"]
    assert left["ApproximateNumberOfMessages"] == left["ApproximateNumberOfMessagesNotVisible"] == "0"
    messages = list(drain(sqs, destination))
    assert {int(message["Body"]) for message in messages} == set(range(100))
    assert all(message["MessageAttributes"] == ATTRIBUTES for message in messages)
    if name.endswith(".fifo"):
        assert_in_order(messages, 100)


def test_a_fifo_move_continues_while_a_batch_is_still_in_flight(broker, start):
    old = start().ready()
    old_sqs, sqs = aws_client("sqs", old.client_url), aws_client("sqs", broker.client_url)
    source, destination = create_queue(old_sqs, "orders.fifo"), create_queue(sqs, "orders.fifo")
    fill(old_sqs, source, 100)
    old_sqs.receive_message(QueueUrl=source, MaxNumberOfMessages=10, VisibilityTimeout=4)
    broker.cmq("move", "--from", source, "orders.fifo", "--yes", "--concurrency=4")
    assert_in_order(list(drain(sqs, destination)), 100)


def test_ctrl_c_causes_no_duplicates(broker, moto):
    broker.declare("orders")
    source = create_queue(moto.sqs, "orders")
    fill(moto.sqs, source, 60)
    move = ["move", "--from", source, "orders", "--yes", "--concurrency=1"]
    assert interrupt(moto, broker.command(*move), "before DeleteMessageBatch", signal.SIGINT)[0] == NEGATIVE
    broker.cmq(*move)
    assert sorted(map(int, broker.bodies("orders"))) == list(range(60))


def test_what_cannot_be_stored_stays_at_the_source(broker, moto):
    broker.declare("orders", maxMessageBytes=1024)
    source = create_queue(moto.sqs, "orders")
    moto.sqs.send_message(QueueUrl=source, MessageBody="a" * 2000)
    move = ["move", "orders", "--concurrency=1", "--from"]
    assert "about 1 message to orders" in broker.error(*move, source)
    assert "both be FIFO" in broker.error(*move, create_queue(moto.sqs, "orders.fifo"), "--yes")
    assert "they stay at the source" in broker.error(*move, source, "--yes", "--visibility-timeout=1")
    broker.declare("orders")
    broker.cmq(*move, source, "--yes")
    assert broker.bodies("orders") == ["a" * 2000]


def test_requests_are_signed_with_the_key_of_a_profile(broker, start, monkeypatch):
    Path("keys.yaml").write_text("- {id: AKIDtest, secret: 'not#a;secret'}")
    old = start("--access-keys", "keys.yaml").ready()
    sqs, sns = aws_client("sqs", old.client_url), aws_client("sns", old.client_url)
    source = create_queue(sqs, "orders")
    fill(sqs, source, 200)
    for number in range(101):
        sns.create_topic(Name=f"topic-{number}")
    assert "the same queue" in old.error("move", "--from", source, "orders", "--yes", "--visibility-timeout=5")

    Path(".aws").mkdir()
    Path(".aws/credentials").write_text(
        "# Keys\n[Old]\naws_access_key_id=AKIDtest\naws_secret_access_key = not#a;secret"
    )
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    assert "SignatureDoesNotMatch" in broker.error("import", "--from", old.client_url)
    assert "no key for the source" in broker.error("import", "--from", old.client_url, "--profile=old")
    broker.cmq("apply", "-f", "-", stdin=broker.cmq("import", "--from", old.client_url, "--profile=Old").stdout)
    assert len(broker.json("topics")) == 101
    assert broker.json("move", "--from", source, "orders", "--yes", "--profile=Old") == [
        {"moved": 200, "complete": True}
    ]
    assert [message["traceHeader"] for message in broker.json("peek", "orders", "--all")] == [TRACE] * 200


def test_imported_manifests_behave_like_the_source(broker, moto):
    for name in ["Dead_Letters", "dead-letters", "123", "no"]:
        create_queue(moto.sqs, name)
    redrive = {"deadLetterTargetArn": ARN + "Dead_Letters"}
    create_queue(
        moto.sqs, "orders", VisibilityTimeout="77", RedrivePolicy=json.dumps(redrive | {"maxReceiveCount": "3"})
    )
    create_queue(moto.sqs, "Pay.fifo", DeduplicationScope="messageGroup", KmsMasterKeyId="alias/pay")
    events = moto.sns.create_topic(Name="Shop_Events")["TopicArn"]
    ledger = moto.sns.create_topic(Name="ledger.fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
    policy = {"status": ["paid", "yes", "007", "a\u202eb"], "total": [{"numeric": [">=", 1.5]}]}
    filtered = {"FilterPolicy": json.dumps(policy), "RawMessageDelivery": "true", "RedrivePolicy": json.dumps(redrive)}
    for topic, protocol, endpoint, attributes in [
        (events, "sqs", ARN + "orders", filtered),
        (events, "sqs", ARN + "no", {}),
        (events, "http", f"{moto.url}/hook?a=1&b=2", {"FilterPolicy": '{"never": ["sent"]}'}),
        (events, "email", "orders@example.com", {}),
        (ledger, "sqs", ARN + "Pay.fifo", {}),
    ]:
        moto.sns.subscribe(TopicArn=topic, Protocol=protocol, Endpoint=endpoint, Attributes=attributes)

    command = ["import", "--from", moto.url, "-n", "shop"]
    assert interrupt(moto, broker.command(*command), "after GetQueueAttributes") == (-signal.SIGKILL, b"")
    imported = broker.cmq(*command)
    assert "KmsMasterKeyId is not imported" in imported.stderr and "email subscription" in imported.stderr
    assert imported.stderr.count("warning") == 2
    objects = list(yaml.safe_load_all(imported.stdout))
    assert objects == broker.json(*command)
    assert [each["kind"] for each in objects].count("Subscription") == 4
    Path("imported.yaml").write_text(imported.stdout)
    subprocess.check_call([BROKER, "check", "imported.yaml"])

    broker.cmq("apply", "-f", "imported.yaml")
    assert len(broker.json("queues")) == 6
    [orders] = broker.json("queues", "orders")
    assert orders["attributes"]["visibilityTimeoutSeconds"] == 77
    assert (orders["deadLetter"]["queue"], orders["deadLetter"]["maxReceiveCount"]) == ("Dead_Letters", 3)
    for status in ["open", "paid"]:
        broker.cmq("publish", "Shop_Events", status, "-a", f"status={status}", "-a", "total:Number=2")
    until(lambda: broker.bodies("orders") == ["paid"])
    until(lambda: [json.loads(body)["Message"] for body in broker.bodies("no")] == ["open", "paid"])
    assert "gets no dead-letter queue" in broker.cmq(*command, "--prefix=orders", "--no-topics").stderr
