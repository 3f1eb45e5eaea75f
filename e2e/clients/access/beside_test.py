"""One client takes the binding's profile, and another keeps the defaults of the process: `beside_test.py COMMAND...`.

A command gets the path of `aws.config`. It sends `profile` by that file, and `default` by its defaults. These lead to
MinIO for Python, and for the others to a second broker. Both have another CA and other credentials than the first.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from fixture import ISOLATED, ROLE, Site
from manual import block
from servers import MINIO_KEY, start_minio

# The ends of commands, with their sources and the starts of their examples in the manual. The Java program is an example itself.
EXAMPLES = {
    ".py": ("beside.py", "session ="),
    ".mjs": ("beside.mjs", "import { fromTokenFile }"),
    "go-beside": ("go/beside/main.go", "cmq, err :="),
}
READER = {"AccessKeyId": "AKIDshop", "SecretAccessKey": "s"}


def start(stack, identity, key_id, secret):
    """A broker that knows the identity by a token and by a key."""
    site = Site(Path(stack.enter_context(tempfile.TemporaryDirectory())), stack)
    keys = [{"id": "AKIDshop", "secret": "s", "namespaces": ["shop"]}]
    site.write("keys.yaml", json.dumps([*keys, {"id": key_id, "secret": secret, "serviceAccount": identity}]))
    site.write("token", site.issuer.token(identity))
    site.start("--naming=per-namespace", "--push-loopback-only", "--access-keys", site.dir / "keys.yaml")
    site.grant([{"serviceAccount": "*", "rights": ["send"]}])
    return site


def write_profile(site, **credentials):
    """The entry `aws.config`, as the operator writes it."""
    settings = {"region": "us-east-1", "endpoint_url": site.url(), "ca_bundle": site.dir / "ca.crt"} | credentials
    lines = "".join(f"{name} = {value}\n" for name, value in settings.items())
    # The SDK for Go makes its STS client before it reads the profile's own endpoint.
    services = f"services = cmq\n\n[services cmq]\nsts =\n  endpoint_url = {site.url()}\n"
    site.write("aws.config", f"[profile cmq]\n{lines}{services}")


def defaults(other, endpoint, *settings):
    """An environment in which `other` stands for Amazon, also for an SDK that looks for `cmq` in the wrong file."""
    lines = "\n".join((f"endpoint_url = {endpoint}", *settings))
    lines += "\nservices = other"
    services = f"[services other]\nsts =\n  endpoint_url = {endpoint}"
    other.write("config", f"[default]\n{lines}\n[profile cmq]\n{lines}\n{services}\n")
    return ISOLATED | {
        "AWS_CONFIG_FILE": str(other.dir / "config"),
        **dict.fromkeys(("SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"), str(other.dir / "ca.crt")),
        "JAVA_TOOL_OPTIONS": f"-Djavax.net.ssl.trustStore={other.dir}/ca.jks",
        "PATH": os.environ["PATH"],
    }


def take(site):
    """The body and the sender of the one message in the queue."""
    sqs = site.client("sqs", READER)
    response = sqs.receive_message(
        QueueUrl="orders", MaxNumberOfMessages=10, AttributeNames=["All"], WaitTimeSeconds=20
    )
    [message] = response["Messages"]
    sqs.delete_message(QueueUrl="orders", ReceiptHandle=message["ReceiptHandle"])
    return message["Body"], message["Attributes"]["SenderId"]


def check_manual(command):
    for source, first in (example for end, example in EXAMPLES.items() if command.endswith(end)):
        tested = {line.strip() for line in (Path(__file__).parent / source).read_text().splitlines()}
        untested = {line.strip() for line in block(first).splitlines() if line} - tested
        assert not untested, f"docs/connect.md has lines that {source} lacks: {untested}"


def check(command, site, other, s3):
    is_python, is_java = command.endswith(".py"), command.endswith(".java")
    if is_java:
        keytool = "keytool -importcert -noprompt -file ca.crt -keystore ca.jks -storetype JKS -storepass public"
        subprocess.run(keytool.split(), cwd=other.dir, check=True)
    token = {"web_identity_token_file": site.dir / "token", "role_arn": ROLE}
    key = {"aws_access_key_id": "AKIDweb", "aws_secret_access_key": "the-secret"}
    # EKS gives a pod its role in these variables.
    role = {"AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(other.dir / "token")}
    if is_python:
        # MinIO takes no token, and the default client prefers the key.
        role |= MINIO_KEY
    if is_java:
        # Some versions of this SDK look for the endpoint of the exchange only here.
        role["AWS_ENDPOINT_URL_STS"] = other.url()
    cases = {"a token beside a key": (token, MINIO_KEY), "a token beside a role": (token, role)}
    # The examples for JavaScript and Java are for a token.
    if command.endswith((".py", "go-beside")):
        cases["a key beside a key"] = key, MINIO_KEY

    for case, (credentials, variables) in cases.items():
        write_profile(site, **credentials)
        if is_python:
            environment = defaults(other, s3.meta.endpoint_url, f"ca_bundle = {other.dir}/ca.crt")
        else:
            environment = defaults(other, other.url())
        subprocess.run([*command.split(), site.dir / "aws.config"], env=environment | variables, check=True)
        assert take(site) == ("profile", "shop/web")
        if is_python:
            assert s3.get_object(Bucket="uploads", Key="default")["Body"].read() == b"default"
            s3.delete_object(Bucket="uploads", Key="default")
        else:
            assert take(other) == ("default", "shop/other")
        print(f"ok, {case}: {command}", flush=True)


with contextlib.ExitStack() as stack:
    site, other = start(stack, "shop/web", "AKIDweb", "the-secret"), start(stack, "shop/other", *MINIO_KEY.values())
    for command in sys.argv[1:]:
        check_manual(command)
        check(command, site, other, start_minio(other) if command.endswith(".py") else None)
