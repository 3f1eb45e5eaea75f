"""Where a message is, why it does not flow, and how it gets back."""

import base64
import gzip
import json
import re
import shlex
import subprocess
import time
from pathlib import Path

import pytest
from support import CMQ, NEGATIVE, at_terminal, aws_client, manifest, until

TRACE_HEADER = "Root=1-5759e988-bd862e3fe1be46a994272793"


def run_suggested(output, label):
    command = re.search(f"{label}: +cmq (.*)", output)[1]
    return subprocess.check_output([CMQ, "--yes", *shlex.split(command)], text=True)


def test_trace_finds_a_dead_letter_and_admits_that_it_has_no_events(broker):
    broker.declare_with_dead_letters("work")
    [sent] = broker.json("send", "work", "one")
    broker.fail_all("work")
    for name in ["id", "sqsId"]:
        output = broker.cmq("trace", sent[name]).stdout
        assert re.search(f"dead +{sent['sqsId']} +ready", output) and "may be missing" in output
    broker.cmq("purge", "dead", "--yes")
    broker.cmq("trace", sent["id"], code=NEGATIVE)
    assert "nonsense" in broker.error("trace", "nonsense")
    assert "declared by Queue shop/work" in broker.error("trace", "--queue=work", "--on")
    for wrong in [[], ["--on"], [sent["id"], "--on"], ["--queue=work", "--topic=news"]]:
        broker.cmq("trace", *wrong, code=2)


def test_trace_and_consumers_name_who_has_a_published_message(broker):
    sqs, sns = aws_client("sqs", broker.client_url), aws_client("sns", broker.client_url)
    queue, topic = sqs.create_queue(QueueName="work")["QueueUrl"], sns.create_topic(Name="news")["TopicArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint="arn:aws:sqs:us-east-1:000000000000:work")
    for place in ["--queue=work", "--topic=news"]:
        assert "is on" in broker.cmq("trace", place, "--on").stdout
    broker.cmq("consumers", "work", code=NEGATIVE)
    published = sns.publish(TopicArn=topic, Message="one")["MessageId"]
    [message] = sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20, VisibilityTimeout=600)["Messages"]

    def shows(pattern, *command):
        until(lambda: re.search(pattern, broker.cmq(*command, code=None).stdout))

    shows(rf"127.0.0.1 +0 +1 +0 +\w+ +{message['MessageId']}", "consumers", "work")
    shows(f"work +{message['MessageId']} +in flight .*127.0.0.1", "trace", published)
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
    shows(r"(?s)\.\d{3}Z +news +published.*work +received #1 [^\n]*127.0.0.1.*work +deleted", "trace", published)
    shows(f"(?s){message['MessageId']} +work +deleted.*Not shown: 2 events", "trace", "--queue=work", "--limit=1")
    assert broker.json("trace", "--queue=work", "--off") == [{"trace": False}]


def test_status_leads_to_the_message_that_blocks_a_group(start):
    broker = start("--clock=manual").ready()
    broker.declare("work.fifo", fifo={})
    broker.cmq("send", "work.fifo", "--lines", "--group=a", stdin="poison\n" + "good\n" * 59)
    assert "no blocked group" in broker.cmq("blocked", "work.fifo").stdout
    [held] = broker.json("receive", "work.fifo")
    assert "59 ready (59 blocked)" in broker.cmq("status", "--strict").stdout
    sqs = aws_client("sqs", broker.client_url)
    sqs.change_message_visibility(QueueUrl="work.fifo", ReceiptHandle=held["receiptHandle"], VisibilityTimeout=0)
    broker.cmq("receive", "work.fifo")

    assert "`cmq blocked work.fifo`" in broker.cmq("status", "--strict", code=NEGATIVE).stdout
    assert "59 blocked messages in 1 group (1 stuck)" in broker.cmq("queues").stdout
    output = broker.cmq("blocked", "work.fifo", code=NEGATIVE).stdout
    assert "poison" in run_suggested(output, "To read it")
    run_suggested(output, "To delete it")
    assert "59 ready, 0 in flight" in broker.cmq("status", "--strict").stdout


