import pytest
from harness import dead_letter_policy, resource, wait_until
from playwright.sync_api import expect


def give_up(broker, words, **spec):
    """Publishes messages that are too large for the queue `mail`. When all are given up, it raises the queue's limit."""
    broker.apply(
        resource("Queue", "dead"),
        resource("Queue", "mail", maxMessageBytes=1024),
        resource("Topic", "news"),
        resource("Subscription", "mail", topicRef={"name": "news"}, queueRef={"name": "mail"}, **spec),
    )
    for word in words:
        broker.call("POST", "topics/news/messages", body={"text": word.ljust(1100)})
    wait_until(lambda: broker.call("GET", "topics/news/subscriptions/shop.mail")["backlog"] == 0)
    broker.apply(resource("Queue", "mail"))


def delivered(broker):
    return [body.strip() for body in broker.bodies("mail")]


def test_find_read_redrive_and_delete_parked_messages(start, console):
    broker = start()
    give_up(broker, ["apple <img src=x>", "banana", "cherry 1", "cherry 2", "date"])
    console.open(broker)
    console.follow("shop.mail has 5 parked messages")
    console.follow("apple <img src=x>")
    expect(console.detail).to_contain_text("unfit")
    expect(console.page.locator("main img")).to_have_count(0)
    console.click("Redrive")
    console.confirm("Redrive")
    expect(console.rows).to_have_count(4)
    console.search("cherry")
    console.click("Delete matches")
    console.field("Type news/shop.mail to confirm").fill("yes")
    console.click("Delete")
    console.shows("Nothing was deleted")
    console.field("Type news/shop.mail to confirm").fill("news/shop.mail")
    console.confirm("Delete")
    console.shows("Deleted 2 messages.")
    console.follow("Topics")
    expect(console.rows).to_contain_text(["Parked messages"])
    console.follow("news")
    console.follow("2")
    console.click("Redrive all")
    console.confirm("Redrive")
    expect(console.button("Parked (0)")).to_be_visible()
    expect(console.button("Discarded (2)")).to_be_visible()
    wait_until(lambda: delivered(broker) == ["apple <img src=x>", "banana", "date"])


@pytest.mark.parametrize("is_shared", [False, True])
def test_dead_letters_return_to_their_subscription(start, console, is_shared):
    broker = start()
    give_up(broker, ["apple", "banana"], deadLetter={"queueRef": {"name": "dead"}})
    if is_shared:
        broker.apply(resource("Queue", "dead"), resource("Queue", "orders", deadLetter=dead_letter_policy("dead")))
    console.open(broker, "queues/dead")
    console.follow("apple")
    expect(console.detail).to_contain_text("shop.mail")
    for button in ["Redrive", "Redrive all", *(["Redrive to subscriptions"] if is_shared else [])]:
        console.click(button)
        console.confirm("Redrive")
    console.shows("Moved 1 message.")
    wait_until(lambda: delivered(broker) == ["apple", "banana"])
    assert broker.bodies("dead") == []


def test_a_suspended_subscription_needs_attention(start, console):
    broker = start()
    give_up(broker, [])
    # A real suspension takes a million messages, so the test changes the broker's response.
    page = broker.call("GET", "subscriptions")
    page["subscriptions"][0] |= {"suspendedSinceMs": broker.call("GET", "broker")["nowMs"], "missed": 7}
    console.page.route("**/topics/news/subscriptions*", lambda route: route.fulfill(json=page))
    problem = {"kind": "subscription_suspended", "severity": "error", "summary": "news/shop.mail is suspended."}
    problem |= {"subject": {"topic": "news", "subscription": "shop.mail"}, "remedy": "Let its target take the backlog."}
    problems = broker.call("GET", "problems") | {"problems": [problem]}
    console.page.route("**/problems", lambda route: route.fulfill(json=problems))
    console.open(broker)
    console.follow("shop.mail is suspended")
    expect(console.rows.first).to_contain_text("Suspended for")
    expect(console.rows.first).to_contain_text("Missed 7 messages")
