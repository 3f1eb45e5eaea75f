"""`cmq` finds its key for SQS as the AWS CLI does, but asks AWS about another server only when a profile is named."""

import datetime
import re
import sys
import urllib.parse
from pathlib import Path

import pytest
from support import serve, until
from workers import JOBS, Queue, lines

ROLE = "arn:aws:iam::123456789012:role/reader"
# Each run prints another key, which lasts for the seconds in its argument.
PROGRAM = """
import datetime, json, sys
with open("runs", "a+") as runs:
    print("run", file=runs)
    runs.seek(0)
    number = len(runs.readlines())
end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=int(sys.argv[1]))
key = {"AccessKeyId": f"PROCESS{number}", "SecretAccessKey": "made-up"}
print(json.dumps({"Version": 1, "Expiration": end.strftime("%Y-%m-%dT%H:%M:%SZ"), **key}))
"""
ASSUMED = """<AssumeRoleResponse><AssumeRoleResult><Credentials>
<AccessKeyId>ASSUMED</AccessKeyId><SecretAccessKey>made-up</SecretAccessKey><SessionToken>of-the-role</SessionToken>
<Expiration>{:%Y-%m-%dT%H:%M:%SZ}</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>"""


class Aws:
    """STS, and an SQS without queues. It notes the action and the key of each call."""

    def __init__(self):
        self.calls, self.roles, self.tokens, self.expired = [], [], [], set()

    def respond(self, request, body):
        key = "".join(re.findall(r"Credential=(\w+)/", request.headers.get("Authorization", "")))
        form = dict(urllib.parse.parse_qsl(body.decode()))
        action = form.get("Action") or request.headers.get("X-Amz-Target", request.path).removeprefix("AmazonSQS.")
        self.calls.append((action, key))
        self.tokens.append(request.headers.get("X-Amz-Security-Token"))
        if action == "AssumeRole":
            self.roles.append(form["RoleArn"])
            return 200, ASSUMED.format(datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1))
        return (400, {"__type": "ExpiredToken"}) if key in self.expired else (200, {})


@pytest.fixture
def aws(monkeypatch):
    mock = Aws()
    with serve(mock.respond) as mock.url:
        for name in ("ENDPOINT_URL_STS", "EC2_METADATA_SERVICE_ENDPOINT", "CONTAINER_CREDENTIALS_FULL_URI"):
            monkeypatch.setenv(f"AWS_{name}", mock.url)
        yield mock


def configure(role_profile="profile role", seconds=3600):
    Path("key.py").write_text(PROGRAM)
    Path(".aws").mkdir()
    Path(".aws/config").write_text(
        f"[profile process]\ncredential_process = '{sys.executable}' key.py {seconds}\n"
        "[profile broken]\ncredential_process = false\n"
        f"[{role_profile}]\nrole_arn = {ROLE}\nsource_profile = process\n"
    )


def read(broker, aws, *flags):
    return broker.cmq("import", "--from", aws.url, "--no-topics", *flags, code=None)


def test_a_role_is_assumed_with_the_key_of_a_process(broker, aws):
    configure()
    read(broker, aws, "--profile=role")
    assert aws.calls == [("AssumeRole", "PROCESS1"), ("ListQueues", "ASSUMED")]
    assert (aws.roles, aws.tokens[-1]) == ([ROLE], "of-the-role")


def test_a_key_that_the_server_calls_expired_is_replaced(broker, aws):
    configure()
    aws.expired.add("PROCESS1")
    read(broker, aws, "--profile=process")
    assert aws.calls == [("ListQueues", "PROCESS1"), ("ListQueues", "PROCESS2")]


@pytest.mark.parametrize("profile", ["broken", "missing"])
def test_no_other_identity_replaces_a_profile_that_fails(broker, aws, profile):
    configure()
    result = read(broker, aws, f"--profile={profile}")
    assert result.returncode == 1 and f"no key for SQS: profile {profile}" in result.stderr
    assert aws.calls == []


def test_a_worker_without_a_key_does_not_ask_aws_about_a_broker(broker, aws, work, monkeypatch):
    queue = Queue(broker)
    configure(role_profile="default")
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    worker = work(queue, *JOBS)
    assert worker.wait(60) == 1 and "no key for SQS" in worker.log()
    assert (aws.calls, lines("runs")) == ([], [])


def test_a_worker_renews_its_key_while_it_reaps_runtimes(broker, work, monkeypatch):
    queue = Queue(broker)
    configure(seconds=1)
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    # Without retries, one exit status that the reaper takes ends the worker.
    worker = work(queue, "--retry-for=0", *JOBS, AWS_PROFILE="process")
    until(lambda: len(lines("runs")) >= 4 or worker.poll() is not None)
    queue.send("job")
    queue.wait_empty()
    assert "Handled 1 message, with 0 failures." in worker.stop()
