"""Connections of HTTP/2 ask for pages that do not exist and grant no window: each answer keeps its stream, until the memory is gone."""

import contextlib
import time

from support import MIB, NO_WINDOW, all_are_served, http2, others, resident_mib

ENVIRONMENT = {"CMQ_MEMORY": str(64 * MIB)}
CONNECTIONS = 900
STREAMS = 128
GROWTH_MIB_MAX = 100


def attack(broker):
    broker.client().must("CreateQueue", queueName="orders")
    before, attackers = resident_mib(broker), []
    for _ in range(CONNECTIONS):
        with contextlib.suppress(OSError):
            attackers.append(http2(broker.address("client"), ["/nowhere"] * STREAMS, NO_WINDOW))
        time.sleep(0.005)
    assert len(attackers) > CONNECTIONS // 2, f"only {len(attackers)} connections were made"
    all_are_served(others(broker, 1))
    broker.client().must("ReceiveMessage", queueName="orders")
    growth = resident_mib(broker) - before
    assert growth < GROWTH_MIB_MAX, f"the broker grew by {growth} MiB"
