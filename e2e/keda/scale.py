"""scale.py KUSTOMIZATION: KEDA, installed from that folder, scales examples/lambda.yaml and examples/keda.yaml.

Runs in the network of the cluster of KUBECONFIG, which has the chart. A body says for how many seconds its job works.
"""

import base64
import json
import subprocess
import sys
import tempfile
import time
import urllib.request
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config
from install import TOKENS_HOST, install_example, install_function, install_keda, install_scaler_account, kubectl

# Two periods of the HorizontalPodAutoscaler, and some slack.
STEADY_SECONDS = 35
ENDLESS = "3600"


class Queue:
    def __init__(self, sqs: Any, name: str) -> None:
        self._sqs, self._name = sqs, name
        self.url = sqs.get_queue_url(QueueName=name)["QueueUrl"]

    def send(self, count: int, body: str, group: str = "") -> None:
        for _ in range(count):
            fifo = {"MessageGroupId": group, "MessageDeduplicationId": uuid.uuid4().hex} if group else {}
            self._sqs.send_message(QueueUrl=self.url, MessageBody=body, **fifo)

    def fail_first(self) -> None:
        assert self._sqs.receive_message(QueueUrl=self.url, VisibilityTimeout=1, WaitTimeSeconds=20)["Messages"]

    def purge(self) -> None:
        self._sqs.purge_queue(QueueUrl=self.url)

    def ready_and_in_flight(self) -> list[int]:
        attributes = self._sqs.get_queue_attributes(QueueUrl=self.url, AttributeNames=["All"])["Attributes"]
        return [int(attributes[f"ApproximateNumberOfMessages{state}"]) for state in ("", "NotVisible")]

    def patch(self, **spec: object) -> None:
        resource, patch = f"queue/{self._name}", json.dumps({"spec": spec})
        generation = kubectl("patch", resource, "--type=merge", "-p", patch, "-o", "jsonpath={.metadata.generation}")
        until(generation, lambda: field(resource, ".status.observedGeneration"))


def bound(queue: str, entry: str) -> str:
    """An entry of the Queue's binding."""
    secret = json.loads(kubectl("get", f"secret/{queue}-cmq-queue", "--output=json"))
    return base64.b64decode(secret["data"][entry]).decode()


def client(service: str, queue: str, *key: str, ca: Path | None = None) -> Any:
    session = boto3.Session(*key, region_name="us-east-1")
    endpoint = bound(queue, "AWS_ENDPOINT_URL_SQS")
    return session.client(service, endpoint_url=endpoint, verify=ca and str(ca), config=Config(proxies={}))


def with_key(queue: str) -> Queue:
    return Queue(client("sqs", queue, bound(queue, "username"), bound(queue, "password")), queue)


def with_token(queue: str, ca: Path) -> Queue:
    ca.write_text(bound(queue, "ca.crt"))
    key = client("sts", queue, "unused", "unused", ca=ca).assume_role_with_web_identity(
        RoleArn="arn:aws:iam::000000000000:role/cmq",
        RoleSessionName="test",
        WebIdentityToken=kubectl("create", "token", "default", f"--audience={TOKENS_HOST}"),
    )["Credentials"]
    return Queue(client("sqs", queue, key["AccessKeyId"], key["SecretAccessKey"], key["SessionToken"], ca=ca), queue)


def field(resource: str, path: str) -> str:
    return kubectl("get", resource, f"--output=jsonpath={{{path}}}")


def until(expected: object, read: Callable[[], object]) -> None:
    deadline = time.monotonic() + 240
    while (found := read()) != expected:
        assert time.monotonic() < deadline, f"expected {expected}, found {found}"
        time.sleep(2)


def replicas(app: str = "worker") -> int:
    return int(field(f"deployment/{app}", ".spec.replicas"))


def pods(app: str = "worker") -> list[str]:
    return kubectl("get", "pods", f"--selector=app={app}", "--output=name").split()


def reaches(workers: int, app: str = "worker") -> None:
    until((workers, workers), lambda: (replicas(app), len(pods(app))))


def stays_at(workers: int, claim: str, ready: str = "True") -> None:
    """Checks KEDA's condition too, because a trigger that fails also changes nothing."""
    until(ready, lambda: field("scaledobject/worker", '.status.conditions[?(@.type=="Ready")].status'))
    before, deadline = pods(), time.monotonic() + STEADY_SECONDS
    while time.monotonic() < deadline:
        assert (found := replicas()) == workers, f"{claim}: {found} workers instead of {workers}"
        time.sleep(2)
    assert pods() == before, f"{claim}: pods were replaced"
    print(f"ok: {claim}", flush=True)


def set_trigger(name: str, value: str) -> None:
    patch = [{"op": "replace", "path": f"/spec/triggers/0/metadata/{name}", "value": value}]
    kubectl("patch", "scaledobject/worker", "--type=json", "--patch", json.dumps(patch))


def scales_by_age(queue: Queue) -> None:
    queue.send(3, ENDLESS)
    until([0, 3], queue.ready_and_in_flight)
    stays_at(3, "three old messages get three workers, and keep them while in flight")
    queue.purge()
    reaches(0)


