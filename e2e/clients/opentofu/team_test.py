"""OpenTofu applies this directory with only a token. Then the grants of its tags hold, and no others."""

import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from production import CREATOR, production, refusal

ACCOUNT = "111122223333"
ORDER = '{"order": {"total": 7}}'


def arn(name, service="sns"):
    return f"arn:aws:{service}:us-east-1:{ACCOUNT}:{name}"


def queues(sqs):
    return sorted(url.rpartition("/")[2] for url in sqs.list_queues().get("QueueUrls", []))


def take(sqs, queue):
    (message,) = sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20)["Messages"]
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
    return message["Body"]


def expect(text, call, **parameters):
    said = refusal(call, **parameters)
    assert text in said, f"{call.__name__}({parameters}): {said or 'success'} instead of {text}"


def service_accounts_use_them(site):
    (web, publisher), (worker, _) = site.clients("shop/web", at=1), site.clients("shop/worker", at=2)
    web.send_message(QueueUrl="tofu-jobs", MessageBody="job")
    assert take(worker, "tofu-jobs") == "job"
    publisher.publish(TopicArn=arn("events"), Message=ORDER)
    assert take(worker, "billing") == ORDER
    publisher.publish(TopicArn=arn("payments.fifo"), Message="paid", MessageGroupId="g")
    envelope = json.loads(take(worker, "ledger.fifo"))
    assert (envelope["Message"], envelope["TopicArn"].rpartition(":")[2]) == ("paid", "payments.fifo"), envelope

    assert queues(web) == ["tofu-jobs"]
    expect("lacks the right receive", web.receive_message, QueueUrl="tofu-jobs")
    expect("lacks the right send", worker.send_message, QueueUrl="tofu-jobs", MessageBody="job")
    expect("403", worker.delete_queue, QueueUrl="tofu-jobs")
    expect("403", web.tag_queue, QueueUrl="tofu-jobs", Tags={"cmq.dev/grants": "web:receive"})
    finance, _ = site.clients("finance/auditor")
    assert queues(finance) == ["shop__billing", "shop__billing-dead", "shop__ledger.fifo"]


def another_team_sees_nothing(site):
    # It may create, and its ServiceAccount has a name that the tags list.
    sqs, sns = site.clients("rival/web")
    assert (queues(sqs), sns.list_topics()["Topics"], sns.list_subscriptions()["Subscriptions"]) == ([], [], [])
    for prefix in "", "shop__":
        expect("NonExistentQueue", sqs.send_message, QueueUrl=f"{prefix}tofu-jobs", MessageBody="job")
        expect("NonExistentQueue", sqs.delete_queue, QueueUrl=f"{prefix}tofu-jobs")
        expect("NotFound", sns.publish, TopicArn=arn(f"{prefix}events"), Message=ORDER)
    own = sqs.create_queue(QueueName="billing")["QueueUrl"]
    subscription = {"TopicArn": arn("shop__events"), "Protocol": "sqs", "Endpoint": arn("billing", "sqs")}
    expect("NotFound", sns.subscribe, **subscription)
    sqs.send_message(QueueUrl=own, MessageBody="the rival's")
    worker, _ = site.clients("shop/worker")
    assert "Messages" not in worker.receive_message(QueueUrl="billing")
    assert take(sqs, own) == "the rival's"


with production(f"--account-id={ACCOUNT}", "--volumes-encrypted") as site:
    environment = site.environment(CREATOR) | {"TOFU_PREFIX": os.environ["TOFU_PREFIX"], "TF_VAR_encrypted": "true"}
    subprocess.run([Path(__file__).with_name("run"), site.url(), "--token"], env=environment, check=True, timeout=900)
    service_accounts_use_them(site)
    another_team_sees_nothing(site)
