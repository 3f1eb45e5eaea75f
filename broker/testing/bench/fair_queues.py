#!/usr/bin/env python3
"""Plots how long the messages of a quiet customer wait beside 100,000 of a noisy one, on a standard queue with and without
message group ids.

    broker/testing/bench/fair_queues.py 127.0.0.1:9324 docs/fair-queues.svg
"""

import http.client
import json
import sys
import threading
import time

NOISY_MESSAGES = 100_000
CONSUMERS = 20
WORK_S = 0.05  # of a consumer, for up to 10 messages
QUIET_EVERY_S = 0.1
SENDERS = 8
FIRST = 200  # quiet messages before which the others are counted


class Queue:
    """A new queue, called on one connection for each thread."""

    def __init__(self, address, has_groups):
        self.address, self.has_groups, self.local = address, has_groups, threading.local()
        self.name = f"fair-{time.time_ns()}"
        self.call("CreateQueue")

    def call(self, action, **parameters):
        if not hasattr(self.local, "connection"):
            self.local.connection = http.client.HTTPConnection(self.address)
        parameters["QueueName" if action == "CreateQueue" else "QueueUrl"] = self.name
        headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"}
        self.local.connection.request("POST", "/", json.dumps(parameters), headers)
        answer = self.local.connection.getresponse()
        text = answer.read()
        assert answer.status == 200, text
        return json.loads(text or "{}")

    def send(self, customer, count=1):
        group = {"MessageGroupId": customer} if self.has_groups else {}
        body = f"{customer} {time.monotonic()}"
        entries = [{"Id": str(at), "MessageBody": body, **group} for at in range(count)]
        assert len(self.call("SendMessageBatch", Entries=entries)["Successful"]) == count

    def receive(self, most):
        """Customers of the messages, and for how long each has waited; the receipt handles."""
        messages = self.call("ReceiveMessage", MaxNumberOfMessages=most).get("Messages", [])
        bodies = [message["Body"].split() for message in messages]
        seen = [(customer, time.monotonic() - float(sent)) for customer, sent in bodies]
        return seen, [message["ReceiptHandle"] for message in messages]

    def delete(self, handles):
        entries = [{"Id": str(at), "ReceiptHandle": handle} for at, handle in enumerate(handles)]
        assert not entries or self.call("DeleteMessageBatch", Entries=entries)["Successful"]


def in_threads(count, work):
    threads = [threading.Thread(target=work, daemon=True) for _ in range(count)]
    for thread in threads:
        thread.start()
    return threads


def load(queue):
    def send():
        for _ in range(NOISY_MESSAGES // SENDERS // 10):
            queue.send("noisy", 10)

    for thread in in_threads(SENDERS, send):
        thread.join()


def others_before(queue):
    """How many others are received before a quiet message, at most, by a consumer that takes one at a time."""
    most = 0
    for _ in range(FIRST):
        queue.send("quiet")
        customer, others = None, -1
        while customer != "quiet":
            [(customer, _)], handles = queue.receive(1)
            queue.delete(handles)
            others += 1
        most = max(most, others)
    return most


def waiting_times(queue):
    """Pairs for each quiet message: when it was sent, and for how long it waited."""
    begin, times, is_over = time.monotonic(), [], threading.Event()

    def consume():
        while not is_over.is_set():
            seen, handles = queue.receive(10)
            now = time.monotonic() - begin
            times.extend((now - waited, waited) for customer, waited in seen if customer == "quiet")
            if not handles:
                is_over.set()
            time.sleep(WORK_S)
            queue.delete(handles)

    consumers = in_threads(CONSUMERS, consume)
    while not is_over.is_set():
        queue.send("quiet")
        time.sleep(QUIET_EVERY_S)
    for consumer in consumers:
        consumer.join()
    return sorted(times)


def plot(series):
    """An SVG with a line for each name."""
    width, height, left, top = 800, 260, 50, 40
    longest = max(at for times in series.values() for at, _ in times)
    highest = max(waited for times in series.values() for _, waited in times)

    def x(at):
        return left + at / longest * (width - left - 20)

    def y(waited):
        return height - 40 - waited / highest * (height - 40 - top)

    size = f'viewBox="0 0 {width} {height}"'
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">']
    out.append(f'<rect width="{width}" height="{height}" fill="#fff"/>')
    title = "Seconds until a message of the quiet customer is received"
    out.append(f'<text x="{left}" y="20" font-weight="bold">{title}</text>')
    for tick in range(0, int(highest) + 1, 5):
        out.append(f'<line x1="{left}" x2="{width - 20}" y1="{y(tick):.1f}" y2="{y(tick):.1f}" stroke="#ddd"/>')
        out.append(f'<text x="{left - 8}" y="{y(tick) + 4:.1f}" text-anchor="end" fill="#555">{tick}</text>')
    for tick in range(0, int(longest) + 1, 5):
        out.append(f'<text x="{x(tick):.1f}" y="{height - 22}" text-anchor="middle" fill="#555">{tick}</text>')
    below = "sent so many seconds after the start"
    out.append(f'<text x="{width - 20}" y="{height - 6}" text-anchor="end" fill="#555">{below}</text>')
    for at, ((name, times), color) in enumerate(zip(series.items(), ("#d55e00", "#0072b2"))):
        points = " ".join(f"{x(sent):.1f},{y(waited):.1f}" for sent, waited in times)
        out.append(f'<polyline fill="none" stroke="{color}" stroke-width="2" points="{points}"/>')
        out.append(f'<text x="{width - 20}" y="{top + 20 + 18 * at}" text-anchor="end" fill="{color}">{name}</text>')
    return "\n".join([*out, "</svg>\n"])


def main(address, file):
    series = {}
    for name, has_groups in {"without group ids": False, "with a group id for each customer": True}.items():
        queue = Queue(address, has_groups)
        load(queue)
        if has_groups:
            print(f"{name}: at most {others_before(queue)} others before a quiet message, in {FIRST} times")
        series[name] = waiting_times(queue)
        waited = sorted(waited for _, waited in series[name])
        median, longest = waited[len(waited) // 2], waited[-1]
        print(f"{name}: {len(waited)} quiet messages waited {median:.3f} s (median), {longest:.3f} s at most")
        queue.call("DeleteQueue")
    with open(file, "w") as svg:
        svg.write(plot(series))


if __name__ == "__main__":
    main(*sys.argv[1:])
