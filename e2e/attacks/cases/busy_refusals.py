"""Unread refusals on HTTP/2 fill the memory for answers, and a few that are read keep their connections open: no receive is served."""

from support import MIB, busy_with_unread, get

ENVIRONMENT = {"CMQ_MEMORY": str(64 * MIB)}


def attack(broker):
    client = broker.client()
    client.must("CreateQueue", queueName="orders")
    with busy_with_unread(broker.address("client"), get("/nowhere"), connections=24, unread=100, replaced=8):
        for _ in range(10):
            client.must("SendMessage", queueName="orders", msgBody="x" * 60_000)
            client.must("ReceiveMessage", queueName="orders")
