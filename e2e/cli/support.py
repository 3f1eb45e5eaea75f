"""Runs `cmq` against a broker process."""

import contextlib
import json
import os
import pty
import socket
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import boto3

ROOT = Path(__file__).resolve().parents[2]
BROKER = ROOT / os.environ.get("BROKER_PROGRAM", "target/debug/cmq-broker")
CMQ = ROOT / os.environ.get("CLI_PROGRAM", "target/debug/cmq")
NEGATIVE = 3


def free_address():
    """The port stays in TIME_WAIT, so that the kernel gives it to nobody else before the broker binds it."""
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()):
        listener.accept()[0].close()
        return f"127.0.0.1:{listener.getsockname()[1]}"


def until(condition):
    deadline = time.monotonic() + 90
    while not (result := condition()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.1)
    return result


def at_terminal(command, answer, **variables):
    """The exit code of a command, and what it showed."""
    environment = {**os.environ, "TERM": "dumb", **variables}
    keyboard, terminal = pty.openpty()
    with open(keyboard, "r+b", buffering=0) as user, open(terminal, "wb", buffering=0) as screen:
        user.write(answer)
        code = subprocess.call(command, stdin=screen, stderr=screen, env=environment, timeout=120)
        screen.write(b"\nEND\n")
        return code, b"".join(iter(user.readline, b"END\r\n")).decode().rstrip()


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

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


class Broker:
    def __init__(self, *flags):
        admin, client = free_address(), free_address()
        self.url, self.client_url = f"http://{admin}", f"http://{client}"
        self.environment = {**os.environ, "CMQ_DATA_DIR": f"data-{admin}", "CMQ_NAME": "test-broker"}
        self.arguments = [BROKER, "--push-loopback-only", "--admin-addr", admin, "--client-addr", client, *flags]
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.arguments, env=self.environment)

    def ready(self, *flags):
        until(lambda: self.process.poll() is not None or self.cmq("status", *flags, code=None).returncode == 0)
        assert self.process.poll() is None
        return self

    def close(self):
        self.process.kill()
        self.process.wait()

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
