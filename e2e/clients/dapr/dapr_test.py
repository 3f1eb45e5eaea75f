"""Dapr's pub/sub component with only a token: `dapr_test.py PROGRAM`, which is built from main.go."""

import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from production import CREATOR, production, until

HANDLED = [f"handled {body} of events" for body in ("one", "three", "two")]
COUNTS = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]


def handles_its_messages(site, identity, *metadata):
    command = [sys.argv[1], "consumerID=app", "region=us-east-1", f"endpoint={site.url()}", *metadata]
    sqs, _ = site.clients(identity, at=1)
    with tempfile.NamedTemporaryFile() as output:
        program = subprocess.Popen(command, env=site.environment(identity), stdout=output, stderr=output)

        def lines():
            assert program.poll() is None, "the component has ended"
            return Path(output.name).read_text().splitlines()

        def is_empty():
            return set(sqs.get_queue_attributes(QueueUrl="app", AttributeNames=COUNTS)["Attributes"].values()) == {"0"}

        try:
            until("each message is handled", lambda: set(HANDLED) <= set(lines()), 60)
            until("the messages are deleted", is_empty, 60)
            # The component logs most refusals, and goes on.
            assert not [line for line in lines() if "level=error" in line], "the component has logged errors"
        except AssertionError:
            print(Path(output.name).read_text())
            raise
        finally:
            program.kill()
            program.wait()
    print("ok:", identity, *metadata)


def declare(broker):
    """What the operator makes of a Topic, a Queue and a Subscription. Dapr needs the envelope."""
    events, app = ({"namespace": "billing", "name": name} for name in ("events", "app"))
    send, receive = ([{"serviceAccount": "app", "rights": [right]}] for right in ("send", "receive"))
    queue = app | {"spec": {"brokerRef": {"name": "shared"}, "grants": receive}}
    until("the queue is declared", lambda: not broker.admin("POST", "/declare", {"queues": [queue]})["problems"], 60)
    declarations = {
        "topics": [{"object": events, "topicName": "events", "grants": send}],
        "subscriptions": [{"object": app, "topic": events, "target": {"queue": "app"}, "format": "Sns"}],
    }
    response = broker.admin("POST", "/declare/topics", declarations)
    assert all("done" in response[kind][0] for kind in declarations), response


with production() as site:
    # The second start finds what the first has created.
    for _ in range(2):
        handles_its_messages(site, CREATOR)
    declare(site.brokers[0])
    handles_its_messages(site, "billing/app")
    handles_its_messages(site, "billing/app", "disableEntityManagement=true")
