"""The class `Broker`, and the programs in the wheel."""

import json
import subprocess
import sys
from datetime import timedelta
from importlib.metadata import files
from pathlib import Path
from urllib.request import urlopen

import psutil
import pytest
from cmq_broker import Broker, BrokerError

SCRIPTS = Path(sys.executable).parent


def now_ms(broker):
    with urlopen(f"{broker.admin_url}/api/v1/clock") as response:
        return json.load(response)["nowMs"]


def test_the_clock_advances_by_text_and_by_timedelta():
    with Broker() as broker:
        before = now_ms(broker)
        broker.advance("1h30m")
        broker.advance(timedelta(days=1, milliseconds=1))
        assert now_ms(broker) - before == 5_400_000 + 86_400_001


@pytest.mark.parametrize(
    ("clock", "duration", "reason"),
    [("system", "1s", "manual"), ("manual", "1 week&", "such as 15m"), ("manual", timedelta(seconds=-1), "-1000ms")],
)
def test_a_refused_advance_says_why(clock, duration, reason):
    with Broker(clock=clock) as broker, pytest.raises(BrokerError, match=reason):
        broker.advance(duration)


def test_an_advance_waits_for_work_that_is_still_due(listener):
    listener.responses += [(503, '{"error": {"code": "still_due", "message": "busy"}}'), (200, "{}")]
    with Broker() as broker:
        broker.admin_url = listener.url
        broker.advance("1d")
    assert listener.requests == ["/api/v1/clock?advance=1d", "/api/v1/clock?advance=0s"]


def test_the_variables_of_another_broker_and_of_a_proxy_are_ignored(monkeypatch, listener):
    monkeypatch.setenv("CMQ_MANIFESTS", "/nowhere")
    monkeypatch.setenv("http_proxy", listener.url)
    monkeypatch.setenv("no_proxy", "")
    with Broker() as broker:
        broker.advance("1s")
    assert listener.requests == []


def test_a_stop_leaves_only_the_log(broker_tmp):
    with Broker() as broker:
        assert list(broker_tmp.iterdir())
    broker.stop()
    assert list(broker_tmp.iterdir()) == psutil.Process().children() == []
    assert "cmq-broker serves" in broker.log()


def test_a_failed_start_names_the_problem_and_leaves_nothing(tmp_path, broker_tmp, quickstart):
    manifests = tmp_path / "queues.yaml"
    manifests.write_text(quickstart.read_text().replace("pollingWaitSeconds", "pollingWeight"))
    with pytest.raises(BrokerError, match="(?s)did not start.*pollingWeight"):
        Broker(manifests)
    assert list(broker_tmp.iterdir()) == psutil.Process().children() == []


def test_a_broker_that_has_crashed_is_an_error(broker_tmp):
    with pytest.raises(BrokerError, match="(?s)status -9.*cmq-broker serves"), Broker():
        psutil.Process().children()[0].kill()


def test_the_command_cmq_finds_the_broker(quickstart):
    with Broker(quickstart) as broker:
        assert b"orders-dead" in subprocess.check_output([SCRIPTS / "cmq", "queues"], env=broker.env)


def test_the_wheel_has_the_plugin_for_kubectl_and_the_licenses():
    assert b"Usage: kubectl-cmq" in subprocess.check_output([SCRIPTS / "kubectl-cmq", "--help"])
    [licenses] = [file for file in files("cmq-broker") if file.name == "THIRD-PARTY-LICENSES"]
    assert "\nraft " in licenses.read_text()


def test_the_module_works_beside_the_sdk_that_is_named_cmq(quickstart, monkeypatch, tmp_path):
    # The SDK writes its log into the working directory.
    monkeypatch.chdir(tmp_path)
    from cmq.account import Account
    from cmq.queue import Message

    with Broker(quickstart) as broker:
        orders = Account(broker.url, "any", "any").get_queue("orders")
        orders.send_message(Message("espresso"))
        assert orders.receive_message(1).msgBody == "espresso"
