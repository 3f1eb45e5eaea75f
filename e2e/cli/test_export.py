"""`cmq export` and `cmq load`."""

import base64
import json
import time
import urllib.request
from pathlib import Path

import pytest
from support import NEGATIVE, aws_client


def record(text, **fields):
    return json.dumps({"body": {"text": text}, **fields}, ensure_ascii=False) + "\n"


def contents(broker, queue):
    messages = sorted(broker.json("peek", queue, "--all"), key=lambda message: message["group"] or "")
    return [[message.get(name) for name in ["body", "attributes", "group", "traceHeader"]] for message in messages]


def test_messages_reach_another_broker_whole_and_in_order(broker, start):
    laptop = start().ready()
    for one in [broker, laptop]:
        one.declare("work.fifo", fifo={"contentBasedDeduplication": True})
    laptop.declare("work")
    for group in "ab":
        lines = "\n".join(f"{group}{number}" for number in range(70))
        broker.cmq("send", "work.fifo", "--lines", "-g", group, "-a", "n:Number.int=7", stdin=lines)
    for number in "12":
        aws_client("sqs", broker.client_url).send_message(
            QueueUrl="work.fifo",
            MessageBody="\ufeff订单\r\n\u2028",
            MessageGroupId="a",
            MessageDeduplicationId=number,
            MessageAttributes={"raw": {"DataType": "Binary", "BinaryValue": b"\xff\0"}},
            MessageSystemAttributes={"AWSTraceHeader": {"DataType": "String", "StringValue": "Root=1-2-3"}},
        )
    original = contents(broker, "work.fifo")
    broker.cmq("receive", "work.fifo", "--limit=3", "--visibility-timeout=600")
    assert "Exported 142 messages" in broker.cmq("export", "work.fifo", "--to=saved").stdout
    assert "exists" in broker.error("export", "work.fifo", "--to=saved")
    for queue in ["work.fifo", "work"]:
        assert "Loaded 142 messages" in laptop.cmq("load", queue, "saved").stdout
        assert contents(laptop, queue) == original
    laptop.cmq("load", "work.fifo", stdin=broker.cmq("export", "work.fifo", "--group=b").stdout)
    assert (broker.backlog("work.fifo"), laptop.backlog("work.fifo")) == (142, 212)
    broker.cmq("export", "work.fifo", "--group=c", "--to=empty", code=NEGATIVE)
    assert not Path("empty").exists() and not list(Path().glob("cmq-export-*"))
    assert "`cmq load`" in laptop.cmq("send", "work", "--lines", stdin=Path("saved").read_bytes()).stderr


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_the_export_of_the_console_is_loaded_as_windows_saves_it(broker, encoding):
    broker.declare("work")
    broker.cmq("send", "work", "上🚚\r\n", "-a", "a=é", "-g", "g")
    original = contents(broker, "work")
    with urllib.request.urlopen(f"{broker.url}/api/v1/queues/work/messages?body=full") as response:
        [listed] = json.load(response)["messages"]
    broker.cmq("load", "work", stdin=((json.dumps(listed, ensure_ascii=False) + "\r\n \r\n") * 2).encode(encoding))
    assert contents(broker, "work") == original * 3


def test_a_message_with_a_priority_is_loaded(broker):
    broker.declare("work")
    urgent = {"cmq.priority": {"DataType": "Number", "StringValue": "9"}}
    aws_client("sqs", broker.client_url).send_message(QueueUrl="work", MessageBody="one", MessageAttributes=urgent)
    broker.cmq("load", "work", stdin=broker.cmq("export", "work").stdout)
    assert [message["priority"] for message in broker.json("peek", "work")] == [9, 9]
    broker.declare("work.fifo", fifo={})
    broker.cmq("load", "work.fifo", "--group=g", stdin=broker.cmq("export", "work").stdout)
    assert broker.bodies("work.fifo") == ["one", "one"]


def test_a_round_trip_keeps_tags_and_the_rest_of_a_delay(broker):
    broker.declare("work")
    broker.declare("copy", delaySeconds=600)
    due_ms = int(time.time() + 7200) * 1000
    broker.cmq("load", "work", stdin=record("due", dueMs=1) + record("later", dueMs=due_ms, priority=3, tags=["a"]))
    broker.cmq("load", "copy", stdin=broker.cmq("export", "work").stdout)
    due, later = sorted(broker.json("peek", "copy"), key=lambda message: message["body"]["text"])
    assert (due["state"], later["priority"], later["tags"]) == ("ready", 3, ["a"])
    assert later["dueMs"] == pytest.approx(due_ms, abs=120_000)


def test_a_malformed_file_loads_nothing(broker):
    broker.declare("work.fifo", fifo={})
    good = record("good", group="a") * 40 + "\n"
    remedies = {"plain": "send --lines", '{"body": {"te': "jq -c", '{"id": "1"}': "no body", record("b"): "--group"}
    for line, remedy in {**remedies, "[{}]": "no body"}.items():
        error = broker.error("load", "work.fifo", stdin=good + line)
        assert "line 42" in error and remedy in error
    broker.cmq("load", "work.fifo", code=NEGATIVE)
    assert broker.backlog("work.fifo") == 0
    broker.cmq("load", "work.fifo", "--group=b", stdin=good + record("b"))
    assert [group for _, _, group, _ in contents(broker, "work.fifo")] == ["a"] * 40 + ["b"]


def test_a_load_continues_at_the_line_that_was_refused(broker):
    broker.declare("work", maxMessageBytes=1024)
    bodies = [*map(str, range(20)), "." * 2000, "last"]
    Path("saved").write_text("".join(map(record, bodies)))
    assert "Loaded 20 messages. For the rest, repeat with --from-line 21" in broker.error("load", "work", "saved")
    broker.declare("work", maxMessageBytes=4096)
    broker.cmq("load", "work", "saved", "--from-line=21")
    assert broker.bodies("work") == bodies


def test_what_sqs_delivered_is_loaded_and_continued_within_a_line(broker):
    broker.declare("work.fifo", fifo={"contentBasedDeduplication": True})
    broker.declare("copy.fifo", fifo={}, maxMessageBytes=1024)
    for body in ["first", "." * 2000, "last"]:
        broker.cmq("send", "work.fifo", body, "-g", "a", "-a", "n:Number.int=7", "-a", "raw:Binary=/wA=")
    original = contents(broker, "work.fifo")
    received = aws_client("sqs", broker.client_url).receive_message(
        QueueUrl="work.fifo", MaxNumberOfMessages=10, MessageAttributeNames=["All"], MessageSystemAttributeNames=["All"]
    )
    Path("saved").write_text(json.dumps(received, default=lambda raw: base64.b64encode(raw).decode()))
    assert "repeat with --from-line 1 --skip 1" in broker.error("load", "copy.fifo", "saved")
    broker.declare("copy.fifo", fifo={}, maxMessageBytes=4096)
    assert "warning" not in broker.cmq("load", "copy.fifo", "saved", "--from-line=1", "--skip=1").stderr
    assert contents(broker, "copy.fifo") == original


def test_a_batch_that_exceeds_one_request_is_split(broker):
    broker.declare("work")
    broker.cmq("load", "work", stdin=record("\x01" * (1 << 20)) * 3)
    assert broker.backlog("work") == 3
