"""Names per namespace, which 0.3.0 added."""

from process import Broker

FLAG = "--naming=per-namespace"


def fill(broker: Broker) -> None:
    """Two namespaces each get a queue `jobs` with one message, and a topic `alerts` that delivers to it."""
    for namespace in ("prod", "staging"):
        jobs, alerts = ({"namespace": namespace, "name": name} for name in ("jobs", "alerts"))
        queue = jobs | {"spec": {"brokerRef": {"name": "main"}, "trace": True}}
        assert not broker.admin("POST", "/declare", {"queues": [queue]})["problems"]
        broker.send(f"{namespace}__jobs", [f"job of {namespace}"])
        declarations = {
            "topics": [{"object": alerts, "topicName": "alerts"}],
            "subscriptions": [{"object": jobs, "topic": alerts, "target": {"queue": f"{namespace}__jobs"}}],
        }
        response = broker.admin("POST", "/declare/topics", declarations)
        assert all("done" in response[kind][0] for kind in declarations), response
