"""Consumers on slow links use up the memory for answers, and cut each other off: their messages are counted, and nobody has seen them."""

import concurrent.futures
import http.client
import json
import socket
import time

from support import MIB

ENVIRONMENT = {"CMQ_MEMORY": str(64 * MIB)}
CONSUMERS = 6
# A link of 2 Mbit/s.
BYTES_A_SECOND = 250_000


def receive_slowly(address):
    host, port = address.split(":")
    with socket.socket() as stream:
        # With the large packets of the loopback device, the buffers of the system would take the whole answer.
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1_400)
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 10)
        stream.settimeout(60)
        stream.connect((host, int(port)))
        stream.sendall(b"GET /?Action=ReceiveMessage&queueName=orders&pollingWaitSeconds=30 HTTP/1.1\r\nHost: localhost\r\n\r\n")
        answer, body = http.client.HTTPResponse(stream), b""
        answer.begin()
        while part := answer.read(8 << 10):
            body += part
            time.sleep(len(part) / BYTES_A_SECOND)
        assert answer.length == 0, f"cut off after {len(body)} bytes"
        return json.loads(body)


def attack(broker):
    client = broker.client()
    client.must("CreateQueue", queueName="orders", maxMsgSize=MIB, visibilityTimeout=600)
    for _ in range(CONSUMERS):
        client.must("SendMessage", queueName="orders", msgBody="x" * 1_000_000)
    with concurrent.futures.ThreadPoolExecutor(CONSUMERS) as consumers:
        for received in consumers.map(receive_slowly, [broker.address("client")] * CONSUMERS):
            assert received["code"] == 0, received
