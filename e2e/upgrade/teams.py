"""What 0.5.0 added for teams: queues and topics that their programs create, and queues that an object takes back."""

import contextlib
import json
import urllib.parse
from collections.abc import Iterator

import topics
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from process import Broker
from topics import Json

SECRET = "a-long-random-text"
KEYS = [
    {"id": "AKIDterraform", "serviceAccount": "billing/terraform", "mayCreate": True},
    {"id": "AKIDweb", "serviceAccount": "billing/web", "mayCreate": True},
    {"id": "AKIDbilling", "namespaces": ["billing"], "mayCreate": True},
]
GRANTS_TAG = "cmq.dev/grants"
# Each call of `can-i`, and the only one of the identities here that is granted it.
GRANTEES = {
    "right=send&queue=charges": "billing/web",
    "right=receive&queue=charges": "shop/worker",
    "right=receive&queue=refunds.fifo": "billing/web",
    "right=send&topic=charged": "shop/worker",
}
NAMESPACE_UID, OTHER_UID = "0b5e7c1a-5d3f-4c8e-9a21-7f6d4e3c2b10", "ffffffff-5d3f-4c8e-9a21-7f6d4e3c2b10"


@contextlib.contextmanager
def with_keys(broker: Broker, program: str) -> Iterator[None]:
    """Starts a stopped broker with `KEYS`, and stops it again. The other scenarios sign no calls."""
    keys = broker.data_dir.with_suffix(".keys")
    keys.write_text(json.dumps([key | {"secret": SECRET} for key in KEYS]))
    broker.start(program, CMQ_ACCESS_KEYS=str(keys))
    yield
    broker.stop()


def call(broker: Broker, key: str, service: str, action: str, parameters: dict[str, str], status: int = 200) -> None:
    """A signed call in the query protocol of SQS or SNS."""
    version = {"sqs": "2012-11-05", "sns": "2010-03-31"}[service]
    form = urllib.parse.urlencode({"Action": action, "Version": version} | parameters)
    headers = {"Content-Type": "application/x-www-form-urlencoded"}
    request = AWSRequest("POST", f"http://{broker.address('client')}/", headers, form)
    SigV4Auth(Credentials(key, SECRET), service, "us-east-1").add_auth(request)
    found, response = broker.request("client", "POST", "/", form, dict(request.headers))
    assert found == status, (key, action, response)


def queue_url(broker: Broker, queue: str) -> dict[str, str]:
    return {"QueueUrl": f"http://{broker.address('client')}/000000000000/{queue}"}


def fill_created(broker: Broker) -> None:
    """A ServiceAccount creates a queue with a message, and a topic that delivers to it. A key creates a FIFO queue."""
    grants = {"Tag.1.Key": GRANTS_TAG, "Tag.1.Value": "web:send shop/worker:receive+manage"}
    call(broker, "AKIDterraform", "sqs", "CreateQueue", {"QueueName": "charges"} | grants)
    call(broker, "AKIDterraform", "sqs", "SendMessage", queue_url(broker, "charges") | {"MessageBody": "sent"})

    grants = {"Tags.member.1.Key": GRANTS_TAG, "Tags.member.1.Value": "shop/worker:send"}
    call(broker, "AKIDterraform", "sns", "CreateTopic", {"Name": "charged"} | grants)
    subscription = {"TopicArn": topics.ARN.format("sns", "charged"), "Protocol": "sqs"}
    subscription |= {"Endpoint": topics.ARN.format("sqs", "charges")}
    subscription |= {"Attributes.entry.1.key": "RawMessageDelivery", "Attributes.entry.1.value": "true"}
    call(broker, "AKIDterraform", "sns", "Subscribe", subscription)

    fifo = {"QueueName": "refunds.fifo", "Attribute.1.Name": "FifoQueue", "Attribute.1.Value": "true"}
    call(broker, "AKIDbilling", "sqs", "CreateQueue", fifo)
    grants = {"Tag.1.Key": GRANTS_TAG, "Tag.1.Value": "web:receive"}
    call(broker, "AKIDbilling", "sqs", "TagQueue", queue_url(broker, "refunds.fifo") | grants)
    assert_grants_apply(broker)


def assert_grants_apply(broker: Broker) -> None:
    for query, grantee in GRANTEES.items():
        for identity in set(GRANTEES.values()):
            decision = broker.admin("GET", f"/can-i?identity={identity}&{query}")
            assert decision["allowed"] == (identity == grantee), decision


def assert_creators_apply(broker: Broker) -> None:
    """Only the creator and its namespace's key may change a queue. Anybody may repeat a setting, so each differs."""
    creators = [broker.admin("GET", f"/queues/{queue}")["createdBy"] for queue in ("charges", "refunds.fifo")]
    assert creators == [{"namespace": "billing", "serviceAccount": account} for account in ("terraform", None)]
    for seconds, (key, status) in enumerate({"AKIDterraform": 200, "AKIDbilling": 200, "AKIDweb": 403}.items(), 60):
        change = {"Attribute.1.Name": "VisibilityTimeout", "Attribute.1.Value": str(seconds)}
        call(broker, key, "sqs", "SetQueueAttributes", queue_url(broker, "charges") | change, status)


def assert_topic_delivers(broker: Broker) -> None:
    topics.sns(broker, "Publish", "charged", {"Message": "published"})
    assert sorted(topics.first_deliveries(broker, "charges", 2)) == ["published", "sent"]


def declare(broker: Broker, name: str, namespace_uid: str) -> list[str]:
    """Returns the codes of the problems."""
    queue = topics.in_shop(name) | {"spec": {"brokerRef": {"name": "main"}, "deletionPolicy": "Retain"}}
    response = broker.admin("POST", "/declare", {"queues": [queue], "namespaceUids": {"shop": namespace_uid}})
    return [problem["code"] for problem in response["problems"]]


def withdraw(broker: Broker, name: str) -> None:
    (withdrawn,) = broker.admin("POST", "/declare", {"withdraw": [topics.in_shop(name)]})["withdrawn"]
    assert withdrawn["state"] == "kept", withdrawn


def former_declarer(broker: Broker, name: str) -> Json:
    return dict(broker.admin("GET", f"/queues/{name}")["formerDeclarer"])


def fill_retained(broker: Broker) -> None:
    """Leaves two queues with the policy `Retain` and a message each. The object of `pruned` is deleted."""
    for name in ("pruned", "applied"):
        assert not declare(broker, name, NAMESPACE_UID)
        broker.send(name, ["retained"])
    withdraw(broker, "pruned")
    assert former_declarer(broker, "pruned") == {"namespaceUid": NAMESPACE_UID, "name": "pruned"}


def assert_taken_back(broker: Broker) -> None:
    """Each object gets its queue back, but not in a namespace that was created again."""
    withdraw(broker, "applied")
    for name in ("pruned", "applied"):
        assert former_declarer(broker, name) == {"namespaceUid": NAMESPACE_UID, "name": name}
        assert declare(broker, name, OTHER_UID) == ["exists"]
        assert not declare(broker, name, NAMESPACE_UID)
        assert broker.drain(name) == ["retained"]
