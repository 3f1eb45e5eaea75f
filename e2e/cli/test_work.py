"""`cmq work` deletes what has succeeded and nothing else, also when its handler, its broker or it itself is stopped."""

import contextlib
import datetime
import os
import re
import shutil
import signal
import sys
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from api_server import ApiServer
from botocore.exceptions import BotoCoreError, ClientError
from support import CMQ, ROOT, free_address, serve, until
from workers import ATTRIBUTES, JOBS, LEASE, Queue, Worker, is_running, lines, wait_for_poll


def test_the_example_of_the_manual(broker):
    queue = Queue(broker)
    [block] = re.findall(r"<!-- ci: lambda -->\s*```sh\n(.*?)```", (ROOT / "docs/workers.md").read_text(), re.DOTALL)
    script = block.replace("http://127.0.0.1:9324", broker.client_url).replace("cmq work", "exec cmq work")
    # The shell ignores the command that follows its script. The runtime client is installed already.
    Path(".venv").symlink_to(sys.prefix)
    shell = ["bash", "-euc", re.sub(r"python3 -m venv.*\n", "", script)]
    with Worker(wrapper=shell, CMQ_URL=broker.url, PATH=f"{CMQ.parent}:{os.environ['PATH']}") as worker:
        worker.wait_for("processing resize photo 7")
        queue.wait_empty()
        assert "Handled 1 message" in worker.stop()


def test_powertools_finishes_some_messages_and_fails_others(broker, work):
    queue = Queue(broker, receives=2)
    queue.send(*range(1, 51), MessageAttributes=ATTRIBUTES)
    worker = work(queue, "--concurrency=2", *JOBS[:-1], "powertools.handler")
    queue.wait_empty()
    assert "Handled 45 messages, with 10 failures." in worker.stop()
    assert sorted(map(int, lines("handled"))) == [number for number in range(1, 51) if number % 10]
    assert sorted(broker.bodies(queue.dead)) == ["10", "20", "30", "40", "50"]


@pytest.mark.parametrize("name", ["jobs", "jobs.fifo"])
def test_a_job_of_five_leases_runs_once(broker, work, name):
    queue = Queue(broker, name, receives=1)
    queue.send(f"long sleep {5 * LEASE}", group="a" if "fifo" in name else None)
    work(queue, "--concurrency=2", *JOBS)
    queue.wait_empty()
    assert (lines("handled"), broker.bodies(queue.dead)) == (["long"], [])


@pytest.mark.parametrize(
    ("action", "reason"),
    [
        ("raise", "ValueError: no \\u{1b}[31mgood"),
        ("exit", "the runtime exited with code 0"),
        ("report unknown", 'batchItemFailures lists "unknown"'),
        ("hang", "longer than --timeout 2s"),
    ],
)
def test_a_batch_without_a_clear_success_is_delivered_again(broker, work, action, reason):
    queue = Queue(broker)
    queue.send(f"job {action}")
    worker = work(queue, "--timeout=2s", *JOBS)
    queue.wait_empty()
    assert lines("handled") == ["job", "job"]
    assert not any(map(is_running, lines("descendants")))
    log = worker.stop()
    assert reason in log
    assert "Pausing for" not in log


def test_only_the_listed_messages_of_a_fifo_group_return(broker, work):
    queue = Queue(broker, "jobs.fifo")
    queue.send("a1", "a2 report", "a3", "a4 report", group="a")
    queue.send("b1", group="b")
    work(queue, *JOBS)
    queue.wait_empty()
    assert [name for name in lines("handled") if name != "b1"] == ["a1", "a2", "a3", "a4", "a2", "a4"]
    assert lines("handled").count("b1") == 1


def test_a_fifo_handler_is_killed_when_its_lease_is_lost(broker, work):
    queue = Queue(broker, "jobs.fifo")
    queue.send("job hang", group="a")
    worker = work(queue, *JOBS)
    [descendant] = until(lambda: lines("descendants"))
    broker.process.send_signal(signal.SIGSTOP)
    worker.wait_for("its lease was lost")
    until(lambda: not is_running(descendant))
    broker.process.send_signal(signal.SIGCONT)
    queue.wait_empty()


def test_a_fifo_handler_outlives_its_message(broker, work):
    queue = Queue(broker, "jobs.fifo")
    queue.send(f"job sleep {2 * LEASE}", group="a")
    worker = work(queue, *JOBS)
    until(lambda: lines("handled"))
    queue.sqs.purge_queue(QueueUrl=queue.url)
    assert "Handled 1 message, with 0 failures." in worker.stop()


