"""As many long polls wait at one queue as may, and more consumers of it ask again and again: each call walks over all that wait."""

from support import connect, cpu_seconds

LONG_POLLS = 10_000
CALLS = 2_000
CPU_MS_A_CALL_MAX = 2


def receive(wait_s):
    path = f"/?Action=ReceiveMessage&queueName=orders&pollingWaitSeconds={wait_s}"
    return f"GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n".encode()


def attack(broker):
    broker.client().must("CreateQueue", queueName="orders")
    waiting = connect(broker.address("client"), LONG_POLLS)
    for consumer in waiting:
        consumer.sendall(receive(30))
    (consumer,) = connect(broker.address("client"))
    # Answered behind all that came before it.
    consumer.sendall(receive(0))
    consumer.recv(4096)
    before = cpu_seconds(broker)
    for _ in range(CALLS):
        consumer.sendall(receive(0))
        assert b"no message" in consumer.recv(4096)
    spent_ms = 1_000 * (cpu_seconds(broker) - before) / CALLS
    assert spent_ms < CPU_MS_A_CALL_MAX, f"a call behind {LONG_POLLS} long polls takes {spent_ms:.1f} ms of CPU"
