"""A broker process and a client of it, with nothing but the standard library."""

import http.client
import json
import sys
import urllib.parse
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from broker_process import BrokerProcess, until

__all__ = ["Broker", "until"]


class Broker(BrokerProcess):
    def __init__(self, program, data_dir, environment=None):
        super().__init__(data_dir)
        self.spawn(program, **(environment or {}))

    def wait_ready(self):
        """Reads the log, so that no probe counts against the connection limits under test."""
        return super().wait_ready(lambda: "cmq-broker serves" in self.log())

    def client(self):
        return Client(self.address("client"))


class Client:
    """One connection. Calls return the answer as a dictionary."""

    def __init__(self, address):
        self.connection = http.client.HTTPConnection(address, timeout=60)

    def call(self, action, **parameters):
        form = urllib.parse.urlencode({"Action": action, **parameters})
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        self.connection.request("POST", "/v2/index.php", form, headers)
        return json.loads(self.connection.getresponse().read())

    def must(self, action, **parameters):
        answer = self.call(action, **parameters)
        assert answer["code"] == 0, f"{action}: {answer}"
        return answer
