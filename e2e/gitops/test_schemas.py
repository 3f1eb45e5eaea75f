"""The JSON schemas, through kubeconform."""

import re

import pytest
from tools import BY_KIND, ROOT, kubeconform, output

OURS = re.compile(r"^apiVersion: cmq\.dev/", re.MULTILINE)
EXAMPLES = [path for path in ROOT.glob("examples/*.yaml") if OURS.search(path.read_text())]
# e2e/kinds.py shows that the API server accepts these.
CASES = [path for path in ROOT.glob("crds/tests/cases/*valid.yaml") if "invalid" not in path.name]

pytestmark = pytest.mark.parametrize("schema", [BY_KIND, "all.json"], ids=["by-kind", "all"])


def assert_valid(manifests, schema):
    results = kubeconform(manifests, schema)
    assert [it for it in results if it["status"] != "statusValid"] == []
    assert len(results) >= len(OURS.findall(manifests)) > 0


@pytest.mark.parametrize("paths", [EXAMPLES, CASES], ids=["examples", "cases"])
def test_right_manifests_pass(schema, paths):
    assert_valid("\n---\n".join(path.read_text() for path in paths), schema)


@pytest.mark.parametrize("overlay", ["staging", "production"])
def test_the_overlays_pass(schema, overlay):
    assert_valid(output("kubectl", "kustomize", ROOT / "examples/kustomize" / overlay), schema)


@pytest.mark.parametrize(
    ("kind", "fields", "culprit"),
    [
        ("Queue", "spek: {}", "spek"),
        ("Queue", "  annotations: {adopt: true}", "/metadata/annotations/adopt"),
        ("Queue", "spec: {visibilityTimeout: 30}", "visibilityTimeout"),
        ("Queue", "spec: {broker: {storage: {sise: 1Gi}}}", "sise"),
        ("Queue", "spec: {delaySeconds: '5'}", "/spec/delaySeconds"),
        ("Queue", "spec: {delaySeconds: -1}", "/spec/delaySeconds"),
        ("Queue", "spec: {deletionPolicy: Keep}", "/spec/deletionPolicy"),
        ("Queue", "spec: {brokerRef: {name: null}}", "/spec/brokerRef/name"),
        ("Broker", "spec: {shards: 1000}", "/spec/shards"),
        ("Broker", "spec: {storage: {size: 10GB}}", "/spec/storage/size"),
        ("Broker", "spec: {resources: {limits: {cpu: 0.5}}}", "/spec/resources/limits/cpu"),
        ("Broker", "spec: {imagePullSecrets: [{name: a, key: b}]}", "key"),
        ("Topic", "spec: {brokerRef: {}}", "name"),
        ("Topic", "spec: {brokerRef: {name: a}, subscribers: [b, b]}", "/spec/subscribers"),
        ("Subscription", "", "spec"),
        ("Subscription", "spec: {topicRef: {name: a}, http: {url: no-scheme}}", "/spec/http/url"),
    ],
)
def test_a_wrong_manifest_fails_at_its_field(schema, kind, fields, culprit):
    [result] = kubeconform(f"apiVersion: cmq.dev/v1alpha1\nkind: {kind}\nmetadata:\n  name: wrong\n{fields}\n", schema)
    assert result["status"] == "statusInvalid"
    assert f"'{culprit}'" in result["msg"]
