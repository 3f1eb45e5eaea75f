"""`cmq erase` removes every copy of what it selects, and nothing else."""

import base64
import gzip
import json
import os
import pty
import subprocess
import urllib.request
from collections import Counter
from pathlib import Path

import pytest
from support import CMQ, NEGATIVE, free_address, serve, until

ALICE, BOB = "alice@example.com", "bob@example.com"
# A copy with this is too large for the queue `small`, and is parked at once.
LARGE = "." * 1024
PLACES = ["backlog", "parked", "queue", "queue", "history", "trash", "expired", "discarded"]


def fill(cluster, team):
    """Gives each of the team's places a message of Alice, and one of Bob."""

    def cmq(line, **options):
        return cluster.cmq(team, line, **options)

    cluster.queue(team, "brief", retentionSeconds=60)
    cluster.queue(team, "mails", rewindSeconds=3600)
    cluster.queue(team, "dead")
    cluster.queue(team, "jobs", deadLetter={"queueRef": {"name": "dead"}, "maxReceiveCount": 1})
    cluster.queue(team, "small", maxMessageBytes=1024)
    for name in ["purged", "discarded", "live"]:
        cluster.queue(team, name)
    topic = {"namespace": team, "name": "news"}
    targets = {
        "parks": {"target": {"queue": "small"}},
        "waits": {"target": {"http": {"url": f"http://{free_address()}/"}}, "paused": True},
    }
    subscriptions = [{"object": {"namespace": team, "name": name}, "topic": topic} | it for name, it in targets.items()]
    cluster.operate("declare/topics", {"topics": [{"object": topic, "topicName": "news"}]})
    cluster.operate("declare/topics", {"subscriptions": subscriptions})
    for person in [ALICE, BOB]:
        for queue in ["brief", "mails", "jobs", "purged", "discarded"]:
            cmq(f"send {queue} {person}")
        cmq(f"send live {base64.b64encode(gzip.compress(person.encode())).decode()}")
        cmq(f"publish news {person}{LARGE}")
    cmq("purge purged --yes")
    cmq("delete discarded --search example --yes")

    def is_emptied(queue, option):
        cmq(f"receive {queue} {option}", code=None)
        return cluster.broker.backlog(f"{team}__{queue}") == 0

    until(lambda: is_emptied("mails", "--delete") and is_emptied("jobs", "--visibility-timeout=0"))


def found(broker, person):
    """The places of a person's messages, by team. Only the erase gets the whole address, so only it can log that."""
    matches = broker.json("search", person.removesuffix(".com"), "--in=all", code=None)
    return Counter((match["queue"].split("__")[0], match["place"]) for match in matches)


def everywhere(*teams):
    return Counter((team, place) for team in teams for place in PLACES)


def test_an_erase_reaches_every_place_of_one_team_while_brokers_are_killed(cluster_of, capfd):
    peers = [free_address() for _ in range(3)]
    flags = ["--naming=per-namespace", "--shards=2", "--audit=all", f"--peers={','.join(peers)}"]
    cluster, members = cluster_of(*flags, members=[[f"--peer-addr={peer}"] for peer in peers])
    for team in ["prod", "staging"]:
        fill(cluster, team)
    until(lambda: found(cluster.broker, ALICE) == found(cluster.broker, BOB) == everywhere("prod", "staging"))

    keyboard, terminal = pty.openpty()
    command = cluster.command("admin", f"-n prod erase --search {ALICE} -o json")
    options = {"stdin": terminal, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "bufsize": 0}
    with subprocess.Popen(command, **options) as erase:
        shown = b""

        def read_up_to(text):
            nonlocal shown
            while text not in shown:
                shown += (more := erase.stderr.read(4096))
                assert more, shown

        read_up_to(b"Continue?")
        assert b"erases 8 messages of namespace prod" in shown and b"staging" not in shown
        for member in members[:2]:
            member.kill()
        os.write(keyboard, b"y\n")
        read_up_to(b"Retrying")
        for member in members[:2]:
            member.launch()
        members[2].kill()
        members[2].launch()
        result, notes = erase.communicate(timeout=400)
    os.close(keyboard)
    os.close(terminal)
    assert erase.returncode == 0, notes
    assert json.loads(result)["unreachable"] and ALICE.encode() not in shown + notes + result

    broker, *_ = [member.ready() for member in members]
    assert found(broker, ALICE) == everywhere("staging")
    assert found(broker, BOB) == everywhere("prod", "staging")
    for line in ["rewind mails --since 1h", "undo purged", "undo brief", "undo discarded", "redrive dead"]:
        cluster.cmq("prod", f"{line} --yes")
    for queue in ["mails", "purged", "brief", "discarded", "jobs"]:
        received = until(lambda q=queue: broker.json("receive", f"prod__{q}", "--limit=16", "--delete", code=None))
        assert ([it["body"]["text"] for it in received], broker.backlog(f"prod__{queue}")) == ([BOB], 0)

    for member in members:
        member.stop()
    audit, log = capfd.readouterr()
    assert "erase" in audit.lower() and log and ALICE not in audit + log


