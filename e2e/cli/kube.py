"""Runs `cmq` against a real broker behind a mock of the API server."""

import json
import subprocess
from pathlib import Path

from support import CMQ, until


class Cluster:
    def __init__(self, api, broker):
        self.api, self.broker = api, broker

    def operate(self, path, body):
        self.broker.admin("POST", f"/{path}", body)

    def add(self, namespace, kind, name, **fields):
        item = {"metadata": {"namespace": namespace, "name": name}, **fields}
        self.api.objects.setdefault((namespace, kind), []).append(item)

    def queue(self, namespace, name, **spec):
        self.add(namespace, "queues", name, spec={"brokerRef": {"name": "main", "namespace": "platform"}, **spec})
        self.operate("declare", {"queues": [{"namespace": namespace, "name": name, "spec": spec}]})

    def command(self, user, line, context=None):
        config = {
            "clusters": [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{self.api.server_port}"}}],
            "users": [{"name": "u", "user": {"token": user}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u", "namespace": context or user}}],
            "current-context": "c",
        }
        Path("kubeconfig").write_text(json.dumps(config))
        return [CMQ, "--kubeconfig=kubeconfig", *line.split()]

    def cmq(self, user, line, code=0, context=None):
        command = self.command(user, line, context)
        result = subprocess.run(command, input="", capture_output=True, text=True, timeout=120, check=False)
        assert code in (None, result.returncode), result.stdout + result.stderr
        return result.stdout + result.stderr

    def restart(self, *flags):
        self.broker.kill()
        self.broker.flags = [it for it in self.broker.flags if it != "--naming=shared"] + list(flags)
        self.broker.launch()
        status = self.command("platform", "status")
        until(lambda: subprocess.run(status, capture_output=True, check=False).returncode == 0)
