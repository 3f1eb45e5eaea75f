"""What the checks share: queues that are deleted again, refusals, comparisons."""

import functools
import itertools
import json
import threading
import time
import traceback
import uuid

from botocore.exceptions import ClientError

# Slack for a busy machine, in seconds, where a check needs an upper bound.
SLACK = 5

NO_QUEUE = "AWS.SimpleQueueService.NonExistentQueue"
BAD_VALUE = "InvalidParameterValue"
MISSING = "MissingParameter"
BAD_ATTRIBUTE_NAME = "InvalidAttributeName"
BAD_ATTRIBUTE_VALUE = "InvalidAttributeValue"
BAD_HANDLE = "ReceiptHandleIsInvalid"
BAD_CONTENT = "InvalidMessageContents"
NO_RESOURCE = "ResourceNotFoundException"
OVER_LIMIT = "OverLimit"
NAME_EXISTS = "QueueAlreadyExists"
UNSUPPORTED = "AWS.SimpleQueueService.UnsupportedOperation"
BATCH = "AWS.SimpleQueueService."

NO_DEDUPLICATION = (
    "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly"
)

# By the code that both protocols have: the name in the JSON protocol, and the HTTP status.
ERRORS = {
    NO_QUEUE: ("QueueDoesNotExist", 400),
    NAME_EXISTS: ("QueueNameExists", 400),
    BAD_VALUE: ("InvalidParameterValueException", 400),
    MISSING: ("MissingRequiredParameterException", 400),
    BAD_ATTRIBUTE_NAME: (BAD_ATTRIBUTE_NAME, 400),
    BAD_ATTRIBUTE_VALUE: (BAD_ATTRIBUTE_VALUE, 400),
    BAD_HANDLE: (BAD_HANDLE, 404),
    BAD_CONTENT: (BAD_CONTENT, 400),
    NO_RESOURCE: (NO_RESOURCE, 404),
    OVER_LIMIT: (OVER_LIMIT, 403),
    UNSUPPORTED: ("UnsupportedOperation", 400),
    BATCH + "PurgeQueueInProgress": ("PurgeQueueInProgress", 403),
    BATCH + "EmptyBatchRequest": ("EmptyBatchRequest", 400),
    BATCH + "TooManyEntriesInBatchRequest": ("TooManyEntriesInBatchRequest", 400),
    BATCH + "BatchEntryIdsNotDistinct": ("BatchEntryIdsNotDistinct", 400),
    BATCH + "BatchRequestTooLong": ("BatchRequestTooLong", 400),
    BATCH + "InvalidBatchEntryId": ("InvalidBatchEntryId", 400),
}


class Sqs:
    """boto3's client, and ways to make queues of which one check is the owner."""

    def __init__(self, client, flags, connect):
        self.client = client
        self.region = flags.region
        self.has_token = flags.token
        self.has_credentials = bool(flags.token or flags.key)
        self.key = {"aws_access_key_id": flags.key, "aws_secret_access_key": flags.secret}
        # Makes another client, with another endpoint or key if it is given one.
        self.connect = functools.partial(connect, flags)
        self.prefix = f"sdk-{uuid.uuid4().hex[:12]}"
        self.numbers = itertools.count(1)
        # Before its version 1.31.81, botocore spoke Query.
        self.query = client.meta.service_model.metadata["protocol"] == "query"

    def __getattr__(self, action):
        return getattr(self.client, action)

    def new_name(self, end=""):
        return f"{self.prefix}-{next(self.numbers)}{end}"

    def queue(self, name=None, tags=None, **attributes):
        """A new queue."""
        name = name or self.new_name()
        # The SDK refuses an empty map of tags.
        more = {"tags": tags} if tags else {}
        url = self.create_queue(QueueName=name, Attributes=attributes, **more)["QueueUrl"]
        return Queue(self.client, name, url)

    def fifo(self, **attributes):
        """A new FIFO queue. Bodies tell its messages apart, unless the caller says otherwise."""
        attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true"} | attributes
        return self.queue(self.new_name(".fifo"), **attributes)

    def with_dead_letters(self, count, make=None, **attributes):
        """Two new queues: after so many receives, messages of the first go to the second."""
        make = make or self.queue
        dead = make()
        policy = json.dumps({"deadLetterTargetArn": dead.arn, "maxReceiveCount": count})
        return make(RedrivePolicy=policy, **attributes), dead

    def delete_queues(self):
        """Deletes what the check has made, also by calls that should have been refused."""
        for url in self.list_queues(QueueNamePrefix=self.prefix).get("QueueUrls", []):
            self.delete_queue(QueueUrl=url)


