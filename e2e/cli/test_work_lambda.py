"""Lambda's documented environment, Runtime API and SQS event, item by item. The test itself plays the runtime."""

import base64
import hashlib
import http.client
import json
import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support import until
from workers import ATTRIBUTES, JOBS, Queue, lines

UUID = r"[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}"
ACCEPTED = (202, {"status": "OK"})
ERROR_TYPE = "Lambda-Runtime-Function-Error-Type"
ERROR = json.dumps({"errorType": "Boom", "errorMessage": "no good", "stackTrace": ["at handler"]})
STREAMING = {
    "Lambda-Runtime-Function-Response-Mode": "streaming",
    "Transfer-Encoding": "chunked",
    "Trailer": f"{ERROR_TYPE}, Lambda-Runtime-Function-Error-Body",
}
SHOW_VARIABLES = "import json, os, time; print('variables', json.dumps(dict(os.environ)), flush=True); time.sleep(600)"
IDLE = ["--lambda", "--", sys.executable, "-c", SHOW_VARIABLES, "app.handler"]


def variables_of(worker, runtimes=1):
    worker.wait_for("variables {", times=runtimes)
    return [json.loads(text) for text in re.findall("^variables (.*)", worker.log(), re.MULTILINE)]


class Runtime:
    def __init__(self, worker):
        self.worker, [self.variables] = worker, variables_of(worker)

    def call(self, method, path, body=None, headers=None):
        connection = http.client.HTTPConnection(self.variables["AWS_LAMBDA_RUNTIME_API"], timeout=120)
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        self.headers, content = response.headers, response.read()
        connection.close()
        return response.status, json.loads(content) if "json" in response.getheader("Content-Type", "") else content

    def next(self, headers=None):
        status, event = self.call("GET", "/2018-06-01/runtime/invocation/next", None, headers)
        assert status == 200
        self.id = self.headers["Lambda-Runtime-Aws-Request-Id"]
        return event["Records"]

    def post(self, outcome, body, headers=None):
        return self.call("POST", f"/2018-06-01/runtime/invocation/{self.id}/{outcome}", body, headers)

    def register(self, *events):
        body = json.dumps({"events": events})
        return self.call("POST", "/2020-01-01/extension/register", body, {"Lambda-Extension-Name": "hook"})


@pytest.fixture
def queue(broker):
    queue = Queue(broker, visibilityTimeoutSeconds=600)
    queue.send("job")
    return queue


@pytest.fixture
def runtime(queue, work):
    return Runtime(work(queue, *IDLE))


def test_the_variables_that_lambda_always_sets(start, work, monkeypatch):
    for name in ("AWS_DEFAULT_REGION", "TZ"):
        monkeypatch.delenv(name, raising=False)
    queue = Queue(start("--region=eu-west-3").ready())
    [variables] = variables_of(work(queue, *IDLE, AWS_LAMBDA_MAX_CONCURRENCY="8"))
    for name, pattern in {
        "_HANDLER": "app.handler",
        "AWS_DEFAULT_REGION": "eu-west-3",
        "AWS_REGION": "eu-west-3",
        "AWS_LAMBDA_FUNCTION_NAME": "jobs",
        "AWS_LAMBDA_FUNCTION_MEMORY_SIZE": r"[1-9]\d*",
        "AWS_LAMBDA_FUNCTION_VERSION": r"\$LATEST",
        "AWS_LAMBDA_INITIALIZATION_TYPE": "on-demand",
        "AWS_LAMBDA_LOG_GROUP_NAME": "/aws/lambda/jobs",
        "AWS_LAMBDA_LOG_STREAM_NAME": r"\d{4}/\d\d/\d\d/\[\$LATEST\][0-9a-f]{32}",
        "AWS_LAMBDA_RUNTIME_API": r"127\.0\.0\.1:\d+",
        "AWS_XRAY_CONTEXT_MISSING": "LOG_ERROR",
        "AWS_XRAY_DAEMON_ADDRESS": r"127\.0\.0\.1:2000",
        "LAMBDA_RUNTIME_DIR": "/var/runtime",
        "LAMBDA_TASK_ROOT": re.escape(os.getcwd()),
        "TZ": ":UTC",
    }.items():
        assert re.fullmatch(pattern, variables[name]), name
    assert "AWS_LAMBDA_MAX_CONCURRENCY" not in variables


