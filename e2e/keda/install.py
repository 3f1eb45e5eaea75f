"""Installs KEDA, examples/keda.yaml and examples/lambda.yaml on a cluster that has the images of .ci/keda.sh and can pull no others."""

import subprocess
from pathlib import Path

import yaml

EXAMPLE = (Path(__file__).parents[2] / "examples/keda.yaml").read_text()
FUNCTION = (Path(__file__).parents[2] / "examples/lambda.yaml").read_text()
TOKENS = Path(__file__).with_name("tokens.yaml").read_text()
SCALER = (Path(__file__).parents[2] / "examples/keda-tokens.yaml").read_text()
TOKENS_HOST = "tokens-cmq.default.svc"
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
            audiences = f"[{{namespace: default, serviceAccountName: scaler, audience: {TOKENS_HOST}}}]"
            container["env"].append({"name": "KEDA_SERVICE_ACCOUNT_TOKEN_AUDIENCES", "value": audiences})
            container["args"].append("--enable-webhook-patching=false")
    apply(objects)
    available = ("wait", "--for=condition=Available", "--timeout=400s")
    kubectl(*available, "--namespace=keda", "deployments", "--all")
    kubectl(*available, "apiservice/v1beta1.external.metrics.k8s.io")


def install_example() -> None:
    """With shorter waits, leases that outlast the test, a FIFO queue, and a second Broker with tokens."""
    objects = list(yaml.safe_load_all(EXAMPLE))
    by_kind = {each["kind"]: each for each in objects}

    queue = by_kind["Queue"]["spec"]
    queue["visibilityTimeoutSeconds"] = 3600
    fifo = queue | {"fifo": {}, "retryBackoff": {"minSeconds": 3600, "maxSeconds": 3600}}
    objects.append(by_kind["Queue"] | {"metadata": {"name": "jobs.fifo"}, "spec": fifo})

    pod = by_kind["Deployment"]["spec"]["template"]["spec"]
    pod["terminationGracePeriodSeconds"] = 1
    pod["initContainers"][0]["image"] = "cmq-e2e-client:e2e"
    pod["containers"][0]["image"] = "cmq-cli:e2e"
    pod["containers"][0]["args"][-1] = "--timeout=1h"

    apply_with_short_waits([*objects, *yaml.safe_load_all(TOKENS)])


def install_scaler_account() -> None:
    """Beside the TriggerAuthentication of the example, for the queue of tokens.yaml."""
    *objects, authentication = yaml.safe_load_all(SCALER)
    authentication["metadata"]["name"] = "tokens"
    authentication["spec"]["secretTargetRef"][0]["name"] = "reports-cmq-queue"
    apply([*objects, authentication])


def install_function() -> None:
    """With the handler of the tests."""
    objects = list(yaml.safe_load_all(FUNCTION))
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
