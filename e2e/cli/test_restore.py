"""`cmq restore`: one queue out of a backup, into a running broker."""

import json
import subprocess
from pathlib import Path

import pytest
from support import BROKER, NEGATIVE, at_terminal

# A key pair of age that protects nothing but tests.
PUBLIC_KEY = "age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7"
PRIVATE_KEY = "AGE-SECRET-KEY-1DAHXC7FQVEHHYGR5DPJJQCMVW4EHGETJYP6X2UM5WVAZQCMDWYHQ4WESH3"


def back_up(broker, to, *flags):
    subprocess.run([BROKER, "backup", f"--from={broker.url}", f"--to={to}", *flags], check=True, timeout=120)


def contents(broker, queue):
    messages = sorted(broker.json("peek", queue, "--all"), key=lambda message: message["body"]["text"])
    fields = ["body", "attributes", "group", "priority", "traceHeader", "tags"]
    return [[message.get(name) for name in fields] for message in messages]


@pytest.fixture
def saved(broker):
    """The flags that restore `jobs`, which had three messages and is empty now."""
    broker.declare("jobs")
    broker.cmq("send", "jobs", "--lines", stdin="for Alice\nfor Bob\nfor Carol")
    back_up(broker, "saved")
    broker.cmq("purge", "jobs", "--yes")
    return ["restore", "--from=saved", "--queue=jobs"]


def test_messages_come_back_whole_from_every_shard(start):
    old, new = start("--shards=3").ready(), start().ready()
    for broker in [old, new]:
        broker.declare("jobs", rewindSeconds=3600)
        broker.declare("other")
    old.cmq("send", "other", "stays out")
    old.cmq("send", "jobs", "done")
    old.cmq("receive", "jobs", "--delete")
    attributes = [{"name": "raw", "type": "Binary", "value": "/wA="}]
    records = [
        {"body": {"text": "订单\r\n"}, "attributes": attributes, "traceHeader": "Root=1-2-3", "tags": ["hot"]},
        {"body": {"text": "urgent"}, "priority": 9},
        {"body": {"text": "grouped"}, "group": "c-17"},
        *({"body": {"text": f"job {number}"}} for number in range(100)),
    ]
    old.cmq("load", "jobs", stdin="\n".join(map(json.dumps, records)))
    old.cmq("send", "jobs", "later", "--delay=3000")
    original = contents(old, "jobs")
    old.cmq("receive", "jobs", "--limit=3", "--visibility-timeout=600")
    back_up(old, "backups/")

    result = new.cmq("restore", "--from=backups/", "--queue=jobs", "--yes")
    assert "Found 104 messages of jobs" in result.stderr and "Restored 104 messages" in result.stdout
    assert (contents(new, "jobs"), new.backlog("other")) == (original, 0)
    [was], [due] = ([it["dueMs"] for it in one.json("peek", "jobs", "--all") if it["dueMs"]] for one in [old, new])
    assert was <= due < was + 120_000


def test_a_fifo_queue_gets_its_groups_in_order_beside_their_originals(broker):
    broker.declare("jobs.fifo", fifo={"contentBasedDeduplication": True})
    sent = {group: [f"{group}{number}" for number in range(70)] for group in "ab"}
    for group, bodies in sent.items():
        broker.cmq("send", "jobs.fifo", "--lines", "-g", group, stdin="\n".join(bodies))
    back_up(broker, "saved")
    broker.cmq("restore", "--from=saved", "--queue=jobs.fifo", "--yes")
    found = broker.bodies("jobs.fifo")
    assert {group: [body for body in found if body[0] == group] for group in sent} == {
        group: bodies * 2 for group, bodies in sent.items()
    }


def test_an_encrypted_backup_comes_from_a_file_or_a_pipe(broker):
    broker.declare("jobs")
    broker.cmq("send", "jobs", "secret")
    back_up(broker, "saved", f"--encrypt-to={PUBLIC_KEY}")
    Path("key").write_text(PRIVATE_KEY)
    restore, before = ["restore", "--queue=jobs", "--yes"], set(Path().iterdir())
    assert "--decrypt-with" in broker.error(*restore, "--from=saved")
    broker.cmq(*restore, "--from=saved", "--decrypt-with=key")
    for pipe in ["-", "/dev/stdin"]:
        broker.cmq(*restore, f"--from={pipe}", "--decrypt-with=key", stdin=Path("saved").read_bytes())
    assert broker.bodies("jobs") == ["secret"] * 4
    assert set(Path().iterdir()) == before, "TMPDIR is as it was"


def test_a_selection_goes_to_another_queue_after_a_question(broker, saved):
    broker.declare("review")
    restore = [*saved, "--search=alice", "--to=review"]
    assert "--yes" in broker.error(*restore)
    code, shown = at_terminal(broker.command(*restore), b"n\n")
    assert code == 1 and "This adds 1 message to review" in shown and broker.backlog("review") == 0
    assert at_terminal(broker.command(*restore), b"y\n")[0] == 0
    assert (broker.bodies("review"), broker.backlog("jobs")) == (["for Alice"], 0)
    broker.cmq(*saved, "--search=dave", code=NEGATIVE)


def test_a_damaged_backup_sends_nothing(broker, saved):
    whole = Path("saved").read_bytes()
    for damaged in [whole[:-1], whole.replace(b"for Carol", b"for Carla")]:
        Path("saved").write_bytes(damaged)
        assert "nothing was restored" in broker.error(*saved, "--yes")
    assert broker.backlog("jobs") == 0


def test_a_wrong_queue_gets_a_remedy(broker, saved):
    broker.declare("new.fifo", fifo={})
    assert "cmq queue create" in broker.error(*saved, "--to=gone", "--yes")
    assert "no queue new.fifo; it has jobs" in broker.error("restore", "--from=saved", "--queue=new.fifo", "--yes")
    assert "3 messages without a group" in broker.error(*saved, "--to=new.fifo", "--yes")


def test_a_restore_that_has_stopped_continues(broker):
    broker.declare("jobs.fifo", fifo={"contentBasedDeduplication": True})
    broker.declare("small.fifo", fifo={}, maxMessageBytes=1024)
    bodies = ["first", "x" * 2000, "last"]
    broker.cmq("send", "jobs.fifo", "--lines", "-g", "a", stdin="\n".join(bodies))
    back_up(broker, "saved")
    restore = ["restore", "--from=saved", "--queue=jobs.fifo", "--to=small.fifo", "--yes"]
    assert "saved --skip 1." in broker.error(*restore)
    broker.declare("small.fifo", fifo={}, maxMessageBytes=4096)
    broker.cmq(*restore, "--skip=1")
    assert broker.bodies("small.fifo") == bodies


@pytest.mark.parametrize("naming", ["per-namespace"])
def test_a_team_restores_its_own_queue(cluster):
    for team in ["staging", "prod"]:
        cluster.queue(team, "jobs")
        cluster.cmq(team, f"send jobs of-{team}")
    cluster.cmq("admin", "-n platform backup --to saved")
    cluster.queue("prod", "review")
    for to in ["", "--to review"]:
        cluster.cmq("prod", f"restore --from saved --queue jobs --yes {to}")
    found = [cluster.broker.bodies(queue) for queue in ["staging__jobs", "prod__jobs", "prod__review"]]
    assert found == [["of-staging"], ["of-prod"] * 2, ["of-prod"]]
