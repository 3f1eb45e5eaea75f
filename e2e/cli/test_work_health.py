"""`cmq work` tells bad messages from a broken handler, and shows its state in probes, metrics and its log."""

import contextlib
import http.client
import json
import re
import socket
import sys
import time
from pathlib import Path

import pytest
from support import free_address, serve, until
from workers import JOBS, LEASE, Queue, lines, wait_for_poll


class Probes:
    def __init__(self):
        self.address = free_address()
        self.flag = f"--metrics-addr={self.address}"

    def get(self, path):
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=60)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def statuses(self):
        with contextlib.suppress(ConnectionError):
            return self.get("/livez")[0], self.get("/readyz")[0]

    def wait_for(self, *, ready):
        until(lambda: self.statuses() == (200, 200 if ready else 503))


@pytest.fixture
def probes():
    return Probes()


@pytest.fixture(params=["404", "crash"])
def handler(request):
    """The arguments for a handler that fails a body which ends in `crash`, as a broken one would."""
    if request.param == "crash":
        yield ["--batch-size=1", *JOBS]
        return
    with serve(lambda _, body: (404 if body.endswith(b"crash") else 200, "")) as url:
        yield [f"--http={url}"]


def test_bad_messages_do_not_pause_the_good_ones(broker, work, handler):
    queue = Queue(broker, receives=3)
    queue.fill([f"{number} crash" if number % 20 == 0 else str(number) for number in range(200)])
    worker = work(queue, *handler)
    queue.wait_empty()
    log = worker.stop()
    assert "Handled 190 messages, with 30 failures." in log
    assert "Pausing" not in log


def test_a_handler_that_fails_everything_spares_the_backlog(broker, work, handler, probes):
    queue = Queue(broker, receives=2)
    queue.fill([f"{number} crash" for number in range(100)])
    worker = work(queue, probes.flag, *handler)
    worker.wait_for("Pausing for 8s")
    probes.wait_for(ready=False)
    pauses = re.findall(r"Pausing for (\d+)s", worker.stop())
    assert pauses[:4] == ["1", "2", "4", "8"]
    assert queue.receive_counts().count(0) == 100 - 5 - len(pauses)


def test_a_handler_that_reports_only_failures_is_slowed_down_until_a_success(broker, work):
    queue = Queue(broker, receives=1)
    queue.fill(["500"] * 8 + ["200"] * 20)
    with serve(lambda _, body: (int(body), "")) as url:
        worker = work(queue, f"--http={url}")
        queue.wait_empty()
        assert re.findall(r"Pausing for (\w+)", worker.stop()) == ["1s"] * 3


def test_an_open_port_is_not_a_ready_application(broker, work, probes):
    queue = Queue(broker, receives=1)
    queue.send("job")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        worker = work(queue, probes.flag, f"--http=http://127.0.0.1:{listener.getsockname()[1]}/jobs")
        with listener.accept()[0] as connection:
            assert connection.recv(1000).startswith(b"OPTIONS * HTTP/1.1\r\n")
            worker.wait_for("Waiting for http://")
    assert probes.statuses() == (200, 503)
    assert "Handled 0 messages" in worker.stop()
    assert queue.receive_counts() == [0]


def test_a_proxy_without_its_backend_is_not_a_ready_application(broker, work, probes):
    queue = Queue(broker, receives=1)
    queue.send("job")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        worker = work(queue, probes.flag, f"--http=http://127.0.0.1:{listener.getsockname()[1]}/jobs")
        for status in (502, 503, 504, 502):
            with listener.accept()[0] as connection:
                assert connection.recv(1000).startswith(b"OPTIONS * HTTP/1.1\r\n")
                connection.sendall(b"HTTP/1.1 %d X\r\nconnection: close\r\ncontent-length: 0\r\n\r\n" % status)
    assert probes.statuses() == (200, 503)
    assert "Handled 0 messages" in worker.stop()
    assert queue.receive_counts() == [0]


def test_an_idle_worker_notices_that_its_application_has_ended(broker, work, probes):
    with serve(lambda *_: (200, "")) as url:
        work(Queue(broker), probes.flag, f"--http={url}")
        probes.wait_for(ready=True)
    probes.wait_for(ready=False)


