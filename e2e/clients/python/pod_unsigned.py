"""Prints the HTTP status of one SQS action without a signature, on the queue that the variables name."""

import os
import sys
from urllib.error import HTTPError
from urllib.request import urlopen

form = f"Action={sys.argv[1]}&QueueUrl={os.environ['QUEUE_NAME']}"
try:
    print(urlopen(os.environ["AWS_ENDPOINT_URL_SQS"], form.encode(), timeout=30).status)
except HTTPError as refusal:
    print(refusal.code)
