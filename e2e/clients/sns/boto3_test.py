#!/usr/bin/env python3
"""Uses SNS through unmodified boto3. Usage: boto3_test.py URL (KEY SECRET | --token) [--team] [TEST...]

--token calls with the token of AWS_WEB_IDENTITY_TOKEN_FILE. --team leaves out what needs a plain key.
"""

import base64
import json
import sys
import time
import unittest
import uuid
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.hashes import SHA256

sys.path.append(str(Path(__file__).resolve().parents[1] / "python"))
from endpoint import Endpoint

URL, *WORDS = (word for word in sys.argv[1:] if word not in ("--token", "--team"))
KEY, SECRET, *TESTS = [None, None, *WORDS] if "--token" in sys.argv else WORDS
SIGNED_MEMBERS = ("Message", "MessageId", "Subject", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type")
ATTRIBUTES = {
    "size": {"DataType": "Number", "StringValue": "7"},
    "key": {"DataType": "Binary", "BinaryValue": b"\x00\x01\xff"},
}


def connect(service, secret=SECRET):
    # A retry would hide an error that should not have occurred.
    config = Config(region_name="eu-west-1", retries={"total_max_attempts": 1})
    return boto3.client(service, endpoint_url=URL, aws_access_key_id=KEY, aws_secret_access_key=secret, config=config)


sns, sqs = connect("sns"), connect("sqs")
needs_plain_key = unittest.skipIf("--team" in sys.argv, "a team may subscribe only queues to which it may send")


def fetch(link):
    assert link.startswith(f"{URL}/"), f"{link} does not lead to the broker"
    with urlopen(link, timeout=30) as response:
        return response.read()


def verified(body):
    document = json.loads(body)
    assert document["SignatureVersion"] == "2"
    text = "".join(f"{name}\n{document[name]}\n" for name in SIGNED_MEMBERS if name in document)
    key = x509.load_pem_x509_certificate(fetch(document["SigningCertURL"])).public_key()
    key.verify(base64.b64decode(document["Signature"]), text.encode(), PKCS1v15(), SHA256())
    return document


class Queue:
    def __init__(self, test, fifo=False):
        name = f"sns-{uuid.uuid4()}" + ".fifo" * fifo
        self.url = sqs.create_queue(QueueName=name, Attributes={"FifoQueue": "true"} if fifo else {})["QueueUrl"]
        self.arn = sqs.get_queue_attributes(QueueUrl=self.url, AttributeNames=["All"])["Attributes"]["QueueArn"]
        test.addCleanup(sqs.delete_queue, QueueUrl=self.url)

    def next(self):
        everything = {"AttributeNames": ["All"], "MessageAttributeNames": ["All"]}
        [message] = sqs.receive_message(QueueUrl=self.url, WaitTimeSeconds=20, **everything)["Messages"]
        sqs.delete_message(QueueUrl=self.url, ReceiptHandle=message["ReceiptHandle"])
        return message

    def bodies(self, count):
        """Receives `count` messages, which must be all."""
        bodies = [self.next()["Body"] for _ in range(count)]
        assert not sqs.receive_message(QueueUrl=self.url).get("Messages"), f"more messages after {bodies}"
        return bodies


class Case(unittest.TestCase):
    def setUp(self):
        self.name = f"boto3-{uuid.uuid4()}"
        self.topic = self.create(self.name)

    def create(self, name, **attributes):
        arn = sns.create_topic(Name=name, Attributes=attributes)["TopicArn"]
        self.addCleanup(sns.delete_topic, TopicArn=arn)
        return arn

    def subscribe(self, endpoint, **attributes):
        protocol = "sqs" if endpoint.startswith("arn:") else "http"
        response = sns.subscribe(TopicArn=self.topic, Protocol=protocol, Endpoint=endpoint, Attributes=attributes)
        return response["SubscriptionArn"]

    def raw_queue(self, fifo=False, **attributes):
        queue = Queue(self, fifo)
        self.subscribe(queue.arn, RawMessageDelivery="true", **attributes)
        return queue

    def publish(self, message, **parameters):
        return sns.publish(TopicArn=self.topic, Message=message, **parameters)

    def attribute(self, name):
        return sns.get_topic_attributes(TopicArn=self.topic)["Attributes"][name]

    def refused(self, pattern):
        return self.assertRaisesRegex(ClientError, pattern)


class Management(Case):
    def test_topic(self):
        self.assertEqual(self.topic, f"arn:aws:sns:eu-west-1:000000000000:{self.name}")
        self.assertIn(self.topic, sns.get_paginator("list_topics").paginate().search("Topics[].TopicArn"))
        sns.set_topic_attributes(TopicArn=self.topic, AttributeName="DisplayName", AttributeValue="<é&>")
        self.assertEqual(self.attribute("DisplayName"), "<é&>")
        self.assertEqual(self.create(self.name, DisplayName="<é&>", FifoTopic="false"), self.topic)
        with self.refused("already exists with different attributes"):
            self.create(self.name, DisplayName="other")
        self.assertNotIn("DataProtectionPolicy", sns.get_data_protection_policy(ResourceArn=self.topic))
        sns.delete_topic(TopicArn=self.topic)
        self.assertRaises(sns.exceptions.NotFoundException, self.publish, "m")

    def test_tags_and_permissions(self):
        tags = [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": ""}]
        sns.tag_resource(ResourceArn=self.topic, Tags=tags)
        sns.untag_resource(ResourceArn=self.topic, TagKeys=["a"])
        self.assertEqual(sns.list_tags_for_resource(ResourceArn=self.topic)["Tags"], tags[1:])
        with self.refused("TagLimitExceeded"):
            sns.tag_resource(ResourceArn=self.topic, Tags=[{"Key": str(key), "Value": ""} for key in range(50)])
        default = self.attribute("Policy")
        sns.add_permission(TopicArn=self.topic, Label="l", AWSAccountId=["111122223333"], ActionName=["Publish"])
        self.assertEqual(json.loads(self.attribute("Policy"))["Statement"][1]["Action"], "SNS:Publish")
        sns.remove_permission(TopicArn=self.topic, Label="l")
        self.assertEqual(self.attribute("Policy"), default)

    def test_subscription(self):
        queue = Queue(self)
        arn = self.subscribe(queue.arn, FilterPolicy='{"k": ["a"]}')
        self.assertEqual(self.subscribe(queue.arn, FilterPolicy='{"k":["a"]}', RawMessageDelivery="False"), arn)
        with self.refused("already exists with different attributes"):
            self.subscribe(queue.arn, RawMessageDelivery="true")
        [row] = sns.list_subscriptions_by_topic(TopicArn=self.topic)["Subscriptions"]
        self.assertEqual((row["SubscriptionArn"], row["Protocol"], row["Endpoint"]), (arn, "sqs", queue.arn))
        self.assertIn(row, sns.get_paginator("list_subscriptions").paginate().search("Subscriptions"))
        sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName="FilterPolicy", AttributeValue="{}")
        self.assertNotIn("FilterPolicy", sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"])
        self.publish("before")
        for _ in range(2):
            sns.unsubscribe(SubscriptionArn=arn)
        self.publish("after")
        self.assertIn("before", queue.bodies(1)[0])
        self.assertRaises(sns.exceptions.NotFoundException, sns.get_subscription_attributes, SubscriptionArn=arn)

    def test_signatures_of_requests(self):
        if KEY:
            with self.refused("SignatureDoesNotMatch"):
                connect("sns", "wrong").list_topics()
        self.assertIn(self.topic.encode(), fetch(sns.generate_presigned_url("list_topics", HttpMethod="GET")))


class Queues(Case):
    def test_envelope_and_raw(self):
        raw, wrapped = self.raw_queue(), Queue(self)
        self.subscribe(wrapped.arn)
        sent = self.publish('"你好"\r\n', Subject="s", MessageAttributes=ATTRIBUTES)
        copy, envelope = raw.next(), json.loads(wrapped.next()["Body"])
        self.assertEqual((copy["Body"], copy["MessageAttributes"]), ('"你好"\r\n', ATTRIBUTES))
        expected = {"MessageId": sent["MessageId"], "TopicArn": self.topic, "Subject": "s", "Message": copy["Body"]}
        self.assertEqual(envelope, envelope | expected)
        self.assertEqual(envelope["MessageAttributes"]["key"], {"Type": "Binary", "Value": "AAH/"})
        sns.set_topic_attributes(TopicArn=self.topic, AttributeName="SignatureVersion", AttributeValue="2")
        self.publish('{"default": "d", "sqs": "q"}', MessageStructure="json")
        self.assertEqual(verified(wrapped.next()["Body"])["Message"], "q")

    def test_filters_in_a_batch(self):
        by_attribute = self.raw_queue(FilterPolicy='{"size": [{"numeric": [">", 5]}]}')
        by_body = self.raw_queue(FilterPolicy='{"a": {"b": [1]}}', FilterPolicyScope="MessageBody")
        entries = [
            {"Id": "a", "Message": "large", "MessageAttributes": ATTRIBUTES},
            {"Id": "b", "Message": '{"a": {"b": 1}}'},
            {"Id": "c", "Message": "unmatched"},
        ]
        result = sns.publish_batch(TopicArn=self.topic, PublishBatchRequestEntries=entries)
        self.assertEqual(([entry["Id"] for entry in result["Successful"]], result["Failed"]), (list("abc"), []))
        self.assertEqual(by_attribute.bodies(1) + by_body.bodies(1), ["large", '{"a": {"b": 1}}'])

    def test_fifo(self):
        self.topic = self.create(f"{self.name}.fifo", FifoTopic="true", ContentBasedDeduplication="true")
        queues = [self.raw_queue(fifo=True) for _ in range(2)]
        a, b, duplicate, c = (self.publish(message, MessageGroupId="g") for message in "abac")
        self.assertEqual(duplicate["MessageId"], a["MessageId"])
        self.assertTrue(int(a["SequenceNumber"]) < int(b["SequenceNumber"]) < int(c["SequenceNumber"]))
        self.assertEqual([queue.bodies(3) for queue in queues], [list("abc")] * 2)

    @needs_plain_key
    def test_dead_letter_of_a_missing_queue(self):
        dead = Queue(self)
        self.subscribe(f"{dead.arn}-missing", RedrivePolicy=json.dumps({"deadLetterTargetArn": dead.arn}))
        self.publish("m")
        self.assertEqual(json.loads(dead.next()["Body"])["Message"], "m")


class Archives(Case):
    def keep(self, policy: str) -> None:
        sns.set_topic_attributes(TopicArn=self.topic, AttributeName="ArchivePolicy", AttributeValue=policy)

    def replay_policy(self) -> str:
        return json.dumps({"PointType": "Timestamp", "StartingPoint": self.attribute("BeginningArchiveTime")})

    def test_a_new_subscriber_replays_and_goes_on_live(self) -> None:
        week = '{"MessageRetentionPeriod": "7"}'
        fifo = {"FifoTopic": "true", "ContentBasedDeduplication": "true"}
        self.topic = self.create(f"{self.name}.fifo", ArchivePolicy=week, **fifo)
        self.addCleanup(self.keep, "{}")
        self.assertEqual(self.attribute("ArchivePolicy"), week)
        self.assertRaises(sns.exceptions.InvalidStateException, sns.delete_topic, TopicArn=self.topic)

        ids = [self.publish(message, MessageGroupId="g")["MessageId"] for message in "ab"]
        queue, policy = Queue(self, fifo=True), self.replay_policy()
        arn = self.subscribe(queue.arn, ReplayPolicy=policy)
        ids.append(self.publish("c", MessageGroupId="g")["MessageId"])
        envelopes = [json.loads(body) for body in queue.bodies(3)]
        self.assertEqual([each["MessageId"] for each in envelopes], ids)
        self.assertEqual([each.get("Replayed") for each in envelopes], [True, True, None])

        for _ in range(600):
            shown = sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]
            if shown["ReplayStatus"] not in ("Pending", "In progress"):
                break
            time.sleep(0.1)
        self.assertEqual((shown["ReplayPolicy"], shown["ReplayStatus"]), (policy, "Completed"))

    def test_a_standard_topic_replays_a_raw_copy(self) -> None:
        self.keep('{"MessageRetentionPeriod": 1}')
        self.addCleanup(self.keep, "{}")
        queue = Queue(self)
        arn = self.subscribe(queue.arn, RawMessageDelivery="true")
        self.publish("m", MessageAttributes=ATTRIBUTES)
        self.assertEqual(queue.next()["MessageAttributes"], ATTRIBUTES)
        policy = self.replay_policy()
        sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName="ReplayPolicy", AttributeValue=policy)
        copy, mark = queue.next(), {"Replayed": {"DataType": "String", "StringValue": "true"}}
        self.assertEqual((copy["Body"], copy["MessageAttributes"]), ("m", ATTRIBUTES | mark))


