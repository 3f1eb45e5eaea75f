"""`cmq -n` on a real broker that staging and prod share, behind a mock of the API server."""

import json
import subprocess
import threading
import urllib.request
from pathlib import Path

import pytest
from api_server import CONSOLE_KEY, ApiServer
from support import CMQ, free_address, until


class Cluster:
    def __init__(self, api, broker):
        self.api, self.broker = api, broker

    def operate(self, path, body):
        url = f"{self.broker.url}/api/v1/{path}"
        with urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), {"X-Requested-By": "test"})):
            pass

    def add(self, namespace, kind, name, **fields):
        item = {"metadata": {"namespace": namespace, "name": name}, **fields}
        self.api.objects.setdefault((namespace, kind), []).append(item)

    def queue(self, namespace, name, **spec):
        self.add(namespace, "queues", name, spec={"brokerRef": {"name": "main", "namespace": "platform"}, **spec})
        self.operate("declare", {"queues": [{"namespace": namespace, "name": name, "spec": spec}]})

    def command(self, user, line):
        config = {
            "clusters": [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{self.api.server_port}"}}],
            "users": [{"name": "u", "user": {"token": user}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u", "namespace": user}}],
            "current-context": "c",
        }
        Path("kubeconfig").write_text(json.dumps(config))
        return [CMQ, "--kubeconfig=kubeconfig", *line.split()]

    def cmq(self, user, line, code=0):
        command = self.command(user, line)
        result = subprocess.run(command, input="", capture_output=True, text=True, timeout=120, check=False)
        assert code in (None, result.returncode), result.stdout + result.stderr
        return result.stdout + result.stderr


@pytest.fixture
def cluster(start, naming):
    console = free_address()
    with ApiServer(int(console.split(":")[1])) as api:
        threading.Thread(target=api.serve_forever, daemon=True).start()
        api.may_forward = {"prod/cmq-console", "staging/cmq-console"}
        files = {"issuer.yaml": api.issuer(), "signing.key": "k" * 32, "tokens.yaml": "selfService: true"}
        for name, text in {**files, "key": CONSOLE_KEY}.items():
            Path(name).write_text(text)
        broker = start("--identity=.", "--console-key=key", f"--console-addr={console}", f"--naming={naming}")
        yield Cluster(api, broker.ready())
        api.shutdown()


@pytest.mark.parametrize("naming", ["shared"])
def test_a_name_that_another_team_has_is_not_meant(cluster):
    cluster.queue("staging", "jobs")
    cluster.queue("prod", "jobs")
    cluster.queue("prod", "dead", queueName="graveyard")
    cluster.cmq("admin", "-n staging send jobs precious")
    for line in ["purge jobs", "purge jobs -b platform/main", "receive jobs --delete", "redrive dead --to jobs"]:
        assert "belongs to namespace staging" in cluster.cmq("admin", f"-n prod --yes {line}", code=1)
        assert "staging" not in cluster.cmq("prod", f"--yes {line}", code=1)
    assert "jobs" not in cluster.cmq("admin", "-n prod queues")
    for line in ["-n staging purge jobs", "-n platform purge jobs", "-n prod purge staging__jobs"]:
        assert "from jobs on test-broker (owned by namespace staging)" in cluster.cmq("admin", line, code=1)
    assert cluster.broker.bodies("jobs") == ["precious"]

    assert "role edit" in cluster.cmq("prod", "-n staging -b platform/main peek jobs", code=1)
    cluster.api.may_forward.clear()
    assert "spec.selfService" in cluster.cmq("staging", "peek jobs", code=1)


@pytest.mark.parametrize("naming", ["per-namespace"])
def test_each_team_redrives_its_own_dead_letters(cluster):
    for team in ["staging", "prod"]:
        cluster.queue(team, "dead")
        cluster.queue(team, "jobs", deadLetter={"queueRef": {"name": "dead"}, "maxReceiveCount": 1})
        cluster.cmq(team, f"send jobs of-{team}")

    def is_given_up():
        cluster.cmq("prod", "receive jobs --visibility-timeout=0", code=None)
        return "of-prod" in cluster.cmq("prod", "peek dead", code=None)

    until(is_given_up)
    assert "Moved 1 message" in cluster.cmq("prod", "redrive dead")
    assert "Queues:    2" in cluster.cmq("prod", "status")
    assert "has no queue" in cluster.cmq("prod", "peek staging__jobs", code=1)
    assert "beyond one namespace" in cluster.cmq("prod", "backup", code=1)
    cluster.cmq("staging", "purge jobs --yes")
    assert [cluster.broker.bodies(f"{team}__jobs") for team in ["staging", "prod"]] == [[], ["of-prod"]]

    with subprocess.Popen(cluster.command("prod", "console"), stdout=subprocess.PIPE, text=True) as console:
        try:
            url, token = console.stdout.readline().strip().split("#key=")
            request = urllib.request.Request(f"{url}api/v1/queues", headers={"Authorization": f"Bearer {token}"})
            with urllib.request.urlopen(request) as response:
                assert [queue["name"] for queue in json.load(response)["queues"]] == ["prod__dead", "prod__jobs"]
        finally:
            console.kill()


@pytest.mark.parametrize("naming", ["shared", "per-namespace"])
def test_a_subscriber_of_another_teams_topic_has_only_its_own_parked_copies(cluster):
    topic = {"namespace": "staging", "name": "news"}
    cluster.operate("declare/topics", {"topics": [{"object": topic, "topicName": "news", "subscribers": ["prod"]}]})
    for team in ["staging", "prod"]:
        cluster.queue(team, team, maxMessageBytes=1024)
        subscription = {"object": {"namespace": team, "name": "mail"}, "topic": topic, "target": {"queue": team}}
        cluster.operate("declare/topics", {"subscriptions": [subscription]})
    arn = cluster.broker.json("topics")[0]["subscriptions"][0]["arn"]
    status = {"broker": "platform/main", "arn": arn}
    cluster.add("prod", "subscriptions", "mail", spec={"topicRef": topic}, status=status)
    cluster.cmq("staging", f"publish news {'large' * 300}")

    until(lambda: "largelarge" in cluster.cmq("prod", "peek news/mail", code=None))
    assert "staging.mail" not in cluster.cmq("prod", "topics")
    assert "has no subscription" in cluster.cmq("prod", "peek news/staging.mail", code=1)
    cluster.cmq("prod", "publish news forged", code=1)
    assert "owned by namespace prod" in cluster.cmq("admin", "-n prod purge news/mail", code=1)
    assert "Sent 1 parked message" in cluster.cmq("prod", "redrive news/mail")
