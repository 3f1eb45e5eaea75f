#!/usr/bin/env python3
"""Publishes to a fan-out exchange of unmodified kombu, the transport of Celery. Usage: kombu_test.py URL KEY SECRET"""

import os
import sys
import uuid
from urllib.parse import urlsplit

import boto3
from kombu import Connection, Exchange, Queue

REGION = "us-east-1"


def main(url, key, secret):
    # kombu creates its own clients. None of them may reach AWS.
    os.environ.update(AWS_ENDPOINT_URL=url, AWS_DEFAULT_REGION=REGION, AWS_EC2_METADATA_DISABLED="true")
    exchange = Exchange(f"kombu-{uuid.uuid4()}", type="fanout")
    queues = [Queue(f"{exchange.name}-{worker}", exchange) for worker in range(2)]
    is_secure = url.startswith("https:")
    options = {"region": REGION, "is_secure": is_secure, "supports_fanout": True, "wait_time_seconds": 1}
    received = []

    def on_message(body, message):
        received.append(body)
        message.ack()

    with Connection(f"sqs://{key}:{secret}@{urlsplit(url).netloc}", transport_options=options) as connection:
        with connection.Consumer(queues, callbacks=[on_message]):
            connection.Producer().publish({"command": "ping"}, exchange=exchange, declare=[exchange])
            while len(received) < len(queues):
                connection.drain_events(timeout=30)
        for queue in queues:
            queue(connection.default_channel).delete()
    assert received == [{"command": "ping"}] * len(queues), received

    sns = boto3.client("sns", aws_access_key_id=key, aws_secret_access_key=secret)
    [topic] = [row["TopicArn"] for row in sns.list_topics()["Topics"] if row["TopicArn"].endswith(exchange.name)]
    sns.delete_topic(TopicArn=topic)


if __name__ == "__main__":
    main(*sys.argv[1:])
