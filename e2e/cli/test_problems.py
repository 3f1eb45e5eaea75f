"""The broker's list of problems, as `cmq status`, the metrics and the alerts show it."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from urllib.request import urlopen

import pytest
from support import NEGATIVE, ROOT, manifest, until

NOTES = {"paused", "filter_matches_nothing", "retained"}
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
}


def advance(broker, span):
    broker.admin("POST", f"/clock?advance={span}", {})


def kinds(broker, code=NEGATIVE):
    return [problem["kind"] for problem in broker.json("status", "--strict", code=code)[0]["details"]]


def metrics(broker):
    with urlopen(f"{broker.url}/metrics") as response:
        lines = [line.rsplit(" ", 1) for line in response.read().decode().splitlines() if not line.startswith("#")]
    return {re.sub(r',\w+=""', "", series): float(value) for series, value in lines}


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
