"""Sending, reading and removing messages."""

import os
import pty
import re
import shlex
import subprocess

import pytest
from support import CMQ, NEGATIVE, ROOT, at_terminal, manifest, until


def test_the_manual_works_as_printed(broker, tmp_path):
    def blocks_of(page):
        return re.findall(r"<!-- ci: .*? -->\s*```sh\n(.*?)```", (ROOT / "docs" / page).read_text(), re.DOTALL)

    # The first block creates the queues, and the last one purges them. On call, there is a dead letter already.
    first, *others = blocks_of("cli.md")
    fail = "cmq send orders 42\nuntil cmq peek orders-dead; do cmq receive orders --visibility-timeout 0 || sleep 1; done\n"
    blocks = [first, fail, *blocks_of("on-call.md"), *others]
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    environment = {**os.environ, "CMQ_URL": broker.url, "PATH": f"{CMQ.parent}:{os.environ['PATH']}"}
    output = subprocess.check_output(["bash", "-euxo", "pipefail", "-c", "".join(blocks)], env=environment, text=True)
    for expected in ["table (Number): 7", "dead letter: from orders", "Moved 1 message out", "Purged orders", "Saved "]:
        assert expected in output


def test_bodies_keep_their_bytes_and_cannot_control_the_terminal(broker):
    broker.declare("work")
    text = "\x1b]0;title\x07\x9b2J\x7f\u202e订单\r\n123  ready\n"
    for body in [text, "é" * (1 << 19)]:
        broker.cmq("send", "work", stdin=body)
    broker.cmq("send", "work", "plain", "-a", "note=a\r\nb\x9b")
    bodies = [message["body"] for message in broker.json("peek", "work", "-l", "2")]
    assert bodies == [{"text": text}, {"text": "é" * (1 << 19)}]
    for command in ["peek work -o json", "peek work", "receive work -l 4"]:
        output = broker.cmq(*command.split()).stdout
        assert "订单" in output and "\n123" not in output
        assert output.replace("\n", "").isprintable()
        assert ("truncated" in output) == (command == "peek work")
    assert "\x1b" not in broker.error("peek", "\x1b[2J")
    assert "save the file as UTF-8" in broker.error("send", "work", stdin=b"\xff")
    assert "at most 1048576 bytes" in broker.error("send", "work", stdin="a" * ((1 << 20) + 1))


def test_peek_follows_pages_and_receives_nothing(broker):
    broker.declare("work")
    lines = [f"line {number}" for number in range(250)]
    sent = broker.json("send", "work", "--lines", stdin="\r\n\n".join(lines))
    assert broker.bodies("work") == lines
    assert [message["receiveCount"] for message in broker.json("peek", "work", "-l", "120")] == [0] * 120
    assert [message["id"] for message in broker.json("peek", "work", "--contains", "e 249")] == [sent[-1]["id"]]
    broker.cmq("peek", "work", "--contains", "&state=x", code=NEGATIVE)
    broker.cmq("delete", "work", sent[-1]["sqsId"], "--yes")
    assert broker.bodies("work") == lines[:-1]


def test_a_message_that_was_not_printed_is_not_deleted(broker):
    broker.declare("work")
    broker.cmq("send", "work", "one")
    reader, writer = os.pipe()
    os.close(reader)
    assert subprocess.call(broker.command("receive", "work", "--delete"), stdout=writer) == 141
    os.close(writer)
    assert broker.backlog("work") == 1


@pytest.mark.parametrize(("answer", "code", "left"), [(b"\n", 1, 2), (b"y\n", 0, 0)])
def test_purge_names_the_loss_and_asks(broker, answer, code, left):
    broker.declare("work")
    broker.cmq("send", "work", "--lines", stdin="one\ntwo")
    broker.cmq("receive", "work")
    assert "2 messages (1 in flight) from work on test-broker" in broker.error("purge", "work", stdin="y\n")
    keyboard, terminal = pty.openpty()
    os.write(keyboard, answer)
    assert subprocess.call(broker.command("purge", "work"), stdin=terminal) == code
    assert broker.backlog("work") == left


def test_rewind_brings_back_what_was_deleted(broker):
    broker.declare("work", rewindSeconds=3600)
    broker.cmq("send", "work", "one")
    broker.cmq("receive", "work", "--delete")
    broker.cmq("receive", "work", code=NEGATIVE)
    assert "up to 1 deleted message" in broker.error("rewind", "work", "--since", "10m")
    assert "brought back 1 message." in broker.cmq("rewind", "work", "--since", "10m", "--yes").stdout
    until(lambda: broker.bodies("work") == ["one"])


