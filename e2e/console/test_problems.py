from harness import brokers, http, resource
from playwright.sync_api import expect

FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def test_a_loss_leads_to_the_counts_of_its_queue(servers, console):
    [broker] = servers.enter_context(brokers(1, clock="manual"))
    names = [f"queue-{number:02}" for number in range(25)]
    broker.apply(resource("Queue", "orders", retentionSeconds=3600), *(resource("Queue", name) for name in names))
    for name in ["orders", *names]:
        broker.send(name, "one", "two")
    broker.call("POST", "queues/orders/purge")
    broker.send("orders", "three")
    broker.call("POST", "clock?advance=3h")
    console.open(broker)
    links = console.region("Needs attention").get_by_role("link")
    expect(links).to_have_count(4)
    console.check_accessibility("problems")
    console.page.get_by_text("22 more of this kind").click()
    expect(links).to_have_count(21)
    console.shows("Only the worst 20 are listed")

    console.follow("orders has lost 1 message to expiry")
    rows = console.region("Removed messages").locator("tbody tr")
    expect(rows.locator("td")).to_contain_text(["Expired", "1", " ago", "Purged", "2", "3 h ago"])
    expect(console.page.get_by_role("alert")).to_contain_text("orders has lost 1 message")
    console.check_accessibility("removals")


def test_a_deleted_queue_is_shown_although_none_is_left(start, console):
    broker = start()
    broker.call("PUT", "queues/orders")
    broker.send("orders", "one", "two")
    form = b"Action=DeleteQueue&queueName=orders"
    assert http("POST", f"http://{broker.address('client')}/v2/index.php", form, FORM).status == 200
    console.open(broker)
    expect(console.region("Needs attention")).to_contain_text("with 2 messages in it")
    expect(console.region("Needs attention").get_by_role("link")).to_have_count(0)
    console.shows("No queues yet")
