"""Tests of the installed wheel. `packages/test` installs it and runs them."""

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

pytest_plugins = ["pytester"]


def pytest_addoption(parser):
    parser.addoption("--at-scale", action="store_true", help="run 200 parallel tests, and limit the time of a cleanup")


@pytest.fixture
def quickstart():
    return Path(__file__).parents[3] / "examples/quickstart.yaml"


@pytest.fixture
def broker_tmp(tmp_path, monkeypatch):
    """The directory in which brokers that start from now on keep their data."""
    directory = tmp_path / "brokers"
    directory.mkdir()
    monkeypatch.setenv("TMPDIR", str(directory))
    return directory


@pytest.fixture
def listener():
    """A server that records each request, and gives the `responses` in turn. Without one left, it responds with 400."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            server.requests.append(self.path)
            status, body = server.responses.pop(0) if server.responses else (400, "")
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body.encode())

        do_GET = do_CONNECT = do_POST

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests, server.responses, server.url = [], [], f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()
