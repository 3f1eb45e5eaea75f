"""The questions of somebody on call, each on three brokers. The console is open at another broker than the clients use."""

import base64
import gzip
import json
import re

import pytest
import shop
from harness import brokers, dead_letter_policy, resource, wait_until, web_server
from playwright.sync_api import expect
from pods import Issuer, Pod


@pytest.fixture
def issuer(tmp_path):
    return Issuer(tmp_path)


@pytest.fixture
def members(servers, issuer):
    return servers.enter_context(brokers(3, identity=issuer.directory))


def attributes(**values):
    return [{"name": name, "type": "String", "value": value} for name, value in values.items()]


def wait_for(broker, path, *texts):
    """Waits for what the brokers tell each other in the background."""
    wait_until(lambda: all(text in json.dumps(broker.call("GET", path)) for text in texts))


def test_what_happened_to_a_message(members, issuer, console):
    message_id = shop.lose_a_refund(members, issuer)
    console.open(members[2])
    console.find(message_id)
    expect(console.region("Timeline").get_by_role("listitem")).to_contain_text(
        ["shop/web, pod web-5d9c", "worker-7f2a", "timed out", "worker-c41e", "dead-lettered", "late delete"]
    )
    console.check_accessibility("trace")
    console.region("Where it is now").get_by_role("link", name="refunds-dead").click()
    expect(console.detail.get_by_role("list", name="Events")).to_contain_text("received #2")
    console.check_accessibility("dead-letter")
    console.open(members[2], "queues/refunds?tab=trace")
    expect(console.rows.last).to_contain_text(message_id)
    expect(console.button("Turn trace off")).to_have_count(0)
    console.check_accessibility("events")
    console.follow("Settings and grants")
    console.show_manifest()
    console.shows("trace: true")
    console.check_accessibility("manifest")


def test_where_is_a_message_without_trace(members, console):
    first, _, last = members
    first.call("PUT", "queues/dead")
    first.call("PUT", "queues/orders", deadLetter=dead_letter_policy("dead"))
    first.send("orders", "lost")
    first.fail_all("orders")
    console.allow_errors("status of 404")
    console.open(last, f"queues/orders?message={last.messages('dead')[0]['id']}")
    console.follow("Trace this message")
    expect(console.region("Where it is now").get_by_role("link")).to_have_text("dead")
    console.shows("may be missing")
    console.check_accessibility("untraced")
    console.open(last, "queues/orders?tab=trace")
    console.click("Turn trace on")
    console.shows("Turn trace off")
    first.send("orders", "seen")
    expect(console.rows).to_contain_text(["sent"])


def test_who_consumes_and_who_holds_a_message(members, issuer, console):
    members[0].apply(resource("Queue", "orders", grants=shop.GRANTS))
    quick, slow = (
        Pod(at, issuer.token("billing/worker", pod), "orders") for at, pod in zip(members, ["quick", "slow"])
    )
    members[0].send("orders", "done")
    quick.delete(quick.receive())
    members[0].send("orders", "held")
    slow.receive()
    held = members[2].messages("orders")[0]["sqsId"]
    console.open(members[2], "queues/orders")
    console.follow("Consumers")
    expect(console.rows.first.get_by_role("cell")).to_contain_text(["pod quick", "–", "0", "1", "1", "ago"])
    expect(console.rows.last.get_by_role("cell")).to_contain_text(["pod slow", held, "0", "1", "0", "ago"])
    console.check_accessibility("consumers")
    console.follow(held)
    expect(console.rows).to_contain_text(["billing/worker, pod slow"])
    console.rows.click()
    expect(console.detail).to_contain_text("Held by billing/worker, pod slow")


