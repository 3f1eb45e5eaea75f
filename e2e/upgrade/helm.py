#!/usr/bin/env python3
"""helm.py OLD_CHART NEW_CHART RUNNER...: `helm upgrade` under load, on the empty cluster of KUBECONFIG.

Its nodes have the images cmq-broker and cmq-operator with the appVersion of each chart as their tags. RUNNER runs a
program in the cluster's network.

The Broker `payments` has keys. `orders` and `mails` are open, and each takes one of the two ways on.
"""

import base64
import json
import re
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

from ledger import Ledger, expect_no_failed_call, verify, wait_for_traffic
from process import newest_engine_version, until

BROKER = {"replicas": 3, "storage": {"size": "2Gi"}}
KEYS = {"keysSecretRef": {"name": "keys", "key": "keys.yaml"}}
OBJECTS = [
    ("Queue", "orders", {"broker": BROKER}),
    ("Queue", "held", {"brokerRef": {"name": "orders"}}),
    ("Broker", "mails", BROKER),
    ("Queue", "mails", {"brokerRef": {"name": "mails"}}),
    ("Queue", "payments", {"broker": BROKER | {"access": KEYS}, "bindingSecretName": "payments"}),
]
BROKERS = ("orders", "mails", "payments")
# Little load, and time to drain it on a busy machine.
LIGHT = ("--rate=5", "--drain=600")
UNSIGNED_SEND = """
import sys, urllib.request
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
print(opener.open(sys.argv[1] + "/v2/index.php?Action=SendMessage&queueName=mails&msgBody=unsigned").read().decode())
"""


def kubectl(*arguments, stdin=None):
    return subprocess.check_output(["kubectl", "--namespace=default", *arguments], input=stdin, text=True)


def helm(verb, chart, *flags):
    command = ["helm", verb, "cmq", chart, *flags, "--namespace=cmq-system", "--wait", "--timeout=180s"]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def get(resource):
    return json.loads(kubectl("get", resource, "--ignore-not-found", "--output=json") or "{}")


def patch(resource, spec):
    kubectl("patch", resource, "--type=merge", "--patch", json.dumps({"spec": spec}))


def endpoint(broker):
    return f"http://{broker}-cmq.default.svc:9324"


def key_of(binding):
    """The flags by which the load program signs with the key of this Secret."""
    data = until(f"there is a Secret {binding}", lambda: get(f"secret/{binding}"), 180, 1)["data"]
    key_id, secret = (base64.b64decode(data[entry]).decode() for entry in ("username", "password"))
    return f"--secret-id={key_id}", f"--secret-key={secret}"


def wait_for_broker(field, value):
    kubectl("wait", "broker/orders", f"--for=jsonpath={{.status.{field}}}={value}", "--timeout=300s")


def wait_until_ready():
    kubectl("wait", "queues,brokers", "--all", "--for=condition=Ready", "--timeout=180s")


def pods(broker):
    return [pod for pod in get("pods")["items"] if pod["metadata"]["name"].startswith(f"{broker}-cmq-")]


def pod_uids(broker):
    return [pod["metadata"]["uid"] for pod in pods(broker)]


def wait_until_serving(broker, version):
    def serves():
        containers = [container for pod in pods(broker) for container in pod["status"].get("containerStatuses", [])]
        return sum(each["ready"] and each["image"].endswith(f":{version}") for each in containers) == 3

    # Brokers take their turns in any order, so this one may have to wait for all others.
    until(f"three pods of {broker} serve with {version}", serves, 400 * len(BROKERS), 1)
    kubectl("wait", f"broker/{broker}", "--for=condition=AllReplicasReady", "--timeout=180s")


def wait_until_settled(resource):
    def is_settled():
        found = get(resource)
        holding = {each["type"] for each in found["status"]["conditions"] if each["status"] == "True"}
        is_current = found["status"]["observedGeneration"] == found["metadata"]["generation"]
        return is_current and "Ready" in holding and not holding & {"Stalled", "Reconciling"}

    until(f"{resource} is settled", is_settled, 400, 1)


