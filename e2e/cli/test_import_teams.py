"""`cmq import --map`: one account becomes a file for each team."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
import pytest
import yaml
from botocore.exceptions import ClientError
from support import BROKER, NEGATIVE, aws_client, until

TEAMS = ["shop", "billing", "search", "mail", "stock", "fraud"]
ROLE = "arn:aws:iam::123456789012:role/ledger"
WORKER = [{"serviceAccount": "worker", "rights": ["send", "receive"]}]


def create_queue(sqs, name, tags=None, **attributes):
    """Returns its ARN."""
    url = sqs.create_queue(QueueName=name, Attributes=attributes, **({"tags": tags} if tags else {}))["QueueUrl"]
    return sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]


def redrive(arn):
    return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 3})}


def import_command(url, rules, **rest):
    Path("map.yaml").write_text(yaml.dump({"namespaces": rules, **rest}))
    return ["import", "--from", url, "--map=map.yaml", "--to=teams", "--broker=platform/shared"]


def as_worker(broker, team, service):
    key = {"aws_access_key_id": f"AKID{team}", "aws_secret_access_key": "a-long-made-up-text"}
    return boto3.client(service, "us-east-1", endpoint_url=broker.client_url, **key)


def test_six_teams_work_at_once(broker, start):
    sqs, sns = aws_client("sqs", broker.client_url), aws_client("sns", broker.client_url)

    def create_queues(team):
        # No rule matches the dead-letter queue, and only a tag places the inbox.
        dead = create_queue(sqs, f"dead-{team}")
        for number in range(98):
            create_queue(sqs, f"{team}-{number}", **(redrive(dead) if number < 3 else {}))
        return create_queue(sqs, f"Inbox_{team}", tags={"team": team})

    with ThreadPoolExecutor(len(TEAMS)) as pool:
        inboxes = list(pool.map(create_queues, TEAMS))
    topics = [sns.create_topic(Name=f"{TEAMS[number % 6]}-news-{number}")["TopicArn"] for number in range(100)]
    for number, topic in enumerate(topics):
        raw = {"RawMessageDelivery": "true"}
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=inboxes[(number + 1) % 6], Attributes=raw)
    for topic, team in zip(topics[:6], TEAMS, strict=True):
        sns.tag_resource(ResourceArn=topic, Tags=[{"Key": "team", "Value": team}])
    statement = {"Effect": "Allow", "Principal": {"AWS": ROLE}, "Action": "sqs:SendMessage", "Resource": "*"}
    policy = {"Policy": json.dumps({"Statement": [statement]})}
    sqs.set_queue_attributes(QueueUrl=sqs.get_queue_url(QueueName="shop-7")["QueueUrl"], Attributes=policy)

    rules = [{"tag": f"team={team}", "namespace": team, "grants": WORKER} for team in TEAMS]
    rules += [{"prefix": f"{team}-", "namespace": team, "grants": WORKER} for team in TEAMS]
    written = broker.json(*import_command(broker.client_url, rules, roles={ROLE: "billing/worker"}))
    assert [each["file"] for each in written] == [f"teams/{team}.yaml" for team in sorted(TEAMS)]
    assert sum(each["objects"] for each in written) == 600 + 100 + 100
    for each in written:
        subprocess.check_call([BROKER, "check", each["file"]])
    objects = {each["metadata"]["name"]: each for each in yaml.safe_load_all(Path("teams/shop.yaml").read_text())}
    assert objects["dead-shop"]["spec"]["deletionPolicy"] == "Retain"
    assert objects["shop-news-0"]["metadata"]["labels"] == {"team": "shop"}

    keys = [
        {"id": f"AKID{team}", "secret": "a-long-made-up-text", "serviceAccount": f"{team}/worker"} for team in TEAMS
    ]
    Path("keys.yaml").write_text(yaml.dump(keys))
    new = start("--access-keys", "keys.yaml", "--naming=per-namespace").ready()
    new.cmq("apply", "-f", "teams")
    assert (len(new.json("queues")), len(new.json("topics"))) == (600, 100)
    for number, team in enumerate(TEAMS):
        as_worker(new, team, "sns").publish(TopicArn=topics[number], Message=f"from {team}")
    for number, team in enumerate(TEAMS):
        own = as_worker(new, team, "sqs")
        own.send_message(QueueUrl=own.get_queue_url(QueueName=f"{team}-0")["QueueUrl"], MessageBody="own")
        for name, body in [(f"{team}-0", "own"), (f"Inbox_{team}", f"from {TEAMS[number - 1]}")]:
            url = own.get_queue_url(QueueName=name)["QueueUrl"]
            [message] = until(lambda own=own, url=url: own.receive_message(QueueUrl=url).get("Messages"))
            assert message["Body"] == body
            own.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])

    billing = as_worker(new, "billing", "sqs")
    with pytest.raises(ClientError, match="did you mean shop__shop-7"):
        billing.get_queue_url(QueueName="shop-7")
    billing.send_message(QueueUrl=billing.get_queue_url(QueueName="shop__shop-7")["QueueUrl"], MessageBody="m")
    with pytest.raises(ClientError, match=r"does not exist\.$"):
        billing.get_queue_url(QueueName="shop-8")


def test_nothing_is_left_out_or_replaced_unasked(broker, moto):
    dead = create_queue(moto.sqs, "dead")
    create_queue(moto.sqs, "shop-orders", tags={"team": "../outside"}, **redrive(dead))
    topic = moto.sns.create_topic(Name="shop-returned")["TopicArn"]
    moto.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=create_queue(moto.sqs, "billing-refunds"))
    shop, billing = ({"prefix": f"{team}-", "namespace": team} for team in ["shop", "billing"])

    assert "map.yaml:4: namespaces[1]" in broker.error(*import_command(moto.url, [shop, billing | {"namespace": ".."}]))
    command = import_command(moto.url, [shop])
    assert "--broker NAMESPACE/NAME" in broker.error(*command[:-1])
    assert "no rule matches queue billing-refunds" in broker.error(*command)
    assert not Path("teams").exists()
    broker.cmq(*command, "--partial", code=NEGATIVE)
    assert "billing-refunds is skipped" in Path("teams/shop.yaml").read_text()

    command = import_command(moto.url, [shop, billing])
    assert "replaces 1 file" in broker.error(*command)
    broker.cmq(*command, "--yes")
    assert sorted(path.name for path in Path("teams").iterdir()) == ["billing.yaml", "shop.yaml"]
    assert "shop-returned" in Path("teams/billing.yaml").read_text()
    create_queue(moto.sqs, "billing-fees", **redrive(dead))
    assert "dead of billing serves queue shop-orders of shop" in broker.error(*command, "--yes")


def test_an_import_by_prefix_warns_of_the_topics_that_feed_its_queues(broker, moto):
    topic = moto.sns.create_topic(Name="shop-returned")["TopicArn"]
    for name in ["billing-refunds", "stock-returns"]:
        moto.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=create_queue(moto.sqs, name))
    text = broker.cmq("import", "--from", moto.url, "--prefix=billing-").stdout
    assert "# warning: sqs subscription of topic shop-returned" in text and "stock" not in text
