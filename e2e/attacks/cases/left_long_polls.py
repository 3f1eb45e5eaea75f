"""Some connections of HTTP/2 begin long polls and take them back at once: their places stay taken, and nobody else may wait."""

import time

from support import END_OF_STREAM_AND_HEADERS, HEADERS, frame, get, http2

RESET, PING, CANCEL = 3, 6, b"\0\0\0\x08"
CONNECTIONS, ROUNDS = 10, 20
# Fewer than the broker lets a client take back before it has seen them.
POLLS_A_ROUND = 60


def ping(attacker):
    """Waits until the broker has read all that was sent."""
    attacker.sendall(frame(PING, 0, 0, b"are you?"))
    answers = b""
    while b"are you?" not in answers:
        more = attacker.recv(4096)
        assert more, "the broker closed the connection"
        answers += more


def attack(broker):
    client = broker.client()
    client.must("CreateQueue", queueName="orders")
    poll = get("/?Action=ReceiveMessage&queueName=orders&pollingWaitSeconds=30")
    attackers = [http2(broker.address("client"), []) for _ in range(CONNECTIONS)]
    for number in range(ROUNDS):
        streams = range(2 * number * POLLS_A_ROUND + 1, 2 * (number + 1) * POLLS_A_ROUND, 2)
        for attacker in attackers:
            attacker.sendall(b"".join(frame(HEADERS, END_OF_STREAM_AND_HEADERS, stream, poll) for stream in streams))
        for attacker in attackers:
            ping(attacker)
        # Until they wait in the driver.
        time.sleep(0.1)
        for attacker in attackers:
            attacker.sendall(b"".join(frame(RESET, 0, stream, CANCEL) for stream in streams))
    began = time.monotonic()
    answer = client.call("ReceiveMessage", queueName="orders", pollingWaitSeconds=1)
    assert answer["code"] == 7000 and time.monotonic() - began >= 0.9, answer
