"""The Python program of beside_test.py."""

import sys

import boto3
import botocore.session

path = sys.argv[1]
session = botocore.session.Session(profile="cmq")
session.set_config_variable("config_file", path)
sqs = boto3.Session(botocore_session=session).client("sqs")

url = sqs.get_queue_url(QueueName="orders")["QueueUrl"]
sqs.send_message(QueueUrl=url, MessageBody="profile")
boto3.client("s3").put_object(Bucket="uploads", Key="default", Body=b"default")
