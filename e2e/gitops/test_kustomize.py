"""The components, through `kubectl kustomize`."""

import os
import shutil

import pytest
import yaml
from tools import GITOPS, ROOT, kustomize, manifest

EXAMPLE = ROOT / "examples/kustomize"


@pytest.fixture
def build(tmp_path):
    def build(objects, *components, **settings):
        paths = [os.path.relpath(GITOPS / component, tmp_path) for component in components or ["kustomize"]]
        settings |= {"resources": ["objects.yaml"], "components": paths}
        (tmp_path / "objects.yaml").write_text(yaml.safe_dump_all(objects))
        (tmp_path / "kustomization.yaml").write_text(yaml.safe_dump(settings))
        return kustomize(tmp_path)

    return build


def assert_self_contained(built, overlay):
    broker = {"name": f"{overlay}-shop"}
    assert built[f"Broker/{overlay}-shop"]["spec"].get("replicas") == {"staging": None, "production": 3}[overlay]
    assert built[f"Topic/{overlay}-events"]["spec"] == {"brokerRef": broker}
    assert built[f"Subscription/{overlay}-events-to-jobs"]["spec"] == {
        "topicRef": {"name": f"{overlay}-events"},
        "queueRef": {"name": f"{overlay}-jobs"},
    }
    assert built[f"Queue/{overlay}-jobs"]["spec"] == {
        "brokerRef": broker,
        "bindingSecretName": f"{overlay}-jobs-binding",
        "deletionPolicy": "Retain",
        "deadLetter": {"queueRef": {"name": f"{overlay}-jobs-dead"}, "maxReceiveCount": 5},
        "grants": [{"serviceAccount": f"{overlay}-worker", "rights": ["receive"]}],
    }
    assert all(it["kind"] != "Secret" for it in built.values())


@pytest.mark.parametrize("overlay", ["staging", "production"])
def test_an_overlay_refers_to_its_own_objects(overlay):
    assert_self_contained(kustomize(EXAMPLE / overlay), overlay)


def test_two_overlays_share_a_build_and_a_namespace(tmp_path):
    shutil.copytree(GITOPS / "kustomize", tmp_path / "gitops/kustomize")
    both = shutil.copytree(EXAMPLE, tmp_path / "examples/kustomize")
    (both / "kustomization.yaml").write_text("{namespace: shop, resources: [staging, production]}")
    built = kustomize(both)
    assert_self_contained(built, "staging")
    assert_self_contained(built, "production")


def specs(prefix, secret, image):
    """A spec of each kind, with the references that the example lacks."""
    key = {"name": secret, "key": "value"}
    broker = {
        "image": image,
        "imagePullSecrets": [{"name": secret}, {"name": "outside-the-build"}],
        "access": {"keysSecretRef": key},
        "tls": {"client": {"secretRef": {"name": secret}}, "internalIssuerRef": {"name": f"{prefix}ca"}},
        "push": {"snsSigningSecretRef": {"name": secret}},
        "storage": {"storageClassName": f"{prefix}fast"},
        "placement": {"priorityClassName": f"{prefix}high"},
        "backup": {"s3": {"bucket": "backups", "credentialsSecretRef": {"name": secret}, "caSecretRef": key}},
        "restore": {"volumeClaimName": f"{prefix}backups", "name": "backups"},
        "podTemplate": {
            "spec": {
                "containers": [{"name": "broker", "envFrom": [{"secretRef": {"name": secret}}]}],
                "serviceAccountName": f"{prefix}web",
                "volumes": [{"name": "extra", "configMap": {"name": f"{prefix}extra"}}],
            }
        },
    }
    return {
        "Broker": broker,
        "Queue": {"broker": broker, "queueName": "queue"},
        "Topic": {"brokerRef": {"name": f"{prefix}queue"}, "grants": [{"serviceAccount": f"{prefix}web"}]},
        "Subscription": {
            "topicRef": {"name": "outside-the-build", "namespace": "platform"},
            "deadLetter": {"queueRef": {"name": f"{prefix}queue"}},
            "http": {"authorizationSecretRef": key, "signingSecretRef": key, "caRef": key},
        },
    }