class Queue:
    """A queue of a check. It has all methods of boto3's client, with the URL filled in, and short ones."""

    def __init__(self, client, name, url):
        self.client = client
        self.name = name
        self.url = url

    def __getattr__(self, action):
        return functools.partial(getattr(self.client, action), QueueUrl=self.url)

    @functools.cached_property
    def arn(self):
        return self.attribute("QueueArn")

    def attributes(self, *names):
        return self.get_queue_attributes(AttributeNames=list(names)).get("Attributes", {})

    def attribute(self, name):
        return self.attributes(name).get(name)

    def set(self, **attributes):
        self.set_queue_attributes(Attributes=attributes)

    def send(self, body="body", **more):
        return self.send_message(MessageBody=body, **more)

    def send_to(self, group, *bodies):
        for body in bodies:
            self.send(body, MessageGroupId=group)

    def receive(self, count=10, **more):
        """Messages, with all that they have. Does not wait unless it is told to."""
        wanted = {"AttributeNames": ["All"], "MessageAttributeNames": ["All"], "WaitTimeSeconds": 0}
        return self.receive_message(MaxNumberOfMessages=count, **(wanted | more)).get("Messages", [])

    def receive_one(self, **more):
        """The next message, which must come within the slack."""
        got = self.receive(1, **({"WaitTimeSeconds": SLACK} | more))
        if not got:
            raise AssertionError("no message was received")
        return got[0]

    def receive_all(self, count, **more):
        """So many messages: one receive may bring fewer than there are."""
        got = []
        until = time.monotonic() + SLACK
        while len(got) < count and time.monotonic() < until:
            got += self.receive(min(10, count - len(got)), **({"WaitTimeSeconds": 1} | more))
        equal(len(got), count, "messages received")
        return got

    def bodies(self, **more):
        """Bodies of what a single receive brings."""
        return [message["Body"] for message in self.receive(**more)]

    def delete(self, message):
        self.delete_message(ReceiptHandle=message["ReceiptHandle"])

    def hide(self, message, seconds):
        self.change_message_visibility(ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=seconds)


def refused(code, call, text=None, **arguments):
    """A call must be refused with this code (or one of several), and with the name, status and text that go with it."""
    codes = code if isinstance(code, tuple) else (code,)
    what = f"{getattr(call, 'func', call).__name__}({str(arguments):.200})"
    try:
        answer = call(**arguments)
    except ClientError as refusal:
        error = {"Message": ""} | refusal.response["Error"]
        if error["Code"] not in codes:
            return note(f"{what}: {error['Code']}, {error['Message']:.300}\n    instead of {' or '.join(codes)}")
        # Only the JSON protocol has a name beside the code.
        shape, status = ERRORS[error["Code"]]
        seen = (
            error.get("QueryErrorCode", shape),
            refusal.response["ResponseMetadata"]["HTTPStatusCode"],
            error.get("Type"),
        )
        equal(seen, (shape, status, "Sender"), f"{what}: name, status and type of {error['Code']}")
        if text is not None:
            equal(error["Message"], text, f"{what}: text of {error['Code']}")
        return
    answer.pop("ResponseMetadata", None)
    note(f"{what}: {str(answer):.200}\n    instead of being refused with {' or '.join(codes)}")


def equal(seen, wanted, what="answer"):
    if seen != wanted:
        note(f"{what}: {seen!r:.500}\n    instead of {wanted!r:.500}")


def within(low, seen, high, what="time in seconds"):
    if not low <= seen <= high:
        note(f"{what}: {seen} is not in {low} to {high}")


def eventually(look, wanted, what="answer"):
    """What a look shows must become this, within the slack."""
    until = time.monotonic() + SLACK
    while (seen := look()) != wanted and time.monotonic() < until:
        time.sleep(0.05)
    equal(seen, wanted, what)


def note(finding):
    """Writes down what is wrong, with the line of the check, which goes on: one run shows all."""
    lines = [frame.lineno for frame in traceback.extract_stack() if "/checks/" in frame.filename]
    FINDINGS.texts.append(f"line {lines[-1]}: {finding}")


class Findings(threading.local):
    """What the check that runs in this thread has found."""

    def __init__(self):
        self.texts = []


FINDINGS = Findings()
