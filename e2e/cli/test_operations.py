"""Connecting, declaring, and looking after a cluster."""

import re
import subprocess
from pathlib import Path

from support import BROKER, CMQ, NEGATIVE, ROOT, free_address, manifest, until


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
    third.close()
    until(lambda: re.search(f"{peers[2]} .* unreachable", first.cmq("status", code=None).stdout))
    second.close()
    until(lambda: "without a leader" in first.cmq("status", code=NEGATIVE).stdout)
    assert "Connection refused" in third.error("status")


def test_a_backup_is_restored_and_never_overwritten(broker, start):
    broker.declare("work")
    broker.cmq("send", "work", "one")
    [backup] = broker.json("backup")
    assert "the file exists" in broker.error("backup", "--to", backup["file"])
    subprocess.check_call([BROKER, "restore", "--from", "./", "--data-dir", "restored"])
    assert start("--data-dir", "restored").ready().bodies("work") == ["one"]


def test_the_key_comes_from_a_file_or_the_link(start):
    Path("key").write_text("0123456789abcdef\r\n")
    broker = start("--console-key", "key").ready("--key-file", "key")
    assert "--key-file" in broker.error("queues")
    broker.url = broker.cmq("console", "--key-file", "key").stdout.strip()
    broker.cmq("queues")
    broker.url = broker.client_url
    assert "does not respond like the admin API" in broker.error("queues")


def test_the_certificates_of_the_manual_open_the_admin_port(start):
    script = re.search(r"```sh\n(umask.*?)```", (ROOT / "docs/machines.md").read_text(), re.DOTALL)[1]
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
