"""Kills producers, checkers, relays and the leader of each shard under load, and compares the queue with the table."""

import random

from broker_process import until
from deployment import BROKER, SHARDS

COMMITS_BETWEEN_KILLS = 15


class Replicas:
    """Two processes of a script. One that has ended starts again, with a broker that is alive."""

    def __init__(self, deployment, *command):
        self._deployment, self._command = deployment, command
        self._processes = [self._spawn(), self._spawn()]

    def _spawn(self):
        alive = [broker for broker in self._deployment.brokers if broker.is_alive()]
        return self._deployment.spawn(*self._command, broker=random.choice(alive))

    def supervise(self):
        self._processes = [process if process.poll() is None else self._spawn() for process in self._processes]

    def kill(self):
        for process in self._processes:
            process.kill()
            process.wait()


def run_with_kills(deployment, example, command, destination, count_pending):
    """Returns the committed orders in the order of their commits, when nothing is pending any more."""
    deployment.db.execute("ALTER TABLE orders ADD commit_number serial")
    producers = Replicas(deployment, "e2e/transactions/producer.py", example)
    forwarders = Replicas(deployment, f"examples/{example}.py", command)

    def progress():
        [committed] = deployment.column("SELECT count(*) FROM orders")
        alive = next(broker for broker in deployment.brokers if broker.is_alive())
        return committed, alive.admin("GET", f"/queues/{destination}")["counts"]["ready"]

    def wait_for_traffic():
        before = progress()

        def has_traffic():
            producers.supervise()
            forwarders.supervise()
            return all(now >= then + COMMITS_BETWEEN_KILLS for now, then in zip(progress(), before, strict=True))

        until("orders are committed and forwarded", has_traffic)

    for shard in range(1, SHARDS + 1):
        wait_for_traffic()
        leader = deployment.leader_of(shard)
        leader.kill()
        wait_for_traffic()
        producers.kill()
        forwarders.kill()
        leader.start(BROKER)

    until("the producers' transactions have ended", lambda: not deployment.sessions(example))
    until("nothing is pending", lambda: forwarders.supervise() or count_pending() == 0)
    [inserted] = deployment.column("SELECT last_value FROM orders_commit_number_seq")
    committed = deployment.column(
        "SELECT json_build_object('id', id, 'customer', customer) FROM orders ORDER BY commit_number"
    )
    print(f"{len(committed)} of {inserted} inserted orders were committed")
    assert inserted > len(committed), "some transactions must abort"
    return committed


def test_half_messages(deployment):
    deployment.run("examples/half_messages.py", "setup")
    # Without a delay, many checks meet a transaction that is open or has not begun.
    deployment.queue("orders-half").set_attributes(Attributes={"DelaySeconds": "0", "VisibilityTimeout": "2"})
    committed = run_with_kills(
        deployment, "half_messages", "check", "orders", lambda: deployment.backlog("orders-half")
    )
    # These are sets, because the SDK's retry of a send can store a half message twice.
    assert {order["id"] for order in deployment.drain("orders")} == {order["id"] for order in committed}


def test_outbox(deployment):
    deployment.run("examples/outbox.py", "setup")
    committed = run_with_kills(
        deployment, "outbox", "relay", "orders.fifo", lambda: len(deployment.column("SELECT position FROM outbox"))
    )

    def by_customer(orders):
        """The sort is stable, so it keeps the order within each group."""
        return sorted(orders, key=lambda order: order["customer"])

    assert by_customer(deployment.drain("orders.fifo")) == by_customer(committed)
