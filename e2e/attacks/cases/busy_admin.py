"""Connections that are never idle and never slow take all places of the admin port: the liveness probe fails."""

import socket
import time

from support import busy_with_unread, connect, get

ATTACKER = "127.0.0.2"


def attack(broker):
    with busy_with_unread(broker.admin_address, get("/livez"), connections=256, unread=2, replaced=1, source=ATTACKER):
        (probe,) = connect(broker.admin_address)
        # The attacker wants its place back before the probe has asked.
        time.sleep(0.02)
        _more = connect(broker.admin_address, 3, ATTACKER)
        time.sleep(0.02)
        probe.sendall(b"GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n")
        status = probe.recv(12, socket.MSG_WAITALL)
        assert status == b"HTTP/1.1 200", f"the probe was answered {status}"
