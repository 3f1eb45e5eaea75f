"""Real brokers, and moto as a foreign SQS and SNS server, all on loopback."""

import contextlib
import json
import os
import threading
from pathlib import Path

import pytest
from api_server import ADMIN_PORT, CONSOLE_KEY, CONSOLE_PORT, ApiServer
from kube import Cluster
from support import Broker, aws_client, free_address, until
from workers import Worker


@pytest.fixture(autouse=True)
def environment(monkeypatch, tmp_path):
    """Hides the developer's own credentials and clusters."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "CMQ_", "KUBE")) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIDtest")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "not#a;secret")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "us-east-1")
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    for service in ("STS", "SSO", "SSO_OIDC"):
        monkeypatch.setenv(f"AWS_ENDPOINT_URL_{service}", f"http://{free_address()}")
    monkeypatch.setenv("CMQ_PUSH_LOOPBACK_ONLY", "true")
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def start():
    """Starts a broker with flags; all end with the test."""
    with contextlib.ExitStack() as brokers:
        yield lambda *flags: brokers.enter_context(Broker(*flags))


@pytest.fixture
def broker(start):
    return start().ready()


@pytest.fixture
def work():
    """Starts `cmq work` on a queue; all end with the test."""
    with contextlib.ExitStack() as workers:
        yield lambda queue, *arguments, **variables: workers.enter_context(
            Worker(*arguments, **{"QUEUE_URL": queue.url, **variables})
        )


@pytest.fixture
def cluster_of(start):
    """Starts a broker for each list of flags in `members`. Returns the cluster, which calls the first, and all."""
    with ApiServer(0) as api:
        threading.Thread(target=api.serve_forever, daemon=True).start()
        api.may_forward = {"prod/cmq-console", "staging/cmq-console"}
        files = {"issuer.yaml": api.issuer(), "signing.key": "k" * 32, "tokens.yaml": "selfService: true"}
        files["access.yaml"] = "- {id: AKIDtest, secret: 'not#a;secret'}"
        for name, text in {**files, "key": CONSOLE_KEY}.items():
            Path(name).write_text(text)

        def cluster_of(*flags, members=((),)):
            consoles = [free_address() for _ in members]
            flags = ["--identity=.", "--access-keys=access.yaml", "--console-key=key", *flags]
            brokers = [start(*flags, *own, f"--console-addr={at}") for own, at in zip(members, consoles, strict=True)]
            api.ports[CONSOLE_PORT] = int(consoles[0].split(":")[1])
            api.ports[ADMIN_PORT] = int(brokers[0].url.split(":")[2])
            return Cluster(api, brokers[0].ready()), brokers

        yield cluster_of
        api.shutdown()


@pytest.fixture
def cluster(cluster_of, naming):
    return cluster_of(f"--naming={naming}")[0]


class Moto:
    """Serves one request at a time, because moto is not thread-safe. A test can step in before and after each."""

    def __init__(self):
        from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
        from werkzeug.serving import make_server

        self.application = DomainDispatcherApplication(create_backend_app)
        self.intercept = lambda moment: False
        self.server = make_server("127.0.0.1", 0, self.serve)
        self.url = f"http://127.0.0.1:{self.server.port}"
        self.sqs, self.sns = aws_client("sqs", self.url), aws_client("sns", self.url)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def await_redelivery(self, name):
        """Unlike SQS, moto redelivers the last message of an expired FIFO batch first, unless it forgets the batch."""
        from moto.sqs.models import sqs_backends

        in_flight = sqs_backends["123456789012"]["us-east-1"].queues[name].pending_messages
        until(lambda: all(message.visible for message in in_flight))
        in_flight.clear()

    def serve(self, environ, start_response):
        action = environ.get("HTTP_X_AMZ_TARGET", "").removeprefix("AmazonSQS.")
        if planted := self.intercept(f"before {action}"):
            status, body = (503, {}) if planted is True else planted
            start_response(f"{status} Planted", [])
            return [json.dumps(body).encode()]
        response = self.application(environ, start_response)
        self.intercept(f"after {action}")
        return response


@pytest.fixture
def moto():
    from moto.core.base_backend import BackendDict

    source = Moto()
    yield source
    source.server.shutdown()
    BackendDict.reset()
