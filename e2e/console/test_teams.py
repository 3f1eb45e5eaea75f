import re

from harness import free_address, resource
from playwright.sync_api import expect
from pods import Issuer


def test_a_team_sees_its_own_namespace_on_every_page(start, console, tmp_path):
    token, broker = Issuer(tmp_path).token("shop/cmq-console"), start()
    broker.restart(identity=tmp_path, console_addr=free_address())
    for team in ["shop", "bank"]:
        broker.apply(resource("Queue", f"{team}-jobs", team), resource("Topic", f"{team}-news", team))
        broker.send(f"{team}-jobs", f"work for {team}")
    console.page.goto(f"{broker.console_url}#key={token}")
    console.shows("Namespace shop")
    for page, text in [
        ("queues", "shop-jobs"),
        ("queues/shop-jobs", "work for shop"),
        ("queues/shop-jobs?tab=consumers", "No consumer was seen"),
        ("queues/shop-jobs?tab=trace", "may be missing"),
        ("search?text=work", "Searched 1 message in 1 queue"),
        (f"trace?id={broker.messages('bank-jobs')[0]['id']}", "No events are known"),
        ("topics", "shop-news"),
        ("topics/shop-news", "Published"),
        ("cluster", "Members"),
        ("access", "es512 are refused"),
    ]:
        console.open(broker, page)
        console.shows(text)
        expect(console.page.locator("body")).not_to_contain_text("bank")


def test_a_team_sees_its_usage_and_who_subscribes_to_its_topic(start, console, tmp_path):
    token, broker = Issuer(tmp_path).token("shop/cmq-console"), start()
    broker.restart(identity=tmp_path, console_addr=free_address())
    targets = {"topicRef": {"name": "news", "namespace": "shop"}, "queueRef": {"name": "classified"}}
    broker.apply(
        resource("Queue", "jobs"),
        resource("Topic", "news", subscribers=["bank"]),
        resource("Queue", "classified", "bank"),
        resource("Subscription", "ledger", "bank", **targets),
    )
    broker.send("jobs", "one", "two")
    console.page.goto(f"{broker.console_url}#key={token}")
    console.shows("Namespace shop")
    console.open(broker, "topics/news")
    others = console.region("Subscriptions of other teams")
    expect(others.get_by_role("cell")).to_have_text(["bank", "ledger", "Queue", "Delivering", "0"])
    expect(others.locator("a, button")).to_have_count(0)
    expect(console.page.locator("body")).not_to_contain_text(re.compile("classified|No subscriptions yet"))
    console.check_accessibility("other-teams")
    console.follow("Access")
    row = ["shop", "1 (no limit)", "1", re.compile(r"\d+ B"), "2", "0", "None"]
    expect(console.region("Usage and quotas").get_by_role("cell")).to_have_text(row)