def test_a_runtime_that_cannot_start_ends_the_command(broker, work, probes):
    queue = Queue(broker, receives=1)
    queue.send("job")
    hangs = ["--timeout=1s", probes.flag, "--lambda", "--", "sleep", "600"]
    workers = {
        "did not ask for an invocation within 21s": work(queue, *hangs),
        "exited with code 7, in the last of 5": work(queue, "--lambda", "--", sys.executable, "-c", "exit(7)"),
        "No module named 'missing'": work(queue, *JOBS[:-1], "missing.handler"),
        "cannot start ./missing": work(queue, "--lambda", "--", "./missing"),
    }
    probes.wait_for(ready=False)
    for reason, worker in workers.items():
        assert worker.wait(120) == 1
        assert reason in worker.log()
    assert queue.receive_counts() == [0]


def test_a_start_that_fails_once_is_repeated(broker, work):
    queue = Queue(broker, receives=1)
    queue.send("job")
    Path("broken").touch()
    worker = work(queue, "--lambda", "--", "sh", "-c", '"$@" || rm broken', "sh", *JOBS[2:])
    queue.wait_empty()
    assert lines("handled") == ["job"]
    assert "The handler is not ready" in worker.stop()


def test_a_broker_that_is_down_at_the_start_is_awaited(broker, work, probes):
    queue = Queue(broker)
    queue.send("job")
    broker.kill()
    patient, stopped, impatient = (work(queue, *flags, *JOBS) for flags in ([probes.flag], [], ["--retry-for=12"]))
    assert impatient.wait(120) == 1
    assert "Retrying for up to 12s" in impatient.log()
    patient.wait_for("Retrying for up to 3600s")
    assert probes.statuses() == (200, 503)
    assert "Handled 0 messages" in stopped.stop()
    broker.launch()
    broker.ready()
    probes.wait_for(ready=True)
    queue.wait_empty()


def test_a_changed_visibility_timeout_takes_effect(broker, work):
    queue = Queue(broker, visibilityTimeoutSeconds=3600)
    work(queue, *JOBS)
    wait_for_poll(broker)
    Queue(broker, visibilityTimeoutSeconds=LEASE)

    def a_message_has_returned():
        queue.send(f"{time.monotonic()} report")
        time.sleep(1)
        return len(handled := lines("handled")) > len(set(handled))

    until(a_message_has_returned)


def test_metrics_and_log_tell_of_each_invocation(broker, work, probes):
    queue = Queue(broker)
    queue.send("a", "b raise", "c report")
    worker = work(queue, probes.flag, "--batch-size=1", "--output=json", *JOBS)
    worker.wait_for("Ended", times=5)
    series = dict(re.findall(r"^cmq_work_(\S+) (\S+)", probes.get("/metrics")[1].replace('"', ""), re.MULTILINE))
    assert series.items() >= {
        ("invocations_total{queue=jobs,result=ok}", "3"),
        ("invocations_total{queue=jobs,result=partial}", "1"),
        ("invocations_total{queue=jobs,result=error}", "1"),
        ("invocations_total{queue=jobs,result=timeout}", "0"),
        ("messages_total{queue=jobs,result=handled}", "3"),
        ("messages_total{queue=jobs,result=failed}", "2"),
        ("invocation_duration_seconds_count{queue=jobs}", "5"),
    }
    probes.wait_for(ready=True)
    taken = work(queue, probes.flag, *JOBS)
    assert taken.wait(60) == 1
    assert "choose another --metrics-addr" in taken.log()

    log = worker.stop()
    stamp = r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"
    [(message, request)] = re.findall(
        rf"{stamp} Message (\S+) failed: ValueError.* (request_id=\S+) receive_count=1$", log, re.MULTILINE
    )
    assert f"Started {request} message_id={message} receive_count=1\n" in log
    assert f"message_id={message} receive_count=2\n" in log
    assert re.search(rf"{stamp} Ended {request} result=error duration_ms=\d+$", log, re.MULTILINE)
    assert json.loads(log.splitlines()[-1]) == {"handled": 3, "failed": 2}


def test_the_lines_of_several_runtimes_do_not_mix(broker, work):
    script = "import os; [os.write(1, piece) for _ in range(2000) for piece in (b'<', b'%d' % os.getpid(), b'>\\n')]"
    command = ["sh", "-c", '"$1" -c "$0" && exec "$@"', script, *JOBS[2:]]
    worker = work(Queue(broker), "--concurrency=4", "--lambda", "--", *command)
    until(lambda: len(lines("runtimes")) == 4)
    assert len(re.findall(r"^<\d+>$", worker.stop(), re.MULTILINE)) == 8000
