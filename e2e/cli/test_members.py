"""`cmq members`, with the commands of docs/cluster.md. Each test has its own loopback addresses, and so the manual's ports."""

import contextlib
import itertools
import os
import random
import re
import subprocess
import threading
from pathlib import Path

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from support import BROKER, CMQ, NEGATIVE, ROOT, at_terminal, aws_client, serve, until

MANUAL = (ROOT / "docs/cluster.md").read_text()


@pytest.fixture
def net(monkeypatch):
    """The first three bytes of the test's addresses. `cmq` calls the first one."""
    net = f"127.{random.randrange(1, 255)}.{random.randrange(255)}."
    Path("bin").mkdir()
    Path("bin/cmq").symlink_to(CMQ)
    Path("bin/cmq-broker").symlink_to(BROKER)
    monkeypatch.setenv("PATH", f"{Path('bin').resolve()}:{os.environ['PATH']}")
    monkeypatch.setenv("CMQ_URL", f"http://{net}1:9326")
    return net


@pytest.fixture
def spawn(net):
    """Runs the command line of a broker, whose default ports are on the address `host`. All end with the test."""
    with contextlib.ExitStack() as brokers:

        def spawn(line, host=1):
            ports = {"CLIENT": 9324, "PEER": 9325, "ADMIN": 9326}
            defaults = {f"CMQ_{name}_ADDR": f"{net}{host}:{port}" for name, port in ports.items()}
            with open("brokers.log", "a") as log:
                process = subprocess.Popen(["bash", "-c", f"exec {line}"], env=os.environ | defaults, stderr=log)
            brokers.enter_context(process)
            brokers.callback(process.kill)
            return process

        yield spawn
    print(Path("brokers.log").read_text())


def block(name, net):
    [text] = re.findall(f"<!-- ci: {name} -->\n```sh\n(.*?)```", MANUAL, re.DOTALL)
    return text.replace("127.0.0.1", f"{net}1").replace("10.0.0.", net)


def agree_to(script):
    code, shown = at_terminal(["bash", "-ec", "exec >&2\n" + script], b"y\n" * script.count("cmq members"))
    assert code == 0, shown
    return shown


def cmq(arguments, code=0):
    options = {"stdin": subprocess.DEVNULL, "capture_output": True, "text": True, "timeout": 150}
    result = subprocess.run([CMQ, *arguments.split()], check=False, **options)
    assert code in (None, result.returncode), result.stdout + result.stderr
    return result.stdout + result.stderr


def rows():
    """What `cmq members` says of each slot."""
    return {line[0]: " ".join(line.split()) for line in cmq("members", code=None).splitlines() if line[1:3] == "  "}


def start_three(spawn, net):
    variable, *lines = block("three brokers", net).splitlines()
    brokers = [spawn(line.replace("$PEERS", variable.removeprefix("PEERS="))) for line in lines]
    until(lambda: (shown := cmq("members", code=None)).count(" ok\n") == 3 and "has settled" in shown)
    return brokers


@contextlib.contextmanager
def load(url):
    """Sends to `orders` without a pause, and yields the bodies that were acknowledged."""
    sqs, stored, stop = aws_client("sqs", url), [], threading.Event()

    def send():
        for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            with contextlib.suppress(BotoCoreError, ClientError):
                sqs.send_message(QueueUrl="orders", MessageBody=f"order-{number}")
                stored.append(f"order-{number}")

    sender = threading.Thread(target=send)
    sender.start()
    try:
        yield stored
    finally:
        stop.set()
        sender.join()


def test_a_lost_volume_is_replaced_under_load(spawn, net):
    first, _, third = start_three(spawn, net)
    cmq("queue create orders")
    with load(f"http://{net}1:9324") as stored:
        until(lambda: len(stored) > 50)
        lost = rows()["3"].split()[3]
        third.kill()
        third.wait()
        spawn(block("empty broker", net))
        until(lambda: "cmq members replace 3" in Path("brokers.log").read_text())
        before = len(stored)
        shown = agree_to(block("replace", net))
        until(lambda: len(stored) > before + 50)
    assert f"Replace volume {lost} of member 3" in shown and "The cluster has settled" in shown
    assert lost not in rows()["3"] and " yes 1 shard " in rows()["3"]
    assert "nothing to change" in cmq("members replace 3")

    # The quorum now needs the new volume.
    first.kill()
    peek = f"peek orders --all -o json --url http://{net}1:9526"
    until(lambda: set(stored) <= set(re.findall(r"order-\d+", cmq(peek, code=None))))


def test_the_status_is_not_ok_until_a_replaced_volume_votes(spawn, net):
    *_, third = start_three(spawn, net)
    unknown = "0" * 31 + "1"
    assert "is healthy" in cmq(f"members replace 3 --volume {unknown} --yes", code=1)
    third.kill()
    until(lambda: "#a-volume-is-lost" in cmq("status", code=None))
    assert f"but member 3 ({net}1:9525) is unreachable" in cmq("members replace 2")

    # No broker has this volume, so it never gets the vote.
    cmq(f"members replace 3 --volume {unknown} --yes --timeout 1", code=NEGATIVE)
    assert "A replaced volume does not vote yet" in cmq("status", code=NEGATIVE)
    spawn(block("empty broker", net))
    cmq("members replace 3 --yes")
    until(lambda: "Health:    ok" in cmq("status", code=None))


