"""A Queue's `source`: bridges from moto and from a second broker."""

import contextlib
import http.client
import json
import re
import subprocess
import threading
import time
from pathlib import Path

import pytest
import yaml
from support import BROKER, ROOT, aws_client, free_address, manifest, serve, until
from test_migration import ATTRIBUTES, TRACE, assert_in_order, create_queue, drain, fill

SECRET = "a-made-up-secret-of-the-bridge"
FIFO = "orders.fifo"
EXPIRED = 403, {"__type": "com.amazon.coral.service#ExpiredTokenException", "message": "The token has expired"}


def declare(broker, name, url, key="AKIDfirst", code=0):
    """Applies the Queue of the manual's bridge with another name and URL, and its Secret."""
    queue = yaml.safe_load(re.search(r"```yaml\n(.*?)```", (ROOT / "docs/migration.md").read_text(), re.DOTALL)[1])
    queue["metadata"]["name"] = name
    source = queue["spec"]["source"]
    source |= {"url": url, "region": "us-east-1"}
    if name.endswith(".fifo"):
        queue["spec"]["fifo"] = {"deduplicationScope": "MessageGroup"}
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": queue["metadata"] | source["secretRef"],
        "stringData": {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": SECRET},
    }
    return broker.cmq("apply", "-f", "-", "--yes", stdin=yaml.safe_dump_all([queue, secret]), code=code)


def await_state(broker, name, state):
    def look():
        source = broker.admin("GET", f"/queues/{name}")["source"]
        return source["state"] == state and source

    return until(look)


def problems(broker):
    return [problem["kind"] for problem in broker.json("status", code=None)[0]["details"]]


def await_failure(broker, name):
    """The reason, once the queue and the status tell of it."""
    reason = await_state(broker, name, "failing")["reason"]
    until(lambda: "source_failing" in problems(broker))
    shown = broker.cmq("status", code=None).stdout
    assert name in shown and SECRET not in shown + json.dumps(broker.admin("GET", f"/queues/{name}"))
    return reason


class Source:
    """A queue at a server that checks no signatures, behind a proxy in which a test can act at an exact step."""

    def __init__(self, stack, server_url, name):
        self.host, self.name = server_url.removeprefix("http://"), name
        self.sqs = aws_client("sqs", server_url)
        self.queue_url = create_queue(self.sqs, name)
        self.url = self.queue_url.replace(server_url, stack.enter_context(serve(self.respond)))
        assert self.host not in self.url
        self.sent, self.calls = 0, 0
        self.intercept = lambda request, forward: forward()

    def respond(self, request, body):
        self.calls += 1
        return self.intercept(request, lambda: self.forward(request, json.loads(body)))

    def forward(self, request, call):
        """A long poll would block moto, and the test would wait long for what a killed broker held."""
        call |= {field: value for field, value in [("WaitTimeSeconds", 0), ("VisibilityTimeout", 5)] if field in call}
        headers = {key: value for key, value in request.headers.items() if key.lower() != "content-length"}
        with contextlib.closing(http.client.HTTPConnection(self.host)) as connection:
            connection.request("POST", request.path, json.dumps(call), headers)
            response = connection.getresponse()
            status, text = response.status, response.read().decode()
        if "WaitTimeSeconds" in call and "ReceiptHandle" not in text:
            time.sleep(0.3)
        return status, text

    def send(self, count):
        fill(self.sqs, self.queue_url, count, self.sent)
        self.sent += count

    def backlog(self):
        counts = self.sqs.get_queue_attributes(QueueUrl=self.queue_url, AttributeNames=["All"])["Attributes"]
        return int(counts["ApproximateNumberOfMessages"]) + int(counts["ApproximateNumberOfMessagesNotVisible"])

    @contextlib.contextmanager
    def before(self, step):
        """Sends more, and runs the block while a broker is about to store or to delete a batch. That call fails."""
        reached, resumed = threading.Event(), threading.Event()

        def intercept(request, forward):
            is_delete = request.headers["X-Amz-Target"].endswith("DeleteMessageBatch")
            if resumed.is_set() or not (is_delete and step == "delete"):
                status, text = forward()
                if resumed.is_set() or not ("ReceiptHandle" in text and step == "store"):
                    return status, text
            reached.set()
            resumed.wait(120)
            return 502, ""

        self.intercept = intercept
        try:
            self.send(100)
            assert reached.wait(120)
            yield
        finally:
            resumed.set()


@pytest.fixture
def source_at():
    with contextlib.ExitStack() as stack:
        yield lambda server_url, name: Source(stack, server_url, name)


def await_drained(broker, name, backlog):
    until(lambda: backlog() == 0)
    assert await_state(broker, name, "drained")["counts"] == {"ready": 0, "inFlight": 0, "delayed": 0}
    until(lambda: "source_failing" not in problems(broker))


