import json

from harness import brokers, resource, wait_until
from playwright.sync_api import expect

ADDRESS = "<b>alice</b>@example.com"


def discard(broker, queue):
    for message in broker.messages(queue):
        broker.call("DELETE", f"queues/{queue}/messages/{message['ref']}")


def count_matches(console, text):
    console.click("Erase by text")
    console.field("Text").fill(text)
    console.click("Count")
    console.field("Type erase to confirm").fill("erase")


def test_a_selection_is_deleted_exported_undone_and_moved(broker, console):
    broker.call("PUT", "queues/later")
    broker.send("orders", "apple", "cherry 1", "cherry 2", "cherry 3")
    console.open(broker, "queues/orders?search=cherry")
    console.click("Delete matches")
    expect(console.dialog).to_contain_text("The trash keeps it for up to 1 d")
    console.field("Type orders to confirm").fill("orders")
    console.confirm("Delete")
    assert broker.bodies("orders") == ["apple"]
    console.click("Discarded (3)")
    console.follow("cherry 2")
    expect(console.body).to_have_text("cherry 2")
    console.check_accessibility("discarded")
    console.click("Undo")
    console.confirm("Undo")
    assert broker.bodies("orders") == ["apple", "cherry 2"]
    console.click("Export")
    exported = [json.loads(line)["body"]["text"] for line in console.download("Export").splitlines()]
    assert sorted(exported) == ["cherry 1", "cherry 3"]
    console.click("Move matches")
    console.field("Destination").fill("later")
    console.confirm("Move")
    assert broker.bodies("later") == ["cherry 1", "cherry 3"]


def test_selected_messages_are_made_ready(broker, console):
    broker.send("orders", "now", "later", delaySeconds=900)
    console.open(broker, "queues/orders")
    console.rows.filter(has_text="now").get_by_role("checkbox").check()
    console.click("Make selected ready")
    console.confirm("Make ready")
    assert {it["body"]["text"]: it["state"] for it in broker.messages("orders")} == {"now": "ready", "later": "delayed"}


def test_an_expiry_leads_to_its_undo(servers, console):
    [broker] = servers.enter_context(brokers(1, clock="manual"))
    broker.apply(resource("Queue", "orders", retentionSeconds=3600))
    broker.send("orders", "one", "two")
    broker.call("POST", "clock?advance=3h")
    console.open(broker)
    console.follow("Open the trash")
    rows = console.region("Expired and discarded messages").locator("tbody tr")
    expect(rows.locator("td")).to_contain_text(["orders", "Expired", "shop", "2"])
    console.check_accessibility("expired")
    console.click("Undo")
    console.confirm("Undo")
    console.shows("The trash is empty")
    assert broker.bodies("orders") == ["one", "two"]


def test_a_text_is_erased_in_every_place(start, console):
    broker = start()
    broker.call("PUT", "queues/orders", rewindSeconds=3600)
    broker.call("PUT", "queues/mails")
    broker.send("mails", f"purged {ADDRESS}")
    broker.call("POST", "queues/mails/purge")
    broker.send("orders", f"consumed {ADDRESS}")
    broker.consume("orders", waitSeconds=20)
    broker.send("orders", f"discarded {ADDRESS}")
    discard(broker, "orders")
    broker.send("orders", f"ready {ADDRESS}", "bob")
    urls = []
    console.page.on("request", lambda request: urls.append(request.url))
    console.open(broker, "trash")
    count_matches(console, ADDRESS)
    expect(console.dialog).to_contain_text(f"{ADDRESS} is in 4 of 5 messages")
    expect(console.dialog.locator("tbody tr")).to_contain_text(["Queue", "Rewind history", "Purged", "Discarded"])
    console.check_accessibility("erase")
    console.click("Erase")
    console.shows("Erased 4 messages.")
    expect(console.dialog.get_by_role("listitem").first).to_be_visible()
    stored = console.page.evaluate("JSON.stringify([location.href, localStorage, sessionStorage])")
    assert "alice" not in stored + "".join(urls)
    assert [(place["kind"], place["messages"]) for place in broker.call("GET", "places")["places"]] == [("queue", 1)]
    assert broker.bodies("orders") == ["bob"]


def test_an_erasure_waits_for_a_redrive_and_fails_on_an_unreadable_body(broker, console):
    broker.send("orders", "bob")
    wait_until(lambda: broker.call("GET", "places")["places"])
    # Both are hard to time with a real redrive and a real damage, so the test changes the broker's responses.
    places = broker.call("GET", "places") | {"isSettled": False}
    step = {"found": 0, "done": 0, "kept": 0, "searched": 1, "unreadable": 1, "unreadableIds": ["4711"], "cursor": None}
    console.page.route("**/api/v1/places", lambda route: route.fulfill(json=places))
    console.page.route("**/places/*/erase", lambda route: route.fulfill(json=step))
    console.open(broker, "trash")
    count_matches(console, "alice")
    console.click("Erase")
    console.shows("A redrive, an undo or a rewind is under way.")
    places["isSettled"] = True
    expect(console.dialog.get_by_role("alert")).to_contain_text("too large to decode whole, in orders (queue)")
    expect(console.dialog.get_by_role("alert")).to_contain_text("cmq erase --id 4711")


def test_an_erasure_outlasts_a_busy_broker_and_a_pass_that_misses_a_match(broker, console):
    broker.send("orders", "alice")
    wait_until(lambda: broker.call("GET", "places")["places"])
    miss = {"json": {"found": 0, "done": 0, "kept": 0, "searched": 0, "unreadable": 0, "cursor": None}}
    planted = [miss, {"status": 503, "json": {"error": {"code": "busy", "message": "the broker is busy"}}}]
    console.allow_errors("status of 503")
    console.page.route("**/places/*/erase", lambda it: it.fulfill(**planted.pop()) if planted else it.continue_())
    console.open(broker, "trash")
    count_matches(console, "alice")
    console.click("Erase")
    console.shows("Erased 1 message. No place")
