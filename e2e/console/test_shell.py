"""What all pages share: keyboard, preferences, charts, outages and proxies."""

import re
import time

from harness import brokers, http, web_server
from playwright.sync_api import expect


def test_keyboard_only(broker, console):
    broker.send("orders", "hello")
    keyboard = console.page.keyboard
    console.open(broker)
    expect(console.rows).to_have_count(2)
    keyboard.type("/ord")
    keyboard.press("Escape")
    expect(console.field("Find a queue")).to_have_value("ord")
    keyboard.type("jjk\n")
    console.shows("hello")
    keyboard.type("j\n")
    expect(console.body).to_have_text("hello")
    keyboard.press("Escape")
    expect(console.detail).to_have_count(0)
    expect(console.rows.get_by_role("link")).to_be_focused()
    keyboard.type("?")
    for key in ["Tab", "Tab", "Tab", "ArrowDown", "Escape"]:
        keyboard.press(key)
    expect(console.dialog).to_have_count(0)
    keyboard.type("/")
    expect(console.field("Search in messages")).not_to_be_focused()


def test_theme_and_time_zone_are_remembered(broker, console):
    broker.send("orders", "hello")
    sent_s = broker.messages("orders")[0]["sentMs"] // 1000
    console.open(broker, "queues/orders")
    console.follow("hello")
    console.shows(time.strftime("%F %T UTC+05:30", time.gmtime(sent_s + 5.5 * 3600)))
    console.click("Preferences")
    console.field("Theme").select_option("Dark")
    console.field("Time zone").select_option("UTC")
    console.page.reload()
    console.shows(time.strftime("%F %T UTC", time.gmtime(sent_s)))
    expect(console.page.locator("html")).to_have_css("color-scheme", "dark")


def test_narrow_screens_do_not_scroll_sideways(broker, console):
    name = "q" * 80
    broker.call("PUT", f"queues/{name}")
    broker.send(name, "x" * 999)
    console.page.set_viewport_size({"width": 390, "height": 800})
    for route, text in [("queues", name), ("cluster", "Members"), (f"queues/{name}", "xxx")]:
        console.open(broker, route)
        console.shows(text)
        assert console.page.evaluate("document.documentElement.scrollWidth") == 390
    console.rows.click()
    assert console.detail.bounding_box() == {"x": 0, "y": 0, "width": 390, "height": 800}


def test_ages_follow_the_brokers_clock(servers, console):
    [broker] = servers.enter_context(brokers(1, clock="manual"))
    broker.call("PUT", "queues/orders")
    broker.send("orders", "stuck")
    broker.call("POST", "clock?advance=2h")
    console.open(broker)
    console.shows("1 message waiting for up to 2 hours; nothing is in flight")


def test_charts_join_history_and_polls(broker, console):
    # A real broker needs an hour to collect this.
    series = {"backlog": 900, "oldestAgeSeconds": 180, "sent": 600_000, "received": 120}
    history = {name: [value] * 60 for name, value in series.items()} | {"stepMs": 60_000, "endMs": time.time() * 1000}
    console.page.route("**/history", lambda route: route.fulfill(json=history))
    broker.send("orders", "a", "b")
    console.open(broker)
    for sentence in ["Backlog: 2 now, at most 900", "Sent: 0/s now, at most 10,000/s", "at most 3 min"]:
        expect(console.page.get_by_role("img", name=sentence)).to_be_visible()
    broker.send("orders", *["more"] * 64)
    expect(console.page.get_by_role("img", name=re.compile("Sent: [1-9]"))).to_be_visible()


def test_the_last_minute_of_the_history_is_not_the_present_rate(broker, console):
    history = {name: [600] * 60 for name in ["backlog", "oldestAgeSeconds", "sent", "received"]}
    history |= {"stepMs": 60_000, "endMs": time.time() * 1000}
    console.page.route("**/history?queue=orders", lambda route: route.fulfill(json=history))
    # Every poll seems to be of the same moment, so the page stays as it is after the first.
    queue = broker.call("GET", "queues/orders")
    console.page.route("**/api/v1/queues/orders", lambda route: route.fulfill(json=queue))
    console.open(broker, "queues/orders")
    expect(console.page.get_by_role("img", name=re.compile(r"Sent: \D now, at most 10\b"))).to_be_visible()


def test_a_day_of_charts_has_its_marks_in_place(broker, console):
    now_ms, step_ms = broker.call("GET", "broker")["nowMs"], 600_000
    history = {name: [*range(72), *[0] * 72] for name in ["backlog", "oldestAgeSeconds", "sent", "received"]}
    purge = {"kind": "purged", "fromMs": now_ms - 72 * step_ms, "atMs": now_ms - 71 * step_ms, "count": 1}
    history |= {"stepMs": step_ms, "endMs": now_ms, "marks": [purge]}
    console.page.route("**/history?range=day", lambda route: route.fulfill(json=history))
    console.open(broker, "queues?range=day")
    chart = console.page.get_by_role("img", name="at most 71 in the last 23 h")
    expect(chart.locator(".mark text")).to_have_attribute("x", re.compile(r"^50\."))
    console.check_accessibility("day")


def test_the_other_pages_are_accessible(broker, console):
    for route, text in [("cluster", "Members"), ("access", "Usage and quotas")]:
        console.open(broker, route)
        console.shows(text)
        console.check_accessibility(route)


def test_hidden_tabs_do_not_poll(broker, console):
    console.page.clock.install()
    console.open(broker, "cluster")
    console.shows("Members")
    # Tabs of a headless browser are always visible.
    console.page.evaluate("""() => {
        Object.defineProperty(document, "hidden", { value: true, configurable: true });
        const original = fetch;
        window.calls = 0;
        window.fetch = (...args) => (window.calls++, original(...args));
    }""")
    console.page.clock.run_for(8000)
    assert console.page.evaluate("calls") == 0
    with console.page.expect_request("**/broker"):
        console.page.evaluate("delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))")


def test_page_stays_readable_while_the_broker_is_away(broker, console):
    console.allow_errors("net::ERR_|status of 503")
    broker.send("orders", "still here")
    console.open(broker, "queues/orders")
    console.follow("still here")
    expect(console.body).to_be_visible()
    broker.kill()
    console.shows(re.compile(r"The broker does not respond. This page is \d+ s old"))
    expect(console.body).to_have_text("still here")
    broker.launch()
    console.shows("Serving")
    expect(console.page.get_by_role("alert")).to_have_count(0)


def test_cluster_loses_a_member_and_then_its_quorum(servers, console):
    members = servers.enter_context(brokers(3))
    console.open(members[0], "cluster")
    console.shows("3 of 3 brokers reachable")
    expect(console.rows.get_by_role("progressbar")).to_have_count(3)
    expect(console.rows.filter(has_text="catalogue")).to_have_count(1)
    console.shows("The catalogue is the list of queues, topics and members")
    members[1].kill()
    expect(console.rows.filter(has_text=members[1].address("peer"))).to_contain_text("Unreachable")
    members[2].kill()
    console.shows("3 shards are without a leader. No quorum")


def test_below_the_path_of_a_proxy(broker, servers, console):
    def forward(request, body):
        if not request.path.startswith("/tools/cmq/"):
            return 404, {}, b""
        url = broker.url + request.path.removeprefix("/tools/cmq/")
        response = http(request.command, url, body or None, dict(request.headers))
        return response.status, response.headers, response.read()

    console.page.goto(f"{servers.enter_context(web_server(forward))}tools/cmq/#/queues/orders")
    console.click("Send it")
    console.shows("Stored on disk")
    console.click("Connect")
    console.shows("import boto3")
