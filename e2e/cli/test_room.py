"""The trash on a volume that fills: it stays while there is room, and gives way before a send is refused."""

import os
import time

from support import aws_client

MIB = 1 << 20
RESERVE = 448 * MIB
VOLUME = 1536 * MIB
HEADROOM = (VOLUME - RESERVE) // 8
# A broker evicts nothing in its first minute.
SETTLED_SECONDS = 65


def send(sqs, url, mebibytes, pause=0):
    """Fails if a send is refused. It is not retried."""
    for _ in range(mebibytes * 4):
        sqs.send_message(QueueUrl=url, MessageBody=os.urandom(131_000).hex())
        time.sleep(pause)


def test_the_trash_stays_on_a_half_full_volume_and_gives_way_before_it_is_full(start):
    broker, began = start(f"--volume-cap={VOLUME}").ready(), time.monotonic()
    sqs = aws_client("sqs", broker.client_url)
    purged, live = (sqs.create_queue(QueueName=name)["QueueUrl"] for name in ["purged", "live"])
    send(sqs, purged, 500)
    assert "can bring the messages back" in broker.error("purge", "purged")
    broker.cmq("purge", "purged", "--yes")
    time.sleep(max(5, began + SETTLED_SECONDS - time.monotonic()))

    free = []
    while broker.json("trash"):
        free.append(broker.admin("GET", "/broker")["freeBytes"])
        send(sqs, live, 8, pause=0.05)
    # The WAL is flushed in steps.
    assert free and min(free) < RESERVE + HEADROOM + 64 * MIB
    send(sqs, live, 2 * HEADROOM // MIB, pause=0.05)
    assert broker.admin("GET", "/trash")["evictedMessages"] == 2000
