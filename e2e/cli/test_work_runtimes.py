"""Amazon's runtime clients, unchanged, each in the same scenario."""

import os
import re
import shlex
import socket
from pathlib import Path

import pytest
from support import until
from workers import ATTRIBUTES, JOBS, Queue, lines


@pytest.fixture(params=["python", "node", "go", "java", "rust"])
def runtime(request):
    if request.param == "python":
        return ["--lambda", "--", "env", "AWS_EXECUTION_ENV=AWS_Lambda_python3.15", *JOBS[2:]]
    command = os.environ.get(f"{request.param.upper()}_HANDLER") or pytest.skip("`.ci/run work` builds this handler")
    return ["--lambda", "--", *shlex.split(command)]


def test_a_success_a_partial_response_an_exception_and_sigterm(broker, work, runtime):
    queue = Queue(broker)
    queue.send("good describe", MessageAttributes=ATTRIBUTES)
    queue.send("listed report")
    worker = work(queue, *runtime)
    queue.wait_empty()
    assert lines("handled") == ["good", "listed", "listed"]
    *seen, request_id = lines("described")
    assert seen == ["größer", "AP8=", "jobs"]
    worker.wait_for(f"Ended request_id={request_id} result=partial")

    queue.send("thrown raise")
    queue.wait_empty()
    assert re.search("Message .* failed: .*no .*good", worker.log())

    queue.send("last wait")
    until(lambda: "last" in lines("handled"))
    worker.terminate()
    worker.wait_for("Finishing")
    assert lines("hooks") == []
    Path("go").touch()
    assert worker.wait(60) == 0
    assert lines("handled")[3:] == ["thrown", "thrown", "last"]
    assert (lines("hooks"), broker.backlog("jobs")) == (["SIGTERM"], 0)
    assert "Handled 4 messages, with 2 failures." in worker.log()
    assert "Replacing" not in worker.log()
    assert b"\r" not in worker.log_file.read_bytes()


def test_a_timeout(broker, work, runtime):
    queue = Queue(broker)
    queue.send("slow wait")
    worker = work(queue, "--timeout=5s", *runtime)
    worker.wait_for("longer than --timeout 5s")
    Path("go").touch()
    queue.wait_empty()
    assert lines("handled")[-1] == "slow"
    assert "Handled 1 message," in worker.stop()


def test_a_traceback_has_its_lines(broker, work):
    queue = Queue(broker)
    queue.send("job raise")
    worker = work(queue, *JOBS)
    worker.wait_for("Traceback")
    assert re.search(rb"\n  Traceback.*\n  .*File .*jobs.py", worker.log_file.read_bytes())


def test_a_tracer_logs_no_error(broker, work):
    queue = Queue(broker)
    queue.send("job")
    with socket.socket(type=socket.SOCK_DGRAM) as daemon:
        daemon.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{daemon.getsockname()[1]}"
        worker = work(queue, *JOBS[:-1], "traced.handler", AWS_XRAY_DAEMON_ADDRESS=address)
        queue.wait_empty()
        log = worker.stop()
    assert re.search(r"^trace 1-[0-9a-f]{8}-[0-9a-f]{24}$", log, re.MULTILINE)
    assert not re.search("WARNING|ERROR", log)
