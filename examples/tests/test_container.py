"""Tests 45 minutes of retries without waiting, with Testcontainers and the broker's manual clock.

docker build --target broker -t cmq-broker:0.6.0 .
pip install boto3 pytest testcontainers
pytest examples/tests/test_container.py
"""

import json
from urllib.request import Request, urlopen

import boto3
import pytest
from testcontainers.core.container import DockerContainer
from testcontainers.core.wait_strategies import LogMessageWaitStrategy


class CmqContainer(DockerContainer):
    def __init__(self):
        super().__init__("cmq-broker:0.6.0", command="--ephemeral --clock=manual", ports=[9324, 9326])
        # The broker prints its addresses when it serves.
        self.waiting_for(LogMessageWaitStrategy("adminUrl"))

    def url(self, port):
        return f"http://{self.get_container_host_ip()}:{self.get_exposed_port(port)}"

    def client(self, service):
        credentials = {"aws_access_key_id": "any", "aws_secret_access_key": "any"}
        return boto3.client(service, endpoint_url=self.url(9324), region_name="us-east-1", **credentials)

    def advance(self, duration):
        headers = {"X-Requested-By": "pytest"}
        urlopen(Request(f"{self.url(9326)}/api/v1/clock?advance={duration}", method="POST", headers=headers)).close()


@pytest.fixture
def cmq():
    with CmqContainer() as container:
        yield container


def test_a_message_that_fails_three_times_becomes_a_dead_letter(cmq):
    sqs = cmq.client("sqs")
    dead = sqs.create_queue(QueueName="orders-dead")["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=dead, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    policy = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 3})
    attributes = {"VisibilityTimeout": "900", "RedrivePolicy": policy}
    orders = sqs.create_queue(QueueName="orders", Attributes=attributes)["QueueUrl"]
    sqs.send_message(QueueUrl=orders, MessageBody="one espresso")

    for _ in range(3):
        assert len(sqs.receive_message(QueueUrl=orders)["Messages"]) == 1  # the consumer crashes here
        cmq.advance("15m")

    assert "Messages" not in sqs.receive_message(QueueUrl=orders)
    assert sqs.receive_message(QueueUrl=dead)["Messages"][0]["Body"] == "one espresso"
