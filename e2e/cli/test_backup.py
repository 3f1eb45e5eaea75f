"""Backups by the console key, which may not read the credentials of webhooks."""

import base64
import json
import re
import subprocess
from pathlib import Path

import pytest
from support import BROKER, ROOT, Broker, aws_client, free_address, serve, until

SIGNING_KEY = base64.b64encode(b"signing key").decode()


@pytest.fixture
def naming():
    return "shared"


def test_a_webhook_that_is_restored_without_credentials_waits_for_them(cluster, start):
    pushes = []

    def record(request, body):
        pushes.append((request.path, request.headers, body))
        return 200, ""

    def declare():
        topic = {"namespace": "prod", "name": "news"}
        targets = {
            "plain": {},
            "header": {"authorization": "Bearer hidden"},
            "signed": {"signingSecret": SIGNING_KEY},
            "fragment": {"url": f"{url}/fragment#part", "authorization": "Bearer hidden"},
        }
        targets = {name: {"http": {"url": f"{url}/{name}", **http}} for name, http in targets.items()}
        hooks = [{"object": topic | {"name": name}, "topic": topic, "target": it} for name, it in targets.items()]
        cluster.operate("declare/topics", {"topics": [{"object": topic, "topicName": "news"}], "subscriptions": hooks})
        sns = aws_client("sns", cluster.broker.client_url)
        arn = sns.list_topics()["Topics"][0]["TopicArn"]
        sns.subscribe(TopicArn=arn, Protocol="http", Endpoint=f"{url}/query?hidden")
        return sns, arn

    with serve(record) as url:
        assert "credentials" not in cluster.cmq("admin", "-n platform backup")
        sns, arn = declare()
        sns.confirm_subscription(TopicArn=arn, Token=json.loads(until(lambda: pushes).pop()[2])["Token"])
        shown = cluster.cmq("admin", "-n platform backup --to saved")
        assert "warning: this backup omits the credentials" in shown and "main-cmq-tls" in shown
        assert not any(secret.encode() in Path("saved").read_bytes() for secret in ["hidden", SIGNING_KEY])

        restore = [BROKER, "restore", "--from=saved", "--data-dir=restored"]
        warnings = subprocess.run(restore, capture_output=True, text=True, check=True).stderr
        assert warnings.count("omits the credentials of news/") == 4
        cluster.broker = start("--data-dir=restored").ready()
        cluster.broker.cmq("publish", "news", "one")
        until(lambda: pushes and cluster.broker.cmq("topics").stdout.count("without its credentials") == 4)
        assert {path for path, *_ in pushes} == {"/plain"}

        declare()
        until(lambda: len({path for path, *_ in pushes}) == 5)
        headers = {path: headers for path, headers, _ in pushes}
        assert headers["/header"]["Authorization"] == "Bearer hidden"
        assert "webhook-signature" in headers["/signed"] and "/query?hidden" in headers


def test_a_timer_with_the_key_gets_a_complete_backup_or_none():
    Path("key").write_text("0123456789abcdef\n")
    console = free_address()
    with Broker("--console-key=key", f"--console-addr={console}", "--allow-anonymous=client") as broker:
        sns = aws_client("sns", broker.wait_ready().client_url)
        with serve(lambda *_: (200, "")) as url:
            arn = sns.create_topic(Name="news")["TopicArn"]
            sns.subscribe(TopicArn=arn, Protocol="http", Endpoint=f"{url}/?hidden")
        backup = [BROKER, "backup", "--key-file=key", "--to=saved", "--from"]
        refused = subprocess.run([*backup, f"http://{console}"], capture_output=True, text=True, check=False)
        assert "backup_has_secrets" in refused.stderr and not Path("saved").exists()
        subprocess.check_call([*backup, broker.url])
        assert b"?hidden" in Path("saved").read_bytes()
        assert "--key-file" in broker.error("backup")


def test_a_user_who_may_read_a_certificate_gets_a_complete_backup(cluster):
    sns = aws_client("sns", cluster.broker.client_url)
    with serve(lambda *_: (200, "")) as url:
        sns.subscribe(TopicArn=sns.create_topic(Name="news")["TopicArn"], Protocol="http", Endpoint=f"{url}/?hidden")
    script = re.search(r"```sh\n(umask.*?)```", (ROOT / "docs/cluster.md").read_text(), re.DOTALL)[1]
    script += "issue main-cmq-tls DNS:main-cmq.platform.svc; issue main-cmq-backup-tls DNS:backup.cmq.dev"
    subprocess.check_call(["bash", "-ec", script])
    cluster.restart("--admin-tls=main-cmq-tls")
    for secret in ["main-cmq-tls", "main-cmq-backup-tls"]:
        cluster.api.secrets = {secret: {file.name: file.read_bytes() for file in Path(secret).iterdir()}}
        backup = json.loads(cluster.cmq("admin", "-n platform backup -o json"))
        assert not backup["omitsCredentials"] and b"?hidden" in Path(backup["file"]).read_bytes()
