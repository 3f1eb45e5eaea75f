"""A topic's archive, and its replay to a subscription."""

from collections.abc import Callable

from console import Console
from harness import Broker, wait_until
from playwright.sync_api import expect

KINDS = {"apple": "fruit", "leek": "vegetable", "pear": "fruit"}


def test_archive_search_and_replay(start: Callable[..., Broker], console: Console) -> None:
    broker = start()
    broker.call("PUT", "topics/news")
    console.open(broker, "topics/news")
    console.follow("Archive")
    console.click("Create archive")
    console.confirm("Save")
    expect(console.region("Archive")).to_contain_text("7 days")

    for name, kind in KINDS.items():
        attributes = [{"name": "kind", "type": "String", "value": kind}]
        broker.call("POST", "topics/news/messages", body={"text": name}, attributes=attributes)
    expect(console.region("Archive")).to_contain_text("3 messages")
    console.search("leek")
    expect(console.rows).to_have_count(1)
    expect(console.rows).to_contain_text(["leek"])
    expect(console.button("Erase matches")).to_be_visible()
    expect(console.button("Move matches")).to_have_count(0)
    console.check_accessibility("archive")

    only_fruit = {"attributePolicy": '{"kind": ["fruit"]}'}
    broker.call("PUT", "queues/shop")
    broker.call("PUT", "topics/news/subscriptions/shop", target={"queue": "shop"}, filter=only_fruit)
    console.follow("Subscriptions and grants")
    # The pause holds the replay while the test looks at its progress.
    console.click("Pause")
    console.shows("Paused")
    console.click("Replay")
    console.click("Count")
    expect(console.dialog).to_contain_text("2 of 3 messages")
    assert "replay" not in broker.call("GET", "topics/news/subscriptions/shop")
    console.confirm("Replay")
    expect(console.page.get_by_role("progressbar", name="Replayed")).to_be_visible()
    console.check_accessibility("replay")
    console.click("Resume")
    console.shows("Replayed from")
    wait_until(lambda: broker.bodies("shop") == ["apple", "pear"])

    # Another replay stalls, and fails when the archive is deleted.
    console.click("Pause")
    console.shows("Paused")
    console.click("Replay")
    console.click("Count")
    console.confirm("Replay")
    console.follow("Archive")
    console.click("Delete archive")
    console.field("Type news to confirm").fill("news")
    console.confirm("Delete")
    console.shows("No archive")
    console.open(broker)
    console.follow("The replay of news/shop has failed")
    console.shows("Replay failed")
    console.click("Stop replay")
    console.confirm("Stop replay")
    expect(console.rows.first).not_to_contain_text("Replay failed")
    wait_until(lambda: all(it["kind"] != "replay_failed" for it in broker.call("GET", "problems")["problems"]))


def test_one_call_deletes_a_topic_with_its_archive(start: Callable[..., Broker], console: Console) -> None:
    broker = start()
    broker.call("PUT", "topics/news", archive={"retentionSeconds": 3600})
    broker.call("POST", "topics/news/messages", body={"text": "apple"})
    deletions: list[str] = []
    console.page.on("request", lambda it: deletions.append(it.url) if it.method == "DELETE" else None)
    console.open(broker, "topics/news")
    console.click("Delete topic")
    expect(console.dialog).to_contain_text("Its archive, with 1 message")
    console.field("Type news to confirm").fill("news")
    console.confirm("Delete")
    wait_until(lambda: broker.call("GET", "topics")["topics"] == [])
    assert [url.rpartition("/")[2] for url in deletions] == ["news?force=false&archive=delete"]
