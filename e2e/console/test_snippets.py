"""Runs the programs of the Connect panel as it shows them. The SDKs are those that .ci/clients.sh installs."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from harness import ROOT

SDKS = ROOT / "target/clients"
KEY = {"id": "AKIDexample", "secret": "not-a-secret"}
RUNNERS = {
    "Python": ("py", [sys.executable]),
    "JavaScript": ("mjs", ["node"]),
    "Go": ("go", ["go", "-C", Path(__file__).parent / "go", "run"]),
    "curl": ("sh", ["sh"]),
}


@pytest.mark.parametrize("language", RUNNERS)
def test_snippets_send_and_receive(start, console, tmp_path, language):
    extension, command = RUNNERS[language]
    broker = start(access_keys=[KEY])
    (tmp_path / "node_modules").symlink_to(SDKS / "node/node_modules")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")} | {
        "AWS_ACCESS_KEY_ID": KEY["id"],
        "AWS_SECRET_ACCESS_KEY": KEY["secret"],
        "AWS_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
        **{f"AWS_ENDPOINT_URL_{service}": f"http://{broker.address('client')}" for service in ["SQS", "SNS", "STS"]},
    }

    def run(name):
        file = tmp_path / f"{name}.{extension}"
        source = console.dialog.get_by_role("figure", name=file.name).locator("pre").inner_text()
        assert broker.address("client") in source and KEY["secret"] not in source
        file.write_text(source)
        return subprocess.check_output([*command, file], env=environment, text=True, timeout=600)

    for queue in ["mails", "jobs.fifo"]:
        broker.call("PUT", f"queues/{queue}")
        console.open(broker, f"queues/{queue}")
        console.shows(f"{queue} is empty")
        console.click("Connect")
        console.click(language)
        output = run("send")
        assert broker.bodies(queue) == ["one espresso"], output
        assert "one espresso" in run("receive")
        assert broker.bodies(queue) == []