def assert_all_arrived(broker, name, count, trace=TRACE):
    sqs, messages = aws_client("sqs", broker.client_url), []
    until(lambda: messages.extend(drain(sqs, name)) or broker.backlog(name) == 0)
    assert {int(message["Body"]) for message in messages} == set(range(count))
    assert all(message["MessageAttributes"] == ATTRIBUTES for message in messages)
    assert all(message["Attributes"].get("AWSTraceHeader") == trace for message in messages)
    if name.endswith(".fifo"):
        assert_in_order(messages, count)


def test_a_bridge_from_moto_outlasts_an_outage_and_an_expired_key(broker, moto, source_at):
    source = source_at(moto.url, "uploads")
    source.send(20)
    declare(broker, source.name, source.url)
    await_drained(broker, source.name, source.backlog)

    source.intercept = lambda request, forward: (503, "")
    source.send(20)
    await_failure(broker, source.name)
    source.intercept = lambda request, forward: forward()
    await_drained(broker, source.name, source.backlog)

    source.intercept = lambda request, forward: EXPIRED if "AKIDfirst" in str(request.headers) else forward()
    assert "expired" in await_failure(broker, source.name).lower()
    source.send(20)
    assert source.backlog() == 20
    declare(broker, source.name, source.url, key="AKIDsecond")
    await_drained(broker, source.name, source.backlog)
    # moto drops the trace headers of a batch.
    assert_all_arrived(broker, source.name, source.sent, trace=None)


def test_a_bridge_from_a_broker_outlasts_its_crash_and_the_end_of_a_key(broker, start):
    def allow(key):
        Path("next").write_text(f"[{{id: AKIDtest, secret: 'not#a;secret'}}, {{id: {key}, secret: {SECRET}}}]")
        Path("next").rename("keys.yaml")

    allow("AKIDfirst")
    old = start("--access-keys=keys.yaml").ready()
    sqs = aws_client("sqs", old.client_url)
    url = create_queue(sqs, FIFO)
    fill(sqs, url, 30)
    declare(broker, FIFO, url)
    await_drained(broker, FIFO, lambda: old.backlog(FIFO))

    fill(sqs, url, 300, start=30)
    old.kill()
    await_failure(broker, FIFO)
    old.launch()
    old.ready()
    await_drained(broker, FIFO, lambda: old.backlog(FIFO))

    allow("AKIDsecond")
    assert "key" in await_failure(broker, FIFO).lower()
    fill(sqs, url, 30, start=330)
    declare(broker, FIFO, url, key="AKIDsecond")
    await_drained(broker, FIFO, lambda: old.backlog(FIFO))
    assert_all_arrived(broker, FIFO, 360)


def test_three_brokers_that_are_killed_lose_nothing_and_keep_the_order(broker, start, source_at):
    source, peers = source_at(broker.client_url, FIFO), [free_address() for _ in range(3)]
    members = [start("--peers", ",".join(peers), "--peer-addr", peer, "--shards=2") for peer in peers]
    first, second, third = [member.ready() for member in members]
    declare(first, FIFO, source.url)
    for step, victims in [("delete", members), ("store", members), ("delete", [second]), ("store", [third])]:
        with source.before(step):
            for victim in victims:
                victim.kill()
        for victim in victims:
            victim.launch()
        for victim in victims:
            victim.ready()
        until(lambda: source.backlog() == 0)
    await_drained(first, FIFO, source.backlog)
    assert_all_arrived(first, FIFO, source.sent)


def test_an_address_that_the_guard_forbids_is_never_called(broker, start, source_at):
    """With --push-loopback-only, the guard admits loopback only in its usual notation."""
    source = source_at(start().ready().client_url, "orders")
    source.send(10)
    declare(broker, source.name, source.url.replace("127.0.0.1", "127.1"))
    assert "--push-loopback-only" in await_failure(broker, source.name)
    assert (source.calls, source.backlog()) == (0, 10)


def test_a_source_that_a_file_may_not_name_is_refused(broker):
    url = f"{broker.client_url}/000000000000/other"
    refused = declare(broker, "orders", url.replace("//", "//user@"), code=1)
    assert "source.url" in refused.stderr
    theirs = manifest("Queue", "orders", source={"queueRef": {"name": "other", "namespace": "billing"}})
    refused = broker.cmq("apply", "-f", "-", "--yes", stdin=theirs, code=1)
    assert "needs the operator" in refused.stdout + refused.stderr
    assert not broker.json("queues")


def test_a_restored_backup_drains_nothing_until_it_gets_the_key_again(broker, start, source_at):
    source = source_at(start().ready().client_url, "orders")
    source.send(10)
    declare(broker, source.name, source.url)
    await_drained(broker, source.name, source.backlog)
    broker.cmq("backup", "--to=saved")
    assert SECRET.encode() not in Path("saved").read_bytes()
    broker.kill()

    subprocess.check_call([BROKER, "restore", "--from=saved", "--data-dir=restored"])
    source.send(10)
    calls, restored = source.calls, start("--data-dir=restored").ready()
    assert "key" in await_failure(restored, source.name)
    assert (source.calls, source.backlog(), restored.backlog(source.name)) == (calls, 10, 10)
    declare(restored, source.name, source.url)
    await_drained(restored, source.name, source.backlog)
    assert_all_arrived(restored, source.name, source.sent)
