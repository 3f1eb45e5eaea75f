"""Every action, through the Python SDK."""

import time

from fixture import has, nulls, refused

TAGS = [{"TagKey": "team", "TagValue": "商店"}]


def queues(site):
    made = site.call("CreateCmqQueue", QueueName="orders", Tags=TAGS, Trace=True, VisibilityTimeout=600, Transaction=0)
    has(site.audit_line(made["RequestId"]), api="api3", action="CreateCmqQueue", objects=["queue/orders"], result="OK")
    queue = site.queue("orders")
    has(queue, QueueId=made["QueueId"], Tags=TAGS, Trace=True, MaxMsgSize=1 << 20, MsgRetentionSeconds=345_600)
    assert nulls(queue) == {"DeadLetterPolicy", "TransactionPolicy"}, queue
    assert abs(queue["CreateTime"] / 1000 - time.time()) < 3600
    assert site.sqs().list_queue_tags(QueueUrl="orders")["Tags"] == {"team": "商店"}
    for fields, retention in [
        ({"MsgRetentionSeconds": 30}, 60),
        ({"RewindSeconds": 7200}, 7200),
        ({"MsgRetentionSeconds": 3600}, 7200),
        ({"MsgRetentionSeconds": 9000}, 9000),
        ({"RewindSeconds": 3600}, 9000),
    ]:
        site.call("ModifyCmqQueueAttribute", QueueName="orders", **fields)
        has(site.queue("orders"), MsgRetentionSeconds=retention, VisibilityTimeout=600, Trace=True)

    body = "a+b &c=%20 你好"
    sent = site.call("SendCmqMsg", site.sdk(reqMethod="GET"), QueueName="orders", MsgContent=body, DelaySeconds=0)
    assert sent["Result"] is True and site.take("orders") == body
    has(site.brokers[0].admin("GET", f"/trace?id={sent['MsgId']}")["events"][0], kind="sent")
    for unit in (1, 1000):
        site.call("RewindCmqQueue", QueueName="orders", StartConsumeTime=int(time.time() - 600) * unit)
        assert site.take("orders") == body
    site.call("SendCmqMsg", QueueName="orders", MsgContent="x" * (1 << 20), DelaySeconds=600)
    has(site.queue("orders"), ActiveMsgNum=0, DelayMsgNum=1, RewindMsgNum=1)
    site.call("ClearCmqQueue", QueueName="orders")
    site.call("ModifyCmqQueueAttribute", site.sdk(reqMethod="GET"), QueueName="orders", Trace=False)
    has(site.queue("orders"), DelayMsgNum=0, Trace=False, Tags=TAGS)
    site.call("DeleteCmqQueue", QueueName="orders")
    with refused("ResourceNotFound"):
        site.queue("orders")


def dead_letters(site):
    numbers = {"Policy": 0, "MaxReceiveCount": 50, "MaxTimeToLive": 0}
    for name in ("dead", "other"):
        site.call("CreateCmqQueue", QueueName=name, **numbers)
    made = site.call("CreateCmqQueue", QueueName="jobs", DeadLetterQueueName="dead", **numbers)
    has(site.queue("dead"), DeadLetterPolicy=None, DeadLetterSource=[{"QueueId": made["QueueId"], "QueueName": "jobs"}])
    with refused("ResourceInUse"):
        site.call("DeleteCmqQueue", QueueName="dead")
    with refused("MissingParameter", "MaxTimeToLive"):
        site.call("ModifyCmqQueueAttribute", QueueName="jobs", Policy=1)
    for fields, (queue, policy, count, age) in [
        ({"VisibilityTimeout": 5}, ("dead", 0, 50, None)),
        ({"MaxReceiveCount": 3}, ("dead", 0, 3, None)),
        ({"Policy": 1, "MaxTimeToLive": 300}, ("dead", 1, None, 300)),
        ({"DeadLetterQueueName": "other"}, ("other", 1, None, 300)),
    ]:
        site.call("ModifyCmqQueueAttribute", QueueName="jobs", **fields)
        shown = site.queue("jobs")["DeadLetterPolicy"]
        has(shown, DeadLetterQueue=queue, Policy=policy, MaxReceiveCount=count, MaxTimeToLive=age)
    (legacy,) = site.call("DescribeQueueDetail", QueueName="jobs")["QueueSet"]
    has(legacy["DeadLetterPolicy"], DeadLetterQueueName="other")
    site.call("UnbindCmqDeadLetter", SourceQueueName="jobs")
    has(site.queue("jobs"), DeadLetterPolicy=None)