def test_redrive_reports_what_stays(broker):
    broker.declare("dead")
    broker.declare("work")
    sent = broker.json("send", "dead", "--lines", stdin="one\ntwo\nthree")
    broker.cmq("redrive", "dead", "--id", sent[1]["id"], "--to", "work")
    assert broker.bodies("work") == ["two"]
    assert "Kept 2 messages" in broker.cmq("redrive", "dead", code=NEGATIVE).stdout
    assert broker.json("redrive", "dead", "--to", "work")[0]["moved"] == 2
    assert broker.backlog("work") == 3
    assert "No redrive" in broker.cmq("redrive", "dead", "--stop").stdout


def test_peek_works_without_bodies(start):
    broker = start("--admin-bodies", "off").ready()
    broker.declare("work")
    sent = broker.cmq("send", "work", "confidential").stdout.strip()
    output = broker.cmq("peek", "work").stdout
    assert sent in output and "confidential" not in output


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_files_from_windows_are_read(broker, encoding):
    broker.declare("work")
    # In UTF-16, 上 has the byte of a line feed.
    lines = [f"line {number} 上🚚" * 20 for number in range(40)]
    text = "\r\n".join(lines) + "\r\n"
    broker.cmq("send", "work", "--lines", stdin=("\ufeff" + text).encode(encoding))
    broker.cmq("send", "work", "--text", stdin=("\ufeff" + text).encode(encoding))
    warning = broker.cmq("send", "work", stdin=("\ufeff" + text).encode(encoding)).stderr
    assert ("pass --text" in warning) == (encoding == "utf-8")
    assert broker.bodies("work") == [*lines, text, "\ufeff" + text if warning else text]
    for flag in ["--lines", "--text"]:
        assert "joined files" in broker.cmq("send", "work", flag, stdin="\ufeffa\n".encode(encoding) * 2).stderr
    assert "line 2" in broker.error("send", "work", "--lines", stdin="\ufeffa\n🚚".encode(encoding)[:-2])
    assert "at most" in broker.error("send", "work", "--lines", stdin=("\ufeff" + "a" * (3 << 20)).encode(encoding))
    if encoding != "utf-8":
        for flag in ["--lines", "--text"]:
            assert "save the file as UTF-8" in broker.error("send", "work", flag, stdin=text.encode(encoding))


@pytest.mark.parametrize("is_script", [False, True])
def test_a_redrive_with_swapped_names_is_undone(start, is_script):
    broker = start("--shards=3").ready()
    policy = {"queueRef": {"name": "dead"}, "maxReceiveCount": 1}
    broker.cmq(
        "apply", "-f", "-", stdin=manifest("Queue", "dead") + "\n" + manifest("Queue", "work", deadLetter=policy)
    )
    broker.cmq("send", "work", "poison")
    until(lambda: broker.cmq("receive", "work", "--visibility-timeout=0", code=None) and broker.backlog("dead"))
    live = sorted(map(str, range(250)))
    first = broker.json("send", "work", "--lines", stdin="\n".join(live))[0]["id"]
    for selection, moved in [([], 250), (["--id", first], 1)]:
        slip = ["redrive", "work", "--to", "dead", *selection]
        code, question = at_terminal(broker.command(*slip), b"n\n")
        assert (code, broker.backlog("work")) == (1, 250) and "the names may be swapped" in question
        notes = broker.cmq(*slip).stderr if is_script else at_terminal(broker.command(*slip), b"y\n")[1]
        assert broker.backlog("work") == 250 - moved
        broker.cmq("send", "dead", "later")
        subprocess.check_call([CMQ, *shlex.split(re.search("To undo: cmq (.*)", notes)[1])])
        assert (sorted(broker.bodies("work")), set(broker.bodies("dead"))) == (live, {"poison", "later"})
    assert "Did not find 1 message" in broker.cmq("redrive", "dead", "--ids=-", stdin=first, code=NEGATIVE).stdout
    assert at_terminal(broker.command("redrive", "dead", "--to", "work"), b"") == (0, "")


def test_a_redrive_by_ids_keeps_the_order_of_a_group(broker):
    fifo, rule = {"contentBasedDeduplication": True}, {"queueRef": {"name": "dead.fifo"}, "maxReceiveCount": 1}
    queues = [manifest("Queue", "dead.fifo", fifo=fifo), manifest("Queue", "work.fifo", fifo=fifo, deadLetter=rule)]
    broker.cmq("apply", "-f", "-", stdin="\n".join(queues))
    bodies = list(map(str, range(16)))
    broker.cmq("send", "work.fifo", "--lines", "--group=a", stdin="\n".join(bodies))
    fail = ["receive", "work.fifo", "--visibility-timeout=0"]
    until(lambda: broker.cmq(*fail, code=None) and broker.backlog("dead.fifo") == len(bodies))
    ids = [message["id"] for message in broker.json("peek", "dead.fifo", "--all")]
    broker.cmq("redrive", "dead.fifo", "--ids=-", stdin="\n".join(ids))
    assert broker.bodies("work.fifo") == bodies