def test_references_follow_prefixes_hashes_and_images(build):
    built = build(
        [
            *(manifest(kind, kind.lower(), spec) for kind, spec in specs("", "keys", "cmq-broker:1").items()),
            manifest("Issuer", "ca", api_version="cert-manager.io/v1"),
            manifest("StorageClass", "fast", api_version="storage.k8s.io/v1"),
            manifest("PriorityClass", "high", api_version="scheduling.k8s.io/v1"),
            manifest("PersistentVolumeClaim", "backups", api_version="v1"),
            manifest("ConfigMap", "extra", api_version="v1"),
            manifest("ServiceAccount", "web", api_version="v1"),
        ],
        "kustomize",
        "kustomize/grants",
        namePrefix="a-",
        secretGenerator=[{"name": "keys", "literals": ["value=made-up"]}],
        images=[{"name": "cmq-broker", "newTag": "2"}],
    )
    [secret] = [name.removeprefix("Secret/") for name in built if name.startswith("Secret/a-keys-")]
    for kind, spec in specs("a-", secret, "cmq-broker:2").items():
        assert built[f"{kind}/a-{kind.lower()}"]["spec"] == spec


@pytest.mark.parametrize("kind", ["Queue", "Topic"])
def test_grants_are_not_renamed_by_default(build, kind):
    spec = {"grants": [{"serviceAccount": "worker"}, {"serviceAccount": "worker", "namespace": "billing"}]}
    objects = [manifest(kind, "jobs", spec), manifest("ServiceAccount", "worker", api_version="v1")]
    assert build(objects, namePrefix="a-")[f"{kind}/a-jobs"]["spec"] == spec


def test_a_placeholder_renames_the_binding_in_pods(build):
    pod = manifest("Pod", "worker", {"containers": [{"envFrom": [{"secretRef": {"name": "jobs-binding"}}]}]}, "v1")
    built = build([pod, *yaml.safe_load_all((EXAMPLE / "base/messaging.yaml").read_text())], nameSuffix="-b")
    assert built["Queue/jobs-b"]["spec"]["bindingSecretName"] == "jobs-binding-b"
    assert built["Pod/worker-b"]["spec"]["containers"] == [{"envFrom": [{"secretRef": {"name": "jobs-binding-b"}}]}]


def test_a_service_account_keeps_backing_up_its_broker(build):
    account = manifest("ServiceAccount", "backups", api_version="v1")
    account["metadata"]["annotations"] = {"cmq.dev/backups-of": "shop"}
    built = build([account, manifest("Broker", "shop")], namePrefix="a-")
    assert built["ServiceAccount/a-backups"]["metadata"]["annotations"] == {"cmq.dev/backups-of": "a-shop"}


def test_kinds_of_other_groups_are_left_alone(build):
    ours = manifest("Topic", "ours", {"brokerRef": {"name": "theirs"}})
    theirs = manifest("Queue", "theirs", {"brokerRef": {"name": "shop"}}, "example.com/v1")
    built = build([ours, theirs, manifest("Broker", "shop")], namePrefix="a-")
    assert built["Topic/a-ours"]["spec"] == ours["spec"]
    assert built["Queue/a-theirs"]["spec"] == theirs["spec"]


def test_the_health_checks_keep_other_settings_of_argo_cd(build):
    settings = {"resource.customizations": "example.com/*: {}"}
    config_map = manifest("ConfigMap", "argocd-cm", api_version="v1") | {"data": settings}
    config_map["metadata"]["namespace"] = "argocd"
    script = (GITOPS / "argocd/health.lua").read_text()
    kinds = ["Broker", "Queue", "Subscription", "Topic"]
    checks = {f"resource.customizations.health.cmq.dev_{kind}": script for kind in kinds}
    assert build([config_map], "argocd") == {"ConfigMap/argocd-cm": config_map | {"data": settings | checks}}