def test_the_users_variables_win(queue, work):
    own = {"AWS_LAMBDA_FUNCTION_NAME": "resize", "AWS_LAMBDA_FUNCTION_MEMORY_SIZE": "512", "TZ": "Asia/Tokyo"}
    runtime = Runtime(work(queue, *IDLE, **own, AWS_DEFAULT_REGION="eu-north-1"))
    derived = {"AWS_LAMBDA_LOG_GROUP_NAME": "/aws/lambda/resize", "AWS_REGION": "eu-north-1"}
    assert runtime.variables.items() >= (own | derived).items()
    runtime.next()
    assert runtime.headers["Lambda-Runtime-Invoked-Function-Arn"].endswith(":function:resize")

    refused = work(queue, *IDLE, AWS_LAMBDA_FUNCTION_MEMORY_SIZE="1Gi")
    assert refused.wait(60) == 1
    assert "must be a number of MiB" in refused.log()


def test_each_runtime_has_its_own_temporary_directory(queue, work):
    alone, several = work(queue, *IDLE), work(queue, "--concurrency=3", *IDLE)
    directories = {Path(each["TMPDIR"]) for each in variables_of(alone) + variables_of(several, runtimes=3)}
    assert [directory.is_dir() for directory in directories] == [True] * 4
    assert "share /tmp" not in alone.stop()
    assert "share /tmp" in several.stop()
    assert not any(directory.exists() for directory in directories)


def test_a_function_runs_without_a_temporary_directory(queue, work):
    worker = work(queue, *JOBS, TMPDIR="missing")
    queue.wait_empty()
    assert "mount a volume at /tmp" in worker.stop()


def test_the_runtimes_divide_the_memory_of_their_container(queue, work):
    if os.geteuid() != 0:
        pytest.skip("a namespace for mounts needs root")
    limit = "mkdir memory && echo 1073741824 | tee memory.max >memory/memory.limit_in_bytes"
    script = f'mount -t tmpfs cgroup /sys/fs/cgroup && (cd /sys/fs/cgroup && {limit}) && exec "$@"'
    worker = work(queue, "--concurrency=4", *IDLE, wrapper=["unshare", "--mount", "sh", "-c", script, "sh"])
    assert [each["AWS_LAMBDA_FUNCTION_MEMORY_SIZE"] for each in variables_of(worker, runtimes=4)] == ["256"] * 4


def test_a_runtime_above_its_share_of_memory_is_replaced_without_a_failure(broker, work):
    queue = Queue(broker, receives=1)
    queue.send(*(f"{number} leak 60" for number in range(5)))
    # The shell stays the runtime's parent, so the memory is that of a descendant.
    command = ["--lambda", "--", "sh", "-c", '"$@"; exit', "sh", *JOBS[2:]]
    worker = work(queue, "--batch-size=1", *command, AWS_LAMBDA_FUNCTION_MEMORY_SIZE="120")
    queue.wait_empty()
    log = worker.stop()
    assert (log.count("but its share is 120 MiB"), len(lines("runtimes"))) == (2, 3)
    assert "Handled 5 messages, with 0 failures." in log


def test_a_runtime_that_has_run_out_of_memory_is_replaced(broker, work):
    queue = Queue(broker)
    queue.send(*(f"{number} leak 300" for number in range(3)))
    worker = work(queue, "--batch-size=1", "--lambda", "--", "prlimit", f"--as={800 << 20}", *JOBS[2:])
    queue.wait_empty()
    log = worker.stop()
    assert "failed: MemoryError" in log
    assert "Replacing the runtime, which has run out of memory" in log
    assert "Handled 3 messages" in log