def test_an_erase_needs_a_selection_and_consent_and_takes_its_text_from_standard_input(broker):
    for queue in ["work", "other"]:
        broker.declare(queue)
        broker.cmq("send", queue, "--lines", stdin=f"{ALICE}\n{BOB}")
    assert "select the messages" in broker.error("erase", "--yes")
    for text in ["", "\n", f"{ALICE}\n{BOB}"]:
        assert ALICE not in broker.error("erase", "--search=-", "--yes", stdin=text)
    question = broker.error("erase", "--search", ALICE)
    assert "erases 2 messages" in question and "MATCHES" in question and ALICE not in question
    assert broker.json("erase", "work", "--search=-", "--yes", stdin=f"{ALICE}\n")[0]["erased"] == 1
    assert (broker.bodies("work"), broker.bodies("other"), broker.json("trash")) == ([BOB], [ALICE, BOB], [])
    assert "Erased 0 messages" in broker.cmq("erase", "work", "--search", ALICE).stdout


def through_proxy(broker, intercept, *arguments):
    """Runs cmq. `intercept` gets the path of each call first, and may return a response in place of the broker's."""

    def respond(request, body):
        if response := intercept(request.path):
            return response
        headers = {"X-Requested-By": "test", "Content-Type": "application/json"}
        call = urllib.request.Request(broker.url + request.path, body or None, headers, method=request.command)
        with urllib.request.urlopen(call) as passed:
            return passed.status, passed.read().decode()

    with serve(respond) as url:
        options = {"stdin": subprocess.DEVNULL, "capture_output": True, "text": True, "timeout": 120}
        return subprocess.run([CMQ, "--url", url, *arguments], check=False, **options)


def test_an_erase_finds_what_got_a_new_id_during_the_preview(broker):
    for queue in ["one.fifo", "two.fifo"]:
        broker.declare(queue, fifo={"contentBasedDeduplication": True})
    broker.cmq("send", "one.fifo", ALICE, "--group=a")
    counts = []

    def move_after_the_count(path):
        if path.endswith("/count"):
            counts.append(path)
        elif counts and broker.backlog("one.fifo"):
            broker.cmq("redrive", "one.fifo", "--to=two.fifo")

    assert through_proxy(broker, move_after_the_count, "erase", "--search", ALICE, "--yes").returncode == 0
    broker.cmq("search", ALICE, "--in=all", code=NEGATIVE)


def test_an_empty_preview_is_checked_by_a_pass_that_only_counts(broker):
    broker.declare("work")
    broker.cmq("send", "work", ALICE)
    misses = [(200, {"found": 0, "done": 0, "kept": 0, "searched": 0, "unreadable": 0, "horizon": ""})]
    erase = through_proxy(
        broker, lambda path: path.endswith("/count") and misses and misses.pop(), "erase", "--search", ALICE
    )
    assert "erases 1 message" in erase.stderr and broker.bodies("work") == [ALICE]


def test_a_broker_without_places_keeps_its_trash_and_refuses_the_rest(broker):
    def cmq(line):
        unknown = 404, {"error": {"code": "unknown_call", "message": "no such call"}}
        return through_proxy(broker, lambda path: "/places" in path and unknown, *line.split(), "--yes")

    broker.declare("work")
    broker.cmq("send", "work", ALICE)
    for line in ["erase --search=alice", "delete work --search=alice"]:
        assert "use the cmq of the broker's release" in cmq(line).stderr
    for line in ["purge work", "trash", "undo work", "purge work --erase"]:
        assert cmq(line).returncode == 0, line
    assert (broker.backlog("work"), broker.json("trash")) == (0, [])


def test_an_erase_fails_if_a_body_cannot_be_searched_whole(broker):
    broker.declare("work")
    broker.cmq("send", "work", ALICE)
    large = broker.cmq("send", "work", stdin=base64.b64encode(gzip.compress(b"a, " * (2 << 20) + ALICE.encode())))
    error = broker.error("erase", "--search", ALICE, "--yes")
    assert "1 message in work may match" in error and f"--id {large.stdout.strip()}" in error
    broker.cmq("erase", "--id", large.stdout.strip(), "--yes")
    broker.cmq("peek", "work", "--in=all", code=NEGATIVE)


@pytest.mark.parametrize(
    "erase", [["purge", "work", "--erase"], ["queue", "delete", "work", "--erase"], ["trash", "empty", "work"]]
)
def test_expired_and_discarded_messages_are_erased_with_the_trash(start, erase):
    broker = start("--clock=manual").ready()
    broker.cmq("queue", "create", "work", "--retention=60")
    broker.cmq("send", "work", "--lines", stdin="body that expires\nbody that is deleted")
    broker.cmq("delete", "work", "--search=deleted", "--yes")
    broker.admin("POST", "/clock?advance=2m")
    until(lambda: len(broker.json("trash")) == 2)
    broker.cmq(*erase, "--yes")
    assert broker.json("trash") == []
    broker.cmq("backup", "--to", "saved")
    assert b"body that" not in Path("saved").read_bytes()
