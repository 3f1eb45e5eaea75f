#!/usr/bin/env python3
"""Uses a broker through unmodified boto3 and checks every answer.

    boto3_test.py http://127.0.0.1:9324
    boto3_test.py http://127.0.0.1:9324 --key ID --secret SECRET
    boto3_test.py http://127.0.0.1:9324 fifo batches.too_many

Makes queues of its own and deletes them. Exits with 0 when every answer is the documented one. It goes on after a
failed check. The version of boto3 decides about the protocol: the group `sdks` of pyproject.toml has one that speaks JSON,
the group `query` one that speaks Query. With a key, calls signed wrongly must be refused; without a key or a token,
the broker must check no signatures. It must run without --volumes-encrypted.
"""

import argparse
import importlib
import inspect
import pathlib
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor, as_completed

import boto3
from botocore.config import Config

from support import FINDINGS, Sqs

HERE = pathlib.Path(__file__).resolve().parent
# Most checks wait for timeouts most of the time.
AT_ONCE = 12


def main():
    flags = read_flags()
    checks = [check for check in all_checks(flags) if chosen(check, flags.checks)]
    if not checks:
        sys.exit(f"no check is named {' or '.join(flags.checks)}")
    client = connect(flags)
    protocol = "Query" if Sqs(client, flags, connect).query else "JSON"
    print(f"boto3 {boto3.__version__}, {protocol}, {len(checks)} checks")
    started = time.monotonic()
    with ThreadPoolExecutor(AT_ONCE) as threads:
        running = [threads.submit(run, check, client, flags) for check in checks]
        failed = sum(report(*check.result()) for check in as_completed(running))
    print(f"{failed} of {len(checks)} failed, in {time.monotonic() - started:.1f} s")
    return int(failed > 0)


def read_flags():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("endpoint", help="http://HOST:PORT of the client port")
    parser.add_argument("checks", nargs="*", help="run only those whose name has one of these words")
    parser.add_argument("--region", default="us-east-1", help="the region in the broker's ARNs")
    parser.add_argument("--key", default="", help="id of an access key that the broker knows")
    parser.add_argument("--secret", default="", help="its secret")
    parser.add_argument("--token", action="store_true", help="call with the token of AWS_WEB_IDENTITY_TOKEN_FILE")
    # Words may come before and after the options.
    return parser.parse_intermixed_args()


def connect(flags, endpoint=None, **other_key):
    # The SDK has to sign. Without access keys the broker takes any signature.
    key = {"aws_access_key_id": flags.key or "any", "aws_secret_access_key": flags.secret or "any"} | other_key
    if flags.token:
        key = {}
    # A repeated call would hide an answer that should not have been.
    config = Config(retries={"total_max_attempts": 1}, read_timeout=40, max_pool_connections=4 * AT_ONCE)
    endpoint = endpoint or flags.endpoint
    return boto3.client("sqs", endpoint_url=endpoint, region_name=flags.region, config=config, **key)


def all_checks(flags):
    """The public functions of every file in checks/, in their order."""
    for path in sorted((HERE / "checks").glob("[!_]*.py")):
        if path.stem == "signatures" and not flags.key:
            continue
        module = importlib.import_module(f"checks.{path.stem}")
        for name, function in inspect.getmembers(module, inspect.isfunction):
            if function.__module__ == module.__name__ and not name.startswith("_"):
                yield function


def chosen(check, words):
    return not words or any(word in title(check) for word in words)


def title(check):
    return f"{check.__module__.removeprefix('checks.')}.{check.__name__}"


def run(check, client, flags):
    """Runs a check and deletes its queues. Returns its title, its duration in seconds, and what it has found."""
    sqs = Sqs(client, flags, connect)
    started = time.monotonic()
    FINDINGS.texts = []
    try:
        try:
            check(sqs)
        finally:
            sqs.delete_queues()
    except Exception as error:  # Whatever goes wrong is a finding, and the other checks still run.
        lines = [entry.lineno for entry in traceback.extract_tb(error.__traceback__) if "/checks/" in entry.filename]
        FINDINGS.texts.append(f"line {lines[-1] if lines else '?'}: {type(error).__name__}: {error}")
    return title(check), time.monotonic() - started, FINDINGS.texts


def report(name, seconds, findings):
    """Says how a check went. Returns whether it failed."""
    print("\n  ".join([f"{'FAILED' if findings else 'ok':<6} {seconds:5.2f} s  {name}", *findings]), flush=True)
    return bool(findings)


if __name__ == "__main__":
    sys.exit(main())
