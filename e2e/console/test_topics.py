import re
import time

import pytest
from harness import brokers, resource, wait_until, web_server
from playwright.sync_api import expect


def test_publish_and_find_the_failing_subscription(start, servers, console):
    endpoint = servers.enter_context(web_server(lambda *_: (503, {}, b"<img src=x>")))
    broker = start()
    broker.apply(
        resource("Queue", "audit"),
        resource("Topic", "prices"),
        resource("Subscription", "audit", topicRef={"name": "prices"}, queueRef={"name": "audit"}),
        resource("Subscription", "mailer", topicRef={"name": "prices"}, http={"url": f"{endpoint}in?token=hidden"}),
    )
    console.open(broker, "topics")
    console.follow("prices")
    console.click("Publish message")
    console.field("Body").fill("cheaper")
    console.confirm("Publish")
    console.shows("Published to 2 subscriptions")
    wait_until(lambda: broker.bodies("audit") == ["cheaper"])
    expect(console.rows).to_contain_text(["Delivering", "Failing for"])
    expect(console.rows.last).to_contain_text("503")
    expect(console.rows.last).not_to_contain_text("hidden")
    # Neither the endpoint nor its response becomes markup: the only link leads to the backlog.
    expect(console.rows.last.locator("a, img")).to_have_text(["1"])
    expect(console.page.get_by_role("columnheader", name="Backlog")).to_be_visible()
    expect(console.page.get_by_role("img", name="Backlog: 1 now")).to_be_visible()
    console.check_accessibility("topic")
    console.rows.last.get_by_role("link").click()
    expect(console.rows).to_contain_text(["cheaper"])
    console.open(broker)
    expect(console.region("Needs attention").get_by_role("link")).to_have_count(1)
    console.shows("prices/shop.mailer is failing")


@pytest.mark.parametrize("suffix", ["", ".fifo"])
def test_charts_count_the_publishes_at_other_brokers(servers, console, suffix):
    first, _, last = servers.enter_context(brokers(3))
    topic, group = f"prices{suffix}", {"group": "a"} if suffix else {}
    first.call("PUT", f"queues/audit{suffix}")
    first.call("PUT", f"topics/{topic}", contentBasedDeduplication=bool(suffix))
    first.call("PUT", f"topics/{topic}/subscriptions/audit", target={"queue": f"audit{suffix}"})
    console.open(last, f"topics/{topic}")
    expect(console.page.get_by_role("img", name="Published: 0/s now")).to_be_visible()
    for index in range(20):
        first.call("POST", f"topics/{topic}/messages", body={"text": f"price {index}"}, **group)
    peaks = re.compile(r"Published: [^,]*, at most [0-9.]*[1-9].*Delivered: [^,]*, at most [0-9.]*[1-9]")
    expect(console.page.get_by_role("img", name=peaks)).to_be_visible()
    counted = {"published": 20, "delivered": 20, "backlog": 0}
    wait_until(lambda: counted.items() <= last.call("GET", f"topics/{topic}")["traffic"].items())


def test_charts_show_the_history_of_the_topic(broker, console):
    broker.call("PUT", "topics/prices")
    # A real broker needs an hour to collect this.
    series = {"backlog": 900, "oldestAgeSeconds": 180, "sent": 600, "received": 1200}
    history = {name: [value] * 60 for name, value in series.items()} | {"stepMs": 60_000, "endMs": time.time() * 1000}
    console.page.route("**/history?topic=prices", lambda route: route.fulfill(json=history))
    console.open(broker, "topics/prices")
    for sentence in ["at most 900", "Published: 0/s now, at most 10/s", "Delivered: 0/s now, at most 20/s"]:
        expect(console.page.get_by_role("img", name=sentence)).to_be_visible()
