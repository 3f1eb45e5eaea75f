"""SeaweedFS, Azurite and brokers on loopback, with made-up keys."""

import base64
import contextlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import boto3
import pytest
from azure.core.exceptions import AzureError
from azure.storage.blob import ContainerClient
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

sys.path.append(str(Path(__file__).resolve().parents[1]))
from broker_process import BrokerProcess, free_port

BROKER = Path(__file__).resolve().parents[2] / os.environ.get("BROKER_PROGRAM", "target/debug/cmq-broker")
SECRET = base64.b64encode(b"only-for-tests").decode()
BUCKET = "backups"

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
os.environ["no_proxy"] = "127.0.0.1"


@contextlib.contextmanager
def serving(command, directory, first_call, **variables):
    """Runs a server, and repeats `first_call` until it succeeds."""
    with subprocess.Popen(command, cwd=directory, env={"PATH": os.environ["PATH"], **variables}) as process:
        try:
            deadline = time.monotonic() + 180
            while True:
                try:
                    first_call()
                    break
                except AzureError, BotoCoreError, ClientError:
                    assert process.poll() is None and time.monotonic() < deadline, f"{command[0]} did not start"
                    time.sleep(0.2)
            yield
        finally:
            process.kill()


def aws_client(service, url):
    keys = {"aws_access_key_id": "test", "aws_secret_access_key": SECRET}
    config = Config(retries={"total_max_attempts": 1})
    return boto3.client(service, endpoint_url=url, region_name="us-east-1", config=config, **keys)


class S3:
    root = f"s3://{BUCKET}"
    secret_variable = "AWS_SECRET_ACCESS_KEY"

    def __init__(self, url):
        self.client = aws_client("s3", url)
        self.variables = {
            "AWS_ENDPOINT_URL": url,
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": url,
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": "test",
            self.secret_variable: SECRET,
        }

    def keys(self, prefix):
        return [item["Key"] for item in self.client.list_objects_v2(Bucket=BUCKET, Prefix=prefix).get("Contents", [])]

    def read(self, key):
        return self.client.get_object(Bucket=BUCKET, Key=key)["Body"].read()

    def write(self, key, data):
        self.client.put_object(Bucket=BUCKET, Key=key, Body=data)


class Azure:
    root = f"az://{BUCKET}"
    secret_variable = "AZURE_STORAGE_ACCOUNT_KEY"

    def __init__(self, url):
        self.client = ContainerClient(url, BUCKET, {"account_name": "test", "account_key": SECRET}, retry_total=0)
        self.variables = {
            "AZURE_STORAGE_ENDPOINT": url,
            "AZURE_AUTHORITY_HOST": url,
            "IDENTITY_ENDPOINT": url,
            "AZURE_STORAGE_ACCOUNT_NAME": "test",
            self.secret_variable: SECRET,
        }

    def keys(self, prefix):
        return [blob.name for blob in self.client.list_blobs(prefix)]

    def read(self, key):
        return self.client.download_blob(key).readall()

    def write(self, key, data):
        self.client.upload_blob(key, data)


@pytest.fixture(scope="session")
def seaweedfs(tmp_path_factory):
    directory = tmp_path_factory.mktemp("seaweedfs")
    identity = {"name": "test", "credentials": [{"accessKey": "test", "secretKey": SECRET}], "actions": ["Admin"]}
    (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
    ports = {part: free_port() for part in ["master", "volume", "filer", "s3"]}
    command = ["weed", "server", "-dir=.", "-ip=127.0.0.1", "-master.telemetry=false", "-volume.max=32"]
    command += ["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0"]
    for part, port in ports.items():
        command += [f"-{part}.port={port}", f"-{part}.port.grpc={free_port()}"]
    store = S3(f"http://127.0.0.1:{ports['s3']}")

    def create_bucket():
        if not store.client.list_buckets()["Buckets"]:
            store.client.create_bucket(Bucket=BUCKET)
        # The volume server may be ready later than the S3 gateway.
        store.write("ready", b"ready")

    with serving(command, directory, create_bucket):
        yield store


@pytest.fixture(scope="session")
def azurite(tmp_path_factory):
    directory, port = tmp_path_factory.mktemp("azurite"), free_port()
    command = ["azurite-blob", "--blobHost", "127.0.0.1", "--blobPort", str(port)]
    command += ["--disableTelemetry", "--skipApiVersionCheck", "--silent"]
    store = Azure(f"http://127.0.0.1:{port}/test")
    with serving(command, directory, store.client.create_container, AZURITE_ACCOUNTS=f"test:{SECRET}"):
        yield store


@pytest.fixture(params=["seaweedfs", "azurite"])
def store(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def start_broker(tmp_path):
    """Starts a broker on a data directory, and returns the URL of its admin port and an SQS client."""
    with contextlib.ExitStack() as brokers:

        def start(data_dir):
            broker = brokers.enter_context(BrokerProcess(tmp_path / data_dir, capture_log=False))
            broker.start(BROKER)
            return f"http://{broker.address('admin')}", aws_client("sqs", f"http://{broker.address('client')}")

        yield start


@pytest.fixture
def tool(store, tmp_path):
    """Runs `cmq-broker` with the variables of the store, and returns its standard error."""

    def run(*arguments, code=0, **variables):
        options = {"cwd": tmp_path, "env": {**store.variables, **variables}, "timeout": 600}
        result = subprocess.run([BROKER, *arguments], capture_output=True, text=True, check=False, **options)
        assert result.returncode == code, result.stderr
        return result.stderr

    return run
