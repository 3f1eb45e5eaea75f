"""Who has used a queue or topic, on its page and before its deletion."""

import re

from playwright.sync_api import expect


def test_a_queue_shows_its_users_and_what_feeds_it(broker, console):
    console.open(broker, "queues/orders-dead?tab=users")
    console.shows("No user is known")
    expect(console.region("Fed by")).to_contain_text("The dead letters of the queue orders")
    broker.send("orders-dead", "a")
    expect(console.region("Users").locator("tbody tr")).to_have_text([re.compile("ago.*–", re.DOTALL)])
    console.check_accessibility("queue-users")


def test_a_deletion_names_the_users_first(broker, console):
    broker.receive("orders")
    console.open(broker, "queues/orders?tab=settings")
    console.click("Delete queue")
    expect(console.dialog).to_contain_text(re.compile("It was used by .* ago.*This deletes the queue", re.DOTALL))


def test_a_topic_shows_its_publishers(broker, console):
    broker.call("PUT", "topics/news")
    broker.call("POST", "topics/news/messages", body={"text": "a"})
    console.open(broker, "topics/news?tab=users")
    expect(console.region("Users")).to_contain_text(re.compile("Last publish.*ago", re.DOTALL))
