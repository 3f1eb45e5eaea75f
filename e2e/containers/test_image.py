"""The broker's image and the examples that use it, under podman. `.ci/run containers` builds it and runs these."""

import json
import os
import re
import shlex
import subprocess
import sys
import time
from contextlib import contextmanager
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import pytest

IMAGE = "cmq-broker:0.6.0"
PORTS = "-p 9324:9324 -p 9326:9326 -p 9327:9327"
OPEN = "-e CMQ_ALLOW_ANONYMOUS=client"


def run(command, check=True):
    result = subprocess.run(
        shlex.split(command), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False
    )
    assert result.returncode == 0 or not check, result.stdout
    return result


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.2)


def is_healthy(name="cmq"):
    return run(f"podman healthcheck run {name}", check=False).returncode == 0


def log():
    return run("podman logs cmq").stdout


def logged_key():
    return re.search(r"#key=(\S+)", log())[1]


@contextmanager
def broker(options="", flags="", until=is_healthy):
    run(f"podman run --detach --name cmq {PORTS} {options} {IMAGE} {flags}")
    try:
        wait_until(until)
        yield
        run("podman stop --time 50 cmq")
        assert run("podman inspect --format {{.State.ExitCode}} cmq").stdout == "0\n"
    finally:
        print(log())
        run("podman rm --force --time 0 cmq")


def call(action):
    response = json.load(urlopen("http://127.0.0.1:9324/v2/index.php", f"queueName=orders&Action={action}".encode()))
    assert response["code"] == 0, response
    return response


def status(port, path="/", key=None):
    """None if nothing listens behind the published port."""
    headers = {"Authorization": f"Bearer {key}"} if key else {}
    try:
        return urlopen(Request(f"http://127.0.0.1:{port}{path}", headers=headers), timeout=60).status
    except HTTPError as error:
        return error.code
    except OSError:
        return None


def test_without_arguments_it_refuses_to_start():
    refused = run(f"podman run --rm -v unused:/data {IMAGE}", check=False)
    assert refused.returncode == 1
    assert all(remedy in refused.stdout for remedy in ["CMQ_ACCESS_KEYS", "CMQ_ALLOW_ANONYMOUS=client", "--ephemeral"])


def test_without_a_volume_it_refuses_to_start():
    refused = run(f"podman run --rm {OPEN} {IMAGE}", check=False)
    assert refused.returncode == 1
    assert all(remedy in refused.stdout for remedy in ["mount a volume at /data", "--ephemeral"])


def test_with_ephemeral_alone_it_is_a_broker_for_tests():
    with broker(flags="--ephemeral"):
        call("CreateQueue")
        assert [status(9326, "/api/v1/queues"), status(9327, "/api/v1/queues", logged_key())] == [200, 200]


def test_with_keys_a_broker_for_tests_is_closed_too(tmp_path):
    (tmp_path / "keys").write_text("- {id: AKIDtest, secret: not-a-secret}")
    with broker(f"-v {tmp_path}/keys:/keys", "--ephemeral --access-keys /keys"):
        assert [status(9324, "/?Action=ListQueues"), status(9326, "/api/v1/queues")] == [403, 401]


def test_it_keeps_messages_and_the_key_which_is_in_no_log(tmp_path):
    with broker(f"-v data:/data {OPEN} -e CMQ_ADMIN_ADDR=0.0.0.0:9326"):
        call("CreateQueue")
        call("SendMessage&msgBody=tea")
        run(f"podman cp cmq:/data/console.key {tmp_path}")
        key, logged = (tmp_path / "console.key").read_text().strip(), logged_key()
        assert key not in log()
        assert "not on a volume" not in log()
        assert [status(9327, "/api/v1/queues", it) for it in (None, logged, key)] == [401, 200, 200]
        assert [status(9326, "/metrics"), status(9326, "/api/v1/queues")] == [200, 401]
        run("podman exec cmq cmq-broker backup --to /tmp/backup")
        assert (
            "key_missing" in run("podman exec cmq cmq-broker backup --from http://localhost:9326 --to -", False).stdout
        )
    assert "orders" in run(f"podman run --rm -v data:/data {IMAGE} inspect").stdout
    with broker("-v data:/data --read-only", "--allow-anonymous=client"):
        assert call("ReceiveMessage")["msgBody"] == "tea"
        assert [status(9327, "/api/v1/queues", it) for it in (logged, key)] == [401, 200]
        assert status(9326) is None


def test_data_in_the_working_directory_is_still_found():
    with broker(f"{OPEN} -v home:/home/nonroot --unsetenv CMQ_IN_CONTAINER", "--client-addr 0.0.0.0:9324"):
        call("CreateQueue")
        call("SendMessage&msgBody=tea")
    for volumes in ("-v home:/home/nonroot -v empty:/data", "-v home:/data"):
        with broker(f"{OPEN} {volumes}"):
            assert call("GetQueueAttributes")["activeMsgNum"] == 1


def test_flags_open_no_port_and_the_probe_follows_them(tmp_path):
    files = f"-keyout {tmp_path}/tls.key -out {tmp_path}/tls.crt"
    run(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=cmq {files}")
    run(f"cp {tmp_path}/tls.crt {tmp_path}/ca.crt")
    run(f"chown -R 65532 {tmp_path}")
    with broker(f"-v tls-data:/data -v {tmp_path}:/tls", "--admin-addr 0.0.0.0:8000 --admin-tls /tls"):
        assert [status(9324), status(9327)] == [None, None]
        assert "add --client-addr 0.0.0.0:9324" in log()


def test_a_pod_gets_no_console_and_is_unhealthy_without_its_cluster():
    def is_waiting():
        return status(9326, "/readyz") == 503

    addresses = "-e CMQ_CLIENT_ADDR=0.0.0.0:9324 -e CMQ_ADMIN_ADDR=0.0.0.0:9326"
    with broker(f"-v pod:/data {addresses} -e CMQ_JOIN=true -e CMQ_ALLOW_ANONYMOUS=client,admin", until=is_waiting):
        probe = run("podman exec cmq cmq-broker health", check=False)
        assert probe.returncode == 1 and "no response" not in probe.stdout
        assert status(9327) is None


def test_the_compose_example_serves_its_queues():
    compose = f"{sys.executable} -m podman_compose --in-pod false -f examples/compose.yaml"
    try:
        run(f"{compose} up --detach --no-build")
        wait_until(lambda: is_healthy("cmq_cmq_1"))
        call("SendMessage&msgBody=tea")
        assert status(9327) == 200
    finally:
        run(f"{compose} down --volumes")


@pytest.fixture
def docker_host(tmp_path):
    socket = tmp_path / "api"
    with subprocess.Popen(["podman", "system", "service", "--time=0", f"unix://{socket}"]) as service:
        wait_until(socket.exists)
        yield f"unix://{socket}"
        service.terminate()


def test_the_testcontainers_example_passes(docker_host):
    variables = {
        "DOCKER_HOST": docker_host,
        "TESTCONTAINERS_CONNECTION_MODE": "docker_host",
        "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
        # Its image would have to be pulled.
        "TESTCONTAINERS_RYUK_DISABLED": "true",
    }
    command = [sys.executable, "-B", "-m", "pytest", "-p", "no:cacheprovider", "examples/tests"]
    subprocess.run(command, env=os.environ | variables, check=True)
