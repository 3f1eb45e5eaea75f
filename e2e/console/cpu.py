"""Measures the CPU time that open consoles add to an idle broker. Set BROKER_PROGRAM to a release build. Linux only."""

import argparse
import os
import time
from pathlib import Path

from console import Console
from harness import brokers, chromium, resource


def cpu_seconds(broker):
    fields = Path(f"/proc/{broker.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def share_of_core(broker, wait):
    started, used = time.monotonic(), cpu_seconds(broker)
    wait()
    return (cpu_seconds(broker) - used) / (time.monotonic() - started)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--consoles", type=int, default=20)
    parser.add_argument("--queues", type=int, default=100)
    parser.add_argument("--seconds", type=int, default=60, help="of each measurement; histories reload once a minute")
    options = parser.parse_args()
    with brokers(1) as [broker], chromium() as browser:
        broker.apply(*(resource("Queue", f"q-{index}") for index in range(options.queues)))
        for index in range(min(options.queues, 100)):
            broker.send(f"q-{index}", "waiting")
        context = browser.new_context()
        consoles = [Console(context) for _ in range(options.consoles)]
        for console in consoles:
            console.open(broker)
            console.shows("q-0")
        requests = []
        context.on("request", lambda request: requests.append(request.url))
        watched = share_of_core(broker, lambda: consoles[0].page.wait_for_timeout(options.seconds * 1000))
        rate = len(requests) / options.seconds
        assert consoles[0].unexpected_errors() == []
        context.close()
        idle = share_of_core(broker, lambda: time.sleep(options.seconds))
    print(f"{options.consoles} consoles on the home page, {options.queues} queues, {rate:.0f} requests/s")
    print(f"{watched:.2%} of a core with them, {idle:.2%} without: they cost {watched - idle:.2%}")


if __name__ == "__main__":
    main()
