"""Connections that say nothing fill the admin port while a backup is read from the same address: the backup is cut off."""

import http.client
import time

from support import connect

# Far more than the buffers of the sockets take.
MESSAGES = 500
BODY_BYTES = 60_000


def attack(broker):
    client = broker.client()
    client.must("CreateQueue", queueName="orders")
    for _ in range(MESSAGES):
        client.must("SendMessage", queueName="orders", msgBody="x" * BODY_BYTES)
    reader = http.client.HTTPConnection(broker.address("admin"), timeout=20)
    reader.request("POST", "/api/v1/backup", headers={"X-Requested-By": "test"})
    backup = reader.getresponse()
    assert backup.status == 200, backup.read()
    time.sleep(0.3)
    _attackers = connect(broker.address("admin"), 300)
    time.sleep(0.3)
    try:
        assert len(backup.read()) > MESSAGES * BODY_BYTES
    except (OSError, http.client.IncompleteRead) as error:
        raise AssertionError(f"the backup was cut off: {error!r}") from None
