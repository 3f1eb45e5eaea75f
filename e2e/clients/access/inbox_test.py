"""MinIO, Alertmanager and curl post to the inbox of three brokers, with the settings of docs/connect.md#webhooks."""

import contextlib
import json
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

from fixture import Site, refusal, until
from manual import block
from servers import start_alertmanager, start_minio

KEYS = """
- { id: AKIDhooks, secret: a-long-random-text, namespaces: [shop], inbox: true }
- { id: AKIDshop, secret: s, namespaces: [shop] }
- { id: AKIDbank, secret: s, namespaces: [bank], inbox: true }
"""
PASSWORD = "AKIDhooks:a-long-random-text"


class InboxTest(unittest.TestCase):
    def setUp(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        site = self.site = Site(directory, self.enterContext(contextlib.ExitStack()))
        site.write("keys.yaml", KEYS)
        site.start("--naming=per-namespace", "--push-loopback-only", "--access-keys", site.dir / "keys.yaml", count=3)
        self.sqs = site.client("sqs", {"AccessKeyId": "AKIDshop", "SecretAccessKey": "s"}, at=1)
        until("the queue can be read", lambda: not refusal(self.sqs.receive_message, QueueUrl="orders"))

    def settings(self, start):
        return block(start).replace("https://shared-cmq.platform.svc:9324", self.site.url())

    def receive(self):
        def poll():
            response = self.sqs.receive_message(QueueUrl="orders", WaitTimeSeconds=5, MessageAttributeNames=["All"])
            return response.get("Messages")

        [message] = until("a message arrives", poll, seconds=90)
        self.sqs.delete_message(QueueUrl="orders", ReceiptHandle=message["ReceiptHandle"])
        self.assertEqual(message["MessageAttributes"]["Content-Type"]["StringValue"], "application/json")
        return message

    def test_minio_delivers_bucket_events(self):
        settings = self.settings("MINIO_").replace("/data/events", str(self.site.dir / "events"))
        s3 = start_minio(self.site, **dict(line.split("=", 1) for line in settings.splitlines()))
        rule = {"QueueArn": "arn:minio:sqs::CMQ:webhook", "Events": ["s3:ObjectCreated:*"]}
        s3.put_bucket_notification_configuration(
            Bucket="uploads", NotificationConfiguration={"QueueConfigurations": [rule]}
        )
        s3.put_object(Bucket="uploads", Key="menu.txt", Body=b"espresso")
        [record] = json.loads(self.receive()["Body"])["Records"]
        self.assertEqual((record["eventName"], record["s3"]["object"]["key"]), ("s3:ObjectCreated:Put", "menu.txt"))

    def test_alertmanager_delivers_alerts(self):
        self.site.write("password", PASSWORD)
        api = start_alertmanager(self.site, self.settings("receivers:").replace("/etc/cmq", str(self.site.dir)))
        alerts = json.dumps([{"labels": {"alertname": "OutOfBeans"}}]).encode()
        request = urllib.request.Request(f"{api}/alerts", alerts, {"Content-Type": "application/json"})
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
        [alert] = json.loads(self.receive()["Body"])["alerts"]
        self.assertEqual((alert["status"], alert["labels"]), ("firing", {"alertname": "OutOfBeans"}))

    def test_curl_posts_only_with_a_key_for_the_inbox_of_the_team(self):
        def post(password, queue="orders"):
            command = self.settings("curl --cacert").replace(PASSWORD, password).replace("/orders", f"/{queue}")
            command += " --silent --noproxy '*' --write-out '\n%{http_code}'"
            return subprocess.check_output(command, shell=True, cwd=self.site.dir, text=True).rsplit("\n", 1)

        self.assertEqual(post("AKIDhooks:wrong")[1], "401")
        self.assertEqual(post("AKIDshop:s")[1], "401")
        self.assertEqual(post("AKIDbank:s", "shop__orders")[1], "404")
        response, status = post(PASSWORD)
        self.assertEqual(status, "200", response)
        message = self.receive()
        self.assertEqual(json.loads(response), {"messageId": message["MessageId"]})
        self.assertEqual(json.loads(message["Body"]), {"order": 42})
        self.assertEqual(message["MessageAttributes"]["X-Event"]["StringValue"], "paid")


if __name__ == "__main__":
    unittest.main()