def test_a_member_gets_only_an_address_at_which_it_runs(spawn, net):
    first, second, _ = start_three(spawn, net)
    cmq("queue create orders")
    assert "start the broker there first" in cmq(f"members change 2 --address {net}2:9325 --yes", code=1)
    spawn("cmq-broker --data-dir n4 --join", host=4)
    assert "check the address" in cmq(f"members change 2 --address {net}4:9325 --yes", code=1)
    second.terminate()
    second.wait()
    spawn("cmq-broker --data-dir n2 --join", host=2)
    cmq(f"members change 2 --address {net}2:9325 --yes")

    # The quorum now needs the new address.
    first.kill()
    until(lambda: cmq(f"send orders espresso --url http://{net}1:9526", code=None).strip().isdigit())


def test_a_wrong_own_address_is_refused_or_can_be_corrected(spawn, net):
    single = spawn("cmq-broker --data-dir n1")
    until(lambda: "Created" in cmq("queue create orders", code=None))
    single.terminate()
    single.wait()
    for host in (1, 2):
        spawn(f"cmq-broker --data-dir n{host} --join", host)
    until(lambda: "has settled" in cmq("members", code=None))
    grow = f"members add {net}2:9325 --own-address {net}9:9325 --yes --timeout 1"
    assert "Give the peer port" in cmq(grow, code=1)
    [volume] = until(lambda: re.findall("[0-9a-f]{32}", cmq(f"members --url http://{net}2:9326", code=1)))
    cmq(f"{grow} --volume {volume}", code=NEGATIVE)
    cmq(f"members change 1 --address {net}1:9325 --yes")
    until(lambda: cmq("members").count(" ok\n") == 2)


def test_brokers_that_share_a_console_key_become_a_cluster(spawn, net, monkeypatch):
    Path("keys.yaml").write_text("- {id: AKIDtest, secret: not-a-secret}")
    Path("key").write_text("0123456789abcdef")
    Path("other").write_text("fedcba9876543210")
    monkeypatch.setenv("CMQ_ACCESS_KEYS", "keys.yaml")
    monkeypatch.setenv("CMQ_CONSOLE_KEY", "key")
    single = spawn("cmq-broker --data-dir n1")
    until(lambda: "Created" in cmq("queue create orders", code=None))
    single.terminate()
    single.wait()
    for host, key in enumerate(["key", "key", "other"], 1):
        spawn(f"cmq-broker --data-dir n{host} --join --console-key {key}", host)
    until(lambda: "has settled" in cmq("members", code=None))
    cmq(f"members add {net}2:9325 --own-address {net}1:9325 --yes")
    assert "has another key, pass the volume id" in cmq(f"members add {net}3:9325 --yes", code=1)

    seen = []
    with serve(lambda request, _: seen.append(request.headers["Authorization"]) or (200, {})) as mistyped:
        cmq(f"members add 127.0.0.1:{int(mistyped.split(':')[2]) - 1} --yes", code=1)
    assert set(seen) == {None}


def test_a_removed_broker_says_so(spawn, net):
    start_three(spawn, net)
    cmq("members remove 3 --yes")
    status = f"status --url http://{net}1:9526"
    until(lambda: "(stale)" in cmq(status, code=None))
    assert "was removed" in (shown := cmq(status, code=NEGATIVE)) and "quorum" not in shown


def test_a_member_is_added_and_a_step_that_endangers_the_quorum_is_refused(spawn, net):
    start_three(spawn, net)
    fourth = spawn(block("fourth broker", net))
    unconfirmed = cmq(f"members add {net}1:9625", code=1)
    assert "Add member 4" in unconfirmed and "Pass --yes" in unconfirmed and len(rows()) == 3
    agree_to(block("add", net))
    assert [" 3 shards " in row for row in rows().values()] == [True] * 4
    assert "of memory that each broker has" in cmq("members layout --shards 5", code=1)
    assert "cannot be removed" in cmq("members layout --shards 2 --yes", code=1)
    assert "name a member that stays" in cmq("members remove 1 --yes", code=1)
    assert "there is no member 7" in cmq("members remove 7 --yes", code=1)
    assert "the operator sets the members" in cmq("members remove 4 -n shop", code=1)

    # The new broker is at another address than the one that the cluster is told.
    spawn("cmq-broker --data-dir n5 --join", host=5)
    [volume] = until(lambda: re.findall("[0-9a-f]{32}", cmq(f"members --url http://{net}5:9326", code=1)))
    shown = cmq(f"members add {net}6:9325 --volume {volume} --yes --timeout 1", code=NEGATIVE)
    assert f"of waiting for member 5 ({net}6:9325) to respond" in shown
    cmq("members remove 5 --yes")

    fourth.kill()
    until(lambda: "unreachable" in rows().get("4", ""))
    for change in ["remove 3", "layout --shards 5", f"add {net}5:9325", f"replace 3 --address {net}5:9325"]:
        assert f"endanger the quorum, because member 4 ({net}1:9625)" in cmq(f"members {change} --yes", code=1)
    cmq(f"members remove {net}1:9625 --yes")
    assert [" yes 4 shards " in row for row in rows().values()] == [True] * 3


