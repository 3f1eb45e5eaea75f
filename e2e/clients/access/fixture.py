"""Brokers on loopback, with an issuer of tokens and a CA that the test makes."""

import base64
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

sys.path.append(str(Path(__file__).parents[2] / "upgrade"))
from process import Broker, until

PROGRAM = os.environ.get("BROKER_PROGRAM", "target/release/cmq-broker")
ROLE = "arn:aws:iam::000000000000:role/cmq"
GRANTS = [
    {"serviceAccount": "web", "rights": ["send"]},
    {"serviceAccount": "*", "namespace": "billing", "rights": ["receive", "manage"]},
]
ISOLATED = {
    "AWS_REGION": "us-east-1",
    "AWS_DEFAULT_REGION": "us-east-1",
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
}
os.environ.update(ISOLATED)


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def refusal(call, *arguments, **parameters):
    """`STATUS CODE: MESSAGE`, or an empty text if the call succeeds."""
    try:
        call(*arguments, **parameters)
    except ClientError as error:
        return "{ResponseMetadata[HTTPStatusCode]} {Error[Code]}: {Error[Message]}".format(**error.response)
    return ""


def metric(broker, name):
    lines = broker.request("admin", "GET", "/metrics")[1].decode().splitlines()
    return next((float(line.split()[-1]) for line in lines if line.startswith(f"{name} ")), None)


def fake_clock(setting):
    """The environment of a broker whose wall clock is shifted (`-60`) or stands still (`2040-01-01 00:00:00`)."""
    (library,) = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    return {"LD_PRELOAD": str(library), "FAKETIME": setting, "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


class Issuer:
    """Signs tokens as a Kubernetes API server does."""

    def __init__(self, kid):
        self.kid, self.key = kid, rsa.generate_private_key(65537, 2048)

    def jwk(self):
        modulus = self.key.public_key().public_numbers().n.to_bytes(256, "big")
        return {"use": "sig", "kty": "RSA", "kid": self.kid, "alg": "RS256", "n": encode(modulus), "e": "AQAB"}

    def token(self, identity, **changes):
        now, (namespace, name) = int(time.time()), identity.split("/")
        claims = {
            "iss": "https://cluster.test",
            "aud": ["cmq"],
            "sub": f"system:serviceaccount:{namespace}:{name}",
            "iat": now,
            "exp": now + 3600,
            "kubernetes.io": {"namespace": namespace, "pod": {"name": f"{name}-0"}},
        }
        parts = {"alg": "RS256", "kid": self.kid}, claims | changes
        signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{encode(self.key.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


class Site:
    """Brokers that share their files, and have the queue `orders` of the namespace `shop`."""

    def __init__(self, directory, stack):
        self.dir, self.stack, self.issuer, self.brokers = directory, stack, Issuer("first"), []
        self.trust(self.issuer)
        self.write("signing.key", os.urandom(16).hex())
        self.write("deny.yaml", "[]")
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj "
        for rest in (
            "/CN=ca -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt",
            "/CN=cmq -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt",
        ):
            subprocess.run((request + rest).split(), cwd=directory, check=True, capture_output=True)

    def write(self, name, text):
        (self.dir / "next").write_text(text)
        (self.dir / "next").replace(self.dir / name)

    def trust(self, *issuers):
        keys = [issuer.jwk() for issuer in issuers]
        self.write("issuer.yaml", json.dumps({"issuer": "https://cluster.test", "audience": "cmq", "keys": keys}))

    def start(self, *flags, count=1, stdout=None, **environment):
        flags += ("--identity", self.dir, "--deny", self.dir / "deny.yaml", "--client-tls", self.dir)
        self.brokers = [self.stack.enter_context(Broker(self.dir / f"broker-{at}", *flags)) for at in range(count)]
        for broker in self.brokers:
            if count > 1:
                broker.flags += ["--peers", ",".join(peer.address("peer") for peer in self.brokers)]
            broker.spawn(PROGRAM, stdout=stdout, CMQ_LOG="debug", **environment)
        until("the brokers are ready", lambda: all(broker.is_ready() for broker in self.brokers))
        self.grant(GRANTS)
        return self.brokers[0]

    def grant(self, grants):
        body = json.dumps({"queues": [{"namespace": "shop", "name": "orders", "spec": {"grants": grants}}]})

        def is_declared():
            status, response = self.brokers[0].request("admin", "POST", "/api/v1/declare", body)
            problems = json.loads(response).get("problems", [])
            assert all(problem["code"] == "busy" for problem in problems), problems
            return status == 200 and not problems

        until("the grants are declared", is_declared)

    def url(self, at=0):
        return f"https://{self.brokers[at].address('client')}"

    def client(self, service, key=None, at=0):
        key = key or {"AccessKeyId": "none", "SecretAccessKey": "none"}
        return boto3.client(
            service,
            endpoint_url=self.url(at),
            verify=str(self.dir / "ca.crt"),
            aws_access_key_id=key["AccessKeyId"],
            aws_secret_access_key=key["SecretAccessKey"],
            aws_session_token=key.get("SessionToken"),
            config=Config(retries={"total_max_attempts": 1}, parameter_validation=False, proxies={}),
        )

    def exchange(self, token, **parameters):
        assume = self.client("sts").assume_role_with_web_identity
        return assume(RoleArn=ROLE, RoleSessionName="test", WebIdentityToken=token, **parameters)["Credentials"]

    def key(self, identity):
        return self.exchange(self.issuer.token(identity))

    def binding(self):
        """The whole environment of a program that has only a token."""
        return ISOLATED | {
            **{f"AWS_ENDPOINT_URL_{service}": self.url() for service in ("SQS", "SNS", "STS")},
            **dict.fromkeys(("AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"), str(self.dir / "ca.crt")),
            "AWS_ROLE_ARN": ROLE,
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(self.dir / "token"),
            "QUEUE_URL": f"{self.url()}/000000000000/orders",
            "PATH": os.environ["PATH"],
        }