def test_a_batch_waits_for_a_runtime_that_ended_during_the_poll(broker, work):
    queue = Queue(broker, receives=1)
    worker = work(queue, *JOBS)
    wait_for_poll(broker)
    [pid] = lines("runtimes")
    os.kill(int(pid), signal.SIGKILL)
    until(lambda: not is_running(pid))
    queue.send("job")
    queue.wait_empty()
    assert (lines("handled"), broker.bodies(queue.dead)) == (["job"], [])
    assert "with 0 failures" in worker.stop()


def test_a_web_application_gets_the_headers_of_beanstalk(broker, work):
    queue, requests = Queue(broker, receives=1), []
    values = {"kind": "mail 茶", "lines": "a\nb", "large": "x" * 10_000}
    attributes = {name: {"DataType": "String", "StringValue": value} for name, value in values.items()}
    queue.send("200", MessageAttributes=attributes | {"bytes": {"DataType": "Binary", "BinaryValue": b"\0"}})
    queue.send("204", "302", "500", "503")
    with serve(lambda request, body: requests.append((body, request)) or (int(body), "")) as url:
        worker = work(queue, f"--http={url}/jobs")
        queue.wait_empty()
        log = worker.stop()
    assert sorted(broker.bodies(queue.dead)) == ["302", "500", "503"]
    request = dict(requests)[b"200"]
    headers = {name.lower().removeprefix("x-aws-sqsd-"): value for name, value in request.headers.items()}
    assert (request.path, headers["queue"], headers["receive-count"]) == ("/jobs", "jobs", "1")
    assert re.fullmatch(r"[\d-]{10}T[\d:]{8}Z", headers["first-received-at"])
    assert f"request_id={headers['x-request-id']} message_id={headers['msgid']} receive_count=1" in log
    sent = {name: value.encode("latin-1").decode() for name, value in headers.items() if name.startswith("attr-")}
    assert sent == {"attr-kind": "mail 茶"}


def test_a_response_that_breaks_off_deletes_nothing(broker, work):
    class Crashing(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(3)
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf")

    queue = Queue(broker, receives=1)
    queue.send("job")
    with ThreadingHTTPServer(("127.0.0.1", 0), Crashing) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        work(queue, f"--http=http://127.0.0.1:{server.server_port}")
        queue.wait_empty()
        server.shutdown()
    assert broker.bodies(queue.dead) == ["job"]


def test_a_message_waits_for_an_application_that_ended_during_the_poll(broker, work):
    queue = Queue(broker, receives=1)
    with serve(lambda *_: (200, "")) as url:
        worker = work(queue, f"--http={url}")
        wait_for_poll(broker)
    queue.send("first", "second")
    worker.wait_for("Waiting for http://")
    time.sleep(2 * LEASE)
    assert sorted(queue.receive_counts()) in ([0, 1], [0, 0])
    assert broker.bodies(queue.dead) == []
    worker.stop()
    assert broker.json("queues", "jobs")[0]["counts"]["inFlight"] == 0


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_under_load_makes_no_duplicate(broker, work, how):
    queue = Queue(broker, visibilityTimeoutSeconds=60)
    queue.send(*(f"{number} sleep 0.05" for number in range(300)))
    for _ in range(3):
        goal, worker = len(lines("handled")) + 15, work(queue, "--concurrency=2", *JOBS)
        until(lambda goal=goal: len(lines("handled")) >= goal)
        # A terminal signals the whole foreground group.
        os.killpg(worker.pid, how)
        assert worker.wait(60) == 0
        assert not any(map(is_running, lines("runtimes")))
        assert sorted(lines("handled") + [body.split()[0] for body in broker.bodies("jobs")], key=int) == [
            str(number) for number in range(300)
        ]
        assert set(queue.receive_counts()) == {0}


def test_a_second_signal_kills_the_handler(broker, work):
    queue = Queue(broker)
    queue.send("job hang")
    worker = work(queue, *JOBS)
    [descendant] = until(lambda: lines("descendants"))
    worker.terminate()
    worker.wait_for("Finishing")
    worker.terminate()
    assert worker.wait(60) == 3
    until(lambda: not is_running(descendant))
    assert broker.backlog("jobs") == 1


@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("unshare"), reason="a namespace for processes needs root")
def test_orphans_are_reaped_in_a_container(broker, work):
    queue = Queue(broker)
    orphan = "sh -c 'sleep 0.1 & echo $! >orphan'; while test -e /proc/$(cat orphan); do sleep 0.1; done; exec \"$@\""
    container = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
    work(queue, "--lambda", "--", "sh", "-c", orphan, "sh", *JOBS[2:], wrapper=container)
    queue.send("job")
    queue.wait_empty()


