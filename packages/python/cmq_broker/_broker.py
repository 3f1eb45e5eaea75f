"""The process of `cmq-broker --ephemeral`, and its clock."""

from __future__ import annotations

import json
import os
import selectors
import subprocess
import tempfile
from contextlib import ExitStack, closing
from datetime import timedelta
from http.client import HTTPConnection
from typing import Literal
from urllib.parse import urlencode, urlsplit

from ._programs import program

# The bound of a start, a stop and one request. Only a broker that hangs reaches it.
TIMEOUT_S = 120
# How often `advance` asks a broker that is still at work. The broker holds each request for ten seconds.
ADVANCE_REQUESTS_MAX = 30


class BrokerError(RuntimeError):
    """The broker did not start, failed, or refused to advance its clock."""


class Broker:
    """A running broker. It stops, and deletes its data, at the end of a `with` block, on `stop()`, or with this process.

    `manifests` is a file or directory of Queues, Topics and Subscriptions. The manual clock stands still until
    `advance()`. Raises `BrokerError`, with the log, if the broker does not start.
    """

    url: str
    """The endpoint for SDKs."""
    admin_url: str
    """The address of the admin API and the console."""
    env: dict[str, str]
    """The variables that point AWS SDKs and the command `cmq` at this broker."""

    def __init__(
        self, manifests: str | os.PathLike[str] | None = None, clock: Literal["manual", "system"] = "manual"
    ) -> None:
        flags = ["--ephemeral", "--push-loopback-only", f"--clock={clock}"]
        if manifests is not None:
            flags.append(f"--manifests={os.fspath(manifests)}")
        self._final_log: str | None = None
        with ExitStack() as resources:
            # A pipe that nobody reads would block the broker. This file has no name, so it cannot be left behind.
            self._log_file = resources.enter_context(tempfile.TemporaryFile())
            self._process = subprocess.Popen(
                [program("cmq-broker"), *flags],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=self._log_file,
                env={name: value for name, value in os.environ.items() if not name.startswith("CMQ_")},
                # If the tests' process group is killed, the broker must survive to delete its directory.
                start_new_session=True,
            )
            resources.enter_context(self._process)
            resources.callback(self._terminate)
            line = self._first_line()
            if line:
                started = json.loads(line)
                self.url, self.admin_url, self.env = started["url"], started["adminUrl"], started["env"]
                self._resources = resources.pop_all()
        if not line:
            raise BrokerError(f"the broker did not start:\n{self.log()}")

    def advance(self, duration: str | timedelta) -> None:
        """Advances the manual clock, as by "15m" or "1h30m", and returns when all that became due has happened."""
        if isinstance(duration, timedelta):
            duration = f"{duration // timedelta(milliseconds=1)}ms"
        for _ in range(ADVANCE_REQUESTS_MAX):
            # Unlike urllib, http.client ignores HTTP_PROXY.
            with closing(HTTPConnection(urlsplit(self.admin_url).netloc, timeout=TIMEOUT_S)) as connection:
                path = f"/api/v1/clock?{urlencode({'advance': duration})}"
                connection.request("POST", path, headers={"X-Requested-By": "cmq-broker"})
                error = json.load(connection.getresponse()).get("error")
            if not error:
                return
            if error["code"] != "still_due":
                break
            duration = "0s"
        raise BrokerError(error["message"] + (f"; allowed: {error['allowed']}" if error.get("allowed") else ""))

    def log(self) -> str:
        """Returns what the broker has logged so far, also after it has stopped."""
        if self._final_log is not None:
            return self._final_log
        # The broker shares the file's position, which `read` would move.
        file = self._log_file.fileno()
        return os.pread(file, os.fstat(file).st_size, 0).decode(errors="replace")

    def stop(self) -> None:
        """Stops the broker and waits for it. Raises `BrokerError`, with the log, if the broker has failed."""
        self._resources.close()
        if self._process.returncode != 0:
            raise BrokerError(f"the broker ended with status {self._process.returncode}:\n{self.log()}")

    def __enter__(self) -> Broker:  # noqa: PYI034 (Python 3.10 has no typing.Self)
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _first_line(self) -> bytes:
        assert self._process.stdout
        with selectors.DefaultSelector() as selector:
            selector.register(self._process.stdout, selectors.EVENT_READ)
            return self._process.stdout.readline() if selector.select(TIMEOUT_S) else b""

    def _terminate(self) -> None:
        # Closing standard input is not enough: a process that the test has forked may hold it open.
        self._process.terminate()
        try:
            self._process.wait(TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
        self._final_log = self.log()
