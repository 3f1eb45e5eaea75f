"""`import` and `move`: from moto, and from a broker that checks signatures."""

import itertools
import json
import signal
import subprocess
import time
from pathlib import Path
from urllib.parse import parse_qsl
from xml.sax.saxutils import escape

import pytest
import yaml
from support import BROKER, NEGATIVE, aws_client, manifest, serve, until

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


def fill(sqs, url, count, start=0):
    for first in range(start, start + count, 10):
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


def visible(moto, url):
    attributes = moto.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
    return int(attributes["ApproximateNumberOfMessages"])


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
    assert "they stay at the source" in broker.error(*move, source, "--yes")
    assert visible(moto, source) == 1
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
        "# Keys\n[Old]\naws_access_key_id=AKIDtest\naws_secret_access_key = not#a;secret", "utf-16", newline="\r\n"
    )
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "not#a;secret\r")
    broker.cmq("import", "--from", old.client_url, "--no-topics")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    assert "SignatureDoesNotMatch" in broker.error("import", "--from", old.client_url)
    assert "no key for SQS" in broker.error("import", "--from", old.client_url, "--profile=old")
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
    assert "queues: SqsManagedSseEnabled is not imported" in imported.stderr
    assert imported.stderr.count("warning") == 3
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


def with_quota(start, **quota):
    Path("quotas.json").write_text(json.dumps([{"namespace": "*", **quota}]))
    return start("--quotas", "quotas.json").ready()


@pytest.mark.parametrize(("name", "spec"), [("orders", {}), ("orders.fifo", {"fifo": {}})])
def test_a_move_outlasts_a_quota_and_a_restart(broker, start, name, spec):
    new, sqs = with_quota(start, sendsPerSecond=5), aws_client("sqs", broker.client_url)
    new.declare(name, **spec)
    source = create_queue(sqs, name)
    fill(sqs, source, 60)
    # The last batches wait for longer than their visibility timeout.
    move = subprocess.Popen(new.command("move", "--from", source, name, "--yes", "--visibility-timeout=6"))
    if spec:
        until(lambda: new.backlog(name))
        new.kill()
        new.launch()
    assert move.wait(120) == 0
    messages = list(drain(aws_client("sqs", new.client_url), source))
    assert sorted(int(message["Body"]) for message in messages) == list(range(60))
    if spec:
        assert_in_order(messages, 60)


def test_a_move_that_stops_waiting_leaves_nothing_hidden(start, moto):
    broker = with_quota(start, backlog="1Ki")
    broker.declare("orders")
    until(lambda: broker.cmq("send", "orders", "." * 2000, code=None).returncode)
    source = create_queue(moto.sqs, "orders")
    fill(moto.sqs, source, 20)
    move = ["move", "--from", source, "orders", "--yes", "--concurrency=2"]
    assert "backlog quota" in broker.error(*move, "--retry-for=1")
    assert visible(moto, source) == 20
    with subprocess.Popen(broker.command(*move), stderr=subprocess.PIPE) as waiting:
        assert b"backlog quota" in waiting.stderr.readline()
        waiting.send_signal(signal.SIGINT)
        assert (waiting.wait(120), visible(moto, source)) == (NEGATIVE, 20)
    moto.intercept = lambda moment: "ChangeMessageVisibility" in moment and (403, {"__type": "AccessDenied"})
    assert "allow sqs:ChangeMessageVisibility" in broker.error(*move, "--visibility-timeout=2")


def test_a_move_outlasts_a_throttled_source(broker, moto):
    broker.declare("orders")
    source = create_queue(moto.sqs, "orders")
    fill(moto.sqs, source, 10)
    failed = [{"Id": str(number), "Code": "InternalError", "SenderFault": False} for number in range(10)]
    once = {
        "before ReceiveMessage": (403, {"__type": "com.amazonaws.sqs#OverLimit"}),
        "before DeleteMessageBatch": (200, {"Failed": failed}),
    }
    end, throttled = time.monotonic() + 13, (400, {"__type": "RequestThrottled"})
    moto.intercept = lambda moment: throttled if time.monotonic() < end else once.pop(moment, False)
    broker.cmq("move", "--from", source, "orders", "--yes", "--concurrency=1")
    assert (broker.backlog("orders"), visible(moto, source), once) == (10, 0, {})