def stalled(resource):
    conditions = get(resource)["status"]["conditions"]
    return next((each for each in conditions if each["type"] == "Stalled" and each["status"] == "True"), {})


def app_version(chart):
    return re.search(r"^appVersion: (\S+)", Path(chart, "Chart.yaml").read_text(), re.MULTILINE)[1]


def engine_version_of(chart):
    """Release 0.N.0 brings version N."""
    return int(app_version(chart).split(".")[1])


def install(chart):
    helm("install", chart, "--create-namespace")
    kubectl(
        "create", "secret", "generic", "keys", "--from-literal=keys.yaml=- {id: AKIDpay, secret: a-long-made-up-text}"
    )
    for kind, name, spec in OBJECTS:
        lease = {"visibilityTimeoutSeconds": 5} if kind == "Queue" else {}
        manifest = {"apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec | lease}
        kubectl("apply", "--filename=-", stdin=json.dumps(manifest))
    for broker in BROKERS:
        wait_until_serving(broker, app_version(chart))
    wait_until_ready()


def asks_for_the_line(resource):
    until(f"{resource} waits", lambda: stalled(resource).get("reason") == "ConsentRequired", 180, 1)
    message = stalled(resource)["message"]
    print(f"{resource}: {message}")
    assert "anonymous: true" in message
    assert "anonymous: false" in message


def takes_unsigned_sends(runner):
    code = json.loads(subprocess.check_output([*runner, sys.executable, "-c", UNSIGNED_SEND, endpoint("mails")]))[
        "code"
    ]
    assert code in (0, 4000), code
    return code == 0


def finish_upgrade(old_chart, version):
    newest = newest_engine_version()
    wait_for_broker("upgrade.engineVersion", newest)
    wait_for_broker("engineVersion", engine_version_of(old_chart))
    print(kubectl("get", "broker/orders", "--output=jsonpath={.status.upgrade}"))
    kubectl("annotate", "broker/orders", f"cmq.dev/finish-upgrade={version}")
    wait_for_broker("engineVersion", newest)


def main(old_chart, new_chart, *runner):
    install(old_chart)
    version = app_version(new_chart)
    with ExitStack() as stack:

        def load(broker, queue, *flags):
            return stack.enter_context(Ledger(endpoint(broker), queue, *LIGHT, *flags, runner=runner))

        ledgers = [
            load("orders", "orders", "--lease=5"),
            load("orders", "held", "--hold"),
            load("payments", "payments", "--lease=5", *key_of("payments")),
        ]
        without_key = load("mails", "mails", "--lease=5")
        wait_for_traffic([*ledgers, without_key])

        helm("upgrade", new_chart, "--reset-then-reuse-values")
        for broker in BROKERS:
            wait_until_serving(broker, version)
        wait_until_settled("queue/payments")
        asks_for_the_line("queue/orders")
        asks_for_the_line("broker/mails")
        wait_for_traffic([*ledgers, without_key])

        before = pod_uids("orders")
        patch("queue/orders", {"broker": {"access": {"anonymous": True}}})
        wait_until_settled("queue/orders")
        finish_upgrade(old_chart, version)
        assert pod_uids("orders") == before, "the line has restarted pods that stay open"

        # The program restarts with its binding while the port is still open.
        verify([without_key])
        ledgers.append(load("mails", "mails", "--lease=5", *key_of("mails-cmq-queue")))
        wait_for_traffic(ledgers)
        assert takes_unsigned_sends(runner)
        patch("broker/mails", {"access": {"anonymous": False}})
        wait_until_settled("broker/mails")
        assert not takes_unsigned_sends(runner)

        wait_until_ready()
        wait_for_traffic(ledgers)
        verify(ledgers)
        expect_no_failed_call([*ledgers, without_key])


if __name__ == "__main__":
    main(*sys.argv[1:])
