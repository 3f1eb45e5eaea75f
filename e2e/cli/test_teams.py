"""`cmq -n` on a real broker that staging and prod share, behind a mock of the API server."""

import json
import subprocess
import urllib.request

import boto3
import pytest
from support import aws_client, until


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


@pytest.mark.parametrize("naming", ["shared"])
def test_the_platform_reaches_stored_names_unless_it_may_want_them_itself(cluster):
    cluster.queue("staging", "jobs")
    cluster.queue("platform", "own")
    question, refusal = "(owned by namespace staging)", "write staging__jobs"
    assert question in cluster.cmq("platform", "-n platform purge jobs", code=1)
    for context, expected in [("default", question), ("scripts", question), ("prod", refusal)]:
        assert expected in cluster.cmq("platform", "-b platform/main purge jobs", code=1, context=context)
    cluster.queue("platform", "jobs")
    assert refusal in cluster.cmq("platform", "purge jobs --yes", code=1)
    cluster.api.forbidden = {"queues"}
    assert refusal in cluster.cmq("platform", "-b main purge jobs --yes", code=1)
    assert "cmq-on-call" in cluster.cmq("platform", "purge jobs --yes", code=1)


@pytest.mark.parametrize("naming", ["shared"])
def test_no_broker_is_chosen_in_silence(cluster):
    cluster.queue("prod", "jobs")
    assert "warning" not in cluster.cmq("prod", "-b main queues")
    assert cluster.api.accounts == {"prod"}, "only the Broker of the platform needs a token"
    cluster.add("prod", "brokers", "main")
    for line in ["queues", "-b main queues jobs"]:
        assert "using Broker prod/main, but the namespace also uses platform/main" in cluster.cmq("prod", line)
    for line in ["queues jobs", "-b prod/main queues"]:
        assert "warning" not in cluster.cmq("prod", line)


@pytest.mark.parametrize("naming", ["shared"])
def test_an_undo_means_the_same_queues(cluster):
    cluster.queue("staging", "jobs")
    cluster.queue("prod", "jobs", queueName="work")
    cluster.cmq("staging", "send jobs precious")
    shown = cluster.cmq("admin", "-n prod redrive staging__jobs --to jobs --yes")
    undo = shown.split("To undo: cmq ")[1].splitlines()[0]
    assert "--broker platform/main" in undo and cluster.broker.bodies("jobs") == []
    cluster.cmq("admin", undo.replace("--kubeconfig kubeconfig", ""))
    assert cluster.broker.bodies("jobs") == ["precious"]


@pytest.mark.parametrize("naming", ["shared"])
def test_a_topic_from_before_the_switch_is_not_hidden_by_the_own(cluster):
    def declare(team):
        cluster.queue("prod", f"of-{team}")
        topic = {"namespace": team, "name": "events"}
        topics = [{"object": topic, "topicName": "events", "publishers": ["prod"], "subscribers": ["prod"]}]
        copy = {"object": {"namespace": "prod", "name": team}, "topic": topic, "target": {"queue": f"of-{team}"}}
        cluster.operate("declare/topics", {"topics": topics, "subscriptions": [copy]})

    declare("staging")
    cluster.restart("--naming=per-namespace")
    declare("prod")
    for user in ["prod", "admin"]:
        cluster.cmq(user, "-n prod publish staging__events theirs")
        cluster.cmq(user, "-n prod publish events ours")
        cluster.cmq(user, "-n prod redrive staging__events/staging")
    until(lambda: cluster.broker.bodies("of-staging") == ["theirs"] * 2)
    until(lambda: cluster.broker.bodies("prod__of-prod") == ["ours"] * 2)


@pytest.mark.parametrize("naming", ["shared"])
def test_a_team_has_the_subscriptions_of_its_service_accounts(cluster):
    grant = {"serviceAccount": "cmq-console", "namespace": "prod", "rights": ["send", "manage"]}
    cluster.queue("prod", "jobs", maxMessageBytes=1024, grants=[grant])
    topic = {"object": {"namespace": "staging", "name": "news"}, "topicName": "news", "grants": [grant]}
    cluster.operate("declare/topics", {"topics": [topic]})
    url, arn = cluster.broker.client_url, "arn:aws:{}:us-east-1:000000000000:{}".format
    token = cluster.api.token("prod", {"audiences": ["main-cmq.platform.svc"], "expirationSeconds": 3600})
    role = {"RoleArn": "arn:aws:iam::000000000000:role/cmq", "RoleSessionName": "test", "WebIdentityToken": token}
    keys = aws_client("sts", url).assume_role_with_web_identity(**role)["Credentials"]
    session = boto3.Session(keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"], "us-east-1")
    sns = session.client("sns", endpoint_url=url)
    sns.subscribe(TopicArn=arn("sns", "news"), Protocol="sqs", Endpoint=arn("sqs", "jobs"))
    cluster.broker.cmq("publish", "news", "large" * 300)

    name = "staging__news/" + json.loads(cluster.cmq("admin", "-n prod topics -o json"))["subscriptions"][0]["name"]
    until(lambda: "largelarge" in cluster.cmq("prod", f"peek {name}", code=None))
    assert "1 parked message" in cluster.cmq("prod", "topics")
    assert "largelarge" in cluster.cmq("prod", "peek staging__news/jobs")
    assert "owned by namespace prod" in cluster.cmq("prod", f"purge {name}", code=1)
    assert "has no subscription" in cluster.cmq("admin", f"-n staging -b platform/main peek {name}", code=1)