def test_a_group_that_fails_as_one_batch_is_stuck(start):
    broker = start("--clock=manual").ready()
    broker.declare("work.fifo", fifo={})
    first = broker.json("send", "work.fifo", "--lines", "--group=a", stdin="poison\ngood")[0]["sqsId"]
    assert "delivered before it" in broker.error("edit", "work.fifo", first, "--body=good")
    sqs = aws_client("sqs", broker.client_url)
    for held in broker.json("receive", "work.fifo", "--limit=10"):
        sqs.change_message_visibility(QueueUrl="work.fifo", ReceiptHandle=held["receiptHandle"], VisibilityTimeout=0)
    broker.cmq("receive", "work.fifo", "--limit=10")
    assert "work.fifo has 1 stuck group" in broker.cmq("status", "--strict", code=NEGATIVE).stdout
    assert f"in flight behind {first}" in broker.cmq("blocked", "work.fifo", code=NEGATIVE).stdout


def test_a_search_admits_what_it_could_not_decode(broker):
    broker.declare("work")
    broker.cmq("send", "work", stdin=base64.b64encode(gzip.compress(b"a, " * (2 << 20) + b"needle")))
    assert "1 message exceeded the limits" in broker.cmq("peek", "work", "--search=needle", code=NEGATIVE).stderr


def test_search_and_display_look_through_encodings(broker):
    broker.declare("work")
    order = json.dumps({"order": "Order-4711", "note": "a\u202e\nb"}, ensure_ascii=False)
    packed = base64.b64encode(gzip.compress(order.encode())).decode()
    envelope = json.dumps({"Type": "Notification", "MessageId": "1", "TopicArn": "arn:news", "Message": packed})
    broker.cmq("send", "work", "--lines", stdin="other\n" * 150 + f"{packed}\n{envelope}")
    broker.cmq("send", "work", "plain", "-a", f"order={packed}")
    search = ["peek", "work", "--search=ORDER-4711"]
    output = broker.cmq(*search).stdout
    assert output.count("Order-4711") == 3 and output.replace("\n", "").isprintable()
    assert "found in: attribute order" in output and "gzip" in output and "arn:news" not in output
    assert "arn:news" in broker.cmq(*search, "--full").stdout
    assert "Order-4711" not in broker.cmq(*search, "--raw").stdout
    listing = ["peek", "work", f"--contains={packed}"]
    assert "Order-4711" not in broker.cmq(*listing).stdout
    assert "Order-4711" in at_terminal(["sh", "-c", '"$@" >&2', "sh", *broker.command(*listing)], b"")[1]
    assert [message["body"]["text"] for message in broker.json(*search)] == [packed, envelope, "plain"]
    assert "searched 153 of 153 messages" in at_terminal(broker.command(*search), b"", TERM="xterm")[1]
    broker.cmq("peek", "work", "--contains=Order-4711", code=NEGATIVE)