def test_the_headers_of_an_invocation(queue, work):
    before = time.time()
    runtime = Runtime(work(queue, "--timeout=10m", *IDLE))
    runtime.next()
    headers = {name.removeprefix("Lambda-Runtime-"): value for name, value in runtime.headers.items()}
    assert re.fullmatch(UUID, headers["Aws-Request-Id"])
    assert before < int(headers["Deadline-Ms"]) / 1000 - 600 <= time.time()
    assert headers["Invoked-Function-Arn"] == "arn:aws:lambda:us-east-1:000000000000:function:jobs"
    assert re.fullmatch("Root=1-[0-9a-f]{8}-[0-9a-f]{24};Parent=[0-9a-f]{16};Sampled=0", headers["Trace-Id"])
    assert headers["Content-Type"] == "application/json"


@pytest.mark.parametrize("name", ["jobs", "jobs.fifo"])
def test_the_event(broker, work, name):
    queue, group = Queue(broker, name), "a" if "fifo" in name else None
    queue.send("plain", group=group)
    queue.send("rich", group=group, MessageAttributes=ATTRIBUTES | {"n": {"DataType": "Number.x", "StringValue": "7"}})
    plain, rich = Runtime(work(queue, *IDLE)).next()
    assert plain.pop("messageId") != rich["messageId"]
    assert plain.pop("receiptHandle")
    system = {"ApproximateReceiveCount", "SentTimestamp", "SenderId", "ApproximateFirstReceiveTimestamp"}
    fifo = {"SequenceNumber", "MessageGroupId", "MessageDeduplicationId"} if group else set()
    assert set(plain.pop("attributes")) == system | fifo
    assert plain == {
        "body": "plain",
        "messageAttributes": {},
        "md5OfBody": hashlib.md5(b"plain").hexdigest(),
        "eventSource": "aws:sqs",
        "eventSourceARN": f"arn:aws:sqs:us-east-1:000000000000:{name}",
        "awsRegion": "us-east-1",
    }
    assert re.fullmatch("[0-9a-f]{32}", rich["md5OfMessageAttributes"])
    lists = {"stringListValues": [], "binaryListValues": []}
    assert rich["messageAttributes"] == {
        "text": {"stringValue": "größer", "dataType": "String", **lists},
        "bytes": {"binaryValue": "AP8=", "dataType": "Binary", **lists},
        "n": {"stringValue": "7", "dataType": "Number.x", **lists},
    }


@pytest.mark.parametrize("result", [lambda records: {"Records": records}, lambda _: {"mean": float("nan")}])
def test_a_result_without_failures_deletes_the_batch(queue, work, result):
    queue.send('{"item_identifier": "sku-7", "batchItemFailures": 1}')
    runtime = Runtime(work(queue, *IDLE))
    assert runtime.post("response", json.dumps(result(runtime.next()))) == ACCEPTED
    runtime.worker.wait_for("result=ok")
    queue.wait_empty()


def test_calls_out_of_turn_are_refused(runtime):
    def refusal(response):
        return response[0], response[1]["errorType"]

    assert runtime.call("GET", "/2018-06-01/ping") == (200, b"pong")
    runtime.next()
    for path, expected in {
        "invocation/other/response": (400, "InvalidRequestID"),
        "invocation/other/error": (400, "InvalidRequestID"),
        "init/error": (403, "InvalidStateTransition"),
        "unknown": (404, "NotFound"),
    }.items():
        assert refusal(runtime.call("POST", f"/2018-06-01/runtime/{path}", ERROR)) == expected
    assert runtime.post("response", "null") == ACCEPTED
    assert refusal(runtime.post("error", ERROR)) == (400, "InvalidRequestID")
    assert "Handled 1 message, with 0 failures." in runtime.worker.stop()


@pytest.mark.parametrize(("size", "status", "result"), [(6 << 20, 202, "ok"), (9 << 20, 413, "error")])
def test_a_response_may_have_six_mebibytes(runtime, size, status, result):
    runtime.next()
    assert runtime.post("response", "1" * size)[0] == status
    runtime.worker.wait_for(f"result={result}")


def test_a_stop_waits_for_the_work_after_a_response(runtime):
    runtime.next()
    runtime.worker.terminate()
    runtime.worker.wait_for("Finishing")
    responded_at = time.monotonic()
    runtime.post("response", "null")
    assert runtime.worker.wait(60) == 0
    assert time.monotonic() - responded_at >= 2


