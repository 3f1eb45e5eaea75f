from harness import dead_letter_policy, resource
from playwright.sync_api import expect


def fifo_dead_letters(broker, **groups):
    broker.call("PUT", "queues/dead.fifo")
    broker.call("PUT", "queues/jobs.fifo", deadLetter=dead_letter_policy("dead.fifo"))
    for group, bodies in groups.items():
        broker.send("jobs.fifo", *bodies, group=group)
    broker.fail_all("jobs.fifo")


def test_redrive_one_selected_matching_and_all(broker, console):
    broker.send("orders", "apple", "banana", "cherry 1", "cherry 2", "date")
    broker.fail_all("orders")
    console.open(broker)
    console.follow("5 dead letters")
    console.follow("apple")
    expect(console.detail).to_contain_text("orders: received too often")
    console.click("Redrive")
    console.confirm("Redrive")
    expect(console.rows).to_have_count(4)
    console.rows.filter(has_text="banana").get_by_role("checkbox").check()
    console.click("Redrive selected")
    console.confirm("Redrive")
    assert broker.bodies("orders") == ["apple", "banana"]
    console.search("cherry")
    console.click("Redrive matches")
    console.confirm("Redrive")
    assert broker.bodies("orders-dead") == ["date"]
    console.click("Redrive all")
    console.confirm("Redrive")
    console.shows("Last redrive finished: 1 of 1 moved")
    assert [message["receiveCount"] for message in broker.messages("orders")] == [0] * 5


def test_redrive_stopped_halfway(broker, console):
    fifo_dead_letters(broker, a=["a1", "a2", "a3"], b=["b1", "b2", "b3"])
    # The redrive waits for the group that has a message in flight.
    broker.receive("dead.fifo", waitSeconds=20, visibilitySeconds=600)
    console.open(broker, "queues/dead.fifo")
    console.click("Redrive all")
    console.field("Messages a second").fill("50")
    console.confirm("Redrive")
    console.shows("Redrive running at 50/s: 3 of 5 moved")
    console.click("Stop")
    console.shows("Last redrive stopped: 3 of 5 moved")
    expect(console.rows).to_have_count(3)
    assert sorted(broker.bodies("jobs.fifo") + broker.bodies("dead.fifo")) == ["a1", "a2", "a3", "b1", "b2", "b3"]


def test_redrive_of_matches_stopped_halfway(broker, console):
    broker.send("orders", "m1", "m2", "m3")
    broker.fail_all("orders")
    held = []
    console.page.route("**/places/*/move", lambda route: held.append(route))
    console.open(broker, "queues/orders-dead?contains=m")
    console.click("Redrive matches")
    console.field("Messages a second").fill("1")
    with console.page.expect_request("**/places/*/move"):
        console.click("Redrive")
    console.confirm("Stop")
    held[0].continue_()
    console.shows("Stopped. Moved 1 message.")
    [moved] = broker.bodies("orders")
    assert sorted([moved, *broker.bodies("orders-dead")]) == ["m1", "m2", "m3"]


def test_selected_fifo_messages_keep_their_order(broker, console):
    fifo_dead_letters(broker, a=["job 1", "job 2", "job 3"])
    console.open(broker, "queues/dead.fifo")
    for body in ["job 3", "job 1", "job 2"]:
        console.rows.filter(has_text=body).get_by_role("checkbox").check()
    console.click("Redrive selected")
    console.confirm("Redrive")
    received = broker.receive("jobs.fifo", max=3, waitSeconds=20)
    assert [message["body"]["text"] for message in received] == ["job 1", "job 2", "job 3"]


def test_dead_letters_without_a_source_need_a_destination(start, console):
    broker = start()
    spec = {"topicRef": {"name": "prices"}, "queueRef": {"name": "audit"}, "deadLetter": {"queueRef": {"name": "dead"}}}
    queues = [resource("Queue", name) for name in ["audit", "dead"]]
    broker.apply(*queues, resource("Topic", "prices"), resource("Subscription", "audit", **spec))
    broker.send("dead", "without a source")
    console.open(broker, "queues/dead")
    console.shows("1 dead letter from subscriptions")
    console.click("Redrive all")
    console.click("Redrive")
    console.shows("Moved 0 messages. 1 stayed")
    console.field("Destination").fill("audit")
    console.confirm("Redrive")
    console.shows("Last redrive finished: 1 of 1 moved")
    assert broker.bodies("audit") == ["without a source"]


def test_redrive_of_matches_keeps_to_the_filters_of_the_list(broker, console):
    broker.send("orders", "early")
    broker.fail_all("orders")
    broker.send("orders", "late")
    broker.fail_all("orders")
    late_ms = max(message["sentMs"] for message in broker.messages("orders-dead"))
    console.open(broker, f"queues/orders-dead?state=ready&min_receives=1&sent_after={late_ms}")
    console.click("Redrive matches")
    console.confirm("Redrive")
    assert broker.bodies("orders") == ["late"]
