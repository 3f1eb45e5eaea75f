"""Connecting, declaring, and looking after a cluster."""

import json
import re
import subprocess
from pathlib import Path

from support import BROKER, CMQ, NEGATIVE, ROOT, free_address, manifest, serve, until


def test_apply_asks_before_it_drops_messages(broker):
    broker.declare("old", deletionPolicy="Delete")
    broker.cmq("send", "old", "one")
    Path("new.yaml").write_text(manifest("Queue", "new"), encoding="utf-16")
    assert "drops up to 1 message" in broker.cmq("apply", "-f", ".", "--prune", "--dry-run", "--yes").stdout
    assert "drops up to 1 message on test-broker" in broker.error("apply", "-f", ".", "--prune")
    assert [queue["name"] for queue in broker.json("queues")] == ["old"]
    broker.cmq("apply", "-f", ".", "--prune", "--yes")
    assert [queue["name"] for queue in broker.json("queues")] == ["new"]
    assert "declare no Queue" in broker.error("apply", "-f", "-")
    assert "standard input:1" in broker.error("apply", "-f", "-", stdin=manifest("Queue", "bad", delaySeconds=-1))


def test_queues_are_listed_beyond_one_page(broker):
    broker.cmq("apply", "-f", "-", stdin="\n".join(manifest("Queue", f"q{number}") for number in range(101)))
    broker.cmq("send", "q99", "one")
    names = [queue["name"] for queue in broker.json("queues", "--sort", "backlog")]
    assert (names[0], len(set(names))) == ("q99", 101)


def test_status_names_the_member_that_is_down(start):
    peers = [free_address() for _ in range(3)]
    brokers = [start("--peers", ",".join(peers), "--peer-addr", peer) for peer in peers]
    first, second, third = [broker.ready() for broker in brokers]
    first.declare("work")
    second.cmq("send", "work", "one")
    until(lambda: third.bodies("work") == ["one"])
    third.kill()
    until(lambda: re.search(f"{peers[2]} .* unreachable", first.cmq("status", code=None).stdout))
    until(lambda: "`kubectl describe broker` says whether its pod" in first.cmq("status", code=None).stdout)
    second.kill()
    until(lambda: "without a leader" in first.cmq("status", code=NEGATIVE).stdout)
    assert "Connection refused" in third.error("status")
    until(lambda: f"cannot reach {peers[1]}, {peers[2]}. Start them" in first.cmq("status", code=NEGATIVE).stdout)
    queues = first.cmq("queues")
    assert "stale" in queues.stdout and "No quorum" in queues.stderr
    assert first.json("queues")[0]["stale"]
    assert "No quorum" in first.error("topics")
    first.kill()
    first.launch()
    until(lambda: "has not reached a quorum" in first.error("status"))
    second.launch()
    until(lambda: ["stale" in queue for queue in first.json("queues", code=None)] == [False])


def test_without_a_pod_the_objects_tell_why():
    def item(name, status, reason):
        condition = {"type": "Ready", "status": status, "reason": reason, "message": "the remedy"}
        return {"metadata": {"name": name}, "status": {"conditions": [condition]}}

    main = item("main", "False", "QuorumLost")
    queues = [item("good", "True", "Serving"), item("typo", "False", "BrokerNotFound")]
    lists = {"brokers": [main], "queues": queues, "subscriptions": [{"metadata": {"name": "new"}}], "pods": []}

    def respond(request, _):
        name = request.path.split("?")[0].split("/")[-1]
        if name == "topics":
            return 403, {"status": "Failure", "code": 403, "reason": "Forbidden", "message": "forbidden"}
        return 200, main if name == "main" else {"metadata": {}, "items": lists[name]}

    with serve(respond) as url:
        config = {
            "clusters": [{"name": "mock", "cluster": {"server": url}}],
            "contexts": [{"name": "mock", "context": {"cluster": "mock", "namespace": "shop"}}],
            "current-context": "mock",
        }
        Path("config").write_text(json.dumps(config), encoding="utf-16")
        command = [CMQ, "status", "--kubeconfig=config", "--broker=main"]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 1 and "good" not in result.stderr
    for expected in [
        "It is not Ready: QuorumLost: the remedy",
        "Queue shop/typo is not Ready: BrokerNotFound",
        "Subscription shop/new is not Ready: it has no status",
        "Topics are not checked",
    ]:
        assert expected in result.stderr


def test_a_backup_is_restored_and_never_overwritten(broker, start):
    broker.declare("work")
    broker.cmq("send", "work", "one")
    [backup] = broker.json("backup")
    assert "the file exists" in broker.error("backup", "--to", backup["file"])
    Path("backup.key").write_text("a private key")
    assert "the file exists" in broker.error("backup", "--to", "backup.key")
    assert Path("backup.key").read_text() == "a private key"
    subprocess.check_call([BROKER, "restore", "--from", "./", "--data-dir", "restored"])
    assert start("--data-dir", "restored").ready().bodies("work") == ["one"]


def test_the_key_comes_from_a_file_or_the_link(start):
    Path("key").write_text("0123456789abcdef\r\n")
    broker = start("--console-key", "key").ready("--key-file", "key")
    assert "--key-file" in broker.error("queues")
    broker.cmq("queues", "--key-file", "-", stdin="0123456789abcdef\r\n".encode("utf-16"))
    broker.url = broker.cmq("console", "--key-file", "key").stdout.strip()
    broker.cmq("queues")
    broker.url = broker.client_url
    assert "does not respond like the admin API" in broker.error("queues")


def test_the_certificates_of_the_manual_open_the_admin_port(start):
    script = re.search(r"```sh\n(umask.*?)```", (ROOT / "docs/cluster.md").read_text(), re.DOTALL)[1]
    subprocess.check_call(["bash", "-ec", script.replace("10.0.0.", "127.0.0.")])
    broker = start("--admin-tls", "127.0.0.1")
    broker.url = broker.url.replace("http:", "https:")
    broker.ready("--tls", "admin")
    assert "UnknownIssuer" in broker.error("status")


def test_the_plugin_never_falls_back_to_a_local_broker(broker, monkeypatch):
    monkeypatch.setenv("CMQ_URL", broker.url)
    Path("kubectl-cmq").symlink_to(CMQ)
    result = subprocess.run(["./kubectl-cmq", "queues"], capture_output=True, text=True, check=False)
    assert result.returncode == 1 and "cannot use the kubeconfig" in result.stderr
    assert "cannot be combined" in broker.error("queues", "-n", "shop")


def test_can_i_follows_the_grants(start):
    Path("keys.yaml").write_text("- {id: AKIDtest, secret: not-a-secret}")
    broker = start("--access-keys", "keys.yaml").ready()
    grants = [{"serviceAccount": "web", "rights": ["send"]}]
    for kind, resource in [("Queue", "work"), ("Topic", "topic/work")]:
        broker.cmq("apply", "-f", "-", stdin=manifest(kind, "work", grants=grants))
        assert broker.cmq("can-i", "send", resource, "-i", "shop/web").stdout.startswith("yes")
        assert broker.cmq("can-i", "manage", resource, "-i", "shop/web", code=NEGATIVE).stdout.startswith("no")
