"""Puts messages of every state into a broker, and describes what a broker holds."""

import json
import time

# On two shards, at least one gets a closed chunk of 512 messages.
BACKLOG = 1100
HIDDEN = {"visibilityTimeout": 43200}


def numbered(name, count):
    return [f"{name} {number}" for number in range(count)]


def declare(broker, name, **spec):
    spec = {"brokerRef": {"name": "main"}, "visibilityTimeoutSeconds": 43200, **spec}
    response = broker.admin("POST", "/declare", {"queues": [{"namespace": "shop", "name": name, "spec": spec}]})
    assert not response["problems"], response


def make_ready(broker, queue, query):
    for message in broker.messages(queue, query):
        broker.admin("POST", f"/queues/{queue}/messages/{message['ref']}/return")


def remove(broker, queue, text):
    (message,) = broker.messages(queue, f"contains={text}")
    broker.admin("DELETE", f"/queues/{queue}/messages/{message['ref']}")


def rewind(broker, queue):
    start = broker.admin("GET", f"/queues/{queue}")["createdMs"] // 1000 - 1
    broker.admin("POST", f"/queues/{queue}/rewind", {"start": start})


def fill_backlogs(broker):
    limits = {"maxMsgSize": 4096, "maxMsgHeapNum": 2000000, "msgRetentionSeconds": 999999, "pollingWaitSeconds": 7}
    broker.cmq("CreateQueue", queueName="backlog", **HIDDEN, **limits)
    broker.send("backlog", [*numbered("backlog", BACKLOG), 'Grüße, 世界 "&=\n'])
    remove(broker, "backlog", "333")

    broker.cmq("CreateQueue", queueName="history", rewindSeconds=86400, **HIDDEN)
    broker.send("history", ["forgotten"])
    broker.drain("history")
    for seconds in (0, 86400):
        broker.cmq("SetQueueAttributes", queueName="history", rewindSeconds=seconds)
    # Rewinds reach only what is sent later than the moment at which they were turned on.
    if "--clock=manual" in broker.flags:
        broker.admin("POST", "/clock?advance=1s")
    else:
        time.sleep(0.1)
    broker.send("history", numbered("history", BACKLOG))
    assert len(broker.drain("history")) == BACKLOG


def fill_states(broker):
    """The states that every release has."""
    broker.cmq("CreateQueue", queueName="rewound", rewindSeconds=86400, **HIDDEN)
    broker.send("rewound", numbered("rewound", 5))
    broker.drain("rewound")
    rewind(broker, "rewound")
    assert broker.receive("rewound")

    for queue, action in (("purged", "ClearQueue"), ("deleted", "DeleteQueue")):
        broker.cmq("CreateQueue", queueName=queue)
        broker.send(queue, ["gone"])
        broker.cmq(action, queueName=queue)
    broker.send("purged", ["after the purge"])

    broker.cmq("CreateQueue", queueName="dead", **HIDDEN)
    policy = json.dumps({"policy": 0, "deadLetterQueue": "dead", "maxReceiveCount": 1})
    broker.cmq("CreateQueue", queueName="failing", deadLetterPolicy=policy, **HIDDEN)
    broker.send("failing", ["poison"])
    assert broker.receive("failing")
    make_ready(broker, "failing", "state=in_flight")
    assert not broker.receive("failing")

    declare(broker, "closed", delaySeconds=3000)
    broker.send("closed", ["delayed by its queue"])
    broker.admin("POST", "/declare", {"withdraw": [{"namespace": "shop", "name": "closed"}]})

    declare(broker, "ordered", queueName="ordered.fifo", fifo={"contentBasedDeduplication": True})

    broker.cmq("CreateQueue", queueName="states", **HIDDEN)
    broker.send("states", ["in flight", "returned"])
    for _ in range(3):
        make_ready(broker, "states", "state=in_flight")
        assert len(broker.receive("states", 2)) == 2
    make_ready(broker, "states", "contains=returned")
    broker.send("states", ["delayed", "due"], delaySeconds=3600)
    make_ready(broker, "states", "contains=due")
    broker.cmq("SendMessage", queueName="states", msgBody="ready")


def fill_sqs(broker):
    """What 0.1.0 added. Returns the receipt handle of the message in flight in `groups.fifo`."""
    declare(broker, "paused", paused=True, groups={"maxInFlight": 2})
    broker.sqs("SendMessage", "paused", MessageBody="of a tenant", MessageGroupId="tenant")

    declare(broker, "backoff", retryBackoff={"minSeconds": 600, "maxSeconds": 3600})
    broker.send("backoff", ["waits for its retry"])
    handle = broker.sqs("ReceiveMessage", "backoff")["Messages"][0]["ReceiptHandle"]
    broker.sqs("ChangeMessageVisibility", "backoff", ReceiptHandle=handle, VisibilityTimeout=0)

    broker.sqs("CreateQueue", QueueName="tagged", tags={"team": "payments"})
    attributes = {
        "cmq.priority": {"DataType": "Number", "StringValue": "5"},
        "blob": {"DataType": "Binary", "BinaryValue": "AAH/"},
    }
    broker.sqs("SendMessage", "tagged", MessageBody="plain")
    broker.sqs("SendMessage", "tagged", MessageBody="urgent", MessageAttributes=attributes)

    broker.sqs("CreateQueue", QueueName="groups.fifo", Attributes={"FifoQueue": "true", "VisibilityTimeout": "43200"})
    for body in ("a1", "a2", "b1"):
        broker.sqs("SendMessage", "groups.fifo", MessageBody=body, MessageGroupId=body[0], MessageDeduplicationId=body)
    response = broker.sqs("ReceiveMessage", "groups.fifo", ReceiveRequestAttemptId="once", AttributeNames=["All"])
    return response["Messages"][0]["ReceiptHandle"]


def describe(broker):
    """Every queue with its messages as the admin API shows them, without what changes by itself or with the port."""
    queues = {}
    for name in [queue["name"] for queue in broker.admin("GET", "/queues?limit=100")["queues"]]:
        queue = queues[name] = broker.admin("GET", f"/queues/{name}")
        for field in ("counters", "atMs", "url"):
            queue.pop(field, None)
        for part in (queue, *queue["shards"]):
            part["counts"] = {state: part["counts"][state] for state in ("ready", "inFlight", "delayed", "rewindable")}
        queue["messages"] = broker.messages(name)
        for message in queue["messages"]:
            del message["ref"]
    return queues


def assert_contains(found, expected, path=""):
    """Equality, except that objects may have more fields: a later release adds some."""
    if isinstance(expected, dict):
        for name, value in expected.items():
            assert_contains(found[name], value, f"{path}/{name}")
    elif isinstance(expected, list):
        assert len(found) == len(expected), f"{path}: {len(found)} items, not {len(expected)}"
        for at, value in enumerate(expected):
            assert_contains(found[at], value, f"{path}/{at}")
    else:
        assert found == expected, f"{path}: {found!r}, not {expected!r}"
