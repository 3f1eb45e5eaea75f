#!/usr/bin/env python3
"""Checks that boto3's OpenTelemetry instrumentation links a consumer to its producer, through a queue and a topic.

Usage: opentelemetry_test.py URL KEY SECRET
"""

import os
import sys
import uuid

import boto3
from opentelemetry import trace
from opentelemetry.instrumentation.boto3sqs import Boto3SQSInstrumentor
from opentelemetry.instrumentation.botocore import BotocoreInstrumentor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

MESSAGE_ID = "messaging.message.id"


def instrument():
    """The recipe of docs/connect.md#opentelemetry, with an exporter that keeps the spans."""
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)
    Boto3SQSInstrumentor().instrument()
    BotocoreInstrumentor().instrument()
    return exporter


def consume_linked(sqs, queue, exporter):
    """Consumes one message, and returns the spans of its producer and its consumer."""
    [producer] = [span for span in exporter.get_finished_spans() if span.kind == trace.SpanKind.PRODUCER]
    [message] = sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20)["Messages"]
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
    [consumer] = [span for span in exporter.get_finished_spans() if span.name.endswith(" process")]
    exporter.clear()
    [link] = [link.context for link in consumer.links]
    assert link.is_remote, "the context must come from the message, not from this process"
    assert (link.trace_id, link.span_id) == (producer.context.trace_id, producer.context.span_id)
    assert consumer.attributes[MESSAGE_ID] == message["MessageId"]
    return producer, consumer


def main(url, key, secret):
    os.environ.update(AWS_ENDPOINT_URL=url, AWS_EC2_METADATA_DISABLED="true")
    exporter = instrument()
    session = boto3.Session(aws_access_key_id=key, aws_secret_access_key=secret, region_name="us-east-1")
    sqs, sns = session.client("sqs", endpoint_url=url), session.client("sns", endpoint_url=url)
    name = f"opentelemetry-{uuid.uuid4()}"
    queue, topic = sqs.create_queue(QueueName=name)["QueueUrl"], sns.create_topic(Name=name)["TopicArn"]

    sent = sqs.send_message(QueueUrl=queue, MessageBody="through a queue")
    producer, consumer = consume_linked(sqs, queue, exporter)
    assert producer.attributes[MESSAGE_ID] == consumer.attributes[MESSAGE_ID] == sent["MessageId"]

    arn = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes={"RawMessageDelivery": "true"})
    sns.publish(TopicArn=topic, Message="through a topic")
    producer, _ = consume_linked(sqs, queue, exporter)
    assert producer.attributes["messaging.system"] == "aws.sns"

    sns.delete_topic(TopicArn=topic)
    sqs.delete_queue(QueueUrl=queue)


if __name__ == "__main__":
    main(*sys.argv[1:])
