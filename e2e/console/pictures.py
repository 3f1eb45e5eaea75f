"""Takes the screenshots of the docs, and of every page in both themes and two widths for target/console/sheet.html."""

import argparse
import itertools
import shutil
import tempfile
import time
from pathlib import Path

import shop
from console import Console
from harness import OUTPUT, ROOT, brokers, chromium, web_server
from pods import Issuer

DOCS = {
    "queues-light-1280.png": "console.png",
    "dead-letters-dark-1280.png": "console-message.png",
    "trace-light-1280.png": "console-trace.png",
}
OTHER_PAGES = {
    "settings": ("queues/orders?tab=settings", "billing/worker"),
    "topics": ("topics", "price-changes"),
    "topic": ("topics/order-events", "shop.shipping"),
    "cluster": ("cluster", "Members"),
    "access": ("access", "Usage and quotas"),
    "first-message": ("queues/returns", "returns is empty"),
}


def capture(console, name, height=800):
    for width, theme in itertools.product([1280, 390], ["light", "dark"]):
        file = f"{name}-{theme}-{width}.png"
        console.page.set_viewport_size({"width": width, "height": height})
        console.page.emulate_media(color_scheme=theme)
        console.page.screenshot(path=OUTPUT / file)
        yield file
    assert console.unexpected_errors() == []


def tour(browser, broker, seconds):
    home, console = (Console(browser.new_context(device_scale_factor=1.5, timezone_id="UTC")) for _ in range(2))
    home.open(broker)
    console.open(broker, f"queues/orders-dead?message={broker.messages('orders-dead')[-3]['id']}")
    held = {}
    for second in range(seconds):
        started = time.monotonic()
        shop.step(broker, second / seconds, held)
        time.sleep(max(0, started + 1 - time.monotonic()))
    yield from capture(home, "queues")
    home.page.close()
    yield from capture(console, "dead-letters")
    console.open(broker, "queues/orders")
    console.click("Filters")
    yield from capture(console, "queue")
    for name, button in [("send", "Send message"), ("purge", "Purge"), ("connect", "Connect")]:
        console.click(button)
        console.dialog.wait_for()
        yield from capture(console, name)
        console.click("Close")
    broker.call("PUT", "queues/returns")
    for name, (route, text) in OTHER_PAGES.items():
        console.open(broker, route)
        console.shows(text)
        yield from capture(console, name)


def trace(browser):
    with tempfile.TemporaryDirectory() as directory:
        issuer = Issuer(Path(directory))
        with brokers(3, identity=directory) as members:
            console = Console(browser.new_context(device_scale_factor=1.5, timezone_id="UTC"))
            console.open(members[-1], f"trace?id={shop.lose_a_refund(members, issuer)}")
            console.shows("late delete")
            yield from capture(console, "trace", height=700)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=90, help="how long traffic fills the charts")
    seconds = parser.parse_args().seconds
    with web_server(lambda *_: (503, {}, b"")) as endpoint, brokers(3, **shop.FLAGS) as members, chromium() as browser:
        shop.set_up(members[0], endpoint)
        files = [*tour(browser, members[0], seconds), *trace(browser)]
    (OUTPUT / "sheet.html").write_text("\n".join(f'<img src="{file}" alt="{file}" height="400">' for file in files))
    for file, name in DOCS.items():
        shutil.copy(OUTPUT / file, ROOT / "docs" / name)


if __name__ == "__main__":
    main()
