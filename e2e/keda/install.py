"""Installs KEDA, examples/keda.yaml and examples/lambda.yaml on a cluster that has the images of .ci/keda.sh and can pull no others."""

import re
import subprocess
from pathlib import Path

import yaml

EXAMPLE = (Path(__file__).parents[2] / "examples/keda.yaml").read_text()
FUNCTION = (Path(__file__).parents[2] / "examples/lambda.yaml").read_text()
NO_METADATA = {"name": "AWS_EC2_METADATA_DISABLED", "value": "true"}


def kubectl(*arguments: str, stdin: str | None = None) -> str:
    return subprocess.check_output(["kubectl", *arguments], input=stdin, text=True)


def apply(objects: list[dict]) -> None:
    kubectl("apply", "--server-side", "--filename=-", stdin=yaml.safe_dump_all(objects))


def install_keda(kustomization: str) -> None:
    objects = list(yaml.safe_load_all(kubectl("kustomize", kustomization)))
    for deployment in (each for each in objects if each["kind"] == "Deployment"):
        [container] = deployment["spec"]["template"]["spec"]["containers"]
        container.update(image=f"{container['name']}:e2e", imagePullPolicy="Never")
        del container["command"], container["livenessProbe"]
        container["env"].append(NO_METADATA)
        if container["name"] == "keda-operator":
            [(name, value)] = re.findall(r"(KEDA_\w+)='(.*)'", EXAMPLE)
            container["env"].append({"name": name, "value": value})
            container["args"].append("--enable-webhook-patching=false")
    apply(objects)
    available = ("wait", "--for=condition=Available", "--timeout=400s")
    kubectl(*available, "--namespace=keda", "deployments", "--all")
    kubectl(*available, "apiservice/v1beta1.external.metrics.k8s.io")


def install_example() -> None:
    """With shorter waits, leases that outlast the test, a FIFO queue, and all rights for the account `default`."""
    objects = list(yaml.safe_load_all(EXAMPLE))
    by_kind = {each["kind"]: each for each in objects}

    queue = by_kind["Queue"]["spec"]
    queue["visibilityTimeoutSeconds"] = 3600
    queue["grants"].append({"serviceAccount": "default", "rights": ["send", "receive", "manage"]})
    fifo = queue | {"fifo": {}, "retryBackoff": {"minSeconds": 3600, "maxSeconds": 3600}}
    del fifo["bindingSecretName"]
    objects.append(by_kind["Queue"] | {"metadata": {"name": "jobs.fifo"}, "spec": fifo})

    pod = by_kind["Deployment"]["spec"]["template"]["spec"]
    pod["terminationGracePeriodSeconds"] = 1
    pod["initContainers"][0]["image"] = "cmq-e2e-client:e2e"
    pod["containers"][0]["image"] = "cmq-cli:e2e"
    pod["containers"][0]["args"][-1] = "--timeout=1h"

    apply_with_short_waits(objects)


def install_function() -> None:
    """With the handler of the tests, whose queue the account `default` may send to."""
    objects = list(yaml.safe_load_all(FUNCTION))
    objects[0]["spec"]["grants"].append({"serviceAccount": "default", "rights": ["send", "receive"]})
    [deployment] = (each for each in objects if each["kind"] == "Deployment")
    [container] = deployment["spec"]["template"]["spec"]["containers"]
    container.update(image="resize:e2e", args=["python", "-m", "awslambdaric", "jobs.handler"], workingDir="/tmp")
    container["env"] += [{"name": "PYTHONPATH", "value": "/var/task"}, NO_METADATA]
    apply_with_short_waits(objects)


def apply_with_short_waits(objects: list[dict]) -> None:
    [scaled] = (each for each in objects if each["kind"] == "ScaledObject")
    autoscaler = {"horizontalPodAutoscalerConfig": {"behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}}}}
    scaled["spec"].update(pollingInterval=2, cooldownPeriod=5, advanced=autoscaler)
    apply(objects)
    kubectl("wait", "queues,brokers,scaledobjects", "--all", "--for=condition=Ready", "--timeout=400s")