def test_why_is_a_fifo_queue_stuck(members, issuer, console):
    first, _, last = members
    first.apply(resource("Queue", "jobs.fifo", fifo={}, grants=shop.GRANTS))
    first.send("jobs.fifo", "poison", *(f"job {index}" for index in range(59)), group="account-7")
    worker = Pod(first, issuer.token("billing/worker", "worker-7f2a"), "jobs.fifo")
    for visibility_s in [0, 0, 600]:
        worker.receive(visibility_s)
    wait_for(last, "queues/jobs.fifo/blocked-groups", '"receiveCount": 3')
    console.open(last)
    console.follow("1 stuck group")
    console.shows("0 ready · 59 blocked")
    stuck = console.region("Stuck groups")
    expect(stuck.get_by_role("cell")).to_contain_text(["account-7", "Held by billing/worker, pod worker-7f2a"])
    expect(console.region("Messages").get_by_role("cell", name="Blocked", exact=True)).to_have_count(50)
    console.check_accessibility("stuck")
    console.find(next(message["id"] for message in last.messages("jobs.fifo") if message["state"] == "ready"))
    expect(console.region("Where it is now")).to_contain_text("Blocked")
    console.page.go_back()
    console.find("job 58")
    expect(console.region("Matches").get_by_role("cell", name="Blocked", exact=True)).to_have_count(1)
    console.page.go_back()
    console.follow("59 blocked")
    console.region("Blocked groups").get_by_role("link", name="Open").click()
    expect(console.body).to_have_text("poison")
    console.check_accessibility("blocker")
    console.region("Blocked groups").get_by_role("button", name="Delete").click()
    console.confirm("Delete")
    console.shows("No blocked groups")
    assert first.receive("jobs.fifo", waitSeconds=20)[0]["body"]["text"] == "job 0"


def test_where_is_an_order(members, console):
    first, _, last = members
    order = '{"ref": "Order-4711"}'
    encoded, zipped = (base64.b64encode(data).decode() for data in [order.encode(), gzip.compress(order.encode())])
    task = {
        "body": encoded,
        "headers": {"task": "ship"},
        "content-encoding": "utf-8",
        "content-type": "application/json",
        "properties": {"body_encoding": "base64"},
    }
    first.apply(
        *(resource("Queue", name) for name in ["orders", "archive"]),
        resource("Topic", "news"),
        resource("Subscription", "orders", topicRef={"name": "news"}, queueRef={"name": "orders"}, format="Sns"),
    )
    first.send("archive", zipped)
    first.send(
        "orders",
        "another",
        encoded,
        base64.b64encode(json.dumps(task).encode()).decode(),
        r'{"ref": "\u004frder-4711"}',
    )
    first.send("orders", "plain", attributes=attributes(ref="ORDER-4711"))
    first.call("POST", "topics/news/messages", body={"text": encoded})
    wait_until(lambda: len(last.messages("orders")) == 6)
    console.open(last)
    console.field("Find a queue").fill("ORD")
    expect(console.rows).to_have_count(1)
    console.rows.click()
    console.search("order-4711")
    console.shows("5 found")
    expect(console.rows.get_by_role("link", name=order, exact=True)).to_have_count(4)
    expect(console.rows.filter(has_text="plain")).to_contain_text("attribute ref")
    console.find("order-4711")
    console.shows("Searched 7 messages in 2 queues")
    expect(console.rows).to_have_count(6)
    console.check_accessibility("search")
    console.rows.filter(has_text="archive").click()
    expect(console.body).to_contain_text('"ref": "Order-4711"')
    expect(console.detail).to_contain_text("gzip")
    console.check_accessibility("decoded")
    console.click("Text")
    expect(console.body).to_have_text(zipped)


def test_why_does_a_subscription_get_nothing(members, console):
    spec = {"topicRef": {"name": "orders"}, "queueRef": {"name": "inbox"}}
    members[0].apply(
        resource("Queue", "inbox"),
        resource("Topic", "orders", trace=True),
        resource("Subscription", "audit", **spec),
        resource("Subscription", "billing", filterPolicy={"status": ["paid"]}, **spec),
    )
    for index in range(5):
        wait_for(members[index % 2], "subscriptions", "shop.audit", "shop.billing")
        published = members[index % 2].call(
            "POST", "topics/orders/messages", body={"text": "x"}, attributes=attributes(status="PAID")
        )
    console.open(members[2], "topics/orders")
    expect(console.rows).to_contain_text(["Delivering", "0 of 5 matched"])
    expect(console.rows.last).not_to_contain_text("Delivering")
    expect(console.button(re.compile("Delete|Subscribe|Pause"))).to_have_count(0)
    console.check_accessibility("filtered")
    console.click("Find out why")
    expect(console.dialog).to_contain_text("the newest message of the subscribed queue inbox")
    expect(console.field("Attribute value")).to_have_value("PAID")
    results = console.region("Results").locator("tbody tr")
    expect(results).to_contain_text(["Matches", re.compile("Filtered out.*status.*PAID", re.DOTALL)])
    console.check_accessibility("tester")
    console.field("Filter").select_option("Policy on attributes")
    console.field("Policy on attributes").fill('{"status": [{"equals-ignore-case": "paid"}]}')
    console.click("Test")
    expect(results.get_by_role("cell")).to_contain_text(["Your filter", "Matches"])
    assert len(members[0].messages("inbox")) == 5
    console.click("Close")
    console.follow("Trace")
    expect(console.rows.filter(has_text="filtered out")).to_have_count(5)
    console.find(published["id"])
    expect(console.region("Timeline").get_by_role("listitem").filter(has_text="filtered out")).to_contain_text(
        "billing"
    )
    console.check_accessibility("publish")


