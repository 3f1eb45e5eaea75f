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
    console.region("Expired and discarded messages").get_by_role("link", name="orders").click()
    expect(console.region("Messages").locator("tbody tr")).to_contain_text(["three"])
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
    expect(console.region("Needs attention")).not_to_contain_text("cmq ")
    console.shows("No queues yet")
    console.follow("Open the trash")
    console.click("Undo")
    console.confirm("Undo")
    console.shows("Restored orders with 2 messages")


def test_a_command_is_named_only_to_a_user_without_buttons(broker, console):
    console.allow_errors("net::ERR_|status of 503")
    broker.send("orders", "poison")
    broker.fail_all("orders")
    console.open(broker)
    problem = console.region("Needs attention").get_by_role("link")
    expect(problem).to_contain_text("then redrive them")
    expect(problem.locator("code")).to_have_count(0)
    console.follow("Show the dead letters")
    expect(console.button("Redrive all")).to_be_visible()
    broker.restart(console_changes="off")
    console.open(broker)
    expect(problem).to_contain_text("cmq redrive orders-dead")


def test_a_problem_of_an_unknown_kind_keeps_the_brokers_advice(broker, console):
    unknown = {"kind": "novel", "severity": "warning", "remedy": "Run `cmq mend`."}
    problems = [
        unknown | {"summary": "orders is odd.", "subject": {"queue": "orders"}},
        unknown | {"summary": "<b>All</b> is odd.", "subject": {}},
    ]
    response = broker.call("GET", "problems") | {"problems": problems}
    console.page.route("**/problems", lambda route: route.fulfill(json=response))
    console.open(broker)
    card = console.region("Needs attention")
    expect(card).to_contain_text("<b>All</b> is odd.")
    expect(card.locator("code")).to_have_text(["cmq mend"] * 2)
    expect(card.get_by_role("link")).to_have_attribute("href", "#/queues/orders")
