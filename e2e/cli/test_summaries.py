"""What a person sees at a terminal, where a pipe gets something else."""

import re

from support import at_terminal, aws_client, manifest, on_screen, until


def test_a_queue_is_summed_up_in_human_units(broker):
    broker.declare_with_dead_letters("jobs")
    broker.cmq("send", "jobs", "fails")
    broker.fail_all("jobs")
    broker.cmq("send", "jobs", "purged")
    broker.cmq("purge", "jobs", "--yes")
    broker.cmq("send", "jobs", "waits")
    shown = on_screen(broker, "queues", "jobs")
    lines = dict(re.split(": +", line, maxsplit=1) for line in shown.splitlines())
    assert len(lines) <= 14 and not re.search(r"\d{13}", shown)
    assert lines["Queue"] == "jobs (standard, declared by shop/jobs)" and lines["State"] == "ok"
    assert lines["Messages"] == "1 ready, 0 in flight, 0 delayed"
    assert lines["Traffic"].endswith(" deleted since this broker started")
    assert lines["Dead letters"] == "after 1 receive to dead, which holds 1 message"
    assert re.fullmatch(r"1 purged, the latest at \d{4}-.*Z", lines["Removed"])
    assert (lines["Delivery"], lines["Retention"]) == ("visibility timeout 30s", "4d")
    assert "holds dead letters" in on_screen(broker, "queues", "dead")
    assert "latestMs: " in broker.cmq("queues", "jobs").stdout
    assert on_screen(broker, "queues", "jobs", "-o", "json").startswith('{"name":"jobs"')


def test_a_closed_queue_is_marked(broker):
    broker.declare("old", deletionPolicy="DeleteIfEmpty")
    broker.cmq("send", "old", "one")
    broker.cmq("apply", "-f", "-", "--prune", "--yes", stdin=manifest("Queue", "new"))
    until(lambda: re.search(r"^old .* closed$", broker.cmq("queues").stdout, re.MULTILINE))
    assert "closed (it refuses sends" in on_screen(broker, "queues", "old")
    assert "closed" not in on_screen(broker, "queues", "new")


def test_send_shows_the_id_that_a_consumer_logs(broker):
    broker.declare("jobs")
    piped, shown = broker.cmq("send", "jobs", "piped"), on_screen(broker, "send", "jobs", "shown")
    _, noted = at_terminal(["sh", "-c", '"$@" >/dev/null', "sh", *broker.command("send", "jobs", "noted")], b"")
    received = aws_client("sqs", broker.client_url).receive_message(QueueUrl="jobs", MaxNumberOfMessages=3)
    ids = {message["Body"]: message["MessageId"] for message in received["Messages"]}
    assert re.fullmatch(r"\d+\n", piped.stdout) and piped.stderr == ""
    assert noted == f"SQS id: {ids['noted']}"
    assert re.fullmatch(rf"{ids['shown']} \(CMQ id \d+\)", shown)
    assert broker.cmq("send", "jobs", "--lines", stdin="a\nb\n").stderr == ""