def fill(directory: str) -> Path:
    """Takes all room of a broker with a --volume-cap of 1 GiB, which counts the length of a sparse file."""
    filler = Path(directory, "filler")
    with filler.open("wb") as file:
        file.truncate(1 << 30)
    return filler


def test_a_newcomer_without_room_is_refused_or_can_be_removed_while_it_runs(spawn, net):
    single = spawn("cmq-broker --data-dir n1")
    until(lambda: "Created" in cmq("queue create orders", code=None))
    cmq("send orders espresso")
    single.terminate()
    single.wait()
    for host in (1, 2, 3, 4):
        spawn(f"cmq-broker --data-dir n{host} --join --volume-cap 1GiB", host)
    until(lambda: "has settled" in cmq("members", code=None))
    until(lambda: "no member of a cluster yet" in cmq(f"members --url http://{net}2:9326", code=None))
    grow = f"members add {net}2:9325 --own-address {net}1:9325 --yes"
    filler = fill("n2")
    assert "member 2 would have to copy 1 MiB of messages, but has room for 0 MiB" in cmq(grow, code=1)
    assert list(rows()) == ["1"]
    filler.unlink()
    assert "Member 2 copies" in cmq(grow)

    # The volume fills up after the check, so the shard cannot get its three voters.
    fill("n2")
    until(lambda: "disk full" in rows()["2"])
    cmq("send orders latte")
    until(lambda: "backfilling" in rows()["2"])
    cmq(f"members add {net}3:9325 --yes --timeout 1", code=NEGATIVE)
    until(lambda: " catalogue only 1 shard ok" in rows()["3"])
    assert " yes 1 shard " in rows()["1"] and " catalogue only 0 shards " in rows()["2"]
    assert "run `cmq members remove 2`" in cmq(f"members add {net}4:9325 --yes", code=1)

    cmq("members remove 2 --yes")
    cmq(f"members add {net}4:9325 --yes")
    assert [" yes 1 shard " in row for row in rows().values()] == [True] * 3
    assert "espresso" in (shown := cmq("peek orders")) and "latte" in shown


def test_a_single_broker_with_tls_grows_to_five_and_shrinks(spawn, net, monkeypatch):
    certificates = re.search(r"```sh\n(umask.*?)```", MANUAL, re.DOTALL)[1]
    subprocess.check_call(["bash", "-ec", certificates.replace("10.0.0.3", "10.0.0.{3,4,5}").replace("10.0.0.", net)])

    def start(host, flags="--join"):
        tls = f"--admin-tls {net}{host} --peer-tls {net}{host}" if flags else ""
        return spawn(f"cmq-broker --data-dir n{host} {flags} {tls}", host)

    single = start(1, flags="")
    until(lambda: "Created" in cmq("queue create orders", code=None))
    cmq("send orders espresso")
    assert "start it with --join" in cmq("members", code=1)
    single.terminate()
    single.wait()

    brokers = {host: start(host) for host in range(1, 6)}
    monkeypatch.setenv("CMQ_URL", f"https://{net}1:9326")
    monkeypatch.setenv("CMQ_ADMIN_TLS", "admin")
    until(lambda: "has settled" in cmq("members", code=None))
    assert "--own-address" in cmq(f"members add {net}2:9325 --yes", code=1)
    assert "survives the loss of one broker" in agree_to(block("grow", net))
    assert [" yes 1 shard " in row for row in rows().values()] == [True] * 3
    assert "needs 5 members" in cmq("members layout --replication-factor 5 --yes", code=1)

    cmq(f"members add {net}4:9325 {net}5:9325 --zone west,east --yes")
    assert "2 shards, replication factor 5" in cmq("members layout --shards 2 --replication-factor 5 --yes")
    assert [" yes 2 shards " in row for row in rows().values()] == [True] * 5
    cmq("members change 2 --zone north --yes")
    assert [row.split()[2] for row in rows().values()] == ["-", "north", "-", "west", "east"]

    # The broker that had the data goes, and is stopped as soon as the command allows it.
    monkeypatch.setenv("CMQ_URL", f"https://{net}5:9326")
    with subprocess.Popen([CMQ, "members", "remove", "1", "--yes"], stderr=subprocess.PIPE, text=True) as removal:
        for line in removal.stderr:
            if "you can stop it" in line:
                brokers[1].kill()
    assert removal.returncode == 0 and brokers[1].wait(10) != 0
    cmq("members layout --replication-factor 3 --yes")
    assert list(rows()) == ["2", "3", "4", "5"]
    assert sum(int(row.split()[5]) for row in rows().values()) == 6
    assert "espresso" in cmq("peek orders")
