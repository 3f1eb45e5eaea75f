"""What each team uses, who subscribes to its topics, and how a move shows."""

import json
import re

import pytest
from support import NEGATIVE, manifest, on_screen, until


def cells(table):
    return [re.split(r"  +", line) for line in table.splitlines()]


def test_usage_outlasts_a_restart(broker):
    assert "no usage" in broker.cmq("usage", code=NEGATIVE).stderr
    broker.cmq("apply", "-f", "-", stdin="\n".join([manifest("Queue", "jobs"), manifest("Topic", "news", "press")]))
    broker.cmq("send", "jobs", "--lines", stdin="a\nb\nc\n")
    broker.cmq("receive", "jobs", "--delete")
    broker.kill()
    broker.launch()
    _, press, shop = cells(broker.ready().cmq("usage").stdout)
    assert press == ["press", "0", "1", "0 B", "0", "0", "-"]
    assert shop[:3] + shop[4:] == ["shop", "1", "0", "3", "1", "-"]
    assert broker.json("usage")[1]["traffic"] == {"entered": 3, "consumed": 1}


@pytest.mark.parametrize("naming", ["shared"])
def test_a_team_is_shown_only_its_own_usage(cluster):
    for team in ["staging", "prod"]:
        cluster.queue(team, f"of-{team}")
    for user in ["prod", "admin"]:
        assert re.findall(r"^(prod|staging) ", cluster.cmq(user, "-n prod usage"), re.MULTILINE) == ["prod"]
    assert [row["namespace"] for row in cluster.broker.json("usage")] == ["prod", "staging"]


@pytest.mark.parametrize("naming", ["shared", "per-namespace"])
def test_the_owner_of_a_topic_sees_the_subscription_of_another_team(cluster):
    cluster.queue("staging", "jobs")
    topic = {"namespace": "staging", "name": "news"}
    http = {"url": "http://127.0.0.1:1/classified", "authorization": "classified"}
    hook = {"object": {"namespace": "prod", "name": "hook"}, "topic": topic, "target": {"http": http}}
    topics = [{"object": topic, "topicName": "news", "subscribers": ["prod"]}]
    cluster.operate("declare/topics", {"topics": topics, "subscriptions": [hook]})
    cluster.cmq("staging", "publish news classified")

    row = ["prod.hook", "an endpoint of team prod", "-", "-", "1", "-", "failing", "-"]
    until(lambda: row in cells(cluster.cmq("staging", "topics news")))
    assert "1 subscription of other teams" in cluster.cmq("staging", "topics")
    shown = cluster.cmq("staging", "topics news -o json")
    assert json.loads(shown)["otherSubscriptions"][0]["namespace"] == "prod"
    assert "classified" not in shown and "127.0.0.1" not in shown
    assert "has no subscription" in cluster.cmq("staging", "peek news/prod.hook --backlog", code=1)


def test_a_source_shows_what_is_left_and_why_it_fails(start):
    old, new = start().ready(), start().ready()
    old.declare("jobs")
    old.cmq("send", "jobs", "now")
    old.cmq("send", "jobs", "later", "--delay=900")
    url = f"{old.client_url}/000000000000/jobs"
    key = {"AWS_ACCESS_KEY_ID": "AKIDtest", "AWS_SECRET_ACCESS_KEY": "made-up"}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key", "namespace": "shop"}, "stringData": key}
    queue = manifest("Queue", "jobs", source={"url": url, "secretRef": {"name": "key"}})
    new.cmq("apply", "-f", "-", stdin="\n".join([json.dumps(secret), queue]))

    until(lambda: "0 ready, 0 in flight, 1 delayed" in on_screen(new, "queues", "jobs"))
    assert "source moving (1 message left)" in new.cmq("queues").stdout
    shown = on_screen(new, "queues", "jobs")
    assert url in shown and "Last move:" in shown and "can go" not in shown
    old.cmq("purge", "jobs", "--yes")
    until(lambda: "the old queue can go" in on_screen(new, "queues", "jobs"))
    old.kill()
    until(lambda: re.search(r"Source state: +failing: \w", on_screen(new, "queues", "jobs")))
    assert "made-up" not in new.cmq("queues", "jobs").stdout


def test_the_old_queue_says_where_it_drains_to(broker):
    spec = {"drainTo": {"name": "new", "namespace": "finance"}}
    queue = {"namespace": "shop", "name": "old", "spec": spec, "drainSecret": "made-up-" * 4}
    broker.admin("POST", "/declare", {"queues": [queue]})
    assert "drains to finance/new" in broker.cmq("queues").stdout
    assert "finance/new; this queue can go" in on_screen(broker, "queues", "old")