def topics(site):
    topic = {"TopicName": "news"}
    named, target = topic | {"SubscriptionName": "mailer"}, {"Protocol": "queue", "Endpoint": "mail"}
    site.call("CreateCmqQueue", QueueName="mail")
    made = site.call("CreateCmqTopic", **topic, Tags=TAGS, MsgRetentionSeconds=60)
    site.call("ModifyCmqTopicAttribute", **topic, MaxMsgSize=2048, Trace=True)
    subscribed = site.call("CreateCmqSubscribe", **named, **target, FilterTag=["old"])
    shown = site.call("DescribeCmqTopicDetail", **topic)["TopicDescribe"]
    has(shown, TopicId=made["TopicId"], Tags=TAGS, Trace=True, MaxMsgSize=2048, SubscriptionCount=1)
    assert not nulls(shown), shown
    with refused("ResourceInUse.Topic"):
        site.call("CreateCmqTopic", **topic)
    with refused("ResourceInUse.Subscription"):
        site.call("CreateCmqSubscribe", **named, **target)
    with refused("ResourceInUse", "DeleteCmqTopic"):
        site.call("DeleteCmqTopic", **topic)
    with refused("FailedOperation", "FilterTag matches the MsgTag"):
        site.call("PublishCmqMsg", **topic, MsgContent="filtered", MsgTag=["new"])

    site.call("ModifyCmqSubscriptionAttribute", **named, FilterTags=["new"])
    site.call(
        "CreateCmqSubscribe", **topic, SubscriptionName="hook", Protocol="http", Endpoint=f"http://{site.address()}/"
    )
    for query in (
        topic | {"SubscriptionName": "ail"},
        topic | {"QueueName": "mail"},
        {"QueryType": "queue", "QueueName": "mail"},
    ):
        (shown,) = site.call("DescribeCmqSubscriptionDetail", **query)["SubscriptionSet"]
        has(shown, **named, **target, FilterTags=["new"], BindingKey=[], TopicOwner=111122223333)
        assert shown["SubscriptionId"] == subscribed["SubscriptionId"] and not nulls(shown), shown
    site.call("DeleteCmqSubscribe", **topic, SubscriptionName="hook")
    assert site.call("PublishCmqMsg", **topic, MsgContent="tagged", MsgTag=["new"])["MsgId"].isdigit()
    assert site.take("mail") == "tagged"
    site.call("ClearCmqSubscriptionFilterTags", **named)
    site.call("PublishCmqMsg", **topic, MsgContent="plain")
    assert site.take("mail") == "plain"
    site.call("DeleteCmqSubscribe", **named)
    with refused("ResourceNotFound"):
        site.call("DeleteCmqSubscribe", **named)
    site.call("DeleteCmqTopic", **topic)

    site.call("CreateCmqTopic", **topic, FilterType=2)
    site.call("CreateCmqSubscribe", **named, **target, BindingKey=["order.#"])
    site.call("PublishCmqMsg", **topic, MsgContent="routed", MsgTag=["order.longer.than.any.tag"])
    assert site.take("mail") == "routed"
    for code, keys in [("MissingParameter", []), ("InvalidParameterValue", ["order.a", "order.b"])]:
        with refused(code, "MsgTag"):
            site.call("PublishCmqMsg", **topic, MsgContent="m", MsgTag=keys)


def lists(site):
    for kind in ("Queue", "Topic"):
        name = f"{kind}Name"
        current, legacy = (f"DescribeCmq{kind}s", f"{kind}List"), (f"Describe{kind}Detail", f"{kind}Set")
        for at in range(22):
            tags = [{"TagKey": "last", "TagValue": str(at)}] * (at > 18)
            site.call(f"CreateCmq{kind}", **{name: f"row-{at:02}"}, Tags=tags)
        for (action, rows), fields, total, numbers in [
            (current, {name: "ow-"}, 22, range(20)),
            (current, {name: "ow-", "Offset": 20, "Limit": 1}, 22, [20]),
            (current, {name: "ow-", "Offset": 99}, 22, []),
            (current, {f"{name}List": ["row-03", "row-1", "row-01"]}, 2, [1, 3]),
            (current, {"Filters": [{"Name": "tag:last", "Values": ["19", "21"]}], "Offset": 1}, 2, [21]),
            (legacy, {name: "row-1"}, 0, []),
            (legacy, {"TagKey": "last"}, 3, [19, 20, 21]),
            (legacy, {"Filters": [{"Name": name, "Values": ["w-2"]}]}, 2, [20, 21]),
        ]:
            page = site.call(action, **fields)
            found = page["TotalCount"], [int(row[name][4:]) for row in page[rows]]
            assert found == (total, list(numbers)), (action, fields, found)
            assert all(nulls(row) <= {"DeadLetterPolicy", "TransactionPolicy"} for row in page[rows]), page
        assert abs(page[rows][0]["CreateTime"] - time.time()) < 3600


def errors(site):
    queue = {"QueueName": "small"}
    site.call("CreateCmqQueue", **queue, MaxMsgSize=1024)
    modify, value = "ModifyCmqQueueAttribute", "InvalidParameterValue"
    for action, fields, code, text in [
        ("CreateCmqQueue", queue, "ResourceInUse.Queue", ""),
        ("CreateCmqQueue", {"QueueName": "new", "Tags": TAGS * 51}, "LimitExceeded", "50"),
        ("CreateCmqQueue", {"QueueName": "new", "Tags": [{"TagKey": "<"}]}, value, "Allowed"),
        (modify, queue | {"Transaction": 1, "MaxMsgSize": 2048}, "UnsupportedOperation", "outbox"),
        (modify, queue | {"MsgRetentionSeconds": 29}, value, "MsgRetentionSeconds"),
        (modify, queue | {"VisibilityTimeout": "long"}, "InvalidParameter", "VisibilityTimeout"),
        ("SendCmqMsg", queue, "MissingParameter", "MsgContent"),
        ("SendCmqMsg", queue | {"MsgContent": "x" * 1025}, value, "1024 bytes"),
        ("UnbindCmqDeadLetter", {}, "MissingParameter", "SourceQueueName"),
        ("RewindCmqQueue", queue | {"StartConsumeTime": 1}, "FailedOperation", "RewindSeconds"),
        ("DescribeCmqQueues", {"Limit": 51}, value, "Limit"),
        ("DescribeCmqQueues", {"Filters": [{"Name": "team"}]}, value, "tag:KEY"),
    ]:
        with refused(code, text):
            site.call(action, **fields)


CHECKS = queues, dead_letters, topics, lists, errors