def test_what_happened_last_night(members, console):
    first = members[0]
    first.call("PUT", "queues/quotes", retentionSeconds=60)
    first.send("quotes", *["stale"] * 40)
    first.call("PUT", "queues/dead")
    first.call("PUT", "queues/orders", deadLetter=dead_letter_policy("dead"))
    first.send("orders", "a", "b")
    first.fail_all("orders")
    first.call("POST", "queues/dead/purge")
    leader = next(member["name"] for member in first.call("GET", "cluster")["members"] if member["leadsShards"])
    survivor, _, lost = sorted(members, key=lambda member: member.address("peer") == leader)
    lost.kill()
    wait_for(survivor, "history", "leader_changed", "expired")
    console.open(survivor)
    with console.page.expect_response("**/history?range=day"):
        console.click("24 hours")
    for text in [
        "40 expired messages",
        "2 dead-lettered messages",
        "1 purge in dead",
        "leader change",
        "records since",
    ]:
        expect(console.region("History")).to_contain_text(text)
    expect(console.page.get_by_role("img", name="Oldest message")).to_contain_text("1 purge")
    console.check_accessibility("night")
    console.page.get_by_role("list", name="Marked events").get_by_role("link", name="quotes").first.click()
    expect(console.page.get_by_role("heading", level=1)).to_have_text("quotes")
    expect(console.region("History")).to_contain_text("40 expired messages")
    expect(console.region("History")).not_to_contain_text("purge")


def test_which_dead_letters_can_go_back(members, console):
    first, _, last = members
    first.call("PUT", "queues/dead")
    first.send("dead", "stray")
    for queue in ["orders", "mails"]:
        first.call("PUT", f"queues/{queue}", deadLetter=dead_letter_policy("dead"))
        for region in ["eu", "us"]:
            first.send(queue, f"{queue} {region}", attributes=attributes(region=region), traceHeader=shop.TRACE_HEADER)
        first.fail_all(queue)
    console.open(last, "queues/dead")
    groups = console.region("By source and cause").get_by_role("listitem")
    expect(groups).to_have_count(3)
    expect(groups.filter(has_text="No known source")).to_contain_text("no source to go back to")
    groups.filter(has_text="mails").get_by_role("link").click()
    expect(console.rows).to_have_count(2)
    console.check_accessibility("causes")
    groups.filter(has_text="mails").get_by_role("button").click()
    console.shows("This moves 2 dead letters from mails")
    console.field("Messages a second").fill("2")
    console.check_accessibility("redrive")
    with console.page.expect_request(
        lambda request: request.url.endswith("/move") and request.post_data_json["rate"] == 2
    ):
        console.confirm("Redrive")
    expect(groups).to_have_count(2)
    assert first.bodies("mails") == ["mails eu", "mails us"]
    console.click("Clear")
    console.click("Filters")
    console.field("Attribute").fill("region=eu")
    console.click("Search")
    console.click("Redrive matches")
    console.confirm("Redrive")
    assert first.bodies("orders") == ["orders eu"]
    console.click("Clear")
    console.follow("orders us")
    console.click("Edit and replace")
    console.field("Body").fill("repaired")
    console.check_accessibility("replace")
    console.confirm("Replace")
    [repaired] = (message for message in first.messages("orders") if message["body"]["text"] == "repaired")
    assert (repaired["traceHeader"], repaired["attributes"]) == (shop.TRACE_HEADER, attributes(region="us"))
    assert first.bodies("dead") == ["stray"]


