"""Tests the retries of examples/quickstart.yaml without waiting for them. docs/test-your-app.md installs the fixture.

pytest examples/tests/test_dead_letters.py
"""

from pathlib import Path

import boto3
import pytest


@pytest.mark.cmq(manifests=Path(__file__).parents[1] / "quickstart.yaml")
def test_a_message_that_fails_five_times_becomes_a_dead_letter(cmq):
    sqs = boto3.resource("sqs")
    orders, dead = (sqs.get_queue_by_name(QueueName=name) for name in ("orders", "orders-dead"))
    orders.send_message(MessageBody="one espresso")

    for _ in range(5):
        assert len(orders.receive_messages()) == 1  # the consumer crashes here
        cmq.advance("30s")

    assert orders.receive_messages(WaitTimeSeconds=0) == []
    assert dead.receive_messages()[0].body == "one espresso"
