"""`move --follow` and `move --to`, between two brokers and to moto."""

import contextlib
import http.client
import itertools
import json
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest
from api_server import ApiServer
from support import BROKER, CMQ, NEGATIVE, ROOT, aws_client, serve, until
from test_migration import ATTRIBUTES, TRACE, assert_in_order, create_queue, drain, fill

both_directions = pytest.mark.parametrize("direction", ["--from", "--to"])
both_kinds = pytest.mark.parametrize("name", ["orders", "orders.fifo"])
# The steps of a move, by SQS action and by the end of an admin path.
STEPS = {
    **dict.fromkeys(["ReceiveMessage", "receive"], "receive"),
    **dict.fromkeys(["SendMessageBatch", "messages"], "send"),
    **dict.fromkeys(["DeleteMessageBatch", "acknowledge"], "delete"),
    **dict.fromkeys(["ChangeMessageVisibilityBatch", "visibility"], "hide"),
}


class Pair:
    """A queue on two brokers. The move calls both through proxies, so that a test can act at an exact step."""

    def __init__(self, stack, start, direction, name):
        self.stack, self.name = stack, name
        self.source, self.destination = start().ready(), start().ready()
        self.producer = aws_client("sqs", self.source.client_url)
        self.consumer = aws_client("sqs", self.destination.client_url)
        for sqs in (self.producer, self.consumer):
            create_queue(sqs, name)
        self.steps, self.sent = [], 0
        self.intercept = lambda step, body, forward: forward(body)
        here, there = (self.source, self.destination) if direction == "--to" else (self.destination, self.source)
        url = f"{self.proxy(there.client_url)}/000000000000/{name}"
        self.command = [CMQ, "--url", self.proxy(here.url), "move", direction, url, name, "--yes", "-o", "json"]

    def proxy(self, url):
        def respond(request, body):
            def forward(body):
                headers = {key: value for key, value in request.headers.items() if key.lower() != "content-length"}
                try:
                    with contextlib.closing(http.client.HTTPConnection(url.removeprefix("http://"))) as connection:
                        connection.request(request.command, request.path, body, headers)
                        response = connection.getresponse()
                        return response.status, response.read().decode()
                except OSError, http.client.HTTPException:
                    return 502, ""

            action = request.headers.get("X-Amz-Target", request.path.split("/")[-1])
            step = STEPS.get(action.removeprefix("AmazonSQS."))
            self.steps.append(step)
            return self.intercept(step, body, forward)

        return self.stack.enter_context(serve(respond))

    def move(self, *flags):
        with open("move.log", "w") as errors:
            process = self.stack.enter_context(
                subprocess.Popen([*self.command, *flags], stdout=subprocess.PIPE, stderr=errors)
            )
        self.stack.callback(process.kill)
        return process

    @contextlib.contextmanager
    def after(self, due, delivered):
        """Sends more messages, and runs the block once a broker has done that step, but before the move knows it."""
        reached, resumed, occurrences = threading.Event(), threading.Event(), itertools.count()

        def intercept(step, body, forward):
            status, text = forward(body)
            if step == due and status == 200 and next(occurrences) == 0:
                reached.set()
                resumed.wait(90)
                if not delivered:
                    return 502, ""
            return status, text

        self.intercept = intercept
        self.send(20)
        assert reached.wait(90), log()
        yield
        resumed.set()

    def send(self, count):
        fill(self.producer, self.name, count, self.sent)
        self.sent += count

    def await_empty_source(self, move):
        until(lambda: move.poll() is not None or self.source.backlog(self.name) == 0)
        assert move.poll() is None, log()

    def assert_all_arrived(self):
        messages = list(drain(self.consumer, self.name))
        assert {int(message["Body"]) for message in messages} == set(range(self.sent))
        assert all(message["MessageAttributes"] == ATTRIBUTES for message in messages)
        assert all(message["Attributes"]["AWSTraceHeader"] == TRACE for message in messages)
        if self.name.endswith(".fifo"):
            assert_in_order(messages, self.sent)
        return messages


def log():
    return Path("move.log").read_text()


def restart(broker, down_for=0):
    broker.kill()
    time.sleep(down_for)
    broker.launch()
    broker.ready()


@pytest.fixture
def connect(start):
    with contextlib.ExitStack() as stack:
        yield lambda direction, name="orders": Pair(stack, start, direction, name)


@both_directions
@both_kinds
def test_nothing_is_lost_when_either_end_or_the_command_is_killed(connect, direction, name):
    pair, flags = connect(direction, name), ["--follow", "--visibility-timeout=3"]
    move = pair.move(*flags)
    with pair.after("send", delivered=False):
        restart(pair.destination)
    pair.await_empty_source(move)
    with pair.after("send", delivered=True):
        # The receipt handles expire before the delete.
        restart(pair.source, down_for=4)
    pair.await_empty_source(move)
    with pair.after("delete", delivered=False):
        restart(pair.source)
    pair.await_empty_source(move)
    with pair.after("send", delivered=False):
        move.kill()
        move.wait()
    pair.await_empty_source(pair.move(*flags))
    pair.assert_all_arrived()


