"""Runs `cmq work` on a queue."""

import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from support import CMQ, aws_client, manifest, until

HANDLERS = Path(__file__).parent / "handlers"
JOBS = ["--lambda", "--", sys.executable, "-B", "-m", "awslambdaric", "jobs.handler"]
ATTRIBUTES = {
    "text": {"DataType": "String", "StringValue": "größer"},
    "bytes": {"DataType": "Binary", "BinaryValue": b"\0\xff"},
}
# The shortest lease that the command takes.
LEASE = 3


def lines(name):
    return Path(name).read_text().split() if Path(name).exists() else []


def is_running(pid):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    return False


def wait_for_poll(broker):
    until(lambda: b"cmq_waiting_receives 1" in broker.request("admin", "GET", "/metrics")[1])


class Queue:
    """A queue with a dead-letter queue."""

    def __init__(self, broker, name="jobs", receives=100, **spec):
        self.broker, self.name, self.dead = broker, name, f"dead-{name}"
        kind = {"fifo": {}} if name.endswith(".fifo") else {}
        policy = {"queueRef": {"name": self.dead}, "maxReceiveCount": receives}
        spec = {"visibilityTimeoutSeconds": LEASE, "deadLetter": policy, **kind, **spec}
        queues = [manifest("Queue", self.dead, **kind), manifest("Queue", name, **spec)]
        broker.cmq("apply", "-f", "-", stdin="\n".join(queues))
        self.sqs, self.url = aws_client("sqs", broker.client_url), f"{broker.client_url}/000000000000/{name}"

    def send(self, *bodies, group=None, **parameters):
        for body in map(str, bodies):
            fifo = {"MessageGroupId": group, "MessageDeduplicationId": body.replace(" ", "-")} if group else {}
            self.sqs.send_message(QueueUrl=self.url, MessageBody=body, **fifo, **parameters)

    def fill(self, bodies):
        for start in range(0, len(bodies), 10):
            entries = [{"Id": str(at), "MessageBody": body} for at, body in enumerate(bodies[start : start + 10])]
            assert len(self.sqs.send_message_batch(QueueUrl=self.url, Entries=entries)["Successful"]) == len(entries)

    def receive_counts(self):
        return [message["receiveCount"] for message in self.broker.json("peek", self.name, "--all")]

    def wait_empty(self):
        until(lambda: self.broker.backlog(self.name) == 0)


class Worker(subprocess.Popen):
    def __init__(self, *arguments, wrapper=(), **variables):
        self.log_file = Path(tempfile.mkdtemp(dir="."), "log")
        environment = {**os.environ, "PYTHONPATH": str(HANDLERS), **variables}
        with self.log_file.open("w") as log:
            command = [*wrapper, CMQ, "work", *arguments]
            super().__init__(command, env=environment, stdout=log, stderr=log, start_new_session=True)

    def log(self):
        return self.log_file.read_text()

    def wait_for(self, text, times=1):
        until(lambda: self.log().count(text) >= times or self.poll() is not None)
        assert text in self.log()

    def stop(self):
        self.terminate()
        assert self.wait(60) == 0
        return self.log()

    def kill_session(self):
        """Ends the command with its children, as the end of a container does."""
        self.kill()
        self.wait()
        subprocess.run(["pkill", "-KILL", "--session", str(self.pid)], check=False)

    def __exit__(self, *_):
        self.kill_session()
        print(self.log())
