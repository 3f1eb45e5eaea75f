"""Brokers on loopback, and the vendor's Python SDK for them."""

import contextlib
import itertools
import json
import os
import sys
import tempfile
import warnings
from pathlib import Path

import boto3
from botocore.config import Config
from tencentcloud.cmq.v20190304 import cmq_client
from tencentcloud.common.credential import Credential
from tencentcloud.common.exception import TencentCloudSDKException
from tencentcloud.common.profile.client_profile import ClientProfile
from tencentcloud.common.profile.http_profile import HttpProfile
from tencentcloud.tdmq.v20200217 import tdmq_client

sys.path.append(str(Path(__file__).parents[2] / "upgrade"))
from process import Broker, until

PROGRAM = os.environ.get("BROKER_PROGRAM", "target/release/cmq-broker")
KEY = "AKIDexample", "not-a-secret"
REGION = "ap-guangzhou"

for variable in [name for name in os.environ if name.lower().endswith("_proxy")]:
    del os.environ[variable]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
# The SDK warns of a field that its model lacks.
warnings.filterwarnings("error", category=UserWarning, module="tencentcloud")


class Site:
    """Calls its brokers by turns."""

    def __init__(self, directory, brokers):
        self.dir, self.brokers, self.turns, self.served = directory, brokers, itertools.cycle(brokers), set()

    def address(self):
        return next(self.turns).address("client")

    def sdk(self, kind=tdmq_client.TdmqClient, key=KEY, sign="TC3-HMAC-SHA256", **http):
        http = HttpProfile(**{"protocol": "http", "endpoint": self.address()} | http)
        return kind(Credential(*key), REGION, ClientProfile(sign, http, disable_region_breaker=True))

    def call(self, action, sdk=None, **fields):
        module, kind = (tdmq_client, tdmq_client.TdmqClient) if "Cmq" in action else (cmq_client, cmq_client.CmqClient)
        request = getattr(module.models, f"{action}Request")()
        request.from_json_string(json.dumps(fields))
        response = getattr(sdk or self.sdk(kind), action)(request)
        self.served.add(action)
        return json.loads(response.to_json_string())

    def queue(self, name):
        return self.call("DescribeCmqQueueDetail", QueueName=name)["QueueDescribe"]

    def sqs(self):
        return boto3.client(
            "sqs",
            region_name="us-east-1",
            endpoint_url=f"http://{self.address()}",
            aws_access_key_id=KEY[0],
            aws_secret_access_key=KEY[1],
            config=Config(proxies={}),
        )

    def take(self, queue):
        """Receives and deletes a message by SQS, since API 3.0 can do neither."""
        sqs = self.sqs()
        (message,) = sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20)["Messages"]
        sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
        return message["Body"]

    def audit_line(self, request_id):
        def find():
            lines = (self.dir / "audit").read_text().split("\n")[:-1]
            return next((line for line in map(json.loads, lines) if line.get("requestId") == request_id), None)

        return until("the call is in the audit log", find)


@contextlib.contextmanager
def start(*flags, count=1, keys=True):
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        flags += ("--push-loopback-only", "--audit=changes", "--account-id=111122223333")
        if keys:
            (directory / "keys").write_text(json.dumps([{"id": KEY[0], "secret": KEY[1]}]))
            flags += ("--access-keys", directory / "keys")
        audit = stack.enter_context((directory / "audit").open("a"))
        brokers = [stack.enter_context(Broker(directory / f"broker-{at}", *flags)) for at in range(count)]
        for broker in brokers:
            if count > 1:
                broker.flags += ["--shards=3", "--peers", ",".join(peer.address("peer") for peer in brokers)]
            broker.spawn(PROGRAM, stdout=audit)
        until("the brokers are ready", lambda: all(broker.is_ready() for broker in brokers))
        yield Site(directory, brokers)


@contextlib.contextmanager
def refused(code, text=""):
    try:
        yield
    except TencentCloudSDKException as error:
        assert error.code == code and text in error.message and error.requestId, error
    else:
        raise AssertionError(f"no {code}")


def has(found, **fields):
    assert {name: found[name] for name in fields} == fields, found


def nulls(found):
    return {name for name, value in found.items() if value is None}
