"""Thousands of connections send one byte that could begin HTTP/2 as well as a POST, and keep the broker busy."""

import time

from support import connect, cpu_seconds


def attack(broker):
    attackers = connect(broker.address("client"), 5_000)
    for attacker in attackers:
        attacker.sendall(b"P")
    time.sleep(1)
    before = cpu_seconds(broker)
    time.sleep(3)
    used = cpu_seconds(broker) - before
    assert used < 0.3, f"{used:.2f} s of CPU in 3 s, for nothing"
