"""The programs under test. `.ci/run gitops` puts them on PATH."""

import json
import subprocess
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
GITOPS = ROOT / "gitops"
BY_KIND = "{{.Group}}/{{.ResourceKind}}_{{.ResourceAPIVersion}}.json"


def run(*command, stdin=""):
    return subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)


def output(*command, stdin=""):
    done = run(*command, stdin=stdin)
    assert done.returncode == 0, done.stderr
    return done.stdout


def kustomize(directory):
    """The objects of a build, by KIND/NAME."""
    objects = yaml.safe_load_all(output("kubectl", "kustomize", directory))
    return {f"{it['kind']}/{it['metadata']['name']}": it for it in objects}


def kubeconform(manifests, schema=BY_KIND):
    """The result for each object of cmq.dev. With a local schema location alone, kubeconform downloads nothing."""
    flags = ["-strict", "-ignore-missing-schemas", "-verbose", "-output", "json"]
    done = run("kubeconform", *flags, "-schema-location", GITOPS / "schemas" / schema, stdin=manifests)
    assert done.stdout, done.stderr
    results = json.loads(done.stdout)["resources"]
    ours = [it for it in results if it["version"].startswith("cmq.dev/")]
    assert bool(done.returncode) == any(it["status"] == "statusInvalid" for it in ours), results
    return ours


def manifest(kind, name, spec=None, api_version="cmq.dev/v1alpha1"):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}} | ({"spec": spec} if spec else {})
