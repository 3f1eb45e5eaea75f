"""Bodies: which bytes come back, which are refused, how large they may be, and when they can be received."""

import hashlib
import time

from support import BAD_CONTENT, BAD_VALUE, MISSING, SLACK, equal, refused, within

MIB = 1 << 20
TRACE = "Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1"
TRACE_MD5 = "5ae4d5d7636402d80f4eb6d213245a88"


def every_allowed_character(sqs):
    queue = sqs.queue()
    for body in (
        "msg",
        " \t\r\n ",
        "\r",
        "line\r\nline\rline\n",
        "消息 ✉ 🐇 é",
        "\ud7ff\ue000\ufffd\U00010000\U0010ffff\x7f\x85\u2028",
        "<a b=\"c\">&amp; ]]> 'd' &#13;</a>",
        'a&b=c+d %41 %zz \\u0041 \\ "',
        '{"json": [null, "text"]}',
    ):
        sent = queue.send(body)
        digest = hashlib.md5(body.encode()).hexdigest()
        equal(sent["MD5OfMessageBody"], digest, f"digest of {body!r}")
        got = queue.receive_one()
        equal((got["Body"], got["MD5OfBody"], got["MessageId"]), (body, digest, sent["MessageId"]))
        queue.delete(got)


def other_characters(sqs):
    queue = sqs.queue()
    refused(MISSING, queue.send_message, "The request must contain the parameter MessageBody.", MessageBody="")
    for character in "\0\x01\x08\x0b\x0c\x1f\ufffe\uffff":
        refused(BAD_CONTENT, queue.send_message, MessageBody=f"a{character}b")
        value = {"DataType": "String", "StringValue": f"a{character}b"}
        refused(BAD_VALUE, queue.send_message, MessageBody="a", MessageAttributes={"name": value})
    equal(queue.bodies(), [], "messages that were refused")


def largest_message(sqs):
    queue = sqs.queue()
    for body in ("x" * MIB, "é" * (MIB // 2), "\r" * MIB):
        queue.send(body)
        got = queue.receive_one()
        equal(got["Body"] == body, True, f"{MIB} bytes of {body[0]!r} come back")
        queue.delete(got)
    text = f"One or more parameters are invalid. Reason: Message must be shorter than {MIB} bytes."
    refused(BAD_VALUE, queue.send_message, text, MessageBody="x" * (MIB + 1))


def size_has_attributes(sqs):
    queue = sqs.queue(MaximumMessageSize="1024")
    # Name, type and value: 4 + 6 + 14 bytes.
    attributes = {"name": {"DataType": "String", "StringValue": "x" * 14}}
    system = {"AWSTraceHeader": {"DataType": "String", "StringValue": TRACE}}
    queue.send("x" * 1000, MessageAttributes=attributes, MessageSystemAttributes=system)
    text = "One or more parameters are invalid. Reason: Message must be shorter than 1024 bytes."
    refused(BAD_VALUE, queue.send_message, text, MessageBody="x" * 1001, MessageAttributes=attributes)
    refused(BAD_VALUE, queue.send_message, text, MessageBody="é" * 513)


def delays(sqs):
    short, long = sqs.queue(DelaySeconds="1"), sqs.queue(DelaySeconds="900")
    for queue, body, more, seconds in (
        (long, "at once", {"DelaySeconds": 0}, 0),
        (short, "as the queue says", {}, 1),
        (short, "later", {"DelaySeconds": 2}, 2),
    ):
        started = time.monotonic()
        queue.send(body, **more)
        equal(queue.receive_one()["Body"], body)
        within(seconds - 0.1, time.monotonic() - started, seconds + SLACK)
    for bad in (-1, 901):
        refused(BAD_VALUE, short.send_message, MessageBody="x", DelaySeconds=bad)


def trace_headers(sqs):
    queue = sqs.queue()
    system = {"AWSTraceHeader": {"DataType": "String", "StringValue": TRACE}}
    sent = queue.send("msg", MessageSystemAttributes=system)
    equal(sent["MD5OfMessageSystemAttributes"], TRACE_MD5)
    equal("MD5OfMessageAttributes" in sent, False, "digest of attributes that are not there")
    got = queue.receive_one()
    equal(got["Attributes"]["AWSTraceHeader"], TRACE)
    equal("MD5OfMessageAttributes" in got, False, "digest of attributes that are not there")
    other = {"Other": {"DataType": "String", "StringValue": "x"}}
    refused(BAD_VALUE, queue.send_message, MessageBody="x", MessageSystemAttributes=other)


def trace_header_of_the_request(sqs):
    """As the SDK sends it when tracing is on."""
    queue = sqs.queue()
    client = sqs.connect()
    client.meta.events.register(
        "before-call.sqs", lambda params, **_: params["headers"].update({"X-Amzn-Trace-Id": TRACE})
    )
    client.send_message(QueueUrl=queue.url, MessageBody="traced")
    equal(queue.receive_one()["Attributes"].get("AWSTraceHeader"), TRACE)


def groups_on_a_standard_queue(sqs):
    queue = sqs.queue()
    # Of fair queues: the tenant that the message belongs to.
    queue.send(MessageGroupId="tenant-1")
    equal(queue.receive_one()["Attributes"].get("MessageGroupId"), "tenant-1")
    text = (
        "Value 1 for parameter MessageDeduplicationId is invalid. "
        "Reason: The request includes a parameter that is not valid for this queue type."
    )
    refused(BAD_VALUE, queue.send_message, text, MessageBody="x", MessageDeduplicationId="1")
