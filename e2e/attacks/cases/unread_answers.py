"""Clients receive large messages and do not read them: what is written for them has no bound."""

import socket
import time

from support import MIB, resident_mib

ENVIRONMENT = {"CMQ_MEMORY": str(64 * MIB)}
CONNECTIONS = 80
RESIDENT_MIB_MAX = 250


def attack(broker):
    client = broker.client()
    client.must("CreateQueue", queueName="orders", maxMsgSize=MIB)
    for _ in range(CONNECTIONS):
        client.must("SendMessage", queueName="orders", msgBody="\1" * (MIB - 1))
    host, port = broker.address("client").split(":")
    attackers = []
    for _ in range(CONNECTIONS):
        attacker = socket.socket()
        attacker.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        attacker.connect((host, int(port)))
        attacker.sendall(b"GET /?Action=ReceiveMessage&queueName=orders HTTP/1.1\r\nhost: localhost\r\n\r\n")
        attackers.append(attacker)
        time.sleep(0.02)
    time.sleep(1)
    resident = resident_mib(broker)
    assert resident < RESIDENT_MIB_MAX, f"{CONNECTIONS} unread answers, and {resident} MiB are resident"