@needs_plain_key
class Endpoints(Case):
    def test_confirmation_and_signatures(self):
        endpoint = Endpoint()
        self.assertEqual(self.subscribe(endpoint.url), "pending confirmation")
        self.assertEqual(self.attribute("SubscriptionsPending"), "1")
        self.publish("too early")
        headers, body = endpoint.next()
        self.assertEqual(headers["x-amz-sns-message-type"], "SubscriptionConfirmation")
        link = verified(body)["SubscribeURL"]
        self.assertRaisesRegex(HTTPError, "400", fetch, f"{link}00")
        response = fetch(link)
        arn = self.subscribe(endpoint.url)
        self.assertIn(arn.encode(), response)

        sent = self.publish('"你好"\n', Subject="s")
        headers, body = endpoint.next()
        self.assertEqual(headers["x-amz-sns-message-id"], sent["MessageId"])
        self.assertEqual(headers["x-amz-sns-subscription-arn"], arn)
        self.assertEqual(verified(body)["Message"], '"你好"\n')
        sns.unsubscribe(SubscriptionArn=arn)
        notice = verified(endpoint.next()[1])
        self.assertEqual(notice["Type"], "UnsubscribeConfirmation")
        self.assertRaisesRegex(HTTPError, "400", fetch, notice["SubscribeURL"])

    def linked(self, **confirmation):
        """A confirmed endpoint, the ARN of its subscription, and its UnsubscribeURL."""
        endpoint = Endpoint()
        self.subscribe(endpoint.url)
        token = verified(endpoint.next()[1])["Token"]
        arn = sns.confirm_subscription(TopicArn=self.topic, Token=token, **confirmation)["SubscriptionArn"]
        self.publish("m")
        return endpoint, arn, verified(endpoint.next()[1])["UnsubscribeURL"]

    def deactivate(self, endpoint, link):
        """Returns the link that restores the subscription."""
        fetch(link)
        while (notice := verified(endpoint.next()[1]))["Type"] == "Notification":
            pass
        self.assertEqual(notice["Type"], "UnsubscribeConfirmation")
        self.assertEqual(self.attribute("SubscriptionsConfirmed"), "0")
        return notice["SubscribeURL"]

    def test_a_token_undoes_the_link(self):
        endpoint, arn, link = self.linked()
        restore = self.deactivate(endpoint, link)
        self.publish("missed")
        self.assertIn(arn.encode(), fetch(restore))
        self.publish("again")
        # A push that the deactivation interrupted is repeated.
        while (message := verified(endpoint.next()[1])["Message"]) == "m":
            pass
        self.assertEqual(message, "again")

    def test_the_owner_removes_a_deactivated_subscription_for_good(self):
        endpoint, _, link = self.linked()
        restore = self.deactivate(endpoint, link)
        [listed] = sns.list_subscriptions_by_topic(TopicArn=self.topic)["Subscriptions"]
        sns.unsubscribe(SubscriptionArn=listed["SubscriptionArn"])
        self.assertRaisesRegex(HTTPError, "400", fetch, restore)

    def test_the_link_deletes_no_subscription(self):
        endpoint, _, link = self.linked()
        self.deactivate(endpoint, link)
        self.subscribe(endpoint.url)
        self.assertRaisesRegex(HTTPError, "403", fetch, link)
        self.assertEqual(self.attribute("SubscriptionsPending"), "1")

    def test_the_link_needs_its_own_token_and_no_protection(self):
        _, arn, link = self.linked()
        _, other, protected = self.linked(AuthenticateOnUnsubscribe="true")
        for refused in (protected, protected.replace(other, arn), link.replace("&Token=", "&Other=")):
            self.assertRaisesRegex(HTTPError, "403", fetch, refused)
        self.assertEqual(self.attribute("SubscriptionsConfirmed"), "2")

    def test_password_and_authenticated_confirmation(self):
        endpoint = Endpoint()
        self.subscribe(endpoint.url.replace("//", "//me:sesame@"))
        headers, body = endpoint.next()
        self.assertEqual(headers["authorization"], "Basic bWU6c2VzYW1l")
        token = verified(body)["Token"]
        confirmed = sns.confirm_subscription(TopicArn=self.topic, Token=token, AuthenticateOnUnsubscribe="true")
        shown = sns.get_subscription_attributes(SubscriptionArn=confirmed["SubscriptionArn"])["Attributes"]
        self.assertEqual(shown["Endpoint"], endpoint.url.replace("//", "//me:****@"))
        self.assertEqual(shown["ConfirmationWasAuthenticated"], "true")

    def test_delivery_policy_and_dead_letter(self):
        endpoint, dead = Endpoint(), Queue(self)
        retries = {"http": {"defaultHealthyRetryPolicy": {"minDelayTarget": 1, "maxDelayTarget": 1, "numRetries": 1}}}
        sns.set_topic_attributes(
            TopicArn=self.topic, AttributeName="DeliveryPolicy", AttributeValue=json.dumps(retries)
        )
        self.subscribe(
            endpoint.url,
            RawMessageDelivery="true",
            DeliveryPolicy='{"requestPolicy": {"headerContentType": "text/csv"}}',
            RedrivePolicy=json.dumps({"deadLetterTargetArn": dead.arn}),
        )
        token = verified(endpoint.next()[1])["Token"]
        arn = sns.confirm_subscription(TopicArn=self.topic, Token=token)["SubscriptionArn"]
        effective = sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]["EffectiveDeliveryPolicy"]
        self.assertEqual(json.loads(effective)["healthyRetryPolicy"]["numRetries"], 1)
        endpoint.failures = 2
        self.publish("a,b")
        for _attempt in range(2):
            headers, body = endpoint.next()
            self.assertEqual((headers["content-type"], headers["x-amz-sns-rawdelivery"]), ("text/csv", "true"))
            self.assertEqual(body, "a,b")
        self.assertEqual(dead.bodies(1), ["a,b"])


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *TESTS])
