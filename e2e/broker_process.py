"""A broker process of any release on loopback, for all suites. Needs only the standard library."""

import contextlib
import http.client
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any, Self

TIMEOUT_S = 180


def until[T](what: str, condition: Callable[[], T], seconds: float = TIMEOUT_S, pause_s: float = 0.1) -> T:
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(pause_s)
    return result


def free_port() -> int:
    """The port stays in TIME_WAIT, so that the kernel gives it to nobody else before a server binds it."""
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()):
        listener.accept()[0].close()
        return int(listener.getsockname()[1])


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"


class BrokerProcess:
    """Keeps its directory, ports and log over restarts. Leaving the `with` block kills it."""

    process: subprocess.Popen[bytes]
    console_key: str | None = None
    """What calls to the admin port present."""

    def __init__(self, data_dir: str | Path, *flags: str | Path, capture_log: bool = True) -> None:
        """Without `capture_log` the broker logs to standard error, which pytest shows for a failed test."""
        self.data_dir, self.flags, self._capture_log = Path(data_dir), list(flags), capture_log
        self._resources = contextlib.ExitStack()
        # The log is not beside the data, because some tests fill that volume.
        self._log = Path(self._resources.enter_context(tempfile.TemporaryDirectory()), "log")
        self._log.touch()
        self._ports = {name: self._reserve_port() for name in ("client", "peer", "admin")}

    def _reserve_port(self) -> int:
        """On Linux, a bound socket that never listens keeps other programs off the port while the broker is down."""
        if sys.platform != "linux":
            return free_port()
        reserved = self._resources.enter_context(socket.socket())
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        return int(reserved.getsockname()[1])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error: object, *_: object) -> None:
        self.kill()
        if error and self.log():
            print(f"The end of the log of {self.data_dir.name}:\n{self.log_tail()}", file=sys.stderr)
        self._resources.close()

    def address(self, port: str) -> str:
        return f"127.0.0.1:{self._ports[port]}"

    def spawn(self, program: str | Path, stdout: IO[Any] | int | None = None, **environment: str) -> None:
        """A directory or an address in `flags` replaces the default."""
        defaults = {"--data-dir": str(self.data_dir)} | {f"--{port}-addr": self.address(port) for port in self._ports}
        given = {str(flag).partition("=")[0] for flag in self.flags}
        command = [program, *(f"{flag}={value}" for flag, value in defaults.items() if flag not in given), *self.flags]
        names = [name for name in os.environ if not name.startswith("CMQ_") and not name.lower().endswith("_proxy")]
        # Older releases would refuse these settings as flags, but ignore their variables.
        settings = {"CMQ_PUSH_LOOPBACK_ONLY": "true", "CMQ_ALLOW_ANONYMOUS": "admin"}
        variables = {name: os.environ[name] for name in names} | settings | environment
        with self._log.open("a") as log:
            stderr = log if self._capture_log else None
            self.process = subprocess.Popen(command, stdout=stdout, stderr=stderr, env=variables)

    def start(self, program: str | Path, **environment: str) -> None:
        self.spawn(program, None, **environment)
        self.wait_ready()

    def is_alive(self) -> bool:
        return hasattr(self, "process") and self.process.poll() is None

    def is_ready(self, probe: Callable[[], bool] | None = None) -> bool:
        """Asks `probe`, or else /readyz. Fails if the process has ended."""
        assert self.is_alive(), f"the broker ended with {self.process.returncode}:\n{self.log_tail()}"
        with contextlib.suppress(ConnectionError):
            return probe() if probe else self.request("admin", "GET", "/readyz")[0] == 200
        return False

    def wait_ready(self, probe: Callable[[], bool] | None = None) -> Self:
        until(f"the broker of {self.data_dir} is ready", lambda: self.is_ready(probe), pause_s=0.05)
        return self

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(60) == 0, self.log_tail()

    def kill(self) -> None:
        if self.is_alive():
            self.process.kill()
            self.process.wait()

    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def log_tail(self, lines: int = 30) -> str:
        return "\n".join(self.log().splitlines()[-lines:])

    def request(
        self, port: str, method: str, path: str, body: str | None = None, headers: dict[str, str] | None = None
    ) -> tuple[int, bytes]:
        headers = headers or {"X-Requested-By": "test"}
        if port == "admin" and self.console_key:
            headers = {"Authorization": f"Bearer {self.console_key}", **headers}
        with contextlib.closing(http.client.HTTPConnection(self.address(port), timeout=120)) as connection:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response.status, response.read()

    def admin(self, method: str, path: str, body: object = None, status: int = 200) -> Any:
        found, response = self.request("admin", method, f"/api/v1{path}", None if body is None else json.dumps(body))
        assert found == status, f"{method} {path}: {found} {response!r}"
        return json.loads(response)
