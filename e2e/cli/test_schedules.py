"""Schedules, from `cmq-broker check` to `cmq status`."""

import json
import re
import subprocess
import urllib.request
from datetime import UTC, datetime

import pytest
from support import BROKER, NEGATIVE, ROOT, manifest

HOURLY = {"name": "hourly", "cron": "0 * * * *", "body": "${time}"}


def advance(broker, by):
    request = urllib.request.Request(f"{broker.url}/api/v1/clock?advance={by}", b"", {"X-Requested-By": "test"})
    urllib.request.urlopen(request).close()


def check(text, *flags):
    return subprocess.check_output([BROKER, "check", "-", *flags], input=text, text=True)


def test_check_forecasts_what_the_manual_shows():
    manual = (ROOT / "docs/queues.md").read_text().partition("## Schedules")[2]
    example = re.search(r"```yaml\n(.*?)```", manual, re.DOTALL)[1]
    assert re.search(r"schedule nightly of default/reports:( \S+T0[23]:00:00\+0[12]:00,?){3}\n", check(example))
    expressions = re.findall(r"^\| `([*@\d].*?)`", manual, re.MULTILINE)
    schedules = [{**HOURLY, "name": f"s{at}", "cron": cron} for at, cron in enumerate(expressions)]
    [report] = json.loads(check(manifest("Queue", "work", schedules=schedules), "--output=json"))["paths"]
    assert {len(schedule["nextTicks"]) for schedule in report["schedules"]} == {3}


def test_a_schedule_outlasts_a_bad_expression_and_reports_a_miss(start):
    broker = start("--clock=manual").ready()
    assert "spec.schedules" in broker.cmq("schedules", code=NEGATIVE).stderr
    broker.declare("work", schedules=[HOURLY])
    [status] = broker.json("schedules", "work")[0]["schedules"]
    tick = f"{datetime.fromtimestamp(status['nextTickMs'] / 1000, UTC):%FT%TZ}"
    typo = manifest("Queue", "work", schedules=[{**HOURLY, "cron": "60 * * * *"}])
    assert "spec.schedules[0].cron" in broker.error("apply", "-f", "-", stdin=typo)

    advance(broker, "1h")
    assert broker.bodies("work") == [tick]
    assert re.search(rf"work +hourly +0 \* \* \* \* +UTC +{tick} +\S+Z +0", broker.cmq("schedules").stdout)
    broker.cmq("status", "--strict")
    advance(broker, "101h")
    assert "Schedule hourly of work missed a tick" in broker.cmq("status", "--strict", code=NEGATIVE).stdout
    broker.declare("work", schedules=[{**HOURLY, "suspend": True}])
    assert "suspended" in broker.cmq("schedules").stdout


@pytest.mark.parametrize("naming", ["per-namespace"])
def test_a_team_sees_only_its_own_schedules(cluster):
    for team in ["staging", "prod"]:
        cluster.queue(team, "jobs", schedules=[{**HOURLY, "name": f"of-{team}"}])
    for user, line in [("prod", "schedules"), ("prod", "schedules jobs"), ("admin", "-n prod schedules")]:
        assert re.findall(r"of-\w+", cluster.cmq(user, line)) == ["of-prod"]
    assert "has no queue" in cluster.cmq("prod", "schedules staging__jobs", code=1)