def test_take_messages_to_a_laptop(members, servers, console, tmp_path):
    def content(broker):
        messages = sorted(broker.messages("jobs.fifo"), key=lambda message: message["group"])
        return [[message[key] for key in ["group", "body", "attributes", "traceHeader"]] for message in messages]

    [laptop] = servers.enter_context(brokers(1))
    for broker in [members[0], laptop]:
        broker.call("PUT", "queues/jobs.fifo")
    for group in "ab":
        members[0].send(
            "jobs.fifo", *"0123456789", group=group, attributes=attributes(of=group), traceHeader=shop.TRACE_HEADER
        )
    console.open(members[2], "queues/jobs.fifo")
    console.click("Export")
    exported = console.download("Export")
    (tmp_path / "whole.jsonl").write_bytes(exported)
    (tmp_path / "cut.jsonl").write_bytes(exported[:-9])
    console.open(laptop, "queues/jobs.fifo")
    console.click("Load")
    console.field("Exported file").set_input_files(tmp_path / "cut.jsonl")
    console.click("Load")
    console.shows("Nothing was sent. Line 20")
    console.check_accessibility("load")
    console.field("Exported file").set_input_files(tmp_path / "whole.jsonl")
    console.confirm("Load")
    console.shows("Loaded 20 of 20 messages")
    assert content(laptop) == content(members[0])


def test_a_load_keeps_priority_tags_and_delay(members, console, tmp_path):
    first = members[0]
    for queue in ["jobs", "copy"]:
        first.call("PUT", f"queues/{queue}")
    first.send("jobs", "later", priority=3, tags=["a"], delaySeconds=7200)
    [original] = first.messages("jobs")
    (tmp_path / "saved.jsonl").write_text(json.dumps(original))
    console.open(first, "queues/copy")
    console.click("Load")
    console.field("Exported file").set_input_files(tmp_path / "saved.jsonl")
    console.confirm("Load")
    console.shows("Loaded 1 of 1 message")
    [copy] = first.messages("copy")
    assert (copy["priority"], copy["tags"]) == (3, ["a"])
    assert copy["dueMs"] == pytest.approx(original["dueMs"], abs=120_000)


def test_a_pause_of_the_broker_is_named_and_has_no_resume(start, servers, console):
    broker = start(push_paused=True)
    endpoint = servers.enter_context(web_server(lambda *_: (200, {}, b"")))
    broker.call("PUT", "topics/news")
    broker.call("PUT", "topics/news/subscriptions/hook", target={"http": {"url": endpoint}})
    console.open(broker, "topics/news")
    console.shows("The broker pauses all pushes")
    expect(console.button("Resume")).to_have_count(0)
    [result] = broker.call("POST", "topics/news/test", message={"body": {"text": "goal"}})["results"]
    assert "--push-paused" in result["obstacle"]


def test_try_a_topic(members, servers, console):
    first, _, last = members
    pushed = []
    endpoint = servers.enter_context(web_server(lambda _, body: (pushed.append(body), (200, {}, b""))[1]))
    first.call("PUT", "queues/inbox")
    console.open(last, "topics")
    console.click("Create topic")
    console.field("Name").fill("news")
    console.confirm("Create")
    for name, target in [("hook", endpoint), ("inbox", "inbox")]:
        console.click("Subscribe")
        console.field("Name").fill(name)
        console.field("Queue or URL").fill(target)
        console.field("Filter").select_option("Any of these tags")
        console.field("Any of these tags").fill("sport, art")
        console.check_accessibility("subscribe")
        console.confirm("Subscribe")
    expect(console.rows).to_have_count(2)
    console.click("Pause")
    console.shows("Paused")
    console.click("Publish message")
    console.field("Body").fill("goal")
    console.field("Tags, separated by commas").fill("sport")
    console.confirm("Publish")
    wait_until(lambda: pushed == [b"goal"])
    expect(console.rows.last).to_contain_text("oldest")
    console.check_accessibility("own-topic")
    assert first.bodies("inbox") == []
    console.click("Resume")
    expect(console.rows.last).not_to_contain_text("oldest")
    assert first.bodies("inbox") == ["goal"]
    console.click("Delete")
    console.confirm("Delete")
    expect(console.rows).to_have_count(1)
    # A poll of the topic may cross its deletion.
    console.allow_errors("status of 404")
    console.click("Delete topic")
    console.field("Type news to confirm").fill("news")
    console.confirm("Delete")
    console.shows("No topics yet")
    console.check_accessibility("no-topics")
