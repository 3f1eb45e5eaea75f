"""Real brokers, a real browser and small web servers, all on loopback."""

import json
import os
import shutil
import sys
import tempfile
import threading
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

from playwright.sync_api import expect, sync_playwright

sys.path.append(str(Path(__file__).resolve().parents[1]))
from broker_process import BrokerProcess, free_address, until

ROOT = Path(__file__).resolve().parents[2]
PROGRAM = ROOT / os.environ.get("BROKER_PROGRAM", "target/debug/cmq-broker")
OUTPUT = ROOT / "target/console"
PATIENCE_S = 30
BATCH = 16


def wait_until(condition):
    def holds():
        with suppress(OSError):
            return condition()

    until("the condition holds", holds, pause_s=0.05)


def http(method, url, body=None, headers=None):
    """Returns the response, whatever its status."""
    try:
        request = Request(url, body, headers or {}, method=method)
        return build_opener(ProxyHandler({})).open(request, timeout=4 * PATIENCE_S)
    except HTTPError as response:
        return response


def resource(kind, name, namespace="shop", **spec):
    if kind != "Subscription":
        spec["brokerRef"] = {"name": "main"}
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}


def dead_letter_policy(queue, receives=1):
    return {"queueRef": {"name": queue}, "maxReceiveCount": receives}


class Broker(BrokerProcess):
    def __init__(self, data_dir):
        super().__init__(data_dir, capture_log=False)
        self.url = self.console_url = f"http://{self.address('admin')}/"
        self._options = {"name": "shop/main"}

    def launch(self, **flags):
        """Adds these flags to those of earlier launches."""
        self._options |= flags
        if "console_addr" in flags:
            self.console_url = f"http://{flags['console_addr']}/"
        self.flags = [
            f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}")
            for name, value in self._options.items()
        ]
        self.spawn(PROGRAM, CMQ_LOG="error")

    def restart(self, **flags):
        self.kill()
        self.launch(**flags)
        self.wait_ready()

    def call(self, method, path, **body):
        return self.admin(method, f"/{path}", body)

    def apply(self, *resources):
        self.apply_yaml("\n---\n".join(map(json.dumps, resources)))

    def apply_yaml(self, text):
        result = self.call("POST", "apply", files=[{"name": "test.yaml", "text": text}])
        assert result["applied"] and not any(item["problem"] for item in result["objects"]), result

    def send(self, queue, *bodies, **options):
        messages = [{"body": {"text": body}, **options} for body in bodies]
        for start in range(0, len(messages), BATCH):
            response = self.call("POST", f"queues/{queue}/messages", messages=messages[start : start + BATCH])
            assert all("sent" in result for result in response["results"]), response

    def receive(self, queue, **options):
        return self.call("POST", f"queues/{queue}/receive", **options)["messages"]

    def consume(self, queue, **options):
        if handles := [message["receiptHandle"] for message in self.receive(queue, **options)]:
            self.call("POST", f"queues/{queue}/acknowledge", receiptHandles=handles)

    def messages(self, queue):
        """The first 100."""
        return self.call("GET", f"queues/{queue}/messages?body=full&limit=100")["messages"]

    def bodies(self, queue):
        return sorted(message["body"]["text"] for message in self.messages(queue))

    def fail_all(self, queue):
        """Receives without deleting, until all messages are dead letters."""
        wait_until(lambda: not self.receive(queue, max=BATCH, visibilitySeconds=0) and not self.messages(queue))


@contextmanager
def brokers(count, **flags):
    """Starts a cluster, or one broker alone. A flag whose value is a list gets a file with that list."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        for name, value in flags.items():
            if isinstance(value, list):
                flags[name] = directory / name
                flags[name].write_text(json.dumps(value))
        members = [stack.enter_context(Broker(directory / str(index))) for index in range(count)]
        if count > 1:
            flags |= {"shards": 3, "peers": ",".join(member.address("peer") for member in members)}
        for member in members:
            member.launch(**flags, **({"console_addr": free_address()} if "console_key" in flags else {}))
        wait_until(lambda: all(member.is_ready() for member in members))
        yield members


@contextmanager
def chromium():
    program = shutil.which(os.environ.get("CHROMIUM", "chromium"))
    assert program, "install chromium, or set CHROMIUM to its path"
    # Playwright itself turns off updates, sync and background requests. Without name lookups, nothing else goes out.
    flags = ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    expect.set_options(timeout=PATIENCE_S * 1000)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, args=flags)
        yield browser
        browser.close()


@contextmanager
def web_server(respond):
    """Yields the URL of a server. `respond(request, body)` returns status, headers and body."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            status, headers, body = respond(self, self.rfile.read(int(self.headers.get("Content-Length", 0))))
            self.send_response_only(status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()
