"""The races between a producer and the checker of examples/half_messages.py, each in an enforced order."""

from types import SimpleNamespace

import psycopg
import pytest
from broker_process import until
from half_messages import settle, transaction_with_message

EXAMPLE = "examples/half_messages.py"


@pytest.fixture
def half(deployment):
    deployment.run(EXAMPLE, "setup")
    queue = deployment.queue("orders-half")
    queue.set_attributes(Attributes={"DelaySeconds": "0"})
    return queue


def receive(half):
    [message] = until("a half message is ready", lambda: half.receive_messages(MessageAttributeNames=["All"]))
    return message


def test_the_commands_of_the_example(deployment):
    deployment.run(EXAMPLE, "setup")
    deployment.run(EXAMPLE, "order", "alice", "espresso")
    deployment.run(EXAMPLE, "order", "bob", "latte", "--roll-back")
    deployment.spawn(EXAMPLE, "check")
    until("both are settled", lambda: deployment.backlog("orders-half") == 0)
    [order_id] = deployment.column("SELECT id::text FROM orders")
    assert deployment.drain("orders") == [{"id": order_id, "customer": "alice", "item": "espresso"}]


@pytest.mark.parametrize("commits", [True, False])
def test_a_check_of_an_open_transaction_decides_nothing(deployment, half, commits):
    orders = deployment.queue("orders")
    with transaction_with_message(deployment.connect(), half, "slow"):
        message = receive(half)
        settle(deployment.db, message, orders)
        assert (deployment.backlog("orders-half"), deployment.backlog("orders")) == (1, 0)
        if not commits:
            raise psycopg.Rollback
    message.change_visibility(VisibilityTimeout=0)
    settle(deployment.db, receive(half), orders)
    until("it is settled", lambda: deployment.backlog("orders-half") == 0)
    assert deployment.drain("orders") == (["slow"] if commits else [])


def test_a_message_without_a_transaction_is_left_alone(deployment, half):
    half.send_message(MessageBody="stray")
    settle(deployment.db, receive(half), deployment.queue("orders"))
    assert (deployment.backlog("orders-half"), deployment.backlog("orders")) == (1, 0)


def test_a_check_before_the_transaction_fences_it(deployment, half):
    def send_and_check(**message):
        half.send_message(**message)
        settle(deployment.db, receive(half), deployment.queue("orders"))

    overtaken = SimpleNamespace(send_message=send_and_check)
    with (
        pytest.raises(psycopg.errors.UniqueViolation),
        transaction_with_message(deployment.connect(), overtaken, "late"),
    ):
        pass
    until("it is settled", lambda: deployment.backlog("orders-half") == 0)
    assert deployment.drain("orders") == []


def test_a_stalled_checker_makes_no_duplicate(deployment, half):
    orders = deployment.queue("orders")
    with transaction_with_message(deployment.db, half, "once"):
        pass
    stalled = receive(half)
    stalled.change_visibility(VisibilityTimeout=0)
    for message in (receive(half), stalled):
        settle(deployment.db, message, orders)
    assert deployment.drain("orders") == ["once"]
