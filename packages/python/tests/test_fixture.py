"""The fixture `cmq`, in runs of pytest of their own."""

import os
import signal
import subprocess
import sys
import time

import psutil
import pytest


def is_running(pid):
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def test_parallel_tests_see_only_their_own_messages_and_leave_nothing(pytester, pytestconfig, broker_tmp):
    tests, workers = (200, 4) if pytestconfig.getoption("at_scale") else (6, 2)
    pytester.makepyfile(f"""
        import boto3, pathlib, psutil, pytest

        @pytest.mark.parametrize("number", range({tests}))
        def test(cmq, number):
            pathlib.Path(f"{{number}}.pid").write_text(str(psutil.Process().children()[0].pid))
            sqs = boto3.client("sqs")
            assert "QueueUrls" not in sqs.list_queues()
            url = sqs.create_queue(QueueName="orders", Attributes={{"VisibilityTimeout": "0"}})["QueueUrl"]
            sqs.send_message(QueueUrl=url, MessageBody=str(number))
            messages = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
            assert [message["Body"] for message in messages] == [str(number)]
    """)
    pytester.runpytest_subprocess("-n", str(workers)).assert_outcomes(passed=tests)
    assert [is_running(int(file.read_text())) for file in pytester.path.glob("*.pid")] == [False] * tests
    assert list(broker_tmp.iterdir()) == []


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_a_killed_run_leaves_nothing(pytester, pytestconfig, broker_tmp, kill):
    pytester.makepyfile("""
        def test(cmq):
            print("serves", flush=True)
            input()
    """)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-m", "pytest", "-qs"], **pipes, start_new_session=True) as run:
        assert run.stdout.readline() == b"serves\n"
        [broker] = psutil.Process(run.pid).children()
        assert list(broker_tmp.iterdir())
        kill(run.pid, signal.SIGKILL)
    deadline = time.monotonic() + (5 if pytestconfig.getoption("at_scale") else 120)
    while is_running(broker.pid):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    assert list(broker_tmp.iterdir()) == []


def test_the_marker_alone_and_earlier_fixtures_get_the_broker_too(pytester, monkeypatch, listener):
    monkeypatch.setenv("AWS_ENDPOINT_URL_SQS", listener.url)
    pytester.makepyfile(f"""
        import os, pytest

        @pytest.fixture
        def endpoint():
            return os.environ["AWS_ENDPOINT_URL_SQS"]

        def test_order(endpoint, cmq):
            assert endpoint == cmq.url

        @pytest.mark.cmq(clock="system")
        def test_marker(endpoint):
            assert endpoint != "{listener.url}"
    """)
    pytester.runpytest_subprocess().assert_outcomes(passed=2)


def test_no_call_follows_the_developers_settings_and_they_are_restored(pytester, monkeypatch, listener):
    profile = f"endpoint_url = {listener.url}\nregion = eu-west-3\n"
    config = pytester.makefile(".ini", aws=f"[default]\n{profile}[profile real]\n{profile}")
    variables = {
        **{f"AWS_ENDPOINT_URL{service}": listener.url for service in ("", "_SQS", "_SNS", "_STS")},
        "AWS_CONFIG_FILE": str(config),
        "AWS_PROFILE": "real",
        "AWS_ACCESS_KEY_ID": "made-up",
        "AWS_SECRET_ACCESS_KEY": "made-up",
        "AWS_SESSION_TOKEN": "made-up",
        "AWS_WEB_IDENTITY_TOKEN_FILE": "/nowhere",
        "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true",
        "http_proxy": listener.url,
        "https_proxy": listener.url,
        "no_proxy": "example.test",
    }
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    pytester.makepyfile(f"""
        import boto3, os, pytest

        boto3.setup_default_session()
        session = boto3.DEFAULT_SESSION
        assert session.get_credentials().token == "made-up"

        def environment():
            return {{name: value for name, value in os.environ.items() if name != "PYTEST_CURRENT_TEST"}}

        before = environment()

        def test_without_the_fixture():
            assert {variables!r}.items() <= environment().items()

        def test_with_it(cmq, monkeypatch):
            monkeypatch.undo()
            clients = {{name: boto3.client(name) for name in ("sqs", "sns", "sts")}}
            assert {{client.meta.endpoint_url for client in clients.values()}} == {{cmq.url}}
            clients["sqs"].list_queues()
            clients["sns"].list_topics()
            assert boto3.DEFAULT_SESSION.profile_name == "default"
            credentials = boto3.DEFAULT_SESSION.get_credentials()
            assert (credentials.access_key, credentials.token) == (cmq.env["AWS_ACCESS_KEY_ID"], None)
            assert "AWS_WEB_IDENTITY_TOKEN_FILE" not in os.environ
            assert "example.test" in os.environ["no_proxy"]

        def test_after_it():
            assert environment() == before
            assert boto3.DEFAULT_SESSION is session
    """)
    pytester.runpytest_subprocess().assert_outcomes(passed=3)
    assert listener.requests == []


def test_the_closest_options_win_and_only_a_failure_shows_the_log(pytester, quickstart):
    pytester.makefile(".yaml", queues=quickstart.read_text())
    pytester.makeini("[pytest]\ncmq_manifests = queues.yaml")
    pytester.makepyfile("""
        import cmq_broker, pytest, urllib.request

        pytestmark = pytest.mark.cmq(clock="system")

        def has_queues(cmq):
            return b"orders" in urllib.request.urlopen(f"{cmq.admin_url}/api/v1/queues").read()

        def test_of_the_module(cmq):
            assert has_queues(cmq)
            with pytest.raises(cmq_broker.BrokerError):
                cmq.advance("1s")

        @pytest.mark.cmq(clock="manual", manifests=None)
        def test_of_its_own(cmq):
            assert not has_queues(cmq)
            cmq.advance("1s")

        @pytest.mark.cmq("queues.yaml")
        def test_misused(cmq): ...

        def test_failed(cmq):
            assert False
    """)
    result = pytester.runpytest_subprocess("--strict-markers")
    result.assert_outcomes(passed=2, errors=1, failed=1)
    result.stdout.fnmatch_lines(["*takes only the keywords*", "*test_failed*", "*cmq-broker log*", "*broker serves*"])
    assert str(result.stdout).count("cmq-broker serves") == 1


def test_a_botocore_that_ignores_the_endpoint_is_refused(pytester):
    (pytester.mkdir("botocore-1.29.9.dist-info") / "METADATA").write_text("Name: botocore\nVersion: 1.29.9\n")
    pytester.makepyfile("def test(cmq): ...")
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["botocore 1.29.9 would call Amazon*"])
