import base64
import json
import re

import pytest
from playwright.sync_api import expect


def test_browsing_changes_nothing(broker, console):
    broker.send("orders", *(f"order {index:02}" for index in range(70)))
    before = broker.messages("orders")
    console.open(broker, "queues/orders")
    expect(console.rows).to_have_count(50)
    console.click("Load more")
    expect(console.rows).to_have_count(70)
    console.search("order 4")
    expect(console.rows).to_have_count(10)
    console.follow("order 42")
    console.page.reload()
    expect(console.body).to_have_text("order 42")
    console.click("Export")
    exported = [json.loads(line)["body"]["text"] for line in console.download("Export").splitlines()]
    assert sorted(exported) == [f"order 4{digit}" for digit in range(10)]
    assert broker.messages("orders") == before


def test_polls_move_no_rows_and_keep_typed_text(broker, console):
    broker.send("orders", "first")
    console.open(broker, "queues/orders")
    console.field("Search in messages").fill("half a wor")
    broker.send("orders", "second")
    console.shows("1 newer")
    expect(console.rows).to_have_count(1)
    expect(console.field("Search in messages")).to_have_value("half a wor")
    expect(console.field("Search in messages")).to_be_focused()
    console.click("Refresh (1 newer)")
    expect(console.rows).to_contain_text(["second", "first"])


def test_json_base64_binary_and_large_bodies(broker, console):
    large = "€" * 300_000
    encoded = base64.b64encode("grüß dich".encode()).decode()
    broker.send("orders", r'{"id":9007199254740993,"id":1.10,"s":"a,\"{","e":[]}', encoded, "/wBB/wBB", large)
    console.open(broker, "queues/orders")
    console.follow("9007199254740993")
    assert console.body.inner_text() == '{\n  "id": 9007199254740993,\n  "id": 1.10,\n  "s": "a,\\"{",\n  "e": []\n}'
    console.follow("grüß dich")
    expect(console.body).to_have_text("grüß dich")
    assert console.download("Save") == encoded.encode()
    console.follow("/wBB")
    console.click("Decode base64")
    expect(console.body).to_have_text("0000 ff 00 41 ff 00 41 ..A..A")
    console.rows.filter(has_text="€").click()
    console.shows("Only the first 64 KiB")
    assert console.body.inner_text() == large[: 65536 // 3]
    assert console.download("Save") == large.encode()


def test_send_again_keeps_what_is_not_edited(broker, console):
    attributes = [{"name": "note", "type": "String", "value": "two\nlines"}]
    broker.send("orders", "line\r\nbreak", attributes=attributes)
    console.open(broker, "queues/orders")
    console.follow("break")
    expect(console.detail).to_contain_text("two lines")
    console.click("Send again")
    console.click("Add attribute")
    console.field("Attribute name").fill("retry")
    console.field("Attribute value").fill("yes")
    console.confirm("Send")
    assert broker.bodies("orders") == ["line\r\nbreak"] * 2
    copy = max(broker.messages("orders"), key=lambda message: message["sentMs"])
    assert copy["attributes"] == [*attributes, {"name": "retry", "type": "String", "value": "yes"}]


def test_send_filter_make_ready_and_delete(broker, console):
    broker.send("orders", "keep")
    console.open(broker, "queues/orders")
    console.click("Send message")
    console.field("Body").fill("later")
    console.field("Delay (s)").fill("600")
    console.confirm("Send")
    expect(console.rows).to_have_count(2)
    console.click("Filters")
    console.field("State").select_option("Delayed")
    console.field("Sent since (UTC+05:30)").fill("2020-01-01T05:30")
    console.click("Search")
    expect(console.page).to_have_url(re.compile("sent_after=1577836800000"))
    expect(console.rows).to_have_count(1)
    console.follow("later")
    console.click("Make ready")
    console.shows("may be processed twice")
    console.confirm("Make ready")
    console.shows("No message matches")
    console.click("Clear")
    expect(console.field("State")).to_have_value("")
    console.follow("later")
    console.click("Delete")
    console.confirm("Delete")
    assert broker.bodies("orders") == ["keep"]


def test_a_long_search_shows_progress_and_stops(broker, console):
    broker.send("orders", "needle")
    # A real search is over too soon, so the test gives the console pages without an end.
    page = {"messages": [], "cursor": "more", "searched": 100, "partlySearched": 1, "total": 9_000_000}
    console.page.route("**/messages?search=*", lambda route: route.fulfill(json=page))
    console.open(broker, "queues/orders?search=needle")
    console.shows(re.compile(r"Searched [\d,]+00 of 9,000,000 messages"))
    console.click("Stop search")
    console.shows("No match so far")
    console.shows("too large or deep to decode whole")
    console.click("Continue search")
    expect(console.button("Stop search")).to_be_visible()
    page |= {"messages": broker.messages("orders"), "cursor": None}
    expect(console.rows).to_contain_text(["needle"])


def test_a_refused_load_says_how_to_go_on(broker, console, tmp_path):
    console.allow_errors("status of 400")
    broker.call("PUT", "queues/small", maxMessageBytes=1024)
    lines = [json.dumps({"body": {"text": text}}) for text in [*["fits"] * 19, "x" * 2000]]
    (tmp_path / "export").write_text("\n".join(lines))
    console.open(broker, "queues/small")
    console.click("Load")
    console.field("Exported file").set_input_files(tmp_path / "export")
    console.click("Load")
    console.shows(re.compile("Loaded 16 of 20 messages. Lines 17 to 20 failed .* cmq load small FILE --from-line 17"))
    assert broker.bodies("small") == ["fits"] * 16


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (json.dumps({"Messages": [{"MessageId": "1", "Body": "of SQS"}]}, indent=4), "Line 1"),
        (json.dumps({"messageId": "1", "body": "of Lambda"}), "it has no body.text"),
        (json.dumps({"body": {"text": "by hand"}, "delaySeconds": 5}), "a load would drop delaySeconds"),
    ],
    ids=["sqs", "lambda", "unknown-field"],
)
def test_a_load_refuses_what_is_no_export(broker, console, tmp_path, text, reason):
    (tmp_path / "file").write_text(text)
    console.open(broker, "queues/orders")
    console.click("Load")
    console.field("Exported file").set_input_files(tmp_path / "file")
    console.click("Load")
    console.shows(re.compile(f"Nothing was sent.*{reason}.*cmq load orders FILE"))
    assert broker.bodies("orders") == []
