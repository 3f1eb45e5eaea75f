"""PostgreSQL and three brokers on loopback. Each test gets a database and queues of its own."""

import contextlib
import os
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import psycopg
import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "e2e"), str(ROOT / "examples")]
pytest.register_assert_rewrite("deployment")

from broker_process import BrokerProcess, free_port, until
from deployment import BROKER, SHARDS, Deployment

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
os.environ["no_proxy"] = "127.0.0.1"


@pytest.fixture(scope="session")
def postgresql():
    """The URL of a server, without a database. `initdb` and `postgres` must be on the PATH."""
    port, password = free_port(), secrets.token_hex()
    url = f"postgresql://test:{password}@127.0.0.1:{port}"
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "password").write_text(password)
        how = {"cwd": directory, "env": {"PATH": os.environ["PATH"]}}
        # PostgreSQL refuses to run as root.
        if os.geteuid() == 0:
            how["user"] = "nobody"
            for path in (directory, Path(directory, "password")):
                shutil.chown(path, "nobody")
        initdb = "initdb --no-sync --encoding=UTF8 --username=test --pwfile=password --auth=scram-sha-256 data"
        subprocess.run(initdb.split(), check=True, **how)
        postgres = f"postgres -D data -h 127.0.0.1 -p {port} --unix_socket_directories="
        with subprocess.Popen(postgres.split(), **how) as server:

            def accepts_connections():
                assert server.poll() is None, "PostgreSQL has ended"
                with contextlib.suppress(psycopg.OperationalError), psycopg.connect(f"{url}/postgres"):
                    return True

            try:
                until("PostgreSQL accepts connections", accepts_connections)
                yield url
            finally:
                server.send_signal(signal.SIGINT)


@pytest.fixture
def database_url(postgresql):
    name = f"test_{secrets.token_hex(4)}"
    with psycopg.connect(f"{postgresql}/postgres", autocommit=True) as db:
        db.execute(f"CREATE DATABASE {name}")
    return f"{postgresql}/{name}"


@pytest.fixture
def deployment(database_url, tmp_path):
    with contextlib.ExitStack() as stack:
        brokers = [stack.enter_context(BrokerProcess(tmp_path / f"broker-{n}", capture_log=False)) for n in range(3)]
        for broker in brokers:
            broker.flags += [f"--shards={SHARDS}", "--peers=" + ",".join(peer.address("peer") for peer in brokers)]
            broker.spawn(BROKER)
        for broker in brokers:
            broker.wait_ready()
        yield Deployment(stack, database_url, brokers)


@pytest.fixture
def with_manual_clock(database_url, tmp_path):
    """A deployment with one broker, because a cluster has no manual clock."""
    with contextlib.ExitStack() as stack:
        broker = stack.enter_context(BrokerProcess(tmp_path / "broker", "--clock=manual", capture_log=False))
        broker.start(BROKER)
        yield Deployment(stack, database_url, [broker])
