from harness import resource, wait_until, web_server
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
    expect(console.rows.last.locator("a, img")).to_have_count(0)
    console.click("1")
    expect(console.dialog).to_contain_text("cheaper")
    console.open(broker)
    expect(console.region("Needs attention").get_by_role("link")).to_have_count(1)
    console.shows("prices/shop.mailer is failing")
