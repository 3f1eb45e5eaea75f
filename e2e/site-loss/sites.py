"""A site: a cluster of broker processes, and what its operator does with it."""

import contextlib
import http.client
import itertools
import json
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).parents[1]))
from broker_process import BrokerProcess, until

SHARDS = 2
# All that the commands get, so that they never see the developer's own keys or endpoints.
ENVIRONMENT = {
    "AWS_ACCESS_KEY_ID": "any",
    "AWS_SECRET_ACCESS_KEY": "any",
    "AWS_REGION": "us-east-1",
    "AWS_EC2_METADATA_DISABLED": "true",
}


def run(*command: str | Path) -> None:
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=900, check=False)
    assert done.returncode == 0, done


class Site:
    def __init__(self, stack: contextlib.ExitStack, directory: Path, program: Path, size: int) -> None:
        self.backups = directory / "backups"
        self.backups.mkdir(parents=True)
        self._program = program
        self._brokers = [
            stack.enter_context(BrokerProcess(directory / f"{directory.name}-{number}")) for number in range(size)
        ]
        self._turns = itertools.cycle(self._brokers)

    def start(self) -> None:
        """Forms a cluster, or starts it again."""
        peers = ["--peers=" + ",".join(broker.address("peer") for broker in self._brokers)]
        self._spawn(f"--shards={SHARDS}", *(peers if len(self._brokers) > 1 else []))
        self._serve_from(self._brokers)

    def kill(self) -> None:
        for broker in self._brokers:
            broker.kill()

    def back_up(self) -> tuple[float, float]:
        """Returns when the backup began and ended."""
        began = time.monotonic()
        run(self._program, "backup", "--from", self._url("admin"), f"--to={self.backups}/", "--keep=2")
        return began, time.monotonic()

    def restore(self, backups: Path) -> None:
        """Serves the newest backup from the first broker."""
        run(self._program, "restore", f"--from={backups}/", "--data-dir", self._brokers[0].data_dir)
        self._spawn("--join")
        self._serve_from(self._brokers[:1])

    def grow(self) -> None:
        """Gives the other brokers a replica of what was restored."""

        def volume(broker: BrokerProcess) -> Any:
            with contextlib.suppress(ConnectionError):
                return json.loads(broker.request("admin", "GET", "/api/v1/members")[1]).get("volume")

        def is_settled() -> bool:
            state = self._brokers[0].admin("GET", "/members")
            return state["settled"] and sum(member["votes"] > 0 for member in state["members"]) == len(self._brokers)

        until("all brokers respond", lambda: all(map(volume, self._brokers)))
        members = [
            {"slot": slot, "volume": volume(broker), "address": broker.address("peer")}
            for slot, broker in enumerate(self._brokers, 1)
        ]
        self._brokers[0].admin("PUT", "/members", {"members": members})
        until("all brokers vote", is_settled)
        self._serve_from(self._brokers)

    def move_from(self, other: Site, queue: str, cli: Path) -> None:
        source = f"{other._url('client')}/000000000000/{queue}"
        run(cli, "--url", self._url("admin"), "move", "--from", source, queue, "--yes")

    def sqs(self, action: str, **parameters: Any) -> Any:
        """Calls the next broker in turn. None: it is down or unavailable, and the outcome is unknown."""
        headers = {"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": f"AmazonSQS.{action}"}
        try:
            status, response = next(self._turns).request("client", "POST", "/", json.dumps(parameters), headers)
        except OSError, http.client.HTTPException:
            return None
        assert status in (200, 503), f"{action}: {response}"
        return json.loads(response) if status == 200 else None

    def sqs_with_retries(self, action: str, **parameters: Any) -> Any:
        return until(f"{action} succeeds", lambda: self.sqs(action, **parameters))

    def backlog(self, queue: str) -> int:
        names = [f"ApproximateNumberOfMessages{state}" for state in ("", "NotVisible", "Delayed")]
        response = self.sqs_with_retries("GetQueueAttributes", QueueUrl=queue, AttributeNames=names)
        return sum(map(int, response["Attributes"].values()))

    def _spawn(self, *flags: str) -> None:
        for broker in self._brokers:
            broker.flags = list(flags)
            broker.spawn(self._program)

    def _serve_from(self, brokers: list[BrokerProcess]) -> None:
        until("the brokers are ready", lambda: all(broker.is_ready() for broker in brokers))
        self._turns = itertools.cycle(brokers)

    def _url(self, port: str) -> str:
        return f"http://{self._brokers[0].address(port)}"
