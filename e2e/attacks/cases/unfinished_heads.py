"""Many connections send long heads that never end: requests of others that come in one piece with their head are refused."""

import time

from support import MIB, all_are_served, connect, others

ENVIRONMENT = {"CMQ_MEMORY": str(64 * MIB)}


def attack(broker):
    broker.client().must("CreateQueue", queueName="orders")
    attackers = connect(broker.address("client"), 300)
    for attacker in attackers:
        attacker.sendall(b"GET /?a=" + b"x" * 50_000)
    time.sleep(0.5)
    all_are_served(others(broker, 3, msgBody="x" * 20_000))
