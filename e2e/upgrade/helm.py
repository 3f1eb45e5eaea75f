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
ENGINE_VERSIONS = {"0.1.0": 1, "0.2.0": 2, "0.3.0": 3, "0.4.0": 4}
ENDPOINT = "http://orders-cmq.default.svc:9324"
RECIPIENT = "age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7"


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


def broker_says(text: str, name: str = "orders") -> bool:
    time.sleep(1)
    return text in kubectl("get", "broker", name, "--output=jsonpath={.status.conditions[*].message}")


def encrypts_and_pauses() -> bool:
    time.sleep(1)
    arguments = kubectl("get", "cronjobs,statefulsets", "--output=json")
    return f"--encrypt-to={RECIPIENT}" in arguments and "--push-paused" in arguments


def teams_have_role() -> bool:
    time.sleep(1)
    return "teams-cmq-self-service" in kubectl("get", "roles", "--output=name")


def check_rollback_fence(new_chart: str) -> None:
    """Backups stay encrypted, pushes paused and metrics guarded through a rollback to 0.2.0 and the next upgrade."""
    spec = {"selfService": True, "access": {"serviceAccounts": {"allowPlainHttp": True}}, "storage": {"size": "1Gi"}}
    teams = {"apiVersion": "cmq.dev/v1alpha1", "kind": "Broker", "metadata": {"name": "teams"}, "spec": spec}
    kubectl("apply", "--filename=-", stdin=json.dumps(teams))
    until("teams have their Role", teams_have_role, 180)
    backup = {"schedule": "0 3 * * *", "suspend": True, "volumeClaimName": "backups", "encryptTo": [RECIPIENT]}
    patch = json.dumps({"spec": {"broker": {"backup": backup, "push": {"paused": True}}}})
    kubectl("patch", "queue/orders", "--type=merge", f"--patch={patch}")
    until("the CronJob and the StatefulSet have the flags", encrypts_and_pauses, 180)

    helm("rollback", "1", "--cleanup-on-fail")
    until("0.2.0 stops at the fence", lambda: broker_says("ConfigMap orders-cmq exists and was not made"), 180)
    assert encrypts_and_pauses()
    # The new operator removes the Role if it sees the pruned spec before it is replaced.
    until("no Role, or the fence", lambda: not teams_have_role() or broker_says("was not made", "teams"), 180)
    assert "CMQ_GUARD_LOCAL_METRICS" in kubectl("get", "statefulsets", "--output=json") or not teams_have_role()
    # This edit stores the pruned spec, and must not count as a removal of the fields.
    kubectl("patch", "queue/orders", "--type=merge", '--patch={"spec":{"broker":{"backup":{"keep":5}}}}')

    helm("upgrade", new_chart, "--reset-then-reuse-values")
    until("self-service is off", lambda: not teams_have_role(), 180)
    until("the pruned fields are named", lambda: broker_says("dropped backup.encryptTo, push.paused"), 180)
    assert encrypts_and_pauses()
    kubectl("patch", "queue/orders", "--type=merge", f"--patch={patch}")
    until("the operator goes on", lambda: not broker_says("ConfigMap orders-cmq"), 180)
    assert encrypts_and_pauses()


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
        helm("upgrade", new_chart, "--reset-then-reuse-values", "--set=rbac.selfService=true")
        until(f"three pods serve with {version}", lambda: serves_with(version), 400)
        wait_for_broker("upgrade.engineVersion", newest)
        wait_for_broker("engineVersion", ENGINE_VERSIONS[app_version(old_chart)])
        print(kubectl("get", "broker/orders", "--output=jsonpath={.status.upgrade}"))

        kubectl("annotate", "broker/orders", f"cmq.dev/finish-upgrade={version}")
        wait_for_broker("engineVersion", newest)
        kubectl("wait", "queues,brokers", "--all", "--for=condition=Ready", "--timeout=180s")
        wait_for_traffic([flowing, held])
        verify([flowing, held])
    if app_version(old_chart) == "0.2.0":
        check_rollback_fence(new_chart)


if __name__ == "__main__":
    main(*sys.argv[1:])
