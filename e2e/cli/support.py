"""Runs `cmq` against a broker process."""

import contextlib
import json
import os
import pty
import subprocess
import sys
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import boto3

sys.path.append(str(Path(__file__).resolve().parents[1]))
import broker_process

ROOT = Path(__file__).resolve().parents[2]
BROKER = ROOT / os.environ.get("BROKER_PROGRAM", "target/debug/cmq-broker")
CMQ = ROOT / os.environ.get("CLI_PROGRAM", "target/debug/cmq")
NEGATIVE = 3
free_address = broker_process.free_address


def until(condition):
    return broker_process.until("the condition holds", condition)


def at_terminal(command, answer, **variables):
    """The exit code of a command, and what it showed."""
    environment = {**os.environ, "TERM": "dumb", **variables}
    keyboard, terminal = pty.openpty()
    with open(keyboard, "r+b", buffering=0) as user, open(terminal, "wb", buffering=0) as screen:
        user.write(answer)
        code = subprocess.call(command, stdin=screen, stderr=screen, env=environment, timeout=120)
        screen.write(b"\nEND\n")
        return code, b"".join(iter(user.readline, b"END\r\n")).decode().rstrip()


def on_screen(broker, *arguments):
    code, shown = at_terminal(["sh", "-c", '"$@" >&2', "sh", *broker.command(*arguments)], b"")
    assert code == 0, shown
    return shown


def aws_client(service, url):
    return boto3.client(service, endpoint_url=url, region_name="us-east-1")


def manifest(kind, name, namespace="shop", **spec):
    metadata = {"name": name, "namespace": namespace}
    if kind != "Subscription":
        spec = {"brokerRef": {"name": "main"}, **spec}
    return json.dumps({"apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})


@contextlib.contextmanager
def serve(respond):
    """Yields the URL of a server. `respond` takes a request and its body, and returns a status, and text or JSON."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            status, body = respond(self, self.rfile.read(int(self.headers.get("Content-Length", 0))))
            self.send_response_only(status)
            self.end_headers()
            self.wfile.write((body if isinstance(body, str) else json.dumps(body)).encode())

        def do_GET(self):
            self.do_POST()

        def do_DELETE(self):
            self.do_POST()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


class Broker(broker_process.BrokerProcess):
    def __init__(self, *flags):
        super().__init__(Path(tempfile.mkdtemp(dir="."), "data"), *flags, capture_log=False)
        self.url, self.client_url = f"http://{self.address('admin')}", f"http://{self.address('client')}"
        self.launch()

    def launch(self):
        self.spawn(BROKER, CMQ_NAME="test-broker")

    def ready(self, *flags):
        return self.wait_ready(lambda: self.cmq("status", *flags, code=None).returncode == 0)

    def command(self, *arguments):
        return [CMQ, "--url", self.url, *arguments]

    def cmq(self, *arguments, stdin="", code=0):
        data = stdin if isinstance(stdin, bytes) else stdin.encode()
        result = subprocess.run(self.command(*arguments), input=data, capture_output=True, timeout=120, check=False)
        result.stdout, result.stderr = result.stdout.decode(), result.stderr.decode()
        assert code in (None, result.returncode), result.stdout + result.stderr
        return result

    def json(self, *arguments, **options):
        return [json.loads(line) for line in self.cmq(*arguments, "-o", "json", **options).stdout.splitlines()]

    def error(self, *arguments, **options):
        return self.cmq(*arguments, code=1, **options).stderr

    def declare(self, name, **spec):
        self.cmq("apply", "-f", "-", stdin=manifest("Queue", name, **spec))

    def declare_with_dead_letters(self, *names):
        """Declares queues whose messages move to `dead` after one receive."""
        policy = {"queueRef": {"name": "dead"}, "maxReceiveCount": 1}
        queues = [manifest("Queue", "dead"), *(manifest("Queue", name, deadLetter=policy) for name in names)]
        self.cmq("apply", "-f", "-", stdin="\n".join(queues))

    def fail_all(self, *queues):
        """Receives without deleting, until all messages are dead letters."""

        def is_emptied(queue):
            self.cmq("receive", queue, "--limit=16", "--visibility-timeout=0", code=None)
            return self.backlog(queue) == 0

        until(lambda: all(map(is_emptied, queues)))

    def backlog(self, queue):
        counts = self.json("queues", queue)[0]["counts"]
        return counts["ready"] + counts["inFlight"] + counts["delayed"]

    def bodies(self, queue):
        return [message["body"]["text"] for message in self.json("peek", queue, "--all", code=None)]
