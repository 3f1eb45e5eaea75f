"""Makes the usual changes and mistakes through Git, under load, and checks that a revert ends each mistake and no message is lost.

mistakes.py argocd|flux FOLDER URL RUNNER...

The tool runs against the cluster of KUBECONFIG, which has the chart's default images. FOLDER becomes a repository, which the tool reads at URL.
RUNNER runs a command in the cluster's network.
"""

import base64
import json
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path

from tools import ArgoCd, Flux, Repository, condition, find, kubectl, until

DAY = 86_400
SMALL = {
    "resources": {"requests": {"cpu": "10m", "memory": "256Mi"}, "limits": {"memory": "256Mi"}},
    "storage": {"size": "1.5Gi"},
}
#: Each folder of the repository is an application, and goes to this namespace.
APPLICATIONS = {"platform": "platform", "shop": "shop", "billing": "shop"}


def manifest(kind, name, spec, annotations=None):
    metadata = {"name": name, "labels": {"team": "shop"}, "annotations": annotations or {}}
    return {"apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}


def orders(name="orders", **broker):
    dead_letter = {"queueRef": {"name": "orders-dead"}, "maxReceiveCount": 100}
    spec = {
        "queueName": "orders",
        "deletionPolicy": "Retain",
        "deadLetter": dead_letter,
        "broker": {"replicas": 3, **SMALL, **broker},
    }
    return manifest("Queue", name, spec)


def invoices(annotations=None, **spec):
    bus = {"name": "bus", "namespace": "platform"}
    return manifest(
        "Queue",
        "invoices",
        {"deletionPolicy": "Retain", "brokerRef": bus, "bindingSecretName": "invoices", **spec},
        annotations,
    )


def subscription(queue):
    spec = {"topicRef": {"name": "events"}, "queueRef": {"name": queue}}
    return manifest("Subscription", "link", spec, {"argocd.argoproj.io/sync-wave": "1"})


def reason(queue, kind="Ready"):
    return condition(find("shop", "queue", queue), kind).get("reason")


class Ledger:
    """Sends to a queue, and receives only at the end, so that each message and its first key outlast all that follows."""

    def __init__(self, runner, queue):
        binding = find("shop", "secret", find("shop", "queue", queue)["status"]["binding"]["name"])["data"]
        address, key_id, secret = (
            base64.b64decode(binding[entry]).decode() for entry in ("AWS_ENDPOINT_URL_SQS", "username", "password")
        )
        load = [
            sys.executable,
            "e2e/clients/python/load.py",
            address,
            queue,
            f"--secret-id={key_id}",
            f"--secret-key={secret}",
            "--rate",
            "5",
            "--hold",
            "--drain",
            "600",
            "--seconds",
            "7200",
        ]
        self.queue, self.process = (
            queue,
            subprocess.Popen([*runner, *load], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True),
        )
        self.lines = []
        self.reader = threading.Thread(
            target=lambda: [self.lines.append(line) for line in self.process.stdout], daemon=True
        )
        self.reader.start()

    def sent(self):
        return json.loads(self.lines[-1])["sent"] if self.lines else 0

    def wait_until_sending(self):
        before = self.sent()
        until(f"{self.queue} takes sends", lambda: self.sent() > before + 5)

    def verify(self):
        self.process.stdin.close()
        self.reader.join()
        print(self.queue, self.lines[-1], end="")
        assert self.process.wait() == 0, "the ledger does not balance"


class Delivery:
    def __init__(self, tool, repository):
        self.tool, self.repository, self.ledgers = tool, repository, []

    def commit(self):
        self.repository.git("add", "--all")
        self.repository.git("commit", "--message", "Change")
        self.tool.refresh()

    def revert(self):
        self.repository.git("revert", "--no-edit", "HEAD")
        self.tool.refresh()

    def settle(self):
        for name in APPLICATIONS:
            until(f"{name} is delivered and healthy", lambda name=name: self.tool.is_delivered(name))
        for ledger in self.ledgers:
            ledger.wait_until_sending()

    def change(self, path, changed):
        self.repository.write(path, changed)
        self.commit()
        self.settle()

    def prune_and_revert(self, *queues):
        self.repository.git("rm", *(f"shop/{queue}.yaml" for queue in queues))
        self.commit()
        until("the Queues are pruned", lambda: not any(find("shop", "queue", queue) for queue in queues))
        self.revert()
        self.settle()


def install(delivery):
    repository, tool = delivery.repository, delivery.tool
    shutil.copytree("charts/cmq", repository.folder / "cmq")
    for name in APPLICATIONS:
        repository.write(f"{name}/other.yaml", {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})
    repository.write(
        "platform/bus.yaml", manifest("Broker", "bus", {"allowedNamespaces": {"names": ["shop"]}, **SMALL})
    )
    repository.write("shop/orders.yaml", orders())
    repository.write(
        "shop/orders-dead.yaml",
        manifest("Queue", "orders-dead", {"deletionPolicy": "Retain", "brokerRef": {"name": "orders"}}),
    )
    repository.write("shop/events.yaml", manifest("Topic", "events", {"brokerRef": {"name": "orders"}}))
    repository.write("shop/link.yaml", subscription("orders"))
    repository.write("shop/invoices.yaml", invoices(retentionSeconds=14 * DAY))
    delivery.commit()
    for namespace in ("cmq-system", "platform", "shop"):
        kubectl("create", "namespace", namespace)
    tool.install_chart("cmq", "cmq-system")
    until("the operator is installed", lambda: tool.has_chart("cmq"))
    for name, namespace in APPLICATIONS.items():
        tool.create(name, namespace)
    delivery.settle()
    assert find("shop", "secret", "invoices")["metadata"]["labels"]["team"] == "shop"


def prune_and_revert(delivery):
    delivery.prune_and_revert("orders", "orders-dead", "invoices")


def move(delivery):
    delivery.repository.git("mv", "shop/invoices.yaml", "billing/invoices.yaml")
    delivery.commit()
    delivery.settle()


def rename(delivery):
    pod = find("shop", "pod", "orders-cmq-0")["metadata"]["uid"]
    delivery.repository.write("shop/link.yaml", subscription("shop-orders"))
    delivery.change("shop/orders.yaml", orders("shop-orders"))
    assert find("shop", "pod", "orders-cmq-0")["metadata"]["uid"] == pod
    warnings = kubectl(
        "get", "events", "-n", "shop", "--field-selector=type=Warning,involvedObject.name=shop-orders", "-o", "name"
    )
    assert not warnings, warnings


def consent(delivery):
    delivery.repository.write("billing/invoices.yaml", invoices())
    delivery.commit()
    until(
        "the tool shows the slip",
        lambda: reason("invoices", "Stalled") == "ConsentRequired" and delivery.tool.has_failed("billing"),
    )
    delivery.revert()
    delivery.settle()
    delivery.change("billing/invoices.yaml", invoices({"cmq.dev/allow-removal": "retentionSeconds"}))


def typo(delivery):
    delivery.repository.write("billing/invoices.yaml", invoices(visibilityTimeoutSeconds=999_999))
    delivery.commit()
    # With `force`, Flux deletes what it cannot change.
    if isinstance(delivery.tool, Flux):
        until("the Queue is deleted", lambda: not find("shop", "queue", "invoices"))
    else:
        until("the sync fails", lambda: "visibilityTimeoutSeconds" in delivery.tool.describe())
    delivery.revert()
    delivery.settle()


def stop_and_start(delivery):
    delivery.repository.write("shop/orders.yaml", orders("shop-orders", stopped=True))
    delivery.commit()
    until(
        "the pods are stopped",
        lambda: reason("shop-orders") == "BrokerStopped" and not find("shop", "pod", "orders-cmq-0"),
    )
    delivery.revert()
    delivery.settle()


def delete_application(delivery, name="shop"):
    delivery.tool.delete(name)
    until(f"{name} is gone", lambda: delivery.tool.is_gone(name))


def delete_and_create(delivery):
    delete_application(delivery)
    until("its Broker is gone", lambda: not find("shop", "broker.cmq.dev", "orders"))
    delivery.tool.create("shop", "shop")
    delivery.settle()


def remove_operator(delivery):
    delivery.tool.delete_chart("cmq")

    def refusals():
        pods = json.loads(kubectl("get", "pods", "-n", "cmq-system", "-o", "json"))["items"]
        states = (it["state"] for pod in pods for it in pod["status"].get("containerStatuses", []))
        return "".join(state.get("terminated", {}).get("message", "") for state in states)

    said = []
    until("the removal is refused", lambda: said.append(refusals()) or "refused: there are" in said[-1])
    assert "helm rollback" not in said[-1], said[-1]
    assert find("cmq-system", "deployment", "cmq-operator"), "the operator was removed"
    for ledger in delivery.ledgers:
        ledger.wait_until_sending()
        ledger.verify()
    for name in ("shop", "billing", "platform"):
        delete_application(delivery, name)
    until("no object is left", lambda: not kubectl("get", "cmq", "--all-namespaces", "-o", "name"))
    delivery.tool.retry_removal("cmq")
    until(
        "the operator is gone",
        lambda: delivery.tool.lacks_chart("cmq") and not find("cmq-system", "deployment", "cmq-operator"),
    )


def main(tool, folder, url, *runner):
    repository = Repository(Path(folder), url)
    delivery = Delivery({"argocd": ArgoCd, "flux": Flux}[tool](repository), repository)
    try:
        for step in (
            install,
            prune_and_revert,
            move,
            rename,
            consent,
            typo,
            stop_and_start,
            delete_and_create,
            remove_operator,
        ):
            started = time.monotonic()
            step(delivery)
            delivery.ledgers = delivery.ledgers or [Ledger(runner, queue) for queue in ("orders", "invoices")]
            if step is install:
                delivery.settle()
            print(f"{step.__name__}: ok after {time.monotonic() - started:.0f} s", flush=True)
    except AssertionError:
        print(delivery.tool.describe(), kubectl("get", "cmq,pods", "--all-namespaces"), sep="\n")
        raise
    finally:
        for ledger in delivery.ledgers:
            ledger.process.kill()


if __name__ == "__main__":
    main(*sys.argv[1:])
