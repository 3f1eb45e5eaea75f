"""What Argo CD and Flux make of the statuses that the operator wrote in its scenarios.

operator/tests/cluster/statuses.rs has saved them in the directory CMQ_STATUSES.
"""

import json
import os
from dataclasses import dataclass
from pathlib import Path

import pytest
from tools import GITOPS, output

KINDS = {"Broker", "Queue", "Subscription", "Topic"}


@dataclass
class Assessed:
    file: str
    kind: str
    phase: str
    conditions: dict
    argo: str
    message: str
    flux: str

    def holds(self, condition):
        return self.conditions.get(condition, {}).get("status") == "True"

    def reason(self, condition):
        return self.conditions.get(condition, {}).get("reason")


def phase(resource):
    if "deletionTimestamp" in resource["metadata"]:
        return "deleting"
    observed = resource["status"].get("observedGeneration", -1)
    return {-1: "new", resource["metadata"]["generation"]: "observed"}.get(observed, "changed")


@pytest.fixture(scope="module")
def assessed():
    files = sorted(Path(os.environ["CMQ_STATUSES"]).glob("*.json"))
    lines = output("health", GITOPS / "argocd/health.lua", *files).splitlines()
    found = []
    for file, line in zip(files, lines, strict=True):
        resource = json.loads(file.read_text())
        conditions = {it["type"]: it for it in resource["status"].get("conditions", [])}
        found.append(Assessed(file.name, resource["kind"], phase(resource), conditions, **json.loads(line)))
    return found


@pytest.fixture(scope="module")
def observed(assessed):
    return [it for it in assessed if it.phase == "observed"]


@pytest.mark.parametrize(
    ("wanted", "flux"), [("new", "InProgress"), ("changed", "InProgress"), ("deleting", "Terminating")]
)
def test_conditions_count_only_for_the_observed_spec(assessed, wanted, flux):
    found = {(it.kind, it.argo, it.flux) for it in assessed if it.phase == wanted}
    assert found == {(kind, "Progressing", flux) for kind in KINDS}


def test_both_tools_agree(observed):
    agreeing = {("Healthy", "Current"), ("Progressing", "InProgress"), ("Degraded", "Failed")}
    for it in observed:
        rests = it.holds("Paused") or it.reason("Ready") in ("Stopped", "BrokerStopped", "RevocationPaused")
        if rests and not it.holds("Stalled"):
            # kstatus has no state for a stop or a pause.
            assert it.argo == ("Degraded" if it.reason("Ready") == "RevocationPaused" else "Healthy"), it
        else:
            assert (it.argo, it.flux) in agreeing, it


def test_only_a_ready_and_settled_object_passes(observed):
    # In Argo CD, an object that rests on request must not block the sync that resumes it.
    resting = [it for it in observed if it.holds("Paused") or it.reason("Ready") in ("Stopped", "BrokerStopped")]
    assert [it for it in resting if it.argo == "Healthy" and it.holds("Stalled")] == []
    passing = [it for it in observed if it.flux == "Current" or (it.argo == "Healthy" and it not in resting)]
    assert {it.kind for it in passing} == KINDS
    assert [it for it in passing if not it.holds("Ready") or it.holds("Reconciling") or it.holds("Stalled")] == []


def test_argo_cd_shows_the_message_of_the_operator(observed):
    for it in observed:
        sources = ["Stalled"] if it.holds("Stalled") else it.conditions
        assert it.message, it
        assert it.message in [it.conditions[source]["message"] for source in sources], it


def test_a_blocked_deletion_says_why(assessed):
    blocked = [it for it in assessed if it.holds("DeletionBlocked")]
    assert blocked
    assert [it for it in blocked if it.message != it.conditions["DeletionBlocked"]["message"]] == []


@pytest.mark.parametrize(
    ("condition", "reason", "argo", "flux"),
    [
        ("Ready", "Serving", "Healthy", "Current"),
        ("Ready", "Declared", "Healthy", "Current"),
        ("Ready", "Delivering", "Healthy", "Current"),
        ("Ready", "EndpointFailing", "Healthy", "Current"),
        ("Ready", "BackupFailed", "Healthy", "Current"),
        ("Ready", "GrantsNotEnforced", "Progressing", "InProgress"),
        ("Ready", "Stopped", "Healthy", "InProgress"),
        ("Ready", "BrokerStopped", "Healthy", "InProgress"),
        ("Ready", "RevocationPaused", "Degraded", "InProgress"),
        ("Reconciling", "RollingOut", "Progressing", "InProgress"),
        ("Reconciling", "BrokerNotFound", "Progressing", "InProgress"),
        ("Stalled", "ConsentRequired", "Degraded", "Failed"),
        ("Stalled", "RolloutStuck", "Degraded", "Failed"),
        ("Paused", "Paused", "Healthy", "Current"),
    ],
)
def test_the_documented_states_occur(observed, condition, reason, argo, flux):
    assert (argo, flux) in {(it.argo, it.flux) for it in observed if it.reason(condition) == reason}
