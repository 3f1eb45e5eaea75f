from harness import free_address, resource, wait_until
from playwright.sync_api import expect
from pods import Issuer


def purge(broker, queue, *bodies):
    broker.send(queue, *bodies)
    broker.call("POST", f"queues/{queue}/purge")


def test_a_purge_is_undone_or_erased(start, console):
    broker = start()
    broker.apply(resource("Queue", "orders"))
    purge(broker, "orders", "secret")
    purge(broker, "orders", "one", "two")
    console.open(broker)
    console.follow("Trash")
    expect(console.rows).to_have_count(2)
    console.check_accessibility("trash")
    console.click("Erase")
    console.field("Type orders to confirm").fill("orders")
    console.confirm("Erase")
    expect(console.rows).to_have_count(1)
    console.click("Undo")
    console.confirm("Undo")
    console.shows("Returning 2 messages to orders.")
    console.shows("The trash is empty")
    wait_until(lambda: sorted(broker.bodies("orders")) == ["one", "two"])


def test_a_deleted_queue_is_restored_under_another_name(start, console):
    broker = start()
    broker.call("PUT", "queues/orders", delaySeconds=0)
    broker.send("orders", "one")
    broker.request("client", "GET", "/v2/index.php?Action=DeleteQueue&queueName=orders")
    console.open(broker, "trash")
    console.click("Undo")
    console.field("New name").fill("rescued")
    console.confirm("Undo")
    console.shows("Restored rescued with 1 message.")
    assert broker.bodies("rescued") == ["one"]


def test_a_team_sees_only_its_own_trash(start, console, tmp_path):
    token, broker = Issuer(tmp_path).token("shop/cmq-console"), start()
    broker.restart(identity=tmp_path, console_addr=free_address())
    for team in ["shop", "bank"]:
        broker.apply(resource("Queue", f"{team}-jobs", team))
        purge(broker, f"{team}-jobs", "work")
    console.page.goto(f"{broker.console_url}#key={token}")
    console.follow("Trash")
    expect(console.rows).to_contain_text(["shop-jobs"])
    expect(console.page.locator("body")).not_to_contain_text("bank")


def test_without_a_trash_no_dialog_promises_an_undo(start, console):
    broker = start(undo_seconds="0")
    broker.call("PUT", "queues/orders")
    broker.send("orders", "one")
    console.open(broker, "queues/orders")
    console.click("Purge")
    expect(console.dialog).to_contain_text("It cannot be undone")
    expect(console.dialog).not_to_contain_text("trash")


def test_an_undo_names_the_earlier_purges_of_its_queue(start, console):
    broker = start()
    broker.apply(resource("Queue", "orders"))
    purge(broker, "orders", "one")
    purge(broker, "orders", "two", "three")
    console.open(broker, "trash")
    console.rows.first.get_by_role("button", name="Undo").click()
    expect(console.dialog).to_contain_text("The trash also has 1 message from")


def test_a_queue_shows_a_retention_that_an_undo_has_brought(start, console):
    broker = start()
    broker.call("PUT", "queues/orders")
    purge(broker, "orders", "one")
    broker.call("PATCH", "queues/orders", retentionSeconds=3600)
    broker.call("POST", f"trash/{broker.call('GET', 'trash')['entries'][0]['id']}/undo")
    console.open(broker, "queues/orders")
    console.shows("The retention in force is up to 4")
