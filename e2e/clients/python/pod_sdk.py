"""boto3 with the environment and the projected files of a pod, and nothing else.

The first line of standard input has these as JSON, or is `null` in the pod itself.
Each further line is a call, and gets one line with its outcome.
The line `{"minutesAhead": N}` gets none: it sets the clock by which boto3 renews its key, so no test waits for an hour.
"""

import json
import os
import re
import sys
import tempfile
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import boto3
import botocore.credentials
from botocore.exceptions import BotoCoreError, ClientError


def imitate(pod, folder):
    for name, text in pod["files"].items():
        Path(folder, name).write_text(text)
    os.environ.clear()
    for line in pod["environment"].splitlines():
        if line.startswith(("AWS_", "QUEUE_", "TOPIC_")):
            name, value = line.split("=", 1)
            os.environ[name] = value.replace(pod["mountPath"], folder)


def enter(pod, folder):
    if pod:
        imitate(pod, folder)
    os.environ.update(HOME=folder, AWS_EC2_METADATA_DISABLED="true")
    # A binding with a static key leaves these to the program.
    os.environ.setdefault("AWS_CA_BUNDLE", f"{folder}/ca.crt")
    for service in ("STS", "SNS"):
        os.environ.setdefault(f"AWS_ENDPOINT_URL_{service}", os.environ["AWS_ENDPOINT_URL_SQS"])


def serve():
    ahead, key = timedelta(), None

    def note_key(request, **_):
        nonlocal key
        key = re.search(rb"Credential=(\w+)", request.headers["Authorization"])[1].decode()

    botocore.credentials._local_now = lambda: datetime.now(UTC) + ahead
    clients = {service: boto3.client(service) for service in ("sqs", "sns", "sts")}
    for client in clients.values():
        client.meta.events.register("before-send", note_key)
    for command in map(json.loads, sys.stdin):
        if isinstance(command, dict):
            ahead = timedelta(minutes=command["minutesAhead"])
            continue
        service, method, parameters = command
        if service == "sns" and "TOPIC_ARN" in os.environ:
            parameters.setdefault("TopicArn", os.environ["TOPIC_ARN"])
        if service == "sqs" and not parameters.keys() & {"QueueName", "QueueUrl"}:
            parameters["QueueUrl"] = os.environ["QUEUE_URL"]
        started = time.monotonic()
        try:
            outcome = {"code": "Ok", "response": getattr(clients[service], method)(**parameters)}
        except ClientError as error:
            outcome = {"code": error.response["Error"]["Code"], "response": str(error)}
        except BotoCoreError as error:
            outcome = {"code": type(error).__name__, "response": str(error)}
        print(json.dumps({**outcome, "key": key, "seconds": time.monotonic() - started}), flush=True)


with tempfile.TemporaryDirectory() as mount:
    enter(json.loads(sys.stdin.readline()), mount)
    serve()
