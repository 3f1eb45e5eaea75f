"""Some connections send all but the last byte of large bodies and wait: no memory is left for the requests of others."""

import time

from support import MIB, all_are_served, connect, others

ENVIRONMENT = {"CMQ_MEMORY": str(64 * MIB)}
# Half of what the broker has for requests in each.
BODY_BYTES = 4 * MIB


def attack(broker):
    broker.client().must("CreateQueue", queueName="orders")
    attackers = connect(broker.address("client"), 8)
    for attacker in attackers:
        attacker.sendall(b"POST / HTTP/1.1\r\nhost: localhost\r\ncontent-length: %d\r\n\r\n" % BODY_BYTES)
        attacker.sendall(b"x" * (BODY_BYTES - 1))
    time.sleep(0.5)
    all_are_served(others(broker, 3))
