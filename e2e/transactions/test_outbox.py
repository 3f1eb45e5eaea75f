"""The races between producers and the relay of examples/outbox.py, each in an enforced order."""

from concurrent.futures import ThreadPoolExecutor
from uuid import uuid4

import psycopg
import pytest
from broker_process import until
from outbox import send_on_commit

EXAMPLE = "examples/outbox.py"


def wait_until_relayed(deployment):
    until("the outbox is empty", lambda: not deployment.column("SELECT position FROM outbox"))


def kill_relay_between_send_and_delete(deployment):
    with (blocker := deployment.connect()).transaction():
        blocker.execute("LOCK TABLE outbox IN SHARE MODE")
        relay = deployment.spawn(EXAMPLE, "relay")
        [session] = until("the relay waits to delete", lambda: deployment.waits_for_lock("relay"))
        relay.kill()
        # The server would finish the DELETE without its client.
        deployment.db.execute("SELECT pg_terminate_backend(%s)", [session])
        until("the relay's session has ended", lambda: not deployment.sessions("relay"))
    assert deployment.backlog("orders.fifo") == 1


def test_the_commands_of_the_example(deployment):
    deployment.run(EXAMPLE, "setup")
    deployment.run(EXAMPLE, "order", "alice", "espresso")
    deployment.run(EXAMPLE, "order", "bob", "latte", "--roll-back")
    deployment.spawn(EXAMPLE, "relay")
    wait_until_relayed(deployment)
    [order_id] = deployment.column("SELECT id::text FROM orders")
    assert deployment.drain("orders.fifo") == [{"id": order_id, "customer": "alice", "item": "espresso"}]


def test_a_lower_position_that_commits_later_is_sent(deployment):
    deployment.run(EXAMPLE, "setup")
    deployment.spawn(EXAMPLE, "relay")
    with (slow := deployment.connect()).transaction():
        send_on_commit(slow, "alice", "lower")
        send_on_commit(deployment.db, "bob", "higher")
        wait_until_relayed(deployment)
        assert deployment.drain("orders.fifo") == ["higher"]
    wait_until_relayed(deployment)
    assert deployment.drain("orders.fifo") == ["lower"]


def test_a_transaction_cannot_overtake_another_of_its_group(deployment):
    deployment.run(EXAMPLE, "setup")
    with (slow := deployment.connect()).transaction():
        send_on_commit(slow, "alice", {"item": "first"})
        second = deployment.spawn(EXAMPLE, "order", "alice", "second")
        until("the second waits or ends", lambda: deployment.waits_for_lock("order") or second.poll() is not None)
        assert second.poll() is None
    assert second.wait() == 0
    deployment.spawn(EXAMPLE, "relay")
    wait_until_relayed(deployment)
    assert [order["item"] for order in deployment.drain("orders.fifo")] == ["first", "second"]


def test_two_groups_in_opposite_order_abort_one_transaction(deployment):
    deployment.run(EXAMPLE, "setup")
    transactions = {"alice": deployment.connect(), "bob": deployment.connect()}
    for group_id, db in transactions.items():
        db.execute("BEGIN")
        send_on_commit(db, group_id, "first")
    with ThreadPoolExecutor() as threads:
        sends = [
            threads.submit(send_on_commit, transactions[own], other, "second")
            for own, other in [("alice", "bob"), ("bob", "alice")]
        ]
    assert {type(send.exception()) for send in sends} == {type(None), psycopg.errors.DeadlockDetected}


def test_a_group_may_be_an_integer_or_a_uuid(deployment):
    deployment.run(EXAMPLE, "setup")
    for group_id in (7, customer := uuid4()):
        send_on_commit(deployment.db, group_id, "order")
    assert deployment.column("SELECT group_id FROM outbox ORDER BY position") == ["7", str(customer)]


@pytest.mark.parametrize(("outage", "expected"), [("4m", ["first", "second"]), ("6m", ["first", "first", "second"])])
def test_a_killed_relay_repeats_a_message_only_after_the_window(with_manual_clock, outage, expected):
    deployment = with_manual_clock
    deployment.run(EXAMPLE, "setup")
    for message in ("first", "second"):
        send_on_commit(deployment.db, "alice", message)
    kill_relay_between_send_and_delete(deployment)
    deployment.brokers[0].admin("POST", f"/clock?advance={outage}")
    deployment.spawn(EXAMPLE, "relay")
    wait_until_relayed(deployment)
    assert deployment.drain("orders.fifo") == expected


def test_the_outbox_takes_only_what_the_broker_takes(deployment):
    deployment.run(EXAMPLE, "setup")
    largest = "x" * (1024 * 1024 - len('""'))
    for group_id, message in [("", "a"), ("two words", "a"), ("zoë", "a"), ("g" * 129, "a"), ("g", largest + "x")]:
        with pytest.raises(psycopg.errors.CheckViolation):
            send_on_commit(deployment.db, group_id, message)
    accepted = [largest, "\x00\uffff"]
    for message in accepted:
        send_on_commit(deployment.db, "!~" * 64, message)
    deployment.spawn(EXAMPLE, "relay")
    wait_until_relayed(deployment)
    assert deployment.drain("orders.fifo") == accepted
