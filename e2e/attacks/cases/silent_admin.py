"""Connections to the admin port that say nothing take all its places: the liveness probe fails, and the broker is killed."""

import urllib.request

from support import connect


def attack(broker):
    attackers = connect(broker.address("admin"), 300)
    for attacker in attackers[:100]:
        attacker.sendall(b"G")
    for _ in range(50):
        # More come all the time.
        attackers += connect(broker.address("admin"), 5)
        for path in "livez", "readyz":
            assert urllib.request.urlopen(f"http://{broker.address('admin')}/{path}", timeout=5).status == 200