@both_directions
def test_follow_outlasts_an_empty_source_and_ends_cleanly_at_sigterm(connect, direction):
    pair, waits = connect(direction), []

    def shorten_polls(step, body, forward):
        if step != "receive":
            return forward(body)
        request, field = json.loads(body), "waitSeconds" if direction == "--to" else "WaitTimeSeconds"
        waits.append(request[field])
        return forward(json.dumps(request | {field: 1}))

    pair.intercept = shorten_polls
    move = pair.move("--follow", "--concurrency=1")
    until(lambda: len(waits) >= 2)
    with pair.after("send", delivered=True):
        move.terminate()
        until(lambda: "Finishing" in log())
    assert move.wait(120) == 0
    assert json.load(move.stdout) == {"moved": pair.destination.backlog("orders"), "complete": False}
    assert set(waits) == {20} and "opposite direction" in log()
    assert pair.move().wait(120) == 0
    assert len(pair.assert_all_arrived()) == 20


@both_directions
def test_an_idle_follow_keeps_one_poll_open_and_a_backlog_uses_all_workers(connect, direction):
    pair, polling, overlaps, senders = connect(direction), threading.Lock(), [], threading.Barrier(8)

    def intercept(step, body, forward):
        if step == "send" and pair.steps.count("send") <= senders.parties:
            senders.wait(90)
        if step != "receive":
            return forward(body)
        overlaps.append(polling.locked())
        with polling:
            return forward(body)

    def await_single_polls():
        overlaps.clear()
        until(lambda: overlaps[-3:] == [False] * 3)

    pair.intercept = intercept
    move = pair.move("--follow", "--visibility-timeout=6")
    await_single_polls()
    assert not any(overlaps)
    pair.send(80)
    pair.await_empty_source(move)
    assert not senders.broken
    await_single_polls()


@both_directions
def test_a_batch_is_received_once_while_the_destination_is_down(connect, direction):
    pair = connect(direction)
    pair.intercept = lambda step, body, forward: (502, "") if step == "send" else forward(body)
    pair.send(30)
    move = pair.move("--follow", "--concurrency=1", "--visibility-timeout=9")
    until(lambda: pair.steps.count("hide") > 3)
    assert pair.source.json("queues", "orders")[0]["counts"]["inFlight"] == 10
    move.terminate()
    assert (move.wait(120), pair.steps.count("receive")) == (0, 1)
    assert pair.source.json("queues", "orders")[0]["counts"]["ready"] == 30


@both_directions
def test_an_expired_key_ends_follow(connect, direction):
    pair, refused = connect(direction), "send" if direction == "--to" else "receive"
    expired = 403, {"__type": "com.amazon.coral.service#ExpiredTokenException"}
    pair.intercept = lambda step, body, forward: expired if step == refused else forward(body)
    pair.send(10)
    assert pair.move("--follow", "--concurrency=1").wait(120) == 1
    assert "start the command again with a new one" in log()
    assert pair.source.json("queues", "orders")[0]["counts"]["ready"] == 10


def test_a_second_signal_aborts(connect):
    pair = connect("--to")
    move = pair.move("--follow", "--concurrency=1")
    with pair.after("send", delivered=False):
        until(lambda: move.send_signal(signal.SIGTERM) or move.poll() is not None)
    assert (move.returncode, pair.source.backlog("orders")) == (NEGATIVE, 20)


def drop_first_entries(failures):
    """Stores each batch of several entries without its first, which it lists as failed with `failures`."""

    def intercept(step, body, forward):
        if step != "send" or len((request := json.loads(body))["Entries"]) == 1:
            return forward(body)
        first = request["Entries"].pop(0)
        status, text = forward(json.dumps(request))
        return status, json.loads(text) | {"Failed": [{"Id": first["Id"], **failure} for failure in failures]}

    return intercept


@both_kinds
def test_partly_failed_batches_keep_the_order_and_cause_no_duplicates(connect, name):
    pair = connect("--to", name)
    pair.intercept = drop_first_entries([{"Code": "InternalError", "SenderFault": False}])
    pair.send(20)
    assert pair.move().wait(120) == 0, log()
    assert len(pair.assert_all_arrived()) == 20


def test_only_what_the_destination_confirms_is_deleted(connect):
    pair = connect("--to")
    pair.intercept = drop_first_entries([])
    pair.send(10)
    assert pair.move("--concurrency=1").wait(120) == 1
    assert "does not confirm" in log()
    assert (pair.source.bodies("orders"), pair.destination.backlog("orders")) == (["0"], 9)


