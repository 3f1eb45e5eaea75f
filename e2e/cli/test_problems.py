"""The broker's list of problems, as `cmq status`, the metrics and the alerts show it."""

import contextlib
import datetime
import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path
from threading import Event
from urllib.request import urlopen

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from support import BROKER, NEGATIVE, ROOT, free_address, manifest, until

NOTES = {"paused", "delivery_ended", "filter_matches_nothing", "retained", "in_flight_limit", "not_enforced"}
# The kinds whose alerts read other metrics than `cmq_problems`.
OTHER_ALERTS = {
    "no_leader": "CmqShardWithoutLeader",
    "member_corrupt": "CmqDataDamaged",
    "member_disk_full": "CmqSendsRefusedForDisk",
    "subscription_suspended": "CmqSubscriptionSuspended",
    "subscription_failing": "CmqSubscriptionFailing",
    "parked": "CmqSubscriptionParked",
    "schedule_missed": "CmqScheduleMissed",
    "late_consumers": "CmqConsumersLate",
    "loss_pending": "CmqManifestsDropMessages",
    "not_as_declared": "CmqManifestsNotApplied",
}


def advance(broker, span):
    broker.admin("POST", f"/clock?advance={span}", {})


def kinds(broker, code=NEGATIVE):
    return [problem["kind"] for problem in broker.json("status", "--strict", code=code)[0]["details"]]


def metrics(broker):
    with urlopen(f"{broker.url}/metrics") as response:
        lines = [line.rsplit(" ", 1) for line in response.read().decode().splitlines() if not line.startswith("#")]
    return {re.sub(r',\w+=""', "", series): float(value) for series, value in lines}


def listed(broker, *wanted):
    """Waits until the list has just these kinds, and returns the text of the status."""
    until(lambda: kinds(broker, code=None) == list(wanted))
    return broker.cmq("status", "--strict", code=NEGATIVE if wanted else 0).stdout


def replace(name, *documents):
    Path("next").write_text("\n".join(documents))
    Path("next").rename(name)


