"""Who may call, on a broker with access keys."""

from urllib.error import HTTPError
from urllib.request import urlopen

from botocore import UNSIGNED
from botocore.auth import SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from support import equal


def strangers_are_refused(sqs):
    for part, code in (
        ("aws_secret_access_key", "SignatureDoesNotMatch"),
        ("aws_access_key_id", "InvalidClientTokenId"),
    ):
        equal(_refusal(sqs.connect(**{part: sqs.key[part] + "x"})), (code, 403))


def unsigned_calls_are_refused(sqs):
    client = sqs.connect()
    client.meta.events.register("choose-signer.sqs", lambda **_: UNSIGNED)
    equal(_refusal(client), ("MissingAuthenticationToken", 403))


def a_presigned_url_makes_its_own_call_only(sqs):
    queue = sqs.queue()
    request = AWSRequest("GET", queue.url, params={"Action": "SendMessage", "MessageBody": "one espresso"})
    key = Credentials(sqs.key["aws_access_key_id"], sqs.key["aws_secret_access_key"])
    SigV4QueryAuth(key, "sqs", sqs.region, expires=900).add_auth(request)
    equal([_status(request.url.replace("espresso", "tea")), _status(request.url)], [403, 200])
    equal(queue.receive_one()["Body"], "one espresso")


def _status(url):
    try:
        with urlopen(url, timeout=40) as answer:
            return answer.status
    except HTTPError as refusal:
        return refusal.code


def _refusal(client):
    try:
        return client.list_queues()
    except ClientError as refusal:
        return refusal.response["Error"]["Code"], refusal.response["ResponseMetadata"]["HTTPStatusCode"]