@pytest.mark.parametrize(("body", "reason"), [("a\x01", "U+0001"), ("a" * 2000, "1024")], ids=["character", "size"])
def test_a_message_that_sqs_never_takes_ends_the_move_and_is_not_overtaken(connect, body, reason):
    pair = connect("--to", "orders.fifo")
    pair.consumer.set_queue_attributes(QueueUrl=pair.name, Attributes={"MaximumMessageSize": "1024"})
    sent = [pair.source.json("send", pair.name, text, "--group=g")[0] for text in ["first", body, "last"]]
    assert pair.move("--follow").wait(120) == 1
    assert reason in log() and f"message {sent[1]['id']}" in log()
    assert (pair.destination.bodies(pair.name), pair.source.bodies(pair.name)) == (["first"], [body, "last"])
    pair.source.cmq("delete", pair.name, sent[1]["id"], "--yes")
    assert pair.move().wait(120) == 0
    assert pair.destination.bodies(pair.name) == ["first", "last"]


@both_kinds
@pytest.mark.parametrize("body", ["a\x01", "a" * 300_000], ids=["character", "size"])
def test_a_message_that_sqs_never_takes_does_not_hold_back_its_batch(connect, name, body):
    pair = connect("--to", name)
    pair.consumer.set_queue_attributes(QueueUrl=name, Attributes={"MaximumMessageSize": "1024"})
    for number, text in enumerate([body, "one", body + "b", "two"]):
        pair.source.cmq("send", name, *([f"--group={number}"] if name.endswith(".fifo") else []), stdin=text)
    assert pair.move("--concurrency=1").wait(120) == 1
    assert (sorted(pair.destination.bodies(name)), pair.source.backlog(name)) == (["one", "two"], 2)


@both_directions
@pytest.mark.parametrize(
    ("name", "groups"),
    [("orders", None), ("orders.fifo", "0123456789"), ("orders.fifo", "0000000000")],
    ids=["standard", "ten groups", "one group"],
)
def test_a_supervised_move_dead_letters_only_the_message_that_cannot_go(connect, direction, name, groups):
    pair, dead = connect(direction, name), name.replace("orders", "dead")
    create_queue(pair.producer, dead)
    policy = {"deadLetterTargetArn": f"arn:aws:sqs:us-east-1:000000000000:{dead}", "maxReceiveCount": 3}
    pair.producer.set_queue_attributes(QueueUrl=name, Attributes={"RedrivePolicy": json.dumps(policy)})
    pair.consumer.set_queue_attributes(QueueUrl=name, Attributes={"MaximumMessageSize": "1024"})
    large, good = "x" * 2000, list("abcdefghi")
    for number, body in enumerate([*good[:4], large, *good[4:]]):
        group = {"MessageGroupId": groups[number]} if groups else {}
        pair.producer.send_message(QueueUrl=name, MessageBody=body, **group)
    assert [pair.move().wait(120) for _ in range(4)] == [1, 1, 1, 0], log()
    arrived = pair.destination.bodies(name)
    assert (arrived if groups == "0000000000" else sorted(arrived), pair.source.bodies(dead)) == (good, [large])


@both_directions
@both_kinds
def test_a_call_that_is_refused_as_a_whole_is_repeated_for_each_message(connect, direction, name):
    pair, is_fifo = connect(direction, name), name.endswith(".fifo")
    refusal = {"__type": "InvalidParameterValue", "error": {"code": "invalid_body", "message": "refused"}}
    pair.intercept = lambda step, body, forward: (
        (400, refusal) if step == "send" and b"poison" in body else forward(body)
    )
    ids = {}
    for body, group in [("before", "a"), ("other", "b"), ("poison", "a"), ("behind", "a"), ("last", "b")]:
        [ids[body]] = pair.source.json("send", name, body, *([f"--group={group}"] if is_fifo else []))
    assert pair.move("--concurrency=1").wait(120) == 1
    assert f"message {ids['poison']['id' if direction == '--to' else 'sqsId']}:" in log()
    left = {"poison", "behind"} if is_fifo else {"poison"}
    assert (sorted(pair.destination.bodies(name)), set(pair.source.bodies(name))) == (sorted(set(ids) - left), left)


def test_large_messages_are_split_into_batches_and_not_delayed_again(connect):
    pair, bodies = connect("--to"), [letter * 400_000 for letter in "abc"]
    pair.consumer.set_queue_attributes(QueueUrl="orders", Attributes={"DelaySeconds": "900"})
    for body in bodies:
        pair.producer.send_message(QueueUrl="orders", MessageBody=body)
    assert pair.move("--concurrency=1").wait(120) == 0, log()
    assert sorted(message["Body"] for message in drain(pair.consumer, "orders")) == bodies