def test_status_leads_to_the_condition_that_no_message_meets(broker):
    refs = {"topicRef": {"name": "news"}, "queueRef": {"name": "work"}}
    objects = [manifest("Topic", "news"), manifest("Queue", "work")]
    objects += [manifest("Subscription", it, filterPolicy={"status": [it]}, **refs) for it in ["paid", "open"]]
    broker.cmq("apply", "-f", "-", stdin="\n".join(objects))
    broker.cmq("status", "--strict")
    broker.cmq("publish", "news", "one", "-a", "status=open")
    [note] = until(lambda: broker.json("status")[0]["notes"])
    assert "matched 0 of 1 message" in note and "cmq test-filter news/shop.paid" in note
    assert f"Note:      {note}" in broker.cmq("status", "--strict").stdout
    assert re.search("shop.paid +work +0 +1 .*filter matched 0 of 1", broker.cmq("topics", "news").stdout)

    output = broker.cmq("test-filter", "news/paid", "-a", "status=open", code=NEGATIVE).stdout
    assert re.fullmatch("shop.paid does not match\n  .*status.*\n", output)
    assert "shop.paid matches" in broker.cmq("test-filter", "news", "-a", "status=paid").stdout
    policy = '{"total": [{"numeric": [">", 100]}]}'
    broker.cmq("test-filter", "news", "--policy", policy, "-a", "total:Number=101")
    broker.cmq("test-filter", "news", "--policy", policy, "-a", "total=101", code=NEGATIVE)
    broker.cmq("test-filter", "news", "-", "--body-policy", policy, stdin='{"total": 101}'.encode("utf-16"))
    assert broker.bodies("work") == ["one"]
    broker.cmq("publish", "news", "two", "-a", "status=paid")
    until(lambda: not broker.json("status")[0]["notes"])


def test_dead_letters_go_back_by_source_cause_and_attribute(broker):
    broker.declare_with_dead_letters("work", "mail")
    for queue, region in [("work", "eu"), ("work", "us"), ("mail", "eu"), ("dead", "eu")]:
        broker.cmq("send", queue, f"{queue}-{region}", "-a", f"region={region}")
    broker.fail_all("work", "mail")
    output = broker.cmq("dead-letters", "dead").stdout
    assert "2 messages from work, cause receive_count" in output and "1 message from mail" in output
    assert re.findall(r"\| (.*)", run_suggested(output, "To read")) == ["dead-eu"]
    assert "is in dead" in broker.cmq("dead-letters", "work", code=NEGATIVE).stderr

    first = broker.json("peek", "dead", "--source=work")[0]["id"]
    for selection in [["--cause=time_to_live"], ["--id", first, "--search=nowhere"], ["--source=."]]:
        broker.cmq("redrive", "dead", *selection, code=NEGATIVE)
    for option in ["--search", "--attribute", "--group", "--source", "--cause"]:
        broker.error("redrive", "dead", option, "")
        broker.error("purge", "dead", "--yes", option, "x")
        broker.cmq("redrive", "dead", "--ids=-", option, "x", code=2)
    assert broker.backlog("dead") == 4

    broker.cmq("redrive", "dead", "--source=work", "-a", "region=eu")
    assert broker.bodies("work") == ["work-eu"]
    run_suggested(output, "To send back")
    broker.cmq("redrive", "dead", "--cause=none", "--to=mail")
    assert list(map(broker.bodies, ["work", "mail", "dead"])) == [["work-eu", "work-us"], ["dead-eu"], ["mail-eu"]]


@pytest.mark.parametrize("selection", [[], ["--source=work"], ["--ids=-"]])
def test_a_redrive_keeps_its_rate(broker, selection):
    broker.declare_with_dead_letters("work")
    ids = broker.cmq("send", "work", "--lines", stdin="one\n" * 12).stdout
    broker.fail_all("work")
    began = time.monotonic()
    broker.cmq("redrive", "dead", "--rate=5", *selection, stdin=ids)
    assert time.monotonic() - began > 1.4 and broker.backlog("work") == 12


@pytest.mark.parametrize("is_script", [False, True])
def test_a_selection_from_a_live_queue_moves_alone_and_is_undone(broker, is_script):
    broker.declare_with_dead_letters("work")
    broker.cmq("send", "work", "--lines", stdin="good\nbad")
    command = ["redrive", "work", "--to=dead", "--search=BAD"]
    notes = broker.cmq(*command).stderr if is_script else at_terminal(broker.command(*command), b"y\n")[1]
    assert "what matches among 2 messages" in notes and broker.bodies("dead") == ["bad"]
    run_suggested(notes, "To undo")
    assert broker.bodies("work") == ["good", "bad"]


