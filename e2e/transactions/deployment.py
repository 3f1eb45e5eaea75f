"""The examples as processes, with their database and brokers."""

import json
import os
import subprocess
import sys
from pathlib import Path

import boto3
import psycopg
from broker_process import until

ROOT = Path(__file__).resolve().parents[2]
BROKER = ROOT / os.environ.get("BROKER_PROGRAM", "target/debug/cmq-broker")
SHARDS = 3
COUNTS = [f"ApproximateNumberOfMessages{state}" for state in ("", "NotVisible", "Delayed")]


def endpoint(broker):
    return f"http://{broker.address('client')}"


class Deployment:
    def __init__(self, stack, database_url, brokers):
        self._stack, self._database_url, self.brokers = stack, database_url, brokers
        session = boto3.Session("any", "any", region_name="us-east-1")
        self._sqs = [session.resource("sqs", endpoint_url=endpoint(broker)) for broker in brokers]
        self.db = self.connect()

    def connect(self):
        return self._stack.enter_context(psycopg.connect(self._database_url, autocommit=True))

    def column(self, query, *parameters):
        return [value for (value,) in self.db.execute(query, parameters)]

    def spawn(self, script, *arguments, broker=None):
        """Starts a script of this repository. Its database sessions have its first argument as `application_name`."""
        url = endpoint(broker or self.brokers[0])
        # The process gets no other variables, so that it never sees the developer's own keys or endpoints.
        variables = {
            "DATABASE_URL": self._database_url,
            "PGAPPNAME": arguments[0],
            "PYTHONPATH": str(ROOT / "examples"),
            "AWS_ENDPOINT_URL": url,
            "AWS_ENDPOINT_URL_SQS": url,
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": "any",
            "AWS_SECRET_ACCESS_KEY": "any",
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_MAX_ATTEMPTS": "2",
        }
        process = subprocess.Popen([sys.executable, "-B", ROOT / script, *arguments], env=variables)
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process

    def run(self, script, *arguments):
        assert self.spawn(script, *arguments).wait() == 0

    def sessions(self, name, condition="true"):
        """The server's process ids for the database sessions of a script."""
        query = "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name = %s"
        return self.column(f"{query} AND {condition}", name)

    def waits_for_lock(self, name):
        return self.sessions(name, "wait_event_type = 'Lock'")

    def leader_of(self, shard):
        def leader():
            members = self.brokers[0].admin("GET", "/cluster")["members"]
            addresses = [member["address"] for member in members if shard in member["leadsShards"]]
            return next((broker for broker in self.brokers if broker.address("peer") in addresses), None)

        return until(f"shard {shard} has a leader", leader)

    def queue(self, name):
        return self._sqs[0].get_queue_by_name(QueueName=name)

    def backlog(self, name):
        """The highest count of any broker, because a follower's count can lag."""
        url = self.queue(name).url
        responses = [sqs.meta.client.get_queue_attributes(QueueUrl=url, AttributeNames=COUNTS) for sqs in self._sqs]
        return max(sum(map(int, response["Attributes"].values())) for response in responses)

    def drain(self, name):
        """Empties a queue, and returns each stored message once, in the order of delivery."""
        queue, messages = self.queue(name), {}

        def is_drained():
            while batch := queue.receive_messages(MaxNumberOfMessages=10):
                messages.update((message.message_id, json.loads(message.body)) for message in batch)
                queue.delete_messages(
                    Entries=[{"Id": it.message_id, "ReceiptHandle": it.receipt_handle} for it in batch]
                )
            return self.backlog(name) == 0

        until(f"{name} is empty", is_drained)
        return list(messages.values())
