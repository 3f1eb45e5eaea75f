"""Names that users know, queues without YAML, and pages that lead on."""

import json
import re
from urllib.parse import urlencode

from harness import brokers, http, wait_until, web_server
from playwright.sync_api import expect

ARN = "arn:aws:{}:us-east-1:000000000000:{}"


def subscribe(broker, protocol, endpoint, policy=None):
    """Subscribes to `events` as an SDK does."""
    form = {"Action": "Subscribe", "Version": "2010-03-31", "TopicArn": ARN.format("sns", "events")}
    form |= {"Protocol": protocol, "Endpoint": endpoint}
    if policy:
        form |= {"Attributes.entry.1.key": "FilterPolicy", "Attributes.entry.1.value": json.dumps(policy)}
    assert http("POST", f"http://{broker.address('client')}/", urlencode(form).encode()).status == 200


def test_a_queue_is_changed_and_deleted(broker, console):
    broker.send("orders", "a", "b")
    console.open(broker, "queues/orders?tab=settings")
    console.shows(f"{broker.address('client')}/000000000000/orders")
    console.shows(ARN.format("sqs", "orders"))
    console.check_accessibility("queue-settings")
    console.click("Change settings")
    console.field("Visibility timeout (s)").fill("45")
    console.check_accessibility("queue-change")
    broker.call("PATCH", "queues/orders", retentionSeconds=7200)
    console.confirm("Save")
    queue = broker.call("GET", "queues/orders")
    assert (queue["attributes"]["visibilityTimeoutSeconds"], queue["attributes"]["retentionSeconds"]) == (45, 7200)
    assert queue["deadLetter"]["maxReceiveCount"] == 1
    console.click("Change settings")
    console.field("Dead-letter queue").fill("")
    console.confirm("Save")
    assert broker.call("GET", "queues/orders")["deadLetter"] is None
    console.click("Delete queue")
    expect(console.dialog).to_contain_text("2 messages")
    expect(console.dialog).to_contain_text("bring the messages back from the trash")
    console.check_accessibility("queue-delete")
    console.field("Type orders to confirm").fill("orders")
    # A poll of the queue's page may be on its way.
    console.allow_errors("404")
    console.confirm("Delete")
    expect(console.rows).to_have_text([re.compile("orders-dead")])


def test_a_retention_that_drops_messages_is_confirmed(servers, console):
    [broker] = servers.enter_context(brokers(1, clock="manual"))
    broker.call("PUT", "queues/orders")
    broker.send("orders", "old")
    broker.call("POST", "clock?advance=10m")
    console.open(broker, "queues/orders?tab=settings")
    console.click("Change settings")
    console.field("Retention (s)").fill("60")
    expect(console.dialog).to_contain_text("The oldest was sent 10 min")
    console.field("Type orders to confirm").fill("orders")
    console.confirm("Save")
    wait_until(lambda: broker.bodies("orders") == [])


def test_dead_letters_are_not_green_and_an_edit_can_be_followed(broker, console):
    broker.call("PUT", "queues/orders/trace", trace=True)
    broker.send("orders", "wrong")
    broker.fail_all("orders")
    (dead,) = broker.messages("orders-dead")
    console.open(broker, "queues/orders-dead")
    expect(console.rows.locator(".badge.bad")).to_have_text("Dead letter")
    expect(console.page.locator("main .badge.good")).to_have_count(0)
    broker.call("POST", f"queues/orders-dead/messages/{dead['ref']}/replace", body={"text": "right"})
    console.find(dead["sqsId"])
    console.shows("It was edited, and went on in orders")
    console.check_accessibility("edited")
    console.follow("Follow the edit")
    console.shows("The message is ready in queue orders")


def test_charts_have_axes(broker, console):
    broker.send("orders", *["x"] * 33)
    console.open(broker, "queues/orders")
    backlog = console.region("History").get_by_role("figure").first
    expect(backlog.locator(".axis.vertical span")).to_have_text(["40", "20", "0"])
    expect(backlog.locator(".axis.horizontal span").first).to_have_text(re.compile(r"\d\d:\d\d"))
    expect(backlog.locator(".axis.horizontal")).to_be_visible()


def test_the_search_box_finds_names(broker, console):
    broker.call("PUT", "topics/order-events")
    broker.call("PUT", "queues/mails")
    console.open(broker, "topics")
    console.find("ORDER")
    names = console.region("Queues and topics").get_by_role("link")
    expect(names).to_have_text(["orders", "orders-dead", "order-events"])
    console.check_accessibility("names")
    names.nth(1).click()
    expect(console.page.get_by_role("heading", level=1)).to_have_text("orders-dead")


def test_subscriptions_of_an_sdk_show_their_targets_and_errors(broker, servers, console):
    endpoint = servers.enter_context(web_server(lambda *_: (503, {}, b"")))
    broker.call("PUT", "topics/events")
    subscribe(broker, "sqs", ARN.format("sqs", "orders"), {"status": ["paid"]})
    subscribe(broker, "http", endpoint)
    console.open(broker, "topics/events")
    expect(console.rows.filter(has_text="Awaiting confirmation")).to_contain_text("503")
    expect(console.rows.filter(has_text="paid").locator("strong")).to_have_text("orders")
    expect(console.region("Subscriptions")).not_to_contain_text("sns-")
    console.check_accessibility("unconfirmed")
    console.click("Test filters")
    expect(console.dialog).to_contain_text("Enter what your publisher sends")
    expect(console.field("Body")).to_have_value("")
    expect(console.region("Results")).to_have_count(0)


def test_consumers_at_one_address_have_a_row_each(broker, console):
    for program in ["worker/1", "reports/2"]:
        headers = {"X-Amz-Target": "AmazonSQS.ReceiveMessage", "Content-Type": "application/x-amz-json-1.0"}
        headers["User-Agent"] = program
        assert http("POST", f"http://{broker.address('client')}/", b'{"QueueUrl": "orders"}', headers).status == 200
    console.open(broker, "queues/orders?tab=consumers")
    expect(console.rows).to_contain_text(["worker/1", "reports/2"])
    console.check_accessibility("programs")
