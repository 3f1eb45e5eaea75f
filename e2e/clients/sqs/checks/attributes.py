"""Attributes of queues: defaults, ranges, and which exist where."""

import json
import time

from support import (
    BAD_ATTRIBUTE_NAME,
    BAD_ATTRIBUTE_VALUE,
    BAD_VALUE,
    SLACK,
    equal,
    eventually,
    refused,
    within,
)

RANGES = {
    "DelaySeconds": (0, 900),
    "KmsDataKeyReusePeriodSeconds": (60, 86_400),
    "MaximumMessageSize": (1_024, 1_048_576),
    "MessageRetentionPeriod": (60, 1_209_600),
    "ReceiveMessageWaitTimeSeconds": (0, 20),
    "VisibilityTimeout": (0, 43_200),
}
DEFAULTS = {
    "DelaySeconds": "0",
    "MaximumMessageSize": "1048576",
    "MessageRetentionPeriod": "345600",
    "ReceiveMessageWaitTimeSeconds": "0",
    "VisibilityTimeout": "30",
    "SqsManagedSseEnabled": "false",
    "ApproximateNumberOfMessages": "0",
    "ApproximateNumberOfMessagesNotVisible": "0",
    "ApproximateNumberOfMessagesDelayed": "0",
}
FIFO_DEFAULTS = {
    "FifoQueue": "true",
    "ContentBasedDeduplication": "false",
    "DeduplicationScope": "queue",
    "FifoThroughputLimit": "perQueue",
}
READ_ONLY = ("QueueArn", "CreatedTimestamp", "LastModifiedTimestamp", "ApproximateNumberOfMessages")


def defaults(sqs):
    fifo = sqs.fifo(ContentBasedDeduplication="false")
    for queue, wanted in ((sqs.queue(), DEFAULTS), (fifo, DEFAULTS | FIFO_DEFAULTS)):
        seen = queue.attributes("All")
        equal(seen.pop("QueueArn").endswith(f":{queue.name}"), True, "the ARN ends with the name")
        for name in ("CreatedTimestamp", "LastModifiedTimestamp"):
            within(time.time() - 60, int(seen.pop(name)), time.time() + 60, name)
        equal(seen, wanted)


def asked_for_by_name(sqs):
    queue = sqs.queue(DelaySeconds="7")
    equal("Attributes" in queue.get_queue_attributes(), False, "attributes though none were asked for")
    equal(queue.attributes("DelaySeconds"), {"DelaySeconds": "7"})
    equal(queue.attributes("DelaySeconds", "VisibilityTimeout"), {"DelaySeconds": "7", "VisibilityTimeout": "30"})
    equal(queue.attributes("Policy", "RedrivePolicy", "KmsMasterKeyId"), {}, "attributes that are not set")
    for wrong in ("Wrong", "delaySeconds"):
        refused(BAD_ATTRIBUTE_NAME, queue.get_queue_attributes, f"Unknown Attribute {wrong}.", AttributeNames=[wrong])


def ranges(sqs):
    for name, (low, high) in RANGES.items():
        # Of its own: a delay must be shorter than the retention.
        queue = sqs.queue()
        for good in (low, high):
            queue.set(**{name: str(good)})
            equal(queue.attribute(name), str(good), name)
        for bad in (low - 1, high + 1, "many"):
            wrong = {"Attributes": {name: str(bad)}}
            refused(BAD_ATTRIBUTE_VALUE, queue.set_queue_attributes, **wrong)
            refused(BAD_ATTRIBUTE_VALUE, sqs.create_queue, QueueName=sqs.new_name(), **wrong)
        equal(queue.attribute(name), str(high), f"{name} after refused changes")


def a_refused_change_changes_nothing(sqs):
    queue = sqs.queue()
    wrong = {"DelaySeconds": "7", "VisibilityTimeout": "-1"}
    refused(BAD_ATTRIBUTE_VALUE, queue.set_queue_attributes, Attributes=wrong)
    equal(queue.attribute("DelaySeconds"), "0")


def changes_have_a_time(sqs):
    queue = sqs.queue()
    before = queue.attributes("All")
    time.sleep(1.1)
    queue.set(DelaySeconds="7")
    after = queue.attributes("All")
    equal(after["CreatedTimestamp"], before["CreatedTimestamp"])
    within(1, int(after["LastModifiedTimestamp"]) - int(before["LastModifiedTimestamp"]), 1 + SLACK)


