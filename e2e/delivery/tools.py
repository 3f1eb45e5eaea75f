"""A Git repository, and the two tools that deliver its folders to the cluster of KUBECONFIG."""

import json
import subprocess
import time
from pathlib import Path

WAIT_SECONDS = 300


def kubectl(*arguments, stdin=None):
    done = subprocess.run(["kubectl", *arguments], input=stdin, text=True, capture_output=True, check=False)
    assert done.returncode == 0, f"kubectl {' '.join(arguments)}: {done.stderr}"
    return done.stdout


def find(namespace, kind, name):
    """The object, or an empty dictionary."""
    return json.loads(kubectl("get", kind, name, "-n", namespace, "--ignore-not-found", "-o", "json") or "{}")


def apply(api_version, kind, metadata, spec):
    kubectl(
        "apply",
        "-f",
        "-",
        stdin=json.dumps({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}),
    )


def condition(found, kind):
    return next((it for it in found.get("status", {}).get("conditions", []) if it["type"] == kind), {})


def until(what, holds):
    deadline = time.monotonic() + WAIT_SECONDS
    while not holds():
        assert time.monotonic() < deadline, f"not within {WAIT_SECONDS} s: {what}"
        time.sleep(1)


class Repository:
    def __init__(self, folder: Path, url: str):
        self.folder, self.url = folder, url
        folder.mkdir(parents=True)
        self.git("init", "--initial-branch=main")

    def git(self, *arguments):
        author = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
        return subprocess.check_output(["git", *author, *arguments], cwd=self.folder, text=True).strip()

    def write(self, path, manifest):
        (self.folder / path).parent.mkdir(exist_ok=True)
        (self.folder / path).write_text(json.dumps(manifest, indent=2))

    def head(self):
        return self.git("rev-parse", "HEAD")


class ArgoCd:
    KIND = "applications.argoproj.io"

    def __init__(self, repository):
        self.repository = repository

    def create(self, name, namespace):
        # A sync that has failed is repeated until there is a newer commit.
        retry = {"limit": 5, "refresh": True}
        spec = {
            "project": "default",
            "source": {"repoURL": self.repository.url, "path": name, "targetRevision": "main"},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": namespace},
            "syncPolicy": {
                "automated": {"prune": True, "selfHeal": True},
                "retry": retry,
                "syncOptions": ["ServerSideApply=true"],
            },
        }
        metadata = {"name": name, "namespace": "argocd", "finalizers": ["resources-finalizer.argocd.argoproj.io"]}
        apply("argoproj.io/v1alpha1", "Application", metadata, spec)

    install_chart = create

    def refresh(self):
        kubectl("annotate", self.KIND, "--all", "-n", "argocd", "--overwrite", "argocd.argoproj.io/refresh=normal")

    def status(self, name):
        return find("argocd", self.KIND, name).get("status", {})

    def is_delivered(self, name):
        status = self.status(name)
        sync, phase = status.get("sync", {}), status.get("operationState", {}).get("phase")
        seen = (sync.get("revision"), sync.get("status"), status.get("health", {}).get("status"), phase)
        return seen == (self.repository.head(), "Synced", "Healthy", "Succeeded") and not status.get("conditions")

    has_chart = is_delivered

    def has_failed(self, name):
        return self.status(name).get("health", {}).get("status") == "Degraded"

    def delete(self, name):
        kubectl("delete", self.KIND, name, "-n", "argocd", "--wait=false")

    def is_gone(self, name):
        return not find("argocd", self.KIND, name)

    delete_chart, lacks_chart = delete, is_gone

    def retry_removal(self, _name):
        kubectl("delete", "job", "--all", "-n", "cmq-system")
        self.refresh()

    def describe(self):
        return kubectl(
            "get",
            self.KIND,
            "-n",
            "argocd",
            "-o",
            "jsonpath={range .items[*]}{.metadata.name} {.status.sync.status} "
            "{.status.health.status} {.status.conditions} {.status.operationState.message}{'\\n'}{end}",
        )


class Flux:
    NAMESPACE = "flux-system"
    SOURCE = {"kind": "GitRepository", "name": "main"}  # noqa: RUF012

    def __init__(self, repository):
        self.repository = repository
        spec = {"interval": "10m", "url": repository.url, "ref": {"branch": "main"}}
        apply("source.toolkit.fluxcd.io/v1", "GitRepository", {"name": "main", "namespace": self.NAMESPACE}, spec)

    def create(self, name, namespace):
        spec = {"interval": "15s", "timeout": "30s", "prune": True, "wait": True, "force": True, "path": name}
        spec |= {"targetNamespace": namespace, "sourceRef": self.SOURCE}
        apply("kustomize.toolkit.fluxcd.io/v1", "Kustomization", {"name": name, "namespace": self.NAMESPACE}, spec)

    def install_chart(self, name, namespace):
        spec = {"interval": "15s", "releaseName": name, "targetNamespace": namespace, "storageNamespace": namespace}
        spec["chart"] = {"spec": {"chart": name, "sourceRef": self.SOURCE}}
        apply("helm.toolkit.fluxcd.io/v2", "HelmRelease", {"name": name, "namespace": self.NAMESPACE}, spec)

    def refresh(self):
        now = f"reconcile.fluxcd.io/requestedAt={time.time_ns()}"
        kubectl("annotate", "gitrepository", "main", "-n", self.NAMESPACE, "--overwrite", now)

    def is_delivered(self, name):
        found = find(self.NAMESPACE, "kustomization", name)
        revision = found.get("status", {}).get("lastAppliedRevision", "")
        return condition(found, "Ready").get("status") == "True" and revision.endswith(self.repository.head())

    def has_chart(self, name):
        return condition(find(self.NAMESPACE, "helmrelease", name), "Ready").get("status") == "True"

    def has_failed(self, name):
        return condition(find(self.NAMESPACE, "kustomization", name), "Ready").get("status") == "False"

    def delete(self, name):
        kubectl("delete", "kustomization", name, "-n", self.NAMESPACE, "--wait=false")

    def is_gone(self, name):
        return not find(self.NAMESPACE, "kustomization", name)

    def delete_chart(self, name):
        kubectl("delete", "helmrelease", name, "-n", self.NAMESPACE, "--wait=false")

    def retry_removal(self, name):
        kubectl(
            "annotate",
            "helmrelease",
            "--all",
            "-n",
            self.NAMESPACE,
            "--overwrite",
            f"reconcile.fluxcd.io/requestedAt={name}",
        )

    def lacks_chart(self, name):
        return not find(self.NAMESPACE, "helmrelease", name)

    def describe(self):
        return kubectl("get", "kustomization,helmrelease", "-n", self.NAMESPACE)