def certify(folder, begins, ends):
    """Writes a self-signed certificate that is valid from and until so many hours from now, and returns the Unix second of its end."""
    key, name = rsa.generate_private_key(65537, 2048), x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "test")])
    now = datetime.datetime.now(datetime.UTC).replace(microsecond=0)
    begin, end = (now + datetime.timedelta(hours=hours) for hours in (begins, ends))
    certificate = x509.CertificateBuilder(name, name, key.public_key(), 1, begin, end).sign(key, hashes.SHA256())
    pem = serialization.Encoding.PEM
    Path(folder).mkdir(exist_ok=True)
    Path(folder, "tls.key").write_bytes(
        key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    Path(folder, "tls.crt").write_bytes(certificate.public_bytes(pem))
    return int(end.timestamp())


def test_an_expiry_is_announced_and_outlasts_a_restart(start):
    broker = start("--clock=manual").ready()
    broker.declare("work", retentionSeconds=4 * 3600)
    broker.cmq("send", "work", "--lines", stdin="one\ntwo")
    broker.cmq("purge", "work", "--yes")
    assert kinds(broker, code=0) == []
    broker.cmq("send", "work", "three")
    advance(broker, "3h")
    assert kinds(broker) == ["expiring", "old_backlog"]
    assert "Problem:   The oldest message of work expires in 60 minutes." in broker.cmq("status").stdout
    assert metrics(broker)['cmq_queue_time_to_expiry_seconds{queue="work"}'] == 3600
    assert metrics(broker)['cmq_problems{kind="expiring",queue="work",tenant="shop"}'] == 1

    advance(broker, "2h")
    broker.kill()
    broker.launch()
    assert kinds(broker.ready()) == ["lost"]
    removals = broker.json("queues", "work")[0]["removals"]
    assert [(count["cause"], count["messages"]) for count in removals] == [("expired", 1), ("purged", 2)]
    assert "cause: expired" in broker.cmq("queues", "work").stdout
    page = metrics(broker)
    assert page['cmq_queue_removed_messages_total{cause="purged",queue="work"}'] == 2
    assert page['cmq_removed_messages_total{cause="expired"}'] == 1
    assert page['cmq_last_removal_timestamp_seconds{cause="expired"}'] == removals[0]["latestMs"] // 1000


def test_a_loss_is_logged(start, capfd):
    broker = start("--clock=manual").ready()
    broker.declare("work", retentionSeconds=3600)
    broker.cmq("send", "work", "one")
    advance(broker, "2h")
    log = []
    until(lambda: log.extend(capfd.readouterr()) or re.search("messages were lost.*Expired.*work", "".join(log)))


def test_many_of_one_kind_hide_no_other(start):
    broker = start("--clock=manual", "--metrics-queues=2").ready()
    names = [f"q{number}" for number in range(8)]
    broker.declare_with_dead_letters(*names)
    broker.cmq("send", "dead", "failed")
    for name in names:
        broker.cmq("send", name, "waits")
    advance(broker, "2h")
    status = broker.cmq("status").stdout
    assert "with 9 problems" in status and "dead has 1 dead letter" in status and "and 3 more" in status
    assert len(broker.json("status")[0]["problems"]) == 9
    assert metrics(broker)['cmq_problems{kind="old_backlog"}'] == 6


def test_a_full_quota_is_a_problem_until_its_messages_are_consumed(start):
    Path("quotas.yaml").write_text("[{namespace: shop, backlog: 10}]")
    broker = start("--quotas=quotas.yaml").ready()
    broker.declare("work")
    broker.cmq("send", "work", "more than ten bytes")
    until(lambda: kinds(broker, code=None) == ["quota_exceeded"])
    assert "namespace shop has reached its backlog quota" in broker.cmq("status", "--strict", code=NEGATIVE).stdout
    broker.cmq("receive", "work", "--delete")
    until(lambda: kinds(broker, code=None) == [])


def test_a_quota_of_queues_is_a_problem_once_it_refuses_one(start):
    Path("quotas.yaml").write_text("[{namespace: shop, queues: 1}]")
    broker = start("--quotas=quotas.yaml").ready()
    broker.declare("work")
    listed(broker)
    replace("manifests.yaml", manifest("Queue", "work"), manifest("Queue", "more"))
    status = listed(
        start("--quotas=quotas.yaml", "--manifests=manifests.yaml").ready(), "limit_reached", "not_as_declared"
    )
    assert "namespace shop has reached its quota of 1 queue." in status and "is not as its manifest says" in status


def test_a_full_port_is_a_problem(start, monkeypatch):
    """The broker keeps 1,024 descriptors for itself, so two are left for clients."""
    limited = Path("limited").resolve()
    limited.write_text(f'#!/bin/sh\nulimit -n 1026\nexec "{BROKER}" "$@"\n')
    limited.chmod(0o755)
    monkeypatch.setattr("support.BROKER", limited)
    broker = start().ready()
    broker.declare("work")
    listed(broker)
    poll = json.dumps({"QueueUrl": f"{broker.client_url}/000000000000/work", "WaitTimeSeconds": 20})
    headers = {"X-Amz-Target": "AmazonSQS.ReceiveMessage", "Content-Type": "application/x-amz-json-1.0"}
    with contextlib.ExitStack() as polls:

        def is_listed_after_one_more_poll():
            connection = polls.enter_context(contextlib.closing(HTTPConnection(broker.address("client"))))
            with contextlib.suppress(ConnectionError):
                connection.request("POST", "/", poll, headers)
            return kinds(broker, code=None) == ["limit_reached"]

        until(is_listed_after_one_more_poll)
    assert "The client port of test-broker was full" in listed(broker, "limit_reached")


def test_each_trouble_with_the_manifests_is_a_problem_until_they_are_restored(start):
    other, jobs = manifest("Queue", "other"), manifest("Queue", "jobs")
    replace("manifests.yaml", other, jobs)
    broker = start("--manifests=manifests.yaml").ready()
    broker.cmq("send", "jobs", "resize photo 7")

    replace("manifests.yaml", other)
    assert "jobs is closed and refuses sends" in listed(broker, "closed")
    assert {queue["name"]: queue.get("closed") for queue in broker.json("queues")} == {"jobs": True, "other": None}
    assert broker.json("queues", "jobs")[0]["closed"]
    assert metrics(broker)['cmq_problems{kind="closed",queue="jobs",tenant="shop"}'] == 1

    replace("manifests.yaml", other, manifest("Queue", "jobs", retentionSeconds=60))
    assert re.search(
        r"In \d+ minutes, Queue shop/jobs lowers retentionSeconds.*1 message", listed(broker, "loss_pending")
    )

    replace("manifests.yaml", other, manifest("Queue", "jobs", retentionSeconds="soon"))
    assert re.search("--manifests.*retentionSeconds.*next start", listed(broker, "files_refused"))

    replace("manifests.yaml", other, jobs)
    listed(broker)


def test_a_draining_topic_and_subscription_are_closed(start):
    hook = manifest("Subscription", "hook", topicRef={"name": "news"}, http={"url": "http://127.0.0.1:1/"})
    replace("manifests.yaml", manifest("Topic", "news"), hook)
    broker = start("--manifests=manifests.yaml", "--manifests-grace=0", "--push-paused").ready()
    broker.cmq("publish", "news", "waits")
    replace("manifests.yaml", "# nothing")
    status = listed(broker, "closed", "closed", "pushes_paused")
    assert "news is being deleted, and refuses publishes" in status and "hook misses new messages" in status
    assert broker.json("topics")[0]["topic"]["closed"]


def test_each_refused_file_is_a_problem_until_it_is_corrected(start):
    texts = {"access-keys": "[{id: a, secret: made-up}]", "deny": "[]", "quotas": "[]"}
    for flag, text in texts.items():
        replace(flag, text)
    certify("client", -1, 100)
    certify("sns", -1, 100)
    flags = ["--client-tls=client", "--sns-signing-key=sns/tls.key", "--sns-signing-cert=sns/tls.crt"]
    broker = start(*flags, *(f"--{flag}={flag}" for flag in texts)).ready()
    texts |= {name: Path(name).read_text() for name in ["client/tls.crt", "sns/tls.key"]}
    for name in texts:
        replace(name, "[{id: a, secret:made-up}]")
    status = listed(broker, *["files_refused"] * 5)
    assert set(re.findall(r"files of --([\w-]+)", status)) == {
        "access-keys",
        "deny",
        "quotas",
        "client-tls",
        "sns-signing-key",
    }
    assert "made-up" not in next(line for line in status.splitlines() if "--access-keys" in line)
    for name, text in texts.items():
        replace(name, text)
    listed(broker)


def test_the_sign_in_of_people_reports_its_issuer_and_its_file(start):
    people = {"issuer": f"http://{free_address()}", "clientId": "cmq", "roles": [{"group": "staff", "role": "view"}]}
    replace("people.json", json.dumps(people))
    broker = start("--people=people.json", f"--people-addr={free_address()}").ready()
    listed(broker, "issuer_unreachable")
    replace("people.json", json.dumps({**people, "roles": []}))
    assert "files of --people" in listed(broker, "files_refused", "issuer_unreachable")


def test_certificates_have_dates_and_are_problems_near_their_end(start):
    ends = {"client": certify("client", -23, 1), "sns_signing": certify("sns", -2160, -24)}
    broker = start("--client-tls=client", "--sns-signing-key=sns/tls.key", "--sns-signing-cert=sns/tls.crt").ready()
    status = listed(broker, "certificate_invalid", "certificate_expiring")
    assert "The SNS signing certificate of test-broker expired 24 hours ago." in status
    assert re.search(r"CERTIFICATE +EXPIRES\nclient +\d{4}-", status)
    assert {it["name"]: it["notAfterMs"] // 1000 for it in broker.json("status")[0]["certificates"]} == ends
    page = metrics(broker)
    for name, end in {**ends, "peer": 0}.items():
        assert page[f'cmq_certificate_expiry_timestamp_seconds{{certificate="{name}"}}'] == end

    # A certificate that lives for hours is no problem before its last sixth.
    certify("client", -2, 1)
    certify("sns", -1, 2160)
    listed(broker)


def test_backup_and_restore_count_the_trash_apart(broker):
    for name, messages in [("purged", 40), ("deleted", 27)]:
        broker.cmq("queue", "create", name)
        broker.cmq("send", name, "--lines", stdin="\n".join("x" * messages))
        broker.cmq("receive", name, "--limit=3")
    broker.cmq("purge", "purged", "--yes")
    broker.cmq("queue", "delete", "deleted", "--yes")
    broker.cmq("send", "purged", "--lines", stdin="one\ntwo")
    for line in [f"backup --from={broker.url} --to=backup", "restore --from=backup --data-dir=restored"]:
        result = subprocess.run([BROKER, *line.split()], capture_output=True, text=True, timeout=120, check=True)
        assert "1 queues and 2 stored messages, and 67 more in the trash" in result.stdout + result.stderr


def test_paused_pushes_are_a_problem(start):
    broker = start("--push-paused").ready()
    hook = manifest("Subscription", "hook", topicRef={"name": "news"}, http={"url": "http://127.0.0.1:1/"})
    broker.cmq("apply", "-f", "-", stdin=f"{manifest('Topic', 'news')}\n{hook}")
    assert kinds(broker) == ["pushes_paused"]


@pytest.mark.parametrize("naming", ["per-namespace"])
def test_a_team_is_told_only_its_own_problems(cluster):
    for team in ["staging", "prod"]:
        cluster.queue(team, "jobs", paused=True)
    for user, line in [("prod", "status"), ("admin", "-n prod status")]:
        assert re.findall(r"(\w+) is paused", cluster.cmq(user, line)) == ["prod__jobs"]


def test_each_kind_but_the_harmless_notes_has_an_alert():
    schemas = json.loads((ROOT / "docs/reference/openapi.json").read_text())["components"]["schemas"]
    known = {variant["const"] for variant in schemas["ProblemKind"]["oneOf"]} - {"other"}
    rules = (ROOT / "charts/cmq/files/rules/broker.yaml").read_text()
    read = {kind for kinds in re.findall(r'cmq_problems\{kind=~?"([^"]+)"', rules) for kind in kinds.split("|")}
    assert read | OTHER_ALERTS.keys() == known - NOTES
    assert all(f"- alert: {alert}\n" in rules for alert in OTHER_ALERTS.values())


def test_a_volume_at_its_limit_is_a_problem_while_the_load_lasts(start):
    broker = start("--disk-iops=10").ready()
    broker.declare("work")
    is_throttled = Event()

    def send_until_throttled():
        until(lambda: broker.cmq("send", "work", "x") and is_throttled.is_set())

    with ThreadPoolExecutor() as pool:
        senders = [pool.submit(send_until_throttled) for _ in range(4)]
        until(lambda: "is at its limit of IOPS" in broker.cmq("status").stdout)
        assert metrics(broker)['cmq_problems{kind="volume_throttled"}'] == 1
        is_throttled.set()
    assert [sender.exception() for sender in senders] == [None] * len(senders)
    until(lambda: kinds(broker, code=None) == [])