def test_an_init_error_ends_the_command(runtime, queue):
    assert runtime.call("POST", "/2018-06-01/runtime/init/error", ERROR, {ERROR_TYPE: "Runtime.Unknown"}) == ACCEPTED
    assert runtime.worker.wait(60) == 1
    assert "cannot start: the runtime reports Boom: no good" in runtime.worker.log()
    assert queue.receive_counts() == [0]


def test_an_internal_extension_gets_the_events_that_it_asks_for(runtime):
    function = {"functionName": "jobs", "functionVersion": "$LATEST", "handler": "app.handler", "accountId": "0" * 12}
    assert runtime.register("SHUTDOWN")[0] == 403
    assert runtime.call("GET", "/2020-01-01/extension/event/next")[0] == 403
    assert runtime.register("INVOKE") == (200, function)
    identifier = {"Lambda-Extension-Identifier": runtime.headers["Lambda-Extension-Identifier"]}
    assert [runtime.register()[0] for _ in range(10)] == [200] * 9 + [403]
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(
            Runtime(runtime.worker).call, "GET", "/2020-01-01/extension/event/next", None, identifier
        )
        runtime.next()
    assert waiting.result() == (
        200,
        {
            "eventType": "INVOKE",
            "requestId": runtime.id,
            "deadlineMs": int(runtime.headers["Lambda-Runtime-Deadline-Ms"]),
            "invokedFunctionArn": runtime.headers["Lambda-Runtime-Invoked-Function-Arn"],
            "tracing": {"type": "X-Amzn-Trace-Id", "value": runtime.headers["Lambda-Runtime-Trace-Id"]},
        },
    )


def chunked(body, trailers=""):
    return f"{len(body):x}\r\n{body}\r\n0\r\n{trailers}\r\n"


CAUSE = {"Lambda-Runtime-Function-XRay-Error-Cause": json.dumps({"working_directory": "x" * 1_000_000})}
DOTNET_ERROR = {"Content-Type": "application/vnd.aws.lambda.error+json", "Accept": "application/json"}
TRAILERS = f"{ERROR_TYPE}: Boom\r\nLambda-Runtime-Function-Error-Body: {base64.b64encode(ERROR.encode()).decode()}\r\n"
REPORT = '{"batchItemFailures":[{"itemIdentifier":"ID"}]}'
# The requests of the clients that are not run, as their sources make them: an exception, and then a partial response.
REPLAYS = {
    ".NET": [
        ("error", ERROR, {ERROR_TYPE: "Boom", **CAUSE, **DOTNET_ERROR}),
        ("response", '{"BatchItemFailures":[{"ItemIdentifier":"ID"}]}', {"Content-Type": "application/json"}),
    ],
    "Ruby": [
        ("error", ERROR, {ERROR_TYPE: "Function<UserException>", **CAUSE}),
        ("response", REPORT, {"Content-Type": "application/json"}),
    ],
    "PHP": [("error", ERROR, {"Content-Type": "application/json"}), ("response", REPORT, STREAMING)],
    "PHP after the start of its response": [("response", "{", STREAMING), ("response", REPORT, STREAMING)],
}


@pytest.mark.parametrize("client", REPLAYS)
def test_the_requests_of_other_clients(broker, work, client):
    queue = Queue(broker)
    queue.send("job")
    runtime = Runtime(work(queue, *IDLE))
    for outcome, body, headers in [*REPLAYS[client], ("response", "null", REPLAYS[client][-1][2])]:
        [record] = runtime.next()
        text = body.replace("ID", record["messageId"])
        if headers is STREAMING:
            text = chunked(text, TRAILERS if body == "{" else "")
        assert runtime.post(outcome, text, headers) == ACCEPTED
    until(lambda: broker.backlog("jobs") == 0)
    log = runtime.worker.stop()
    assert re.findall(r"result=(\w+)", log) == ["error", "partial", "ok"]
    assert "failed: Boom: no good" in log
