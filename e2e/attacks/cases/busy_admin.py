"""Connections that are never idle and never slow take all places of the admin port: the liveness probe fails."""

import socket
import time

from support import busy_with_unread, connect, get

ATTACKER = "127.0.0.2"


def probe(broker):
    (asking,) = connect(broker.address("admin"))
    # The attacker wants its place back before the probe has asked.
    time.sleep(0.02)
    _more = connect(broker.address("admin"), 3, ATTACKER)
    time.sleep(0.02)
    try:
        asking.sendall(b"GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n")
        return asking.recv(12, socket.MSG_WAITALL)
    except OSError as error:
        return error


def attack(broker):
    with busy_with_unread(broker.address("admin"), get("/livez"), connections=256, unread=2, replaced=1, source=ATTACKER):
        # Like the kubelet: on a busy machine, one probe may be too slow.
        answers = [probe(broker) for _ in range(3)]
    assert b"HTTP/1.1 200" in answers, f"the probes were answered {answers}"
