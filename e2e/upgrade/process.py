"""Clients for the APIs that the last release and this one have."""

import json
import re
import sys
import urllib.parse
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from broker_process import BrokerProcess, until

__all__ = ["Broker", "newest_engine_version", "until"]


def newest_engine_version() -> int:
    """That of this checkout."""
    source = (Path(__file__).parents[2] / "broker/engine/src/version.rs").read_text()
    (newest,) = re.findall(r"const ENGINE_VERSIONS: .*\.\.=(\d+);", source)
    return int(newest)


class Broker(BrokerProcess):
    def engine_version(self) -> int:
        return int(self.admin("GET", "/broker")["engine"]["version"])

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