@both_kinds
def test_messages_move_to_a_foreign_server(broker, moto, name):
    sqs, destination = aws_client("sqs", broker.client_url), create_queue(moto.sqs, name)
    fill(sqs, create_queue(sqs, name), 30)
    assert f"30 messages to {destination}, and deletes them from {name}" in broker.error(
        "move", "--to", destination, name
    )
    assert broker.json("move", "--to", destination, name, "--yes") == [{"moved": 30, "complete": True}]
    messages = list(drain(moto.sqs, destination))
    assert [message["MessageAttributes"] for message in messages] == [ATTRIBUTES] * 30
    if name.endswith(".fifo"):
        assert_in_order(messages, 30)


def test_a_queue_cannot_move_to_itself_but_to_its_restored_copy(broker, start):
    sqs = aws_client("sqs", broker.client_url)
    url = create_queue(sqs, "orders")
    broker.cmq("backup", "--to=empty.backup")
    fill(sqs, url, 10)
    assert "the same queue" in broker.error("move", "--to", url, "orders", "--yes")
    assert broker.json("queues", "orders")[0]["counters"]["sent"] == 10
    subprocess.check_call([BROKER, "restore", "--from=empty.backup", "--data-dir=restored"])
    restored = start("--data-dir=restored").ready()
    broker.cmq("move", "--to", f"{restored.client_url}/000000000000/orders", "orders", "--yes")
    assert restored.backlog("orders") == 10


def test_a_key_that_may_only_send_cannot_move_a_queue_to_itself(start):
    Path("keys.yaml").write_text("- {id: AKIDtest, secret: 'not#a;secret', serviceAccount: shop/web}")
    broker = start("--access-keys=keys.yaml").ready()
    broker.declare("orders", grants=[{"serviceAccount": "web", "rights": ["send"]}])
    broker.cmq("send", "orders", "once")
    error = broker.error("move", "--to", f"{broker.client_url}/000000000000/orders", "orders", "--yes")
    assert "whether the destination is the source" in error and "allow sqs:ChangeMessageVisibility" in error
    [queue] = broker.json("queues", "orders")
    assert (queue["counters"]["sent"], queue["counts"]["ready"]) == (1, 1)


def test_a_token_is_enough_to_move_a_queue(broker, start, monkeypatch):
    with ApiServer(0) as api:
        Path("issuer.yaml").write_text(api.issuer())
        Path("token").write_text(api.token("shop", {"audiences": ["main-cmq.platform.svc"], "expirationSeconds": 600}))
    Path("signing.key").write_text("k" * 32)
    Path("access.yaml").write_text("- {id: AKIDtest, secret: 'not#a;secret'}")
    source = start("--identity=.", "--access-keys=access.yaml").ready()
    source.declare("orders", grants=[{"serviceAccount": "cmq-console", "rights": ["receive"]}])
    broker.declare("orders")
    fill(aws_client("sqs", source.client_url), "orders", 10)
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "token")
    monkeypatch.setenv("AWS_ROLE_ARN", "cmq")
    monkeypatch.setenv("AWS_ENDPOINT_URL_STS", source.client_url)
    broker.cmq("move", "--from", f"{source.client_url}/000000000000/orders", "orders", "--yes")
    assert (source.backlog("orders"), broker.backlog("orders")) == (0, 10)


def test_the_command_of_the_manual_drains_a_lost_site_with_tls_and_keys(broker, start):
    def script(page, first_word):
        return re.search(rf"```sh\s+({first_word}.*?)```", (ROOT / "docs" / page).read_text(), re.DOTALL)[1]

    subprocess.check_call(["bash", "-ec", script("cluster.md", "umask").replace("10.0.0.", "127.0.0.")])
    Path("ca.crt").rename("old-ca.crt")
    Path("keys.yaml").write_text("- {id: AKIDrescue, secret: a-long-random-text}")
    old = start("--client-tls=127.0.0.1", "--access-keys=keys.yaml").ready()
    for site in (old, broker):
        site.declare("orders")
    old.cmq("send", "orders", "stranded")
    step = script("backup.md", "export").replace("old.example.com:9324", old.client_url.removeprefix("http://"))
    subprocess.check_call(["bash", "-ec", step.replace("cmq -n shop move", f"'{CMQ}' --url {broker.url} move --yes")])
    assert (broker.bodies("orders"), old.backlog("orders")) == (["stranded"], 0)


def test_a_move_that_cannot_work_is_refused(broker):
    broker.declare("orders", paused=True)
    url = create_queue(aws_client("sqs", broker.client_url), "other")
    assert "is paused" in broker.error("move", "--to", url, "orders", "--yes")
    broker.cmq("move", "orders", code=2)
    broker.cmq("move", "orders", "--from", url, "--to", url, code=2)
