"""Connections receive a large answer each, read it, and stay open: each keeps a buffer of that size."""

import re

from support import MIB, connect, resident_mib

ENVIRONMENT = {"CMQ_MEMORY": str(64 * MIB)}
CONNECTIONS = 80
RESIDENT_MIB_MAX = 200


def attack(broker):
    client = broker.client()
    client.must("CreateQueue", queueName="orders", maxMsgSize=MIB, visibilityTimeout=1)
    for _ in range(8):
        # JSON writes each of these as six bytes.
        client.must("SendMessage", queueName="orders", msgBody="\1" * (MIB - 1))
    attackers = connect(broker.address("client"), CONNECTIONS)
    for attacker in attackers:
        attacker.sendall(
            b"GET /?Action=ReceiveMessage&queueName=orders&pollingWaitSeconds=10 HTTP/1.1\r\nhost: localhost\r\n\r\n"
        )
        head, body = attacker.recv(MIB).split(b"\r\n\r\n", 1)
        left = int(re.search(rb"content-length: (\d+)", head)[1]) - len(body)
        assert left > 4 * MIB, (head, body[:200])
        while left:
            part = attacker.recv(min(left, MIB))
            assert part, f"the connection ended {left} bytes before the answer did"
            left -= len(part)
    resident = resident_mib(broker)
    assert resident < RESIDENT_MIB_MAX, f"{CONNECTIONS} idle connections, and {resident} MiB are resident"
