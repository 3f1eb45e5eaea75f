"""One connection of HTTP/2 receives messages and grants no window to send them: the memory for answers is gone, and nobody receives."""

import time

from support import MIB, NO_WINDOW, http2

ENVIRONMENT = {"CMQ_MEMORY": str(64 * MIB)}
MESSAGES = 100


def attack(broker):
    client = broker.client()
    client.must("CreateQueue", queueName="theirs", maxMsgSize=MIB)
    client.must("CreateQueue", queueName="mine")
    for _ in range(MESSAGES):
        client.must("SendMessage", queueName="theirs", msgBody="x" * 200_000)
        client.must("SendMessage", queueName="mine", msgBody="x" * 20_000)
    path = "/?Action=ReceiveMessage&queueName=theirs"
    attacker = http2(broker.address("client"), [path] * MESSAGES, NO_WINDOW)
    time.sleep(1)
    for _ in range(MESSAGES):
        received = client.must("ReceiveMessage", queueName="mine")
        assert received["dequeueCount"] == 1, received
        client.must("DeleteMessage", queueName="mine", receiptHandle=received["receiptHandle"])
    attacker.close()
