"""Clusters that share a CA, with certificates from openssl. With OLD_BROKER, the members begin as that program."""

import contextlib
import os
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
import pytest
from botocore.config import Config
from support import BROKER, CMQ, free_address, until

OURS, THEIRS = "cmq-cluster-name.orders.example.com", "cmq-cluster-name.billing.example.com"
OPERATOR = "operator.cmq.dev"


def openssl(arguments):
    common = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 1"
    subprocess.run(f"{common} {arguments}".split(), check=True, capture_output=True)


def issue(directory, *names):
    Path(directory).mkdir(exist_ok=True)
    shutil.copy("ca.crt", directory)
    alternatives = ",".join(["IP:127.0.0.1"] * (OPERATOR not in names) + [f"DNS:{name}" for name in names])
    openssl(
        f"-CA ca.crt -CAkey ca.key -subj /CN={directory} -keyout {directory}/tls.key -out {directory}/tls.crt "
        f"-addext basicConstraints=critical,CA:FALSE -addext subjectAltName={alternatives}"
    )


def output(*command):
    result = subprocess.run(command, check=False, capture_output=True, text=True, timeout=150)
    return result.stdout + result.stderr


class Member:
    def __init__(self, name):
        self.name, self.log, self.process = name, Path(f"{name}.log"), None
        self.client, self.peer, self.admin = free_address(), free_address(), free_address()
        once = Config(retries={"total_max_attempts": 1})
        self.sqs = boto3.client("sqs", endpoint_url=f"http://{self.client}", config=once)
        issue(name)

    def start(self, program, peers):
        flags = f"--data-dir={self.name}-data --peer-tls={self.name} --admin-tls={self.name} --push-loopback-only"
        addresses = f"--client-addr={self.client} --peer-addr={self.peer} --admin-addr={self.admin} --peers={peers}"
        with self.log.open("a") as log:
            self.process = subprocess.Popen([program, *flags.split(), *addresses.split()], stderr=log)

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.wait()

    def reissue(self, *names):
        def taken():
            return self.log.read_text().count("TLS certificate taken")

        before = taken()
        issue(self.name, *names)
        until(lambda: taken() >= before + 2)

    def cmq(self, arguments, tls="admin"):
        return output(CMQ, *arguments.split(), f"--url=https://{self.admin}", f"--tls={tls}")

    def backup(self, tls):
        return output(BROKER, "backup", f"--from=https://{self.admin}", f"--tls={tls}", "--to=saved")


class Cluster:
    def __init__(self):
        openssl("-subj /CN=company -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt")
        issue("admin", OPERATOR)
        self.members = [Member(f"n{number}") for number in (1, 2, 3)]
        self.peers = ",".join(member.peer for member in self.members)
        self.target, self.sent = self.members[0], 0

    def await_health(self):
        until(lambda: all(member.cmq("members").count(" ok\n") == 3 for member in self.members))

    @contextlib.contextmanager
    def load(self):
        """Sends to `target` without a pause or a retry. Yields a function that waits for some more sends."""
        stop = threading.Event()

        def send():
            while not stop.is_set():
                self.target.sqs.send_message(QueueUrl="orders", MessageBody="espresso")
                self.sent += 1

        def some_sends():
            wanted = self.sent + 30
            until(lambda: self.sent >= wanted or (sender.done() and sender.result()))

        with ThreadPoolExecutor() as pool:
            sender = pool.submit(send)
            try:
                yield some_sends
            finally:
                stop.set()
            sender.result()


@pytest.fixture
def three():
    cluster = Cluster()
    with contextlib.ExitStack() as running:
        for member in cluster.members:
            running.callback(lambda member=member: print(member.log.read_text()))
            running.callback(member.stop)
            member.start(os.environ.get("OLD_BROKER", BROKER), cluster.peers)
        cluster.await_health()
        yield cluster


def test_a_cluster_gets_its_name_under_load_and_then_refuses_others(three):
    first, second, third = three.members
    first.cmq("queue create orders")
    shutil.copytree("admin", "old-admin")
    shutil.copytree("n3", "old-n3")
    issue("admin", OPERATOR, OURS)

    def upgrade(member):
        three.target = second if member is first else first
        some_sends()
        member.stop()
        member.start(BROKER, three.peers)
        three.await_health()
        three.target = member
        some_sends()

    def reissue(member):
        member.reissue(OURS)
        for target in three.members:
            three.target = target
            some_sends()

    # The first member checks names while the others have each mix of program and certificate.
    with three.load() as some_sends:
        reissue(first)
        upgrade(first)
        upgrade(third)
        reissue(second)
        upgrade(second)
        reissue(third)
    three.await_health()
    assert not any("refused another broker" in member.log.read_text() for member in three.members)

    issue("billing", OPERATOR, THEIRS)
    issue("our-backup", "backup.cmq.dev", OURS)
    issue("their-backup", "backup.cmq.dev", THEIRS)
    assert f"names no cluster: reissue it with the additional DNS name {OURS}" in first.cmq("status", tls="old-admin")
    assert f"it has the DNS name {THEIRS}, and needs {OURS}" in first.cmq("status", tls="billing")
    assert "is for another cluster" in first.backup("their-backup") and not Path("saved").exists()
    shown = first.backup("our-backup")
    assert Path("saved").exists(), shown

    def stray_is_told(refusal):
        stray.start(BROKER, f"{first.peer},{stray.peer}")
        try:
            until(lambda: f"another broker: the certificate {refusal}" in stray.log.read_text())
        finally:
            stray.stop()

    stray = Member("stray")
    issue("stray", THEIRS)
    stray_is_told("is for another cluster")
    shutil.copytree("old-n3", "stray", dirs_exist_ok=True)
    stray_is_told("names no cluster")


def test_a_certificate_for_backups_is_enough_for_cmq_backup(three):
    first = three.members[0]
    issue("job", "backup.cmq.dev")
    assert "Saved " in first.cmq("backup --to=fixed", tls="job")
    assert "Saved " in first.cmq("backup", tls="job")
    [dated] = Path().glob("*.backup")
    restored = output(BROKER, "restore", "--from=./", "--data-dir=restored")
    assert f"of cluster {dated.stem.partition('-')[2]}," in restored and dated.name in restored
