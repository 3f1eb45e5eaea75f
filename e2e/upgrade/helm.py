#!/usr/bin/env python3
"""helm.py OLD_CHART NEW_CHART RUNNER...: `helm upgrade` under load, on the empty cluster of KUBECONFIG.

Its nodes have the images cmq-broker and cmq-operator with the appVersion of each chart as their tags. RUNNER runs a
program in the cluster's network.
"""

import json
import re
import subprocess
import sys
import time
from pathlib import Path

from ledger import Ledger, verify, wait_for_traffic
from process import newest_engine_version, until

QUEUES = {"orders": {"broker": {"replicas": 3, "storage": {"size": "2Gi"}}}, "held": {"brokerRef": {"name": "orders"}}}
ENDPOINT = "http://orders-cmq.default.svc:9324"


def kubectl(*arguments, stdin=None):
    return subprocess.check_output(["kubectl", "--namespace=default", *arguments], input=stdin, text=True)


def helm(verb, chart, *flags):
    command = ["helm", verb, "cmq", chart, *flags, "--namespace=cmq-system", "--wait", "--timeout=180s"]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def wait_for_broker(field, value):
    kubectl("wait", "broker/orders", f"--for=jsonpath={{.status.{field}}}={value}", "--timeout=300s")


def serves_with(version):
    time.sleep(1)
    pods = json.loads(kubectl("get", "pods", "--output=json"))["items"]
    containers = [container for pod in pods for container in pod["status"].get("containerStatuses", [])]
    return sum(each["ready"] and each["image"].endswith(f":{version}") for each in containers) == 3


def app_version(chart):
    return re.search(r"^appVersion: (\S+)", Path(chart, "Chart.yaml").read_text(), re.MULTILINE)[1]


def engine_version_of(chart):
    """Release 0.N.0 brings version N."""
    return int(app_version(chart).split(".")[1])


def main(old_chart, new_chart, *runner):
    helm("install", old_chart, "--create-namespace")
    for name, spec in QUEUES.items():
        queue = {"apiVersion": "cmq.dev/v1alpha1", "kind": "Queue", "metadata": {"name": name}}
        kubectl("apply", "--filename=-", stdin=json.dumps(queue | {"spec": spec | {"visibilityTimeoutSeconds": 5}}))
    until("three pods serve", lambda: serves_with(app_version(old_chart)), 300)
    kubectl("wait", "queues,brokers", "--all", "--for=condition=Ready", "--timeout=180s")

    with (
        Ledger(ENDPOINT, "orders", "--lease=5", runner=runner) as flowing,
        Ledger(ENDPOINT, "held", "--hold", "--rate=10", runner=runner) as held,
    ):
        wait_for_traffic([flowing, held])
        version, newest = app_version(new_chart), newest_engine_version()
        helm("upgrade", new_chart, "--reset-then-reuse-values")
        until(f"three pods serve with {version}", lambda: serves_with(version), 400)
        wait_for_broker("upgrade.engineVersion", newest)
        wait_for_broker("engineVersion", engine_version_of(old_chart))
        print(kubectl("get", "broker/orders", "--output=jsonpath={.status.upgrade}"))

        kubectl("annotate", "broker/orders", f"cmq.dev/finish-upgrade={version}")
        wait_for_broker("engineVersion", newest)
        kubectl("wait", "queues,brokers", "--all", "--for=condition=Ready", "--timeout=180s")
        wait_for_traffic([flowing, held])
        verify([flowing, held])


if __name__ == "__main__":
    main(*sys.argv[1:])
