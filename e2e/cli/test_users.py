"""Who has used a queue or topic, and what feeds it."""

from pathlib import Path

from support import NEGATIVE, aws_client, manifest


def outline(broker, *arguments):
    (listed,) = broker.json("users", *arguments)
    return {user["identity"]: sorted(user.keys() - {"identity"}) for user in listed["users"]}


def test_users_show_at_once_and_outlast_a_stop_but_not_their_queue(start):
    Path("access.yaml").write_text("- {id: AKIDtest, secret: 'not#a;secret'}")
    broker = start("--access-keys=access.yaml").ready()
    sqs, sns = aws_client("sqs", broker.client_url), aws_client("sns", broker.client_url)
    url, topic = sqs.create_queue(QueueName="orders")["QueueUrl"], sns.create_topic(Name="news")["TopicArn"]
    assert "No user of orders" in broker.cmq("users", "orders", code=NEGATIVE).stdout
    sqs.receive_message(QueueUrl=url)
    assert outline(broker, "orders") == {"AKIDtest": ["lastReceiveMs"]}
    sqs.send_message(QueueUrl=url, MessageBody="x")
    sns.publish(TopicArn=topic, Message="x")
    before = broker.json("users", "orders")[0]["users"]

    broker.stop()
    broker.launch()
    broker.ready()
    assert broker.json("users", "orders")[0]["users"] == before
    assert outline(broker, "orders") == {"AKIDtest": ["lastReceiveMs", "lastSendMs"]}
    assert outline(broker, "--topic=news") == {"AKIDtest": ["lastSendMs"]}
    assert "LAST PUBLISH" in broker.cmq("users", "--topic=news").stdout

    assert "orders was used by AKIDtest (" in broker.cmq("queue", "delete", "orders", "--yes").stderr
    broker.cmq("queue", "create", "orders")
    broker.cmq("users", "orders", code=NEGATIVE)


def test_a_queue_shows_what_feeds_it(broker):
    resources = [
        manifest("Queue", "dead", schedules=[{"name": "nightly", "cron": "@daily", "body": "x", "suspend": True}]),
        manifest("Queue", "orders", deadLetter={"queueRef": {"name": "dead"}, "maxReceiveCount": 3}),
    ]
    Path("queues.yaml").write_text("\n---\n".join(resources))
    broker.cmq("apply", "-f", "queues.yaml")
    shown = broker.cmq("users", "dead").stdout
    assert "Fed by the schedule nightly\nFed by the dead letters of the queue orders" in shown


def test_a_deletion_names_users_and_subscriptions_first(broker):
    broker.cmq("queue", "create", "orders")
    broker.cmq("topic", "create", "news")
    broker.cmq("subscription", "create", "news", "orders")
    broker.cmq("publish", "news", "x")
    sqs = aws_client("sqs", broker.client_url)
    sqs.send_message(QueueUrl=sqs.get_queue_url(QueueName="orders")["QueueUrl"], MessageBody="x")
    question = broker.error("queue", "delete", "orders")
    parts = ["orders was used by anonymous (", "is fed by the subscription news/orders", "This deletes the queue"]
    assert sorted(parts, key=question.index) == parts
    assert "news was used by" in broker.error("topic", "delete", "news")