def test_kills_under_load_lose_nothing_and_keep_the_order(start, work):
    peers = [free_address() for _ in range(3)]
    brokers = [start(f"--peer-addr={peer}", f"--peers={','.join(peers)}") for peer in peers]
    for broker in brokers:
        broker.ready()
    queue, sent, is_sending = Queue(brokers[0], "jobs.fifo"), [], True

    def produce():
        while is_sending:
            name = f"{'abcd'[len(sent) % 4]}{len(sent)}"
            with contextlib.suppress(BotoCoreError, ClientError):
                queue.send(f"{name} sleep 0.01", group=name[0])
                sent.append(name)

    def progress():
        goal = len(set(lines("handled"))) + 30
        until(lambda: len(set(lines("handled"))) >= goal)

    producer = threading.Thread(target=produce, daemon=True)
    producer.start()
    try:
        # Each broker is killed once, so the leader is too.
        for broker in brokers:
            worker = work(queue, "--concurrency=3", *JOBS)
            progress()
            os.kill(int(lines("runtimes")[-1]), signal.SIGKILL)
            progress()
            broker.kill()
            broker.launch()
            broker.ready()
            progress()
            worker.kill_session()
    finally:
        is_sending = False
        producer.join()
    work(queue, "--concurrency=3", *JOBS)
    queue.wait_empty()
    first_deliveries = list(dict.fromkeys(lines("handled")))
    for group in "abcd":
        assert [name for name in first_deliveries if name[0] == group] == [name for name in sent if name[0] == group]


def test_a_token_is_exchanged_again_for_each_key(start, work):
    with ApiServer(0) as api:
        Path("issuer.yaml").write_text(api.issuer())
        first, second = (
            api.token("shop", {"audiences": ["main-cmq.platform.svc"], "expirationSeconds": seconds})
            for seconds in (600, 601)
        )
    Path("signing.key").write_text("k" * 32)
    Path("access.yaml").write_text("- {id: AKIDtest, secret: 'not#a;secret'}")
    broker = start("--identity=.", "--access-keys=access.yaml").ready()
    queue = Queue(broker, grants=[{"serviceAccount": "cmq-console", "rights": ["receive"]}])
    tokens, lifetimes = [], [2]

    def exchange(_, form):
        tokens.append(form.decode().rpartition("=")[2])
        with urllib.request.urlopen(broker.client_url, form) as response:
            end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=lifetimes[-1])
            return 200, re.sub("(?<=<Expiration>)[^<]*", end.isoformat(), response.read().decode())

    Path("token").write_text(first)
    # The plain variables, with the static key, belong to the handler.
    binding = {"CMQ_QUEUE_URL": queue.url, "CMQ_AWS_WEB_IDENTITY_TOKEN_FILE": "token", "CMQ_AWS_ROLE_ARN": "cmq"}
    without_sts = work(queue, *JOBS, **binding)
    assert without_sts.wait(60) == 1
    assert "only at AWS_ENDPOINT_URL_STS" in without_sts.log()
    with serve(exchange) as sts:
        worker = work(queue, *JOBS, **binding, CMQ_AWS_ENDPOINT_URL_STS=sts)
        until(lambda: tokens)
        lifetimes.append(3600)
        Path("next").write_text(second)
        Path("next").replace("token")
        until(lambda: second in tokens)
        exchanges = len(tokens)
        Path("next").write_text("n" * 32)
        Path("next").replace("signing.key")
        until(lambda: len(tokens) > exchanges)
        queue.send(f"job sleep {LEASE}")
        queue.wait_empty()
        assert "Handled 1 message, with 0 failures." in worker.stop()


@pytest.mark.parametrize(
    ("arguments", "code", "remedy"),
    [
        (["--http=http://127.0.0.1:1/2015-03-31/functions/function/invocations"], 2, "use --lambda"),
        (["--lambda"], 2, "<COMMAND>"),
        (["--timeout=900", *JOBS], 2, "with a unit"),
        (["--timeout=12h", *JOBS], 2, "1s to 11h"),
        (["--metrics-addr=9328", *JOBS], 2, "socket address"),
        (JOBS, 1, "set QUEUE_URL"),
    ],
)
def test_a_mistake_is_refused_with_its_remedy(arguments, code, remedy, monkeypatch):
    monkeypatch.delenv("QUEUE_URL", raising=False)
    with Worker(*arguments) as worker:
        assert worker.wait(60) == code
        assert remedy in worker.log()