def test_an_edit_keeps_what_it_does_not_change(broker):
    broker.declare_with_dead_letters("work")
    attributes = [{"name": name, "type": "String", "value": "old"} for name in "abc"]
    record = {"body": {"text": "broken"}, "attributes": attributes, "group": "g", "traceHeader": TRACE_HEADER}
    broker.cmq("load", "work", stdin=json.dumps(record))
    broker.fail_all("work")
    edit = ["edit", "dead", broker.json("peek", "dead")[0]["id"]]
    assert "--yes" in broker.error(*edit, "--body=fixed")
    assert "needs a terminal" in broker.error(*edit, "--yes")
    assert "no attribute d" in broker.error(*edit, "--yes", "--remove-attribute=d")
    [fixed] = broker.json(*edit, "--yes", "--body-file=-", stdin="fixed".encode("utf-16"))
    broker.cmq("edit", "work", fixed["id"], "--yes", "-a", "b=new", "--remove-attribute=c")
    [message] = broker.json("peek", "work")
    expected = {**record, "body": {"text": "fixed"}, "attributes": [attributes[0], {**attributes[1], "value": "new"}]}
    assert {name: message[name] for name in record} == expected and broker.backlog("dead") == 0


def test_no_work_in_an_editor_is_lost(broker):
    broker.declare("work")
    edit = broker.command("edit", "work", broker.cmq("send", "work", "broken").stdout.strip())
    assert at_terminal(edit, b"y\n", VISUAL="echo >>")[0] == NEGATIVE
    assert at_terminal(edit, b"y\n", VISUAL="false")[0] == 1
    notes = at_terminal(edit, b"n\n", VISUAL="sed -i s/broken/fixed/")[1]
    assert Path(re.search(r"--body-file (\S+)", notes)[1]).read_text() == "fixed"
    assert broker.bodies("work") == ["broken"]
    assert at_terminal(edit, b"y\n", VISUAL="echo fixed >")[0] == 0
    assert broker.bodies("work") == ["fixed"]


def test_an_editor_changes_only_what_was_edited(broker):
    broker.declare("work")
    body = "\ufeffbroken\r\n\ufeffa\rb\n\x00c"
    edit = broker.command("edit", "work", broker.cmq("send", "work", stdin=body.encode()).stdout.strip())
    assert at_terminal(edit, b"y\n", VISUAL="sed -i s/broken/fixed/")[0] == 0
    assert broker.bodies("work") == [body.replace("broken", "fixed")]


def test_hidden_bodies_stay_hidden(start):
    broker = start("--admin-bodies=off").ready()
    broker.declare_with_dead_letters("work")
    sent = broker.cmq("send", "dead", "secret", "-a", "a=secret").stdout.strip()
    for line in ["peek dead -s x", "redrive dead -a a=x", "export dead", f"edit dead {sent} --body=x --yes"]:
        assert "bodies" in broker.error(*line.split())
    for line in [f"trace {sent}", "dead-letters dead"]:
        assert "secret" not in broker.cmq(*line.split(), "-o", "json").stdout


@pytest.mark.parametrize("naming", ["per-namespace"])
def test_a_team_asks_about_its_own_queues(cluster):
    for team in ["staging", "prod"]:
        cluster.queue(team, "jobs.fifo", fifo={})
    first, second = (cluster.cmq("prod", f"send jobs.fifo {body} -g a").split()[0] for body in ["one", "two"])
    cluster.cmq("prod", "receive jobs.fifo --visibility-timeout=600")
    cluster.cmq("prod", f"edit jobs.fifo {second} --body=three --yes")
    questions = {f"trace {first}": "in flight", "blocked jobs.fifo": first, "status": "1 blocked"}
    questions |= {"export jobs.fifo": "three", "consumers jobs.fifo": "CALLER", "dead-letters jobs.fifo": "2 messages"}
    for line, answer in questions.items():
        assert answer in cluster.cmq("prod", line, code=None)
        foreign = cluster.cmq("staging", line, code=None)
        assert answer not in foreign and "prod" not in foreign and "error" not in foreign