def fake_source(queues, topics, subscriptions):
    """Has what moto would refuse. The values are attributes or an error code; subscriptions go by topic and target."""

    def xml(tag, **fields):
        return f"<{tag}>" + "".join(f"<{name}>{escape(text)}</{name}>" for name, text in fields.items()) + f"</{tag}>"

    def listed(topic, target):
        protocol, endpoint = ("http", target) if "://" in target else ("sqs", ARN + target)
        owner = "111111111111" if target == "foreign" else "123456789012"
        return xml(
            "member", Protocol=protocol, Endpoint=endpoint, Owner=owner, SubscriptionArn=f"arn: {topic} {target}"
        )

    def respond(request, body):
        if "X-Amz-Target" in request.headers:
            if not (name := json.loads(body).get("QueueUrl")):
                return 200, {"QueueUrls": list(queues) * 2}
            if isinstance(queues[name], str):
                return 400, {"__type": queues[name]}
            return 200, {"Attributes": {"QueueArn": ARN + name, **queues[name]}}
        form = dict(parse_qsl(body.decode()))
        action, topic = form["Action"], form.get("TopicArn", "").removeprefix(ARN)
        if action == "ListTopics":
            items = [xml("member", TopicArn=ARN + name) for name in topics]
        elif action == "ListSubscriptionsByTopic":
            items = [listed(*key) for key in subscriptions if key[0] == topic]
        else:
            found = topics[topic] if topic else subscriptions[tuple(form["SubscriptionArn"].split()[1:])]
            if isinstance(found, str):
                return 400, xml("Error", Code=found)
            items = [xml("entry", key=key, value=value) for key, value in found.items()]
        return 200, f"<Response><{action}Result>{''.join(items)}</{action}Result></Response>"

    return serve(respond)


def import_from(broker, queues, topics, subscriptions, *flags, code=0):
    with fake_source(queues, topics, subscriptions) as url:
        result = broker.cmq("import", "--from", url, *flags, code=code)
    result.objects = list(yaml.safe_load_all(result.stdout))
    return result


def test_a_name_depends_on_nothing_else_at_the_source(broker):
    queues = [
        "a-b",
        "A_b",
        "a_B_",
        "a--b",
        "a-b-2",
        "_",
        "-",
        "b-to-c",
        "c",
        "c.fifo",
        "q" * 80,
        "q" * 79,
        "1e3",
        "null",
    ]
    topics = ["a", "A", "a-to-b", "a.fifo", "t" * 256, "t" * 255]
    hooks = [f"{broker.client_url}/{path}" for path in ["x", "X", "x?1", "x?2"]]
    pairs = [*itertools.product(topics, ["c", "b-to-c"]), ("a.fifo", "c.fifo"), *(("a", url) for url in hooks)]

    def run(*keys):
        return import_from(broker, *({key: {} for key in kind} for kind in keys))

    whole = run(queues, topics, pairs)
    assert len(whole.objects) == len(queues + topics + pairs)
    assert max(len(each["metadata"]["name"]) for each in whole.objects) == 63
    broker.cmq("apply", "-f", "-", stdin=whole.stdout)
    for part in [*(([queue], [], []) for queue in queues), *((queues, [pair[0]], [pair]) for pair in pairs)]:
        assert all(each in whole.objects for each in run(*part).objects)
    # Users have applied these names, so no release may change them.
    names = [each["metadata"]["name"] for each in run(["A_b", "c"], ["a"], [("a", "A_b"), ("a", "c")]).objects]
    assert names == ["a-b--08eb65adb1a8", "c", "a", "a-to-a-b--a3dbe638be54", "a-to-c"]


def test_names_that_differ_in_case_are_both_imported(broker):
    broker.cmq("apply", "-f", "-", stdin=import_from(broker, {"Emails": {}, "emails": {}}, {}, {}).stdout)
    assert {queue["name"] for queue in broker.json("queues")} == {"Emails", "emails"}


def test_the_names_of_an_earlier_import_are_kept(broker):
    gone, stays = f"{broker.client_url}/acme", f"{broker.client_url}/globex"
    earlier = [
        manifest("Queue", "a-b", queueName="A_b"),
        manifest("Topic", "news", topicName="News"),
        manifest("Subscription", "news-to-a-b", topicRef={"name": "news"}, queueRef={"name": "a-b"}),
        manifest("Subscription", "hook", topicRef={"name": "news"}, http={"url": gone}),
        manifest("Subscription", "hook-2", topicRef={"name": "news"}, http={"url": stays}),
    ]
    broker.cmq("apply", "-f", "-", stdin="\n".join(earlier))
    source = {"A_b": {}, "a-b": {}}, {"News": {}}, {("News", "A_b"): {}, ("News", stays): {}}
    objects = list(map(json.loads, earlier))
    for text in ["\n".join(earlier), yaml.dump_all(objects), yaml.dump({"kind": "List", "items": objects})]:
        Path("earlier").write_text(text, "utf-16", newline="\r\n")
        again = import_from(broker, *source, "-n", "shop", "--keep-names=earlier")
        names = [each["metadata"]["name"] for each in again.objects]
        assert names == ["a-b", "a-b--d44362d67d92", "news", "news-to-a-b", "hook-2"]
    broker.cmq("apply", "-f", "-", stdin=again.stdout)
    assert len(broker.json("topics", "News")[0]["subscriptions"]) == 3
    assert "empties a file" in import_from(broker, *source, "--keep-names=-", code=1).stderr


