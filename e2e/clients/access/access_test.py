"""Tokens, temporary keys, revocation and the audit log of real brokers. `.ci/run access` runs it."""

import contextlib
import json
import os
import signal
import ssl
import subprocess
import tempfile
import time
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.auth import SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from fixture import GRANTS, PROGRAM, Broker, Issuer, Site, fake_clock, metric, refusal, until


def send(sqs):
    return refusal(sqs.send_message, QueueUrl="orders", MessageBody="planted-body")


class AccessTest(unittest.TestCase):
    def setUp(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.site = Site(directory, self.enterContext(contextlib.ExitStack()))

    def long_poll(self, sqs, broker):
        pool = self.enterContext(ThreadPoolExecutor())
        poll = pool.submit(refusal, sqs.receive_message, QueueUrl="orders", WaitTimeSeconds=20)
        until("the poll waits", lambda: metric(broker, "cmq_waiting_receives") == 1)
        return poll

    def test_a_temporary_key_is_its_service_account(self):
        site = self.site
        site.start()
        key = site.key("shop/web")
        arn = site.client("sts", key).get_caller_identity()["Arn"]
        self.assertEqual(arn, "arn:aws:sts::000000000000:assumed-role/shop/web")
        self.assertEqual(site.client("sns", key).list_topics()["Topics"], [])

        request = AWSRequest("GET", f"{site.url()}/?Action=SendMessage&QueueUrl=orders&MessageBody=presigned")
        credentials = Credentials(key["AccessKeyId"], key["SecretAccessKey"], key["SessionToken"])
        SigV4QueryAuth(credentials, "sqs", "us-east-1").add_auth(request)
        urllib.request.urlopen(request.url, context=ssl.create_default_context(cafile=site.dir / "ca.crt")).close()
        worker = site.client("sqs", site.key("billing/worker"))
        [message] = worker.receive_message(QueueUrl="orders", AttributeNames=["All"])["Messages"]
        self.assertEqual(message["Attributes"]["SenderId"], "shop/web")

        for asked, given in (900, 900), (43200, 3600):
            before = int(time.time())
            end = site.exchange(site.issuer.token("shop/web"), DurationSeconds=asked, PolicyArns=[])["Expiration"]
            self.assertTrue(before <= end.timestamp() - given <= time.time())

    def test_refusals(self):
        site = self.site
        site.start()
        valid, key = site.issuer.token("shop/web"), site.key("shop/web")
        for token, parameters, expected in [
            ("not a token", {}, "400 InvalidIdentityToken.*projected"),
            (site.issuer.token("shop/web", aud=["<other>"]), {}, '400 InvalidIdentityToken.*<other>.*to "cmq"'),
            (Issuer("first").token("shop/web"), {}, "400 InvalidIdentityToken.*signature"),
            (Issuer("second").token("shop/web"), {}, "400 IDPCommunicationError"),
            (site.issuer.token("shop/web", iat=1, exp=2), {}, "400 ExpiredTokenException"),
            (valid, {"Policy": "{}"}, "400 ValidationError"),
            (valid, {"PolicyArns": [{"arn": "a"}]}, "400 ValidationError"),
            (valid, {"DurationSeconds": 899}, "400 ValidationError"),
        ]:
            self.assertRegex(refusal(site.exchange, token, **parameters), expected)
        for wrong, expected in [
            (None, "403 InvalidClientTokenId"),
            (key | {"SecretAccessKey": "other"}, "403 SignatureDoesNotMatch"),
            (key | {"SessionToken": None}, "400 IncompleteSignature"),
            (key | {"SessionToken": key["SessionToken"].replace("shop", "billing")}, "403 ExpiredToken"),
            (site.key("shop/other"), "400 .*NonExistentQueue"),
            (site.key("billing/worker"), "403 AccessDenied.*spec.grants of Queue shop/orders"),
        ]:
            self.assertRegex(send(site.client("sqs", wrong)), expected)

    def test_exchanges_beyond_200_a_second_are_throttled(self):
        site = self.site
        token = site.issuer.token("shop/web")
        # The broker's clock stands still, so that all exchanges fall into one second on any machine.
        site.start(**fake_clock(time.strftime("%Y-%m-%d %H:%M:%S")))
        assume = site.client("sts").assume_role_with_web_identity
        *admitted, last = (refusal(assume, WebIdentityToken=token) for _ in range(201))
        self.assertEqual(set(admitted), {""})
        self.assertRegex(last, "400 Throttling.*reuse SDK clients")

    def test_unsafe_settings_stop_the_start(self):
        directory = self.site.dir
        for flags, expected in [
            (["--identity", directory, "--client-addr=0.0.0.0:0"], "add --client-tls"),
            (["--identity", directory / "missing"], "issuer.yaml"),
            (["--identity", directory, "--deny", os.devnull], "is empty"),
            (["--deny", directory / "deny.yaml"], "add --identity"),
        ]:
            command = [PROGRAM, "--data-dir", directory / "data", *flags]
            result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(result.returncode, 1)
            self.assertIn(expected, result.stderr)

    def test_an_open_broker_says_that_it_enforces_nothing(self):
        queue = {"apiVersion": "cmq.dev/v1alpha1", "kind": "Queue", "metadata": {"name": "orders"}}
        self.site.write("queues.yaml", json.dumps(queue | {"spec": {"grants": GRANTS}}))
        with Broker(self.site.dir / "open", "--manifests", self.site.dir / "queues.yaml") as broker:
            broker.start(PROGRAM)
            broker.send("orders", ["unsigned"])
            self.assertIn("grants are not enforced", broker.log())
            self.assertEqual(broker.request("client", "POST", "/", "Action=AssumeRoleWithWebIdentity")[0], 403)
            self.assertTrue(broker.admin("GET", "/can-i?identity=a/b&right=send&queue=orders")["allowed"])

    def test_can_i_explains_grants_and_denials(self):
        self.site.write("deny.yaml", "[billing/old]")
        broker = self.site.start()
        for identity, right, allowed, reason in [
            ("shop/web", "send", True, "grants send"),
            ("shop/web", "receive", False, "add {serviceAccount: web, namespace: shop, rights: [receive]}"),
            ("billing/older", "view", True, "grants view"),
            ("billing/old", "view", False, "is denied"),
        ]:
            decision = broker.admin("GET", f"/can-i?identity={identity}&right={right}&queue=orders")
            self.assertEqual(decision["allowed"], allowed)
            self.assertIn(reason, decision["reason"])
        broker.admin("GET", "/can-i?identity=shop/web&right=send&topic=orders", status=404)
        for query in "identity=web&right=send&queue=q", "identity=a/b&right=read&queue=q", "identity=a/b&right=send":
            broker.admin("GET", f"/can-i?{query}", status=400)
        self.assertEqual(broker.admin("GET", "/access")["deny"], ["billing/old"])
        self.assertEqual(
            broker.admin("GET", "/queues/orders")["grants"], [GRANTS[1], GRANTS[0] | {"namespace": "shop"}]
        )

    def test_apply_shows_and_sets_grants(self):
        broker = self.site.start()
        for kind in "Queue", "Topic":
            for grants in GRANTS, GRANTS[:1]:
                spec = {"brokerRef": {"name": "main"}, "grants": grants}
                manifest = {"apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": {"name": "news"}, "spec": spec}
                plan = broker.admin("POST", "/apply", {"files": [{"name": "news.json", "text": json.dumps(manifest)}]})
            change = {"field": "grants", "from": "billing/* receive,manage; default/web send", "to": "default/web send"}
            self.assertEqual(plan["objects"][0]["changes"], [change])
            self.assertEqual(
                broker.admin("GET", f"/{kind.lower()}s/news")["grants"], [GRANTS[0] | {"namespace": "default"}]
            )

    def test_changed_files_revoke_and_invalid_ones_change_nothing(self):
        site = self.site
        site.write("keys.yaml", "[{id: a, secret: s}]")
        broker = site.start("--access-keys", site.dir / "keys.yaml")
        web, worker = (site.client("sqs", site.key(identity)) for identity in ("shop/web", "billing/worker"))
        poll = self.long_poll(worker, broker)
        site.write("deny.yaml", "[billing/*]")
        self.assertIn("is denied", poll.result(15))

        site.write("deny.yaml", "")
        site.write("issuer.yaml", "{")
        site.write("keys.yaml", "[{id: a, secret: s}, {id: b, secret: s}]")
        expected = {"cmq_deny_list_refused": 1, "cmq_issuer_keys_refused": 1, "cmq_access_keys": 2}
        until("the files are read", lambda: {name: metric(broker, name) for name in expected} == expected)
        self.assertIn("403 AccessDenied", refusal(worker.list_queues))
        self.assertIn("403 AccessDenied", refusal(site.key, "billing/other"))
        self.assertEqual(send(web), "")

        site.issuer = Issuer("second")
        site.trust(site.issuer)
        until("the key ends with its issuer's key", lambda: "ExpiredToken" in send(web))
        for key in site.key("shop/web"), {"AccessKeyId": "b", "SecretAccessKey": "s"}:
            self.assertEqual(send(site.client("sqs", key)), "")

    def test_three_brokers_share_keys_and_grants(self):
        site = self.site
        site.start(count=3)
        key, last = site.key("shop/web"), site.brokers[2]
        poll = self.long_poll(site.client("sqs", site.key("billing/worker"), at=2), last)
        site.grant(GRANTS[:1])
        self.assertIn("NonExistentQueue", poll.result(15))

        for broker in site.brokers:
            broker.kill()
            broker.spawn(PROGRAM)
        until("the brokers are back", lambda: all(broker.is_ready() for broker in site.brokers))
        clients = [site.client("sqs", key, at) for at in range(3)]
        until("the key works everywhere", lambda: not any(map(send, clients)))

        last.process.send_signal(signal.SIGSTOP)
        site.grant([])
        last.process.send_signal(signal.SIGCONT)
        until("the absent broker refuses too", lambda: all("NonExistentQueue" in send(sqs) for sqs in clients))

    def test_three_brokers_follow_a_rotation_of_the_issuer_key(self):
        site = self.site
        site.start(count=3)
        old_token, successor = site.issuer.token("shop/web"), Issuer("second")
        new_token = successor.token("shop/web")
        issuers = [site.client("sts", at=at).assume_role_with_web_identity for at in range(3)]

        def clients(token):
            key = site.exchange(token)
            return [site.client("sqs", key, at) for at in range(3)]

        def exchanges(token, senders):
            """The outcomes of an exchange at each broker. The senders must be served meanwhile."""
            self.assertEqual(set(map(send, senders)), {""})
            return {refusal(assume, WebIdentityToken=token).split(":")[0] for assume in issuers}

        old, unknown = clients(old_token), {"400 IDPCommunicationError"}
        self.assertEqual(exchanges(new_token, old), unknown)
        site.trust(site.issuer, successor)
        until("the new key is trusted", lambda: exchanges(new_token, old) == {""})
        new = clients(new_token)
        self.assertEqual(exchanges(old_token, old + new), {""})
        site.trust(successor)
        until("the old key is dropped", lambda: exchanges(old_token, new) == unknown)
        self.assertEqual(exchanges(new_token, new), {""})
        for sqs in old:
            self.assertIn("403 ExpiredToken", send(sqs))

    def test_the_audit_log_says_who_did_what_and_nothing_secret(self):
        site = self.site
        broker = site.start("--audit=Changes", stdout=subprocess.PIPE)
        token = site.issuer.token("billing/worker")
        key = site.exchange(token)
        web, worker = site.client("sqs", site.key("shop/web")), site.client("sqs", key)
        swapped = site.client("sqs", key | {"AccessKeyId": key["SecretAccessKey"]})
        for sqs in web, worker, swapped:
            send(sqs)
        handle = worker.receive_message(QueueUrl="orders")["Messages"][0]["ReceiptHandle"]
        broker.admin("GET", "/queues")
        broker.messages("orders", "contains=planted-body")
        request_id = worker.purge_queue(QueueUrl="orders")["ResponseMetadata"]["RequestId"]
        calls = "GET /metrics", "GET /api/v1/access", "POST /api/v1/backup"
        pages = [broker.request("admin", *call.split()) for call in calls]
        self.assertEqual({status for status, _ in pages}, {200})
        broker.stop()
        audit = broker.process.communicate()[0].decode()

        lines = [json.loads(line) for line in audit.splitlines()]
        self.assertCountEqual(
            [(line["action"], line.get("identity"), line["result"], *line.get("objects", [])) for line in lines],
            [
                ("declareQueues", "anonymous", "OK", "queue/orders"),
                ("SetGrants", None, "OK", "queue/orders"),
                ("AssumeRoleWithWebIdentity", "billing/worker", "OK"),
                ("AssumeRoleWithWebIdentity", "shop/web", "OK"),
                ("SendMessage", "billing/worker", "AccessDenied", "queue/orders"),
                ("SendMessage", None, "InvalidClientTokenId"),
                ("listMessages", "anonymous", "OK", "queue/orders"),
                ("PurgeQueue", "billing/worker", "OK", "queue/orders"),
                ("backUp", "anonymous", "OK"),
            ],
        )
        [purge] = (line for line in lines if line.get("requestId") == request_id)
        self.assertEqual(
            (purge["keyId"], purge["pod"], purge["address"]), (key["AccessKeyId"], "worker-0", "127.0.0.1")
        )
        logs = audit + broker.log()
        self.assertNotIn("planted-body", logs)
        signing_key = (site.dir / "signing.key").read_text()
        for secret in token[-40:], key["SecretAccessKey"], key["SessionToken"], signing_key, handle:
            self.assertNotIn(secret, logs + str(pages))

    def test_a_blocked_audit_pipe_stops_no_call_and_no_shutdown(self):
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        os.set_blocking(writer, False)
        with contextlib.suppress(BlockingIOError):
            while os.write(writer, bytes(4096)):
                pass
        os.set_blocking(writer, True)
        broker = self.site.start("--audit=all", stdout=writer)
        os.close(writer)
        web = self.site.client("sqs", self.site.key("shop/web"))
        self.assertEqual({send(web) for _ in range(20)}, {""})
        broker.stop()


if __name__ == "__main__":
    unittest.main()
