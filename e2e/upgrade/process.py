"""A broker process of any release on loopback, with clients for its APIs."""

import contextlib
import http.client
import json
import os
import re
import socket
import subprocess
import sys
import time
import urllib.parse
from pathlib import Path


def newest_engine_version() -> int:
    """That of this checkout."""
    source = (Path(__file__).parents[2] / "broker/engine/src/version.rs").read_text()
    (newest,) = re.findall(r"const ENGINE_VERSIONS: .*\.\.=(\d+);", source)
    return int(newest)


def until(what, condition, seconds=90):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(0.1)
    return result


class Broker:
    """Keeps its directory and ports over restarts. Leaving the `with` block kills it."""

    def __init__(self, data_dir, *flags):
        self.data_dir, self.flags, self.process = data_dir, list(flags), None
        self.log = data_dir.with_suffix(".log")
        # Bound sockets that never listen keep other programs off the ports while the broker restarts.
        self.reserved = {name: socket.socket() for name in ("client", "peer", "admin")}
        for reserved in self.reserved.values():
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        self.kill()
        for reserved in self.reserved.values():
            reserved.close()
        if error and self.log.exists():
            print(f"The end of {self.log.name}:", *self.log.read_text().splitlines()[-15:], sep="\n", file=sys.stderr)

    def address(self, port):
        return "{}:{}".format(*self.reserved[port].getsockname())

    def spawn(self, program, stdout=None, **environment):
        addresses = [f"--{port}-addr={self.address(port)}" for port in self.reserved]
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("CMQ_")}
        # As a flag, releases without topics would refuse it.
        inherited["CMQ_PUSH_LOOPBACK_ONLY"] = "true"
        with self.log.open("a") as log:
            command = [program, "--data-dir", self.data_dir, *addresses, *self.flags]
            self.process = subprocess.Popen(command, stdout=stdout, stderr=log, env=inherited | environment)

    def start(self, program, **environment):
        self.spawn(program, **environment)
        until(f"{program} is ready", self.is_ready)

    def is_ready(self):
        assert self.process.poll() is None, f"the broker ended with {self.process.returncode}"
        with contextlib.suppress(ConnectionError):
            return self.request("admin", "GET", "/readyz")[0] == 200
        return False

    def stop(self):
        self.process.terminate()
        assert self.process.wait(60) == 0

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def request(self, port, method, path, body=None, headers=None):
        with contextlib.closing(http.client.HTTPConnection(self.address(port), timeout=60)) as connection:
            connection.request(method, path, body, headers or {"X-Requested-By": "test"})
            response = connection.getresponse()
            return response.status, response.read()

    def admin(self, method, path, body=None, status=200):
        found, response = self.request("admin", method, f"/api/v1{path}", body and json.dumps(body))
        assert found == status, f"{method} {path}: {found} {response}"
        return json.loads(response)

    def cmq(self, action, codes=(0,), **parameters):
        form = urllib.parse.urlencode({"Action": action, **parameters})
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        response = json.loads(self.request("client", "POST", "/v2/index.php", form, headers)[1])
        assert response["code"] in codes, f"{action}: {response}"
        return response

    def sqs(self, action, queue=None, **parameters):
        if queue:
            parameters["QueueUrl"] = self.sqs("GetQueueUrl", QueueName=queue)["QueueUrl"]
        headers = {"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": f"AmazonSQS.{action}"}
        status, response = self.request("client", "POST", "/", json.dumps(parameters), headers)
        assert status == 200, f"{action}: {response}"
        return json.loads(response or "{}")

    def send(self, queue, bodies, **parameters):
        for first in range(0, len(bodies), 16):
            batch = {f"msgBody.{at}": body for at, body in enumerate(bodies[first : first + 16])}
            self.cmq("BatchSendMessage", queueName=queue, **batch, **parameters)

    def receive(self, queue, count=1):
        response = self.cmq("BatchReceiveMessage", (0, 7000), queueName=queue, numOfMsg=count, pollingWaitSeconds=0)
        return response.get("msgInfoList", [])

    def drain(self, queue):
        """Receives and deletes all ready messages, and returns their bodies."""
        bodies = []
        while messages := self.receive(queue, 16):
            handles = {f"receiptHandle.{at}": message["receiptHandle"] for at, message in enumerate(messages)}
            self.cmq("BatchDeleteMessage", queueName=queue, **handles)
            bodies += [message["msgBody"] for message in messages]
        return bodies

    def messages(self, queue, query="state=any"):
        """Lists messages without receiving them."""
        messages, cursor = [], ""
        while True:
            page = self.admin("GET", f"/queues/{queue}/messages?limit=100&body=full&{query}{cursor}")
            messages += page["messages"]
            if not page["cursor"]:
                return messages
            cursor = f"&cursor={page['cursor']}"
