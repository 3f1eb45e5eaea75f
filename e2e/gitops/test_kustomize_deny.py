"""A denial in a base follows its account through overlays, or the build or the validation fails."""

import re
import shutil

import pytest
import yaml
from tools import GITOPS, ROOT, kubeconform, kustomize, manifest, output, run

MANUAL = (ROOT / "docs/gitops.md").read_text().partition("### Denied ServiceAccounts")[2]
ENTRY = re.search(r'`deny: \["(.*?)"\]`', MANUAL)[1]
WITH_VARIABLES = yaml.safe_load(re.search(r"```yaml\n(.*?)```", MANUAL, re.DOTALL)[1])
DEFAULT = {"components": ["../gitops/kustomize"]}


def spec(kind, deny):
    broker = {"tls": {"client": {}}, "access": {"serviceAccounts": {}, "deny": deny}}
    return broker if kind == "Broker" else {"broker": broker}


def layer(directory, *resources, **settings):
    directory.mkdir()
    (directory / "kustomization.yaml").write_text(yaml.safe_dump({"resources": resources, **settings}))
    return directory


def base(root, kind, deny, settings, account="worker"):
    shutil.copytree(GITOPS / "kustomize", root / "gitops/kustomize")
    objects = [manifest(kind, "shop", spec(kind, deny)), manifest("ServiceAccount", account, api_version="v1")]
    (layer(root / "base", "objects.yaml", **settings) / "objects.yaml").write_text(yaml.safe_dump_all(objects))


def failure(directory):
    done = run("kubectl", "kustomize", directory)
    assert (done.returncode, done.stdout) == (1, "")
    return done.stderr


@pytest.mark.parametrize("kind", ["Broker", "Queue"])
def test_a_denial_follows_its_account_through_every_overlay(tmp_path, kind):
    others = ["billing/worker", "old/*"]
    base(tmp_path, kind, [ENTRY, *others], WITH_VARIABLES | {"namespace": "shop"})
    for overlay, name, denied in [
        (layer(tmp_path / "a", "../base", namePrefix="a-"), "a-shop", "shop/a-worker"),
        (layer(tmp_path / "b", "../base", nameSuffix="-b", namespace="live"), "shop-b", "live/worker-b"),
        (layer(tmp_path / "c", "../b", namePrefix="c-"), "c-shop-b", "live/c-worker-b"),
    ]:
        assert kustomize(overlay)[f"{kind}/{name}"]["spec"] == spec(kind, [denied, *others])
    assert "already encountered" in failure(layer(tmp_path / "both", "../a", "../b"))


@pytest.mark.parametrize("kind", ["Broker", "Queue"])
@pytest.mark.parametrize("transformer", ["namePrefix", "nameSuffix", "namespace"])
def test_a_rename_fails_by_default(tmp_path, kind, transformer):
    base(tmp_path, kind, ["shop/worker"], DEFAULT)
    assert kustomize(tmp_path / "base")[f"{kind}/shop"]["spec"] == spec(kind, ["shop/worker"])
    assert "see Denied ServiceAccounts" in failure(layer(tmp_path / "a", "../base", **{transformer: "a"}))


def test_an_empty_list_allows_a_rename(tmp_path):
    base(tmp_path, "Broker", [], DEFAULT)
    built = kustomize(layer(tmp_path / "a", "../base", namePrefix="a-", nameSuffix="-b", namespace="shop"))
    assert built["Broker/a-shop-b"]["spec"] == spec("Broker", [])


@pytest.mark.parametrize(("account", "settings"), [("web", {"namespace": "shop"}), ("worker", {})])
def test_a_missing_account_or_namespace_fails(tmp_path, account, settings):
    base(tmp_path, "Broker", [ENTRY], WITH_VARIABLES | settings, account)
    assert "WORKER" in failure(tmp_path / "base")


@pytest.mark.parametrize(("entry", "status"), [(ENTRY, "statusValid"), ("shop/$(TYPO)", "statusInvalid")])
def test_only_declared_variables_pass_the_schema(tmp_path, entry, status):
    base(tmp_path, "Broker", [entry], WITH_VARIABLES | {"namespace": "shop"})
    [result] = kubeconform(output("kubectl", "kustomize", tmp_path / "base"))
    assert result["status"] == status
