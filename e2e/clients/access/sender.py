"""The Python program of sdk_test.py."""

import os
import sys

import boto3

sqs, url = boto3.client("sqs"), os.environ["QUEUE_URL"]
for _ in sys.stdin:
    try:
        sqs.send_message(QueueUrl=url, MessageBody="python")
        print(sqs.receive_message(QueueUrl=url), flush=True)
    except sqs.exceptions.ClientError as error:
        print(error, flush=True)
