from harness import resource
from playwright.sync_api import expect

SCHEDULES = [
    {"name": "hourly", "cron": "0 * * * *", "body": '<b>"${time}"</b>\n# a second line'},
    {"name": "nightly", "cron": "0 2 * * *", "timeZone": "Europe/Berlin", "body": "no", "suspend": True},
]


def test_schedules_follow_the_brokers_clock(start, console):
    broker = start(clock="manual")
    broker.apply(resource("Queue", "reports", schedules=SCHEDULES))
    broker.call("POST", "clock?advance=101h")
    console.open(broker)
    console.follow("Schedule hourly of reports missed a tick")
    rows = console.region("Schedules").locator("tbody tr")
    expect(rows.first.locator("td")).to_contain_text(["hourly", "0 * * * *", " ago", "in ", "100"])
    expect(rows.last).to_contain_text("Suspended")
    console.check_accessibility("schedules")


def test_a_copied_manifest_keeps_the_schedules(start, console):
    broker = start()
    broker.apply(resource("Queue", "reports", schedules=SCHEDULES))
    console.open(broker, "queues/reports?tab=settings")
    console.show_manifest()
    broker.apply_yaml(console.region("Settings").locator("pre").inner_text())
    for declared, found in zip(SCHEDULES, broker.call("GET", "queues/reports/schedules")["schedules"], strict=True):
        assert declared.items() <= found.items()
