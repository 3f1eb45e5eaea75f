"""Parked messages and dead letters of subscriptions."""

import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from support import NEGATIVE, aws_client, manifest, until

# Too large for the queues of `subscribe`, so that a copy is given up without any retries.
LARGE = "." * 1024


@pytest.fixture
def webhook():
    """Answers with its `status`, and keeps the bodies that it accepted."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body, status = self.rfile.read(int(self.headers["Content-Length"])), server.status
            if status == 200:
                server.bodies.append(body.decode())
            self.send_response_only(status)
            self.end_headers()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket.listen(128)
        server.status, server.bodies, server.url = 200, [], f"http://127.0.0.1:{server.server_port}/"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def subscribe(broker, name, namespace="shop", **spec):
    """Declares the topic `news`, a small queue, and a subscription between them."""
    broker_ref = {"name": "main", "namespace": "shop"}
    queue = name if namespace == "shop" else f"{namespace}-{name}"
    spec |= {"topicRef": {"name": "news", "namespace": "shop"}, "queueRef": {"name": queue}}
    objects = [
        manifest("Topic", "news", subscribers=["billing"]),
        manifest("Queue", queue, namespace, brokerRef=broker_ref, maxMessageBytes=1024),
        manifest("Subscription", name, namespace, **spec),
    ]
    if "deadLetter" in spec:
        objects.append(manifest("Queue", "dead"))
    broker.cmq("apply", "-f", "-", stdin="\n".join(objects))


def counts(broker):
    return [(one["backlog"], one["parked"]) for one in broker.json("topics", "news")[0]["subscriptions"]]


def test_one_command_delivers_what_a_webhook_refused(broker, webhook):
    sns = aws_client("sns", broker.client_url)
    topic = sns.create_topic(Name="news")["TopicArn"]
    policy = {"healthyRetryPolicy": {"numRetries": 0, "minDelayTarget": 1, "maxDelayTarget": 1}}
    attributes = {"RawMessageDelivery": "true", "DeliveryPolicy": json.dumps(policy)}
    sns.subscribe(TopicArn=topic, Protocol="http", Endpoint=webhook.url, Attributes=attributes)
    sns.confirm_subscription(TopicArn=topic, Token=json.loads(until(lambda: webhook.bodies).pop())["Token"])
    name = "news/" + webhook.url.split("/")[2]
    webhook.status = 404
    ids = {sns.publish(TopicArn=topic, Message=body)["MessageId"] for body in "abc"}
    until(lambda: counts(broker) == [(0, 3)])
    until(lambda: re.search(r"PARKED .* LAST ERROR\n.* 3 +failing since .* 404", broker.cmq("topics", "news").stdout))
    assert "3 parked messages" in broker.cmq("topics").stdout
    status = broker.cmq("status").stdout
    assert "with 2 problems" in status and f"{name} is failing" in status and f"`cmq redrive {name}`" in status
    assert broker.json("status", "--strict", code=NEGATIVE)[0]["healthy"]
    assert re.search(f"by {name} after 1 attempt.*\n  last error: .*404", broker.cmq("peek", name).stdout)
    assert {message["origin"]["publishId"] for message in broker.json("peek", name)} == ids
    webhook.status = 200
    assert "Sent 3 parked messages back" in broker.cmq("redrive", name).stdout
    until(lambda: counts(broker) == [(0, 0)])
    assert sorted(webhook.bodies) == ["a", "b", "c"]
    until(lambda: broker.cmq("status", "--strict", code=None).returncode == 0)


def test_redrive_and_purge_touch_only_what_is_selected(broker):
    subscribe(broker, "audit")
    subscribe(broker, "mail")
    for word in ["one", "two", "three", "four"]:
        broker.cmq("publish", "news", word + LARGE)
    until(lambda: counts(broker) == [(0, 4), (0, 4)])
    broker.cmq("peek", "news/mail", "--backlog", code=NEGATIVE)
    broker.declare("mail")
    [one] = broker.json("peek", "news/mail", "--contains", "one")
    assert broker.json("redrive", "news/mail", "--id", one["id"])[0]["moved"] == 1
    broker.cmq("redrive", "news/mail", "--id", one["id"], code=NEGATIVE)
    broker.cmq("redrive", "news/shop.mail", "--contains", "two")
    until(lambda: sorted(broker.bodies("mail")) == ["one" + LARGE, "two" + LARGE])
    assert "2 parked messages of news/shop.mail on test-broker" in broker.error("purge", "news/mail")
    broker.cmq("purge", "news/mail", "--contains", "three", "--yes")
    assert broker.bodies("news/mail") == ["four" + LARGE]
    assert broker.json("purge", "news/mail", "--yes")[0]["purged"] == 1
    until(lambda: counts(broker) == [(0, 4), (0, 0)])
    assert "TOPIC/SUBSCRIPTION" in broker.error("purge", "mail", "--contains", "one", "--yes")
    assert "Kept 1 message" in broker.cmq("redrive", "mail", "--contains", "one", code=NEGATIVE).stdout
    assert "need a queue" in broker.error("redrive", "news/audit", "--to", "mail")
    assert broker.backlog("mail") == 2


def test_copies_that_were_given_up_are_exported_selected_and_edited(broker):
    subscribe(broker, "audit")
    subscribe(broker, "mail", deadLetter={"queueRef": {"name": "dead"}})
    for region in ["eu", "us"]:
        broker.cmq("publish", "news", region + LARGE, "-a", f"region={region}")
    until(lambda: counts(broker) == [(0, 2), (0, 0)] and broker.backlog("dead") == 2)
    broker.declare("saved")
    broker.cmq("load", "saved", stdin=broker.cmq("export", "news/audit", "-a", "region=eu").stdout)
    broker.cmq("purge", "news/audit", "-a", "region=eu", "--yes")
    assert (broker.bodies("saved"), broker.bodies("news/audit")) == (["eu" + LARGE], ["us" + LARGE])

    assert "2 messages from news/shop.mail" in broker.cmq("dead-letters", "dead").stdout
    broker.cmq("edit", "dead", broker.json("peek", "dead", "-a", "region=eu")[0]["id"], "--body=short", "--yes")
    broker.declare("mail")
    broker.cmq("redrive", "dead", "--source=news/shop.mail", "--rate=100")
    until(lambda: sorted(broker.bodies("mail")) == ["short", "us" + LARGE])


def test_a_long_redrive_ends_although_its_messages_are_parked_again(broker):
    subscribe(broker, "mail")
    sns, topic = aws_client("sns", broker.client_url), broker.json("topics", "news")[0]["topic"]["arn"]
    entries = [{"Id": str(number), "Message": f"{number}{LARGE}"} for number in range(10)]
    for _ in range(120):
        sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries)
    for command, field in [("redrive", "moved"), ("purge", "purged")]:
        until(lambda: counts(broker) == [(0, 1200)])
        assert broker.json(command, "news/mail", "--yes")[0][field] == 1200
    assert counts(broker) == [(0, 0)]


def test_dead_letters_return_to_their_own_subscription(broker):
    for name in ["audit", "mail"]:
        subscribe(broker, name, deadLetter={"queueRef": {"name": "dead"}})
    broker.cmq("publish", "news", "one" + LARGE)
    until(lambda: broker.backlog("dead") == 2)
    assert {message["origin"]["subscription"] for message in broker.json("peek", "dead")} == {"shop.audit", "shop.mail"}
    assert "cmq peek dead" in broker.cmq("peek", "news/mail", code=NEGATIVE).stderr
    broker.declare("audit")
    broker.declare("mail")
    assert "and 1 dead letter back" in broker.cmq("redrive", "news/mail").stdout
    assert "by news/shop.audit" in broker.cmq("peek", "dead").stdout
    broker.cmq("send", "dead", "without a source")
    [task] = broker.json("redrive", "dead", code=NEGATIVE)
    assert (task["moved"], task["kept"], broker.bodies("dead")) == (1, 1, ["without a source"])
    until(lambda: broker.bodies("audit") == broker.bodies("mail") == ["one" + LARGE])


def test_a_short_name_must_be_unique(broker):
    subscribe(broker, "mail")
    subscribe(broker, "mail", "billing")
    assert "news/billing.mail, news/shop.mail" in broker.error("purge", "news/mail", "--yes")
    assert "`cmq topics news` lists them" in broker.error("peek", "news/ail")
    assert "lacks a name" in broker.error("peek", "news/")


def test_a_topic_needs_its_subscription_unless_a_queue_has_its_name(broker):
    subscribe(broker, "mail")
    for command in ["peek", "redrive", "purge"]:
        assert "write news/SUBSCRIPTION" in broker.error(command, "news")
    broker.declare("news")
    broker.cmq("peek", "news", code=NEGATIVE)


def test_the_audit_log_names_the_subscription(start, capfd):
    broker = start("--audit", "changes").ready()
    subscribe(broker, "mail")
    broker.cmq("peek", "news/mail", code=NEGATIVE)
    broker.cmq("publish", "news", LARGE + "!")
    until(lambda: counts(broker) == [(0, 1)])
    broker.cmq("purge", "news/mail", "--yes")
    broker.process.terminate()
    broker.process.wait()
    objects = {line["action"]: line.get("objects") for line in map(json.loads, capfd.readouterr().out.splitlines())}
    assert objects["listParked"] == ["topic/news", "subscription/news/shop.mail"]
    assert objects["deleteMessages"] == ["subscription/news/shop.mail"]
