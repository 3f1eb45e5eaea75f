"""What attackers and those who suffer from them need."""

import collections
import contextlib
import os
import socket
import struct
import threading
import time

MIB = 1 << 20
HTTP2_BEGINS = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
HEADERS, SETTINGS, WINDOW_UPDATE = 1, 4, 8
# The settings of a client that reads no answer.
NO_WINDOW = struct.pack(">HI", 4, 0)
END_OF_STREAM_AND_HEADERS = 5


def connect(address, count=1, source=None):
    """Connections, as many as asked for."""
    host, port = address.split(":")
    return [socket.create_connection((host, int(port)), 20, (source, 0) if source else None) for _ in range(count)]


def others(broker, seconds, pause_s=0.02, **message):
    """What another client is answered that sends all the time, by message; an empty one is success."""
    answers = collections.Counter()
    client = broker.client()
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        try:
            answers[client.call("SendMessage", **{"queueName": "orders", "msgBody": "order", **message})["message"]] += 1
        except OSError as error:
            answers[type(error).__name__] += 1
            client = broker.client()
        time.sleep(pause_s)
    return answers


def all_are_served(answers):
    assert set(answers) == {""}, f"others were answered: {dict(answers)}"


def resident_mib(broker):
    """Memory of the broker's process."""
    with open(f"/proc/{broker.process.pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmRSS")) // 1024


def cpu_seconds(broker):
    """What the broker's process has used."""
    with open(f"/proc/{broker.process.pid}/stat") as stat:
        fields = stat.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def frame(kind, flags, stream, payload=b""):
    """A frame of HTTP/2."""
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def get(path):
    """The headers of a GET on HTTP/2, not compressed."""

    def text(value):
        length = bytes([len(value)]) if len(value) < 127 else bytes([127, len(value) - 127])
        return length + value

    fields = {":method": "GET", ":scheme": "http", ":authority": "localhost", ":path": path}
    return b"".join(b"\0" + text(name.encode()) + text(value.encode()) for name, value in fields.items())


def http2(address, paths, settings=b""):
    """A connection of HTTP/2 that has asked for all paths at once and reads nothing."""
    (stream,) = connect(address)
    requests = (
        frame(HEADERS, END_OF_STREAM_AND_HEADERS, 2 * at + 1, get(path)) for at, path in enumerate(paths)
    )
    stream.sendall(HTTP2_BEGINS + frame(SETTINGS, 0, 0, settings) + b"".join(requests))
    return stream


@contextlib.contextmanager
def busy_with_unread(address, request, connections, unread, replaced, source=None):
    """Connections of HTTP/2 that each leave some answers unread. To look busy, they replace the newest of them again and again."""

    def ask(first, count):
        return b"".join(frame(HEADERS, END_OF_STREAM_AND_HEADERS, first + 2 * at, request) for at in range(count))

    def replace():
        first = 2 * (unread - replaced) + 1
        while not is_over.wait(0.05):
            read = b"".join(frame(WINDOW_UPDATE, 0, first + 2 * at, struct.pack(">I", MIB)) for at in range(replaced))
            first += 2 * replaced
            frames = read + ask(first, replaced)
            for stream in streams:
                with contextlib.suppress(OSError):
                    stream.sendall(frames)
                    stream.recv(MIB)

    is_over, streams = threading.Event(), connect(address, connections, source)
    for stream in streams:
        window = frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))
        stream.sendall(HTTP2_BEGINS + frame(SETTINGS, 0, 0, NO_WINDOW) + window + ask(1, unread))
        stream.setblocking(False)
    thread = threading.Thread(target=replace)
    thread.start()
    try:
        time.sleep(0.5)
        yield
    finally:
        is_over.set()
        thread.join()