def test_awkward_attributes_can_be_applied(broker):
    def dead_letters(queue):
        return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": ARN + queue, "maxReceiveCount": 5000})}

    words = ["NO", "y", "on", "~", "null", "1e3", "0o7", "0x1f", "1_000", "1:30", "2030-01-31", ".inf"]
    words += ["<<", "=", "*a", "---", "#", "", " a", "a: b", "a\n\n"]
    policy = {"on": words, "<<": ["word " * 40], "1": [None, True, 1e-7]}
    queues = {
        "a": dead_letters("b"),
        "b": dead_letters("a"),
        "c": dead_letters("c") | {"DelaySeconds": "900", "MessageRetentionPeriod": "60", "MaximumMessageSize": "1"},
        "d.fifo": dead_letters("a"),
        "with.dot": {},
    }
    topics = {"t": {"WhenBacklogFull": "Suspend", "MaximumMessageSize": "1048576"}, "t.fifo": {}}
    subscriptions = {
        ("t", "a"): dead_letters("a") | {"FilterPolicy": json.dumps(policy)},
        ("t", "b"): dead_letters("d.fifo"),
        ("t", "c"): {"FilterPolicy": "{"},
        ("t", "d.fifo"): {},
        ("t", f"{broker.client_url}#fragment"): {},
        ("t", f"{broker.client_url}/{'a' * 2048}"): {},
        ("t.fifo", broker.client_url): {},
    }
    imported = import_from(broker, queues, topics, subscriptions)
    assert (imported.stderr.count("is skipped"), imported.stderr.count("gets no dead-letter queue")) == (6, 5)
    specs = {each["metadata"]["name"]: each["spec"] for each in imported.objects}
    assert specs["t-to-a"]["filterPolicy"] == policy
    assert (specs["t"]["whenBacklogFull"], specs["t"]["maxMessageBytes"]) == ("Suspend", 1 << 20)
    assert "warning" not in broker.cmq("apply", "-f", "-", stdin=imported.stdout).stderr
    back = {each["metadata"]["name"]: each["spec"] for each in broker.json("import", "--from", broker.client_url)}
    assert (back["t"], back["t-to-a"]["filterPolicy"]) == (specs["t"], policy)


def test_an_archive_policy_is_imported_and_a_replay_policy_is_not(broker):
    policies = {"a": '{"MessageRetentionPeriod": "30"}', "b": '{"MessageRetentionPeriod": 365}', "c": "{}"}
    topics = {name: {"ArchivePolicy": policy} for name, policy in policies.items()}
    replay = {"ReplayPolicy": '{"PointType": "Timestamp", "StartingPoint": "2020-01-01T00:00:00Z"}'}
    imported = import_from(broker, {"q": {}}, topics, {("a", "q"): replay})
    assert imported.stderr.count("warning") == 1 and "ReplayPolicy is not imported" in imported.stderr
    broker.cmq("apply", "-f", "-", stdin=imported.stdout)
    for objects in imported.objects, broker.json("import", "--from", broker.client_url):
        archives = [each["spec"].get("archive") for each in objects if each["kind"] == "Topic"]
        assert archives == [{"retentionSeconds": 30 * 86400}, {"retentionSeconds": 365 * 86400}, None]


def test_whatever_is_dropped_or_would_be_refused_has_a_warning(broker):
    def filtered(policy, scope="MessageAttributes"):
        return {"FilterPolicy": json.dumps(policy), "FilterPolicyScope": scope}

    filters = {
        "hosted": filtered({"k": [{"prefix": {"equals-ignore-case": "a"}}, {"anything-but": {"suffix": ["a", "b"]}}]}),
        "unknown": filtered({"k": [{"regex": "a"}]}),
        "nested": filtered({"k": {"j": [1]}}),
        "large": filtered({"k": ["a" * 50_000]}),
        "list": filtered(["k"]),
        "scope": filtered({"k": [1]}, "Subject"),
    }
    queues = {name: {"SqsManagedSseEnabled": "true", "CreatedTimestamp": "1"} for name in filters}
    topics = {"t": {"SignatureVersion": "2", "Invented": "on", "TracingConfig": "PassThrough", "DisplayName": ""}}
    imported = import_from(broker, queues, topics, {("t", name): each for name, each in filters.items()})
    assert imported.stderr.count("is skipped: its FilterPolicy is refused") == 5
    dropped = [line.split()[-1] for line in imported.stderr.split(" is not imported")[:-1]]
    assert dropped == ["SqsManagedSseEnabled", "Invented", "SignatureVersion"]
    assert [each["metadata"]["name"] for each in imported.objects if each["kind"] == "Subscription"] == ["t-to-hosted"]
    broker.cmq("apply", "-f", "-", stdin=imported.stdout)


def test_foreign_and_vanished_objects_are_skipped(broker):
    queues, topics = {"a": {}, "gone": "QueueDoesNotExist"}, {"t": {}, "gone": "NotFound"}
    subscriptions = {("t", "a"): "NotFound", ("t", "foreign"): "AuthorizationError"}
    imported = import_from(broker, queues, topics, subscriptions)
    assert (len(imported.objects), imported.stdout.count("is skipped")) == (2, 4)
    denied = queues | {"b": "AccessDenied"}, topics, {}
    assert import_from(broker, *denied, code=1).stdout == ""
    assert import_from(broker, *denied, "--partial", code=NEGATIVE).objects == imported.objects
    assert import_from(broker, queues | {"b": "ExpiredToken"}, topics, {}, code=1).stdout == ""
