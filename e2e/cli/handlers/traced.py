"""A Lambda handler under the tracer of Powertools, which uses the X-Ray SDK."""

import logging

from aws_lambda_powertools import Tracer
from aws_xray_sdk.core import xray_recorder

logging.basicConfig(level=logging.WARNING)
tracer = Tracer(service="jobs", auto_patch=False)


@tracer.capture_lambda_handler
def handler(event, context):
    print("trace", xray_recorder.current_segment().trace_id)
