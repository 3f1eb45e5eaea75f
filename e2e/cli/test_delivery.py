"""Who gets a message when, and what counts as waiting: fair queues, `receivesPerSecond` and delays, under a manual clock."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import NEGATIVE, aws_client, manifest, until


class Jobs:
    """The queue `jobs`, as an SQS client and the person on call see it."""

    def __init__(self, broker, **spec):
        broker.declare("jobs", visibilityTimeoutSeconds=600, **spec)
        self.broker, self.sqs = broker, aws_client("sqs", broker.client_url)
        self.url = self.sqs.get_queue_url(QueueName="jobs")["QueueUrl"]

    def send(self, body, count=1, **fields):
        for first in range(0, count, 10):
            entries = [{"Id": str(at), "MessageBody": body, **fields} for at in range(first, min(first + 10, count))]
            assert len(self.sqs.send_message_batch(QueueUrl=self.url, Entries=entries)["Successful"]) == len(entries)

    def receive(self, most=10, wait_s=0):
        response = self.sqs.receive_message(QueueUrl=self.url, MaxNumberOfMessages=most, WaitTimeSeconds=wait_s)
        return response.get("Messages", [])

    def delete(self, message):
        self.sqs.delete_message(QueueUrl=self.url, ReceiptHandle=message["ReceiptHandle"])

    def advance(self, span):
        self.broker.admin("POST", f"/clock?advance={span}", {})

    def details(self):
        return self.broker.admin("GET", "/queues/jobs")

    def problems(self):
        return [problem["summary"] for problem in self.broker.json("status", code=None)[0]["details"]]

    def age_metric(self):
        page = self.broker.request("admin", "GET", "/metrics")[1].decode()
        return float(re.search(r'cmq_queue_oldest_message_age_seconds\{queue="jobs"\} (\S+)', page)[1])

    def workers(self):
        response = self.broker.request("client", "GET", "/scaler/api/v1/query?query=jobs&messagesPerWorker=1")[1]
        return int(json.loads(response)["data"]["result"][0]["value"][1])


@pytest.fixture
def broker(start):
    return start("--clock=manual").ready()


def test_a_quiet_tenant_waits_for_one_slow_job_at_most(broker):
    workers, seconds, takes = 20, 100, {"slow": 20, "quiet": 1}
    jobs = Jobs(broker)
    jobs.send("slow 0", 200, MessageGroupId="slow")
    running, waits = [], {"slow": [], "quiet": []}
    for now in range(seconds):
        for job in [job for job in running if job[0] <= now]:
            jobs.delete(job[1])
            running.remove(job)
        jobs.send(f"quiet {now}", 2, MessageGroupId="quiet")
        while len(running) < workers:
            [message] = jobs.receive(1)
            tenant, sent = message["Body"].split()
            running.append((now + takes[tenant], message))
            waits[tenant].append(now - int(sent))
        jobs.advance("1s")
    assert len(waits["quiet"]) >= 2 * (seconds - takes["slow"])
    assert max(waits["quiet"]) <= takes["slow"]
    assert len(waits["slow"]) >= workers // 2 * seconds // takes["slow"], "the slow tenant keeps its half"


def delay(seconds):
    return {"cmq.delaySeconds": {"DataType": "Number", "StringValue": str(seconds)}}


def test_a_wait_begins_when_the_delay_ends(broker):
    jobs = Jobs(broker)
    jobs.send("water the plants", MessageAttributes=delay(10 * 3600))
    jobs.advance("5h")
    assert (jobs.age_metric(), jobs.details()["counts"]["longestWaitMs"]) == (0, None)

    jobs.advance("5h2m")
    until(lambda: jobs.details()["counts"]["ready"] == 1)
    # The time at which a message is due may be rounded.
    assert jobs.age_metric() == pytest.approx(120, abs=1)
    assert jobs.details()["counts"]["oldestAgeMs"] == (10 * 3600 + 120) * 1000
    assert jobs.problems() == []
    assert broker.json("queues", "jobs")[0]["counts"]["longestWaitMs"] == pytest.approx(120_000, abs=1000)

    jobs.advance("2h")
    assert jobs.problems() == ["jobs has 1 message waiting for up to 2 hours; nothing is in flight."]


def test_a_delayed_message_still_warns_before_it_expires(broker):
    jobs = Jobs(broker, retentionSeconds=8 * 3600)
    jobs.send("water the plants", MessageAttributes=delay(7 * 3600))
    jobs.advance("6h")
    assert jobs.age_metric() == 0
    assert "The oldest message of jobs expires in 2 hours." in broker.cmq("status", "--strict", code=NEGATIVE).stdout


def test_the_rate_counts_messages_and_saves_up_only_a_burst(broker):
    jobs = Jobs(broker, receivesPerSecond=50)
    jobs.send("job", 40)
    assert [len(jobs.receive()) for _ in range(2)] == [5, 0]
    jobs.advance("1h")
    assert [len(jobs.receive()) for _ in range(2)] == [5, 0]

    broker.declare("jobs", visibilityTimeoutSeconds=600)
    until(lambda: len(jobs.receive()) == 10)


def test_a_long_poll_gets_the_next_message_that_the_rate_allows(broker):
    jobs = Jobs(broker, receivesPerSecond=1)
    jobs.send("job", 3)
    assert len(jobs.receive()) == 1
    with ThreadPoolExecutor() as threads:
        poll = threads.submit(jobs.receive, wait_s=20)
        until(lambda: broker.admin("GET", "/queues")["queues"][0]["waitingHere"] == 1)
        jobs.advance("1s")
        assert len(poll.result()) == 1
    assert jobs.receive() == []


def test_a_backlog_behind_the_rate_names_it_and_asks_for_no_idle_workers(broker):
    jobs = Jobs(broker, receivesPerSecond=1)
    jobs.send("job", 100)
    jobs.advance("2h")
    assert jobs.problems() == ["jobs has 100 messages waiting for up to 2 hours; nothing is in flight."]
    [message] = jobs.receive()
    assert jobs.workers() == 2
    jobs.delete(message)
    assert jobs.workers() == 1
    assert jobs.problems() == [
        "jobs has 99 messages waiting for up to 2 hours; its `receivesPerSecond` of 1 is the limit."
    ]


def test_the_rate_is_checked_planned_and_shown(broker):
    jobs = Jobs(broker, receivesPerSecond=5)
    assert jobs.details()["attributes"]["receivesPerSecond"] == 5
    faster = manifest("Queue", "jobs", visibilityTimeoutSeconds=600, receivesPerSecond=7)
    assert re.search(r"receivesPerSecond.*5.*7", broker.cmq("apply", "-f", "-", stdin=faster).stdout)
    assert "receivesPerSecond" in broker.error("apply", "-f", "-", stdin=manifest("Queue", "jobs", receivesPerSecond=0))