def scales_by_backlog_unless_paused(queue: Queue) -> None:
    set_trigger("queryParameters", "messagesPerWorker=20")
    queue.patch(paused=True)
    queue.send(70, ENDLESS)
    stays_at(0, "a paused queue gets no worker")
    queue.patch(paused=False)
    until([66, 4], queue.ready_and_in_flight)
    stays_at(4, "70 messages get four workers")
    queue.purge()
    reaches(0)


def returns_to_zero(queue: Queue) -> None:
    queue.send(10, "0.1")
    until([0, 0], queue.ready_and_in_flight)
    reaches(0)
    print("ok: a worker starts, finishes all jobs, and is stopped", flush=True)


def counts_groups(queue: Queue) -> None:
    queue.send(50, ENDLESS, "failing")
    queue.fail_first()
    # No SQS call tells a lease of one second from the backoff that follows it.
    time.sleep(10)
    kubectl("set", "env", "deployment/worker", f"QUEUE_URL={queue.url}")
    set_trigger("queryParameters", "messagesPerWorker=1,targetAgeSeconds=1")
    set_trigger("query", "jobs.fifo")
    stays_at(0, "a FIFO group that waits for its retry gets no worker")
    for group in "ab":
        queue.send(10, ENDLESS, group)
    until([67, 3], queue.ready_and_in_flight)
    stays_at(2, "two FIFO groups get two workers")


def needs_the_scaler_token() -> None:
    """The key's own secret is no bearer token."""
    patch = [{"op": "replace", "path": "/spec/secretTargetRef/0/key", "value": "password"}]
    kubectl("patch", "triggerauthentication/jobs", "--type=json", "--patch", json.dumps(patch))
    # KEDA reads the token again only for a changed trigger.
    set_trigger("queryParameters", "messagesPerWorker=2")
    stays_at(2, "with another token, KEDA reports an error and stops no worker", ready="False")


def scales_with_a_service_account(queue: Queue) -> None:
    install_scaler_account()
    queue.send(50, ENDLESS)
    query = {"serverAddress": f"https://{TOKENS_HOST}:9324/scaler", "query": "reports"}
    metadata = query | {"threshold": "1", "authModes": "bearer"}
    trigger = {"type": "prometheus", "authenticationRef": {"name": "tokens"}, "metadata": metadata}
    kubectl("patch", "scaledobject/worker", "--type=merge", "--patch", json.dumps({"spec": {"triggers": [trigger]}}))
    reaches(3)
    queue.patch(grants=[{"serviceAccount": "default", "rights": ["send"]}])
    stays_at(3, "a ServiceAccount's token scales too, until its grant is removed", ready="False")


def runs_a_function(queue: Queue) -> None:
    reaches(0, "resize")
    queue.send(10, "photo")
    until([0, 0], queue.ready_and_in_flight)
    reaches(0, "resize")
    print("ok: a function starts from zero, handles its messages, and is stopped", flush=True)


def keeps_the_function_that_works(queue: Queue) -> None:
    kubectl("patch", "scaledobject/resize", "--type=merge", "--patch", '{"spec": {"minReplicaCount": 1}}')
    reaches(1, "resize")
    kubectl("rollout", "status", "deployment/resize", "--timeout=400s")
    [working] = pods("resize")
    patch = [{"op": "replace", "path": "/spec/template/spec/containers/0/args/3", "value": "missing.handler"}]
    kubectl("patch", "deployment/resize", "--type=json", "--patch", json.dumps(patch))
    until(2, lambda: len(pods("resize")))
    [broken] = set(pods("resize")) - {working}
    until("1", lambda: field(broken, ".status.containerStatuses[*].lastState.terminated.exitCode"))
    time.sleep(STEADY_SECONDS)
    assert [field(pod, ".status.containerStatuses[*].ready") for pod in (working, broken)] == ["true", "false"]

    queue.send(5, "photo")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    url = f"http://{field(working, '.status.podIP')}:9328/metrics"
    until(True, lambda: b'cmq_work_messages_total{queue="photos",result="handled"} 5\n' in opener.open(url).read())
    print("ok: a function that cannot start fails its rollout, and the old pod handles all messages", flush=True)
    kubectl("delete", "scaledobject/resize", "deployment/resize")


def main(kustomization: str) -> None:
    install_keda(kustomization)
    install_example()
    install_function()
    runs_a_function(with_key("photos"))
    keeps_the_function_that_works(with_key("photos"))
    reaches(0)
    for scenario in (returns_to_zero, scales_by_age, scales_by_backlog_unless_paused):
        scenario(with_key("jobs"))
    counts_groups(with_key("jobs.fifo"))
    needs_the_scaler_token()
    with tempfile.TemporaryDirectory() as folder:
        scales_with_a_service_account(with_token("reports", Path(folder, "ca.crt")))


if __name__ == "__main__":
    try:
        main(sys.argv[1])
    except Exception:
        for command in ("get pods -A", "describe scaledobjects,hpa", "logs -n keda deployment/keda-operator --tail=40"):
            subprocess.run(["kubectl", *command.split()], check=False)
        raise
