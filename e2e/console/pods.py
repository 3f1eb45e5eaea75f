"""A made-up token issuer, and SDK clients that call a broker as pods do."""

import base64
import json
import os
import time
from pathlib import Path
from typing import Any
from unittest.mock import patch

import boto3
from botocore.config import Config
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from harness import Broker

ACCOUNT = "000000000000"
ENVIRONMENT = {
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
}


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer:
    """Writes the files of --identity, and signs the tokens of ServiceAccounts."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._key = rsa.generate_private_key(65537, 2048)
        modulus = base64url(self._key.public_key().public_numbers().n.to_bytes(256))
        keys = [{"kid": "k", "kty": "RSA", "e": "AQAB", "n": modulus}, {"kid": "es512", "kty": "EC", "crv": "P-521"}]
        (directory / "issuer.yaml").write_text(json.dumps({"issuer": "cluster", "audience": "main", "keys": keys}))
        (directory / "signing.key").write_text("k" * 32)
        (directory / "tokens.yaml").write_text("selfService: true")

    def token(self, account: str, pod: str | None = None) -> str:
        now, subject = int(time.time()), f"system:serviceaccount:{account.replace('/', ':')}"
        claims = {"iss": "cluster", "aud": "main", "sub": subject, "iat": now, "exp": now + 3600}
        if pod:
            claims["kubernetes.io"] = {"pod": {"name": pod}}
        signed = ".".join(base64url(json.dumps(part).encode()) for part in [{"alg": "RS256", "kid": "k"}, claims])
        return f"{signed}.{base64url(self._key.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


class Pod:
    """An SQS client of one queue, with the key that the broker gives for a token."""

    def __init__(self, broker: Broker, token: str, queue: str) -> None:
        key = client(broker, "sts", "made-up", "made-up").assume_role_with_web_identity(
            RoleArn=f"arn:aws:iam::{ACCOUNT}:role/cmq", RoleSessionName="test", WebIdentityToken=token
        )["Credentials"]
        self._sqs = client(broker, "sqs", key["AccessKeyId"], key["SecretAccessKey"], key["SessionToken"])
        self._url = f"http://{broker.address('client')}/{ACCOUNT}/{queue}"

    def send(self, body: str, **options: Any) -> str:
        return self._sqs.send_message(QueueUrl=self._url, MessageBody=body, **options)["MessageId"]

    def receive(self, visibility_s: int = 600) -> str:
        """Returns the receipt handle."""
        response = self._sqs.receive_message(QueueUrl=self._url, WaitTimeSeconds=20, VisibilityTimeout=visibility_s)
        return response["Messages"][0]["ReceiptHandle"]

    def delete(self, handle: str) -> None:
        self._sqs.delete_message(QueueUrl=self._url, ReceiptHandle=handle)


def client(broker: Broker, service: str, *key: str) -> Any:
    with patch.dict(os.environ, ENVIRONMENT, clear=True):
        session = boto3.Session(*key, region_name="us-east-1")
        return session.client(service, endpoint_url=f"http://{broker.address('client')}", config=Config(proxies={}))
