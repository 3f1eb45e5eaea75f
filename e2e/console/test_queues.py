import json
import re
import subprocess

from harness import PROGRAM, ROOT, brokers, dead_letter_policy, resource
from playwright.sync_api import expect
from pods import client


def test_first_minute(start, console):
    broker = start()
    broker.apply_yaml((ROOT / "examples/quickstart.yaml").read_text())
    console.page.goto(broker.url)
    console.follow("Send a first message to orders")
    console.click("Send it")
    expect(console.rows).to_contain_text(["espresso"])
    console.click("Receive it")
    console.shows(re.compile(r"The consumer has \d+ s to delete it"))
    broker.call("POST", f"queues/orders/messages/{broker.messages('orders')[0]['ref']}/return")
    console.shows("It is back")
    console.click("Receive it")
    console.click("Delete it")
    console.shows("Sent, received, done")
    expect(console.rows).to_have_count(0)
    assert broker.messages("orders") == []


def test_create_a_queue_and_copy_its_manifest(start, console, tmp_path):
    console.allow_errors("status of 400")
    console.open(start())
    console.click("Create orders")
    console.field("Name").fill("no spaces")
    console.click("Create")
    expect(console.dialog.get_by_role("alert")).to_contain_text("name", ignore_case=True)
    console.field("Name").fill("My_Orders.fifo")
    console.field("Visibility timeout (s)").fill("45")
    console.confirm("Create")
    console.follow("Settings and grants")
    console.show_manifest()
    manifest = console.region("Settings").locator("pre").inner_text()
    assert "visibilityTimeoutSeconds: 45" in manifest and "queueName: My_Orders.fifo" in manifest
    (tmp_path / "queue.yaml").write_text(manifest)
    subprocess.run([PROGRAM, "check", tmp_path / "queue.yaml"], check=True)


def test_settings_are_in_words(start, console):
    broker = start()
    settings = {
        "visibilityTimeoutSeconds": 150,
        "retentionSeconds": 14 * 86_400,
        "maxMessageBytes": 262_144,
        "retryBackoff": {"minSeconds": 1, "maxSeconds": 3600},
        "deadLetter": dead_letter_policy("dead", 5),
    }
    broker.apply(resource("Queue", "dead"), resource("Queue", "orders", **settings))
    console.open(broker, "queues/orders?tab=settings")
    expect(console.region("Settings").locator("dd")).to_contain_text(
        [
            "2 minutes 30 seconds",
            "14 days",
            "Move to dead after 5 receives",
            "1 second at first, doubling up to 1 hour",
            "256 KiB",
        ]
    )
    expect(console.region("Settings").locator("pre")).to_be_hidden()
    console.region("Settings").scroll_into_view_if_needed()
    console.check_accessibility("settings")


def test_the_list_counts_consumers_without_a_request_for_each_queue(broker, console):
    for agent in ["packer", "packer", "shipper"]:
        sqs = client(broker, "sqs", agent, "any")
        sqs.receive_message(QueueUrl=sqs.get_queue_url(QueueName="orders")["QueueUrl"])
    requests = []
    console.page.on("request", lambda request: requests.append(request.url))
    console.open(broker)
    expect(console.rows.locator("[data-label=Consumers]")).to_have_text(["2", "0"])
    assert not [url for url in requests if "/api/v1/queues/" in url]
    console.open(broker, "queues/orders?tab=consumers")
    expect(console.region("Consumers").locator("tbody tr")).to_have_count(2)


def test_a_queue_that_left_the_manifests_is_marked_as_closed(servers, console, tmp_path):
    manifests = tmp_path / "queues.yaml"
    kept, leaving = (json.dumps(resource("Queue", name)) for name in ["emails", "orders"])
    manifests.write_text(f"{kept}\n---\n{leaving}")
    [broker] = servers.enter_context(brokers(1, manifests=manifests))
    broker.send("orders", "left behind")
    manifests.write_text(kept)
    console.open(broker)
    expect(console.rows.filter(has_text="Closed")).to_contain_text(["orders"])
    expect(console.rows.filter(has_text="emails")).not_to_contain_text("Closed")
    console.follow("Open the queue")
    expect(console.page.get_by_role("heading", level=1)).to_have_text(re.compile(r"orders\s*Closed"))


def test_a_queue_that_asks_for_encryption_is_told_that_there_is_none(start, console):
    broker = start()
    sqs = client(broker, "sqs", "any", "any")
    for name, attributes in {
        "plain": {"SqsManagedSseEnabled": "false"},
        "sse": {"SqsManagedSseEnabled": "true"},
        "kms": {"KmsMasterKeyId": "alias/aws/sqs"},
    }.items():
        sqs.create_queue(QueueName=name, Attributes=attributes)
        console.open(broker, f"queues/{name}")
        expect(console.page.get_by_role("heading", name=name, exact=True)).to_be_visible()
        expect(console.page.get_by_text("asks for encryption")).to_have_count(int(name != "plain"))


def test_ten_thousand_queues(start, console):
    broker = start()
    broker.apply(*(resource("Queue", f"q-{index:04}") for index in range(10_000)))
    broker.send("q-7777", "stuck")
    console.open(broker)
    console.shows("10,000 queues")
    expect(console.rows).to_have_count(50)
    console.follow("Next page")
    expect(console.rows.first).to_contain_text("q-0050")
    console.follow("Ready")
    expect(console.rows.first).to_contain_text("q-7777")
    console.field("Find a queue").press_sequentially("9998")
    expect(console.rows).to_have_text([re.compile("q-9998")])
    expect(console.field("Find a queue")).to_be_focused()


def test_purge_names_the_damage_and_needs_the_name(broker, console):
    broker.send("orders", "a", "b", "c")
    broker.receive("orders", waitSeconds=20)
    console.open(broker, "queues/orders")
    console.click("Purge")
    console.shows("Purge orders on shop/main")
    console.shows("This deletes 3 messages, 1 of them in flight")
    console.field("Type orders to confirm").fill("order")
    console.click("Purge")
    console.shows("Nothing was deleted")
    assert broker.bodies("orders") == ["a", "b", "c"]
    console.field("Type orders to confirm").fill("orders")
    console.confirm("Purge")
    console.shows("No messages")
    assert broker.bodies("orders") == []


def test_a_failing_group_that_is_all_in_flight_needs_attention(broker, console):
    broker.call("PUT", "queues/jobs.fifo")
    broker.send("jobs.fifo", "poison", "next", group="a")
    for visibility_s in [0, 0, 600]:
        broker.receive("jobs.fifo", max=10, waitSeconds=20, visibilitySeconds=visibility_s)
    console.open(broker)
    console.follow("1 stuck group")
    expect(console.region("Stuck groups")).to_contain_text("All in flight")


def test_rewind(broker, console):
    broker.call("PUT", "queues/events", rewindSeconds=3600)
    broker.send("events", "once more")
    broker.consume("events", waitSeconds=20)
    console.open(broker, "queues/events")
    console.shows("No messages")
    console.click("Rewind")
    console.confirm("Rewind")
    expect(console.rows).to_contain_text(["once more"])


def test_unknown_queue(broker, console):
    console.allow_errors("status of 404")
    console.open(broker, "queues/missing")
    console.shows("Not found")
    console.follow("Show all queues")
    expect(console.rows).to_have_count(2)
