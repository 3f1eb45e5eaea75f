"""A few hundred connections of HTTP/2 make all the calls that may be at once, and each waits 30 s for a message."""

import time

from support import all_are_served, http2, others

CONNECTIONS = 313
CALLS_A_CONNECTION = 128


def attack(broker):
    client = broker.client()
    for number in range(8):
        client.must("CreateQueue", queueName=f"empty{number}")
    client.must("CreateQueue", queueName="orders")
    paths = [
        f"/?Action=ReceiveMessage&queueName=empty{number % 8}&pollingWaitSeconds=30" for number in range(CALLS_A_CONNECTION)
    ]
    attackers = [http2(broker.address("client"), paths) for _ in range(CONNECTIONS)]
    time.sleep(1)
    all_are_served(others(broker, 3))
    assert len(attackers) == CONNECTIONS
