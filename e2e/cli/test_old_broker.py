"""This `cmq` against a broker of 0.2.0, which `.ci/run upgrade` builds."""

import os

import pytest
import support

OLD_BROKER = support.ROOT / os.environ.get("OLD_BROKER_PROGRAM", "target/releases/8560191c/cmq-broker")


@pytest.fixture
def old(start, monkeypatch):
    """Has two dead letters."""
    monkeypatch.setattr(support, "BROKER", OLD_BROKER)
    broker = start().ready()
    broker.declare_with_dead_letters("work")
    broker.cmq("send", "work", "--lines", "-a", "region=eu", stdin="one\ntwo")
    broker.fail_all("work")
    return broker


def test_what_it_lacks_fails_and_changes_nothing(old):
    first = old.json("peek", "dead")[0]["id"]
    options = ["--search=one", "--attribute=region=us", "--source=mail", "--cause=time_to_live"]
    for option in options:
        for command in ["peek", "export"]:
            result = old.cmq(command, "dead", option, code=1)
            assert f"too old for {option.split('=')[0]};" in result.stderr and not result.stdout
        assert "too old" in old.error("redrive", "dead", "--id", first, option)
    for option in [*options, "--contains=one", "--group=a", "--rate=1"]:
        assert "too old" in old.error("redrive", "dead", option)
    for line in [f"trace {first}", "consumers dead", "blocked dead", "dead-letters dead", "test-filter news"]:
        assert "upgrade" in old.error(*line.split())
    assert "upgrade" in old.error("schedules")
    assert "upgrade" in old.error("edit", "dead", first, "--body=new", "--yes")
    assert "too old" in old.error("load", "work", stdin='{"body": {"text": "one"}, "priority": 9}')
    assert (old.bodies("dead"), old.backlog("work")) == (["one", "two"], 0)

    old.cmq("redrive", "dead")
    live = ["redrive", "work", "--to=dead", "--search=one"]
    for output in [old.error(*live), support.at_terminal(old.command(*live), b"y\n")[1]]:
        assert "too old" in output and "This moves" not in output
    assert old.backlog("work") == 2


def test_the_rest_works(old):
    old.declare("copy.fifo", fifo={})
    old.cmq("load", "copy.fifo", "--group=a", stdin=old.cmq("export", "dead", "--contains=two").stdout)
    assert "region (String): eu\n  | two" in old.cmq("peek", "copy.fifo").stdout
    assert old.cmq("status", "--strict").stderr == old.cmq("queues").stderr == ""
    assert "are not checked" in old.cmq("status").stdout and "removals" not in old.json("queues", "dead")[0]
    old.cmq("redrive", "dead", "--id", old.json("peek", "dead")[0]["id"])
    assert old.bodies("work") == ["one"]