def unknown_names(sqs):
    queue = sqs.queue()
    for name in ("Wrong", *READ_ONLY, "FifoQueue", "ContentBasedDeduplication"):
        refused(BAD_ATTRIBUTE_NAME, queue.set_queue_attributes, f"Unknown Attribute {name}.", Attributes={name: "true"})
    wrong = {"QueueName": sqs.new_name(), "Attributes": {"Wrong": "1"}}
    refused(BAD_ATTRIBUTE_NAME, sqs.create_queue, "Unknown Attribute Wrong.", **wrong)
    for name, value in (("DeduplicationScope", "queue"), ("FifoThroughputLimit", "perQueue")):
        text = f"You can specify the {name} only when FifoQueue is set to true."
        refused(BAD_ATTRIBUTE_NAME, queue.set_queue_attributes, text, Attributes={name: value})


def of_fifo_queues(sqs):
    queue = sqs.fifo()
    queue.set(FifoQueue="true", ContentBasedDeduplication="False")
    equal(queue.attribute("ContentBasedDeduplication"), "false", "a boolean in another case")
    text = "Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported."
    refused(BAD_ATTRIBUTE_VALUE, queue.set_queue_attributes, text, Attributes={"FifoQueue": "false"})
    too_early = {"FifoThroughputLimit": "perMessageGroupId"}
    refused((BAD_ATTRIBUTE_VALUE, BAD_VALUE), queue.set_queue_attributes, Attributes=too_early)
    fast = {"DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId"}
    equal(sqs.fifo(**fast).attributes(*fast), fast)
    queue.set(**fast)
    equal(queue.attributes(*fast), fast)
    for name in ("DeduplicationScope", "FifoThroughputLimit", "ContentBasedDeduplication"):
        refused(BAD_ATTRIBUTE_VALUE, queue.set_queue_attributes, Attributes={name: "wrong"})


def encryption(sqs):
    queue = sqs.queue()
    queue.set(KmsMasterKeyId="", SqsManagedSseEnabled="false")
    if sqs.has_credentials:
        for claim in {"KmsMasterKeyId": "alias/aws/sqs"}, {"SqsManagedSseEnabled": "true"}:
            refused(BAD_ATTRIBUTE_VALUE, queue.set_queue_attributes, Attributes=claim)
            refused(BAD_ATTRIBUTE_VALUE, sqs.create_queue, QueueName=sqs.new_name(), Attributes=claim)
        return
    queue.set(KmsMasterKeyId="alias/aws/sqs")
    equal(queue.attribute("KmsMasterKeyId"), "alias/aws/sqs")
    equal(queue.attribute("SqsManagedSseEnabled"), "false", "SqsManagedSseEnabled with a KMS key")
    queue.set(KmsMasterKeyId="")
    equal(queue.attribute("KmsMasterKeyId"), None)
    equal(queue.attribute("SqsManagedSseEnabled"), "false", "SqsManagedSseEnabled after a KMS key")
    queue.set(SqsManagedSseEnabled="true")
    equal(queue.attribute("SqsManagedSseEnabled"), "true")
    text = "You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE."
    both = {"KmsMasterKeyId": "alias/aws/sqs", "SqsManagedSseEnabled": "true"}
    refused(BAD_ATTRIBUTE_NAME, queue.set_queue_attributes, text, Attributes=both)


def policies_are_removed(sqs):
    queue, dead = sqs.with_dead_letters(3)
    everyone = {"Effect": "Allow", "Principal": "*", "Action": "sqs:*", "Resource": queue.arn}
    policy = {"Version": "2012-10-17", "Statement": [everyone]}
    queue.set(Policy=json.dumps(policy))
    equal(json.loads(queue.attribute("Policy")), policy)
    equal(json.loads(queue.attribute("RedrivePolicy")), {"deadLetterTargetArn": dead.arn, "maxReceiveCount": 3})
    dead.set(RedriveAllowPolicy=json.dumps({"redrivePermission": "byQueue", "sourceQueueArns": [queue.arn]}))
    equal(json.loads(dead.attribute("RedriveAllowPolicy"))["sourceQueueArns"], [queue.arn])
    queue.set(Policy="", RedrivePolicy="")
    equal(set(queue.attributes("All")) & {"Policy", "RedrivePolicy"}, set(), "policies that were removed")
    refused((BAD_ATTRIBUTE_VALUE, BAD_VALUE), queue.set_queue_attributes, Attributes={"Policy": "{"})


def counts(sqs):
    queue = sqs.queue()

    def seen():
        return [int(queue.attribute(f"ApproximateNumberOfMessages{state}")) for state in ("", "NotVisible", "Delayed")]

    for _ in range(5):
        queue.send()
    queue.send(DelaySeconds=600)
    eventually(seen, [5, 0, 1], "counts of visible, in flight, delayed")
    taken = queue.receive_all(2)
    eventually(seen, [3, 2, 1], "counts of visible, in flight, delayed")
    queue.delete(taken[0])
    eventually(seen, [3, 1, 1], "counts of visible, in flight, delayed")
