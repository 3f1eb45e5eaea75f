"""A reference that is added to a resource reaches the Kustomize configuration, or fails the generator."""

import shutil
import sys

import pytest
import yaml
from tools import GITOPS, ROOT, output, run


def generator_with_field(root, name, like):
    """The command of a copy of the generator, whose Subscription has a further field with the schema at `like`."""
    path = shutil.copytree(ROOT / "crds/manifests", root / "crds/manifests") / "subscriptions.cmq.dev.yaml"
    definition = yaml.safe_load(path.read_text())
    field = spec = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
    for step in like.split("."):
        field = field["properties"][step]
    spec["properties"][name] = field
    path.write_text(yaml.safe_dump(definition))
    return sys.executable, shutil.copytree(GITOPS, root / "gitops") / "generate"


def test_a_new_secret_reference_is_picked_up(tmp_path):
    generate = generator_with_field(tmp_path, "identity", like="http.caRef")
    stale = run(*generate, "--check")
    assert stale.returncode == 1
    assert "configuration.yaml is out of date" in stale.stderr
    output(*generate)
    configuration = yaml.safe_load((tmp_path / "gitops/kustomize/references/configuration.yaml").read_text())
    [fields] = [it["fieldSpecs"] for it in configuration["nameReference"] if it["kind"] == "Secret"]
    assert {"group": "cmq.dev", "kind": "Subscription", "path": "spec/identity/name"} in fields


@pytest.mark.parametrize(
    ("name", "like"), [("gatewayRef", "queueRef"), ("gatewayName", "http.url"), ("gateway", "queueRef.name")]
)
def test_a_reference_of_unknown_kind_fails(tmp_path, name, like):
    done = run(*generator_with_field(tmp_path, name, like))
    assert done.returncode == 1
    assert done.stderr.startswith(f"spec/{name}")
    assert "add it to TARGETS" in done.stderr
