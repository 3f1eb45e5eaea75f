"""Schedules, which 0.3.0 added."""

from datetime import datetime, timedelta

import scenario
from process import Broker, until

SCHEDULES = [
    {"name": "minutely", "cron": "* * * * *", "body": "${time}", "startingDeadlineSeconds": 300},
    {"name": "leap-day", "cron": "0 9 29 2 *", "timeZone": "Asia/Tokyo", "body": "rare"},
    {"name": "suspended", "cron": "* * * * *", "body": "never", "suspend": True},
]


def fill(broker: Broker) -> None:
    """Under a manual clock, also leaves stored and missed ticks: so long an advance counts as an outage."""
    scenario.declare(broker, "reports", schedules=SCHEDULES)
    if "--clock=manual" in broker.flags:
        broker.admin("POST", "/clock?advance=3h")
        assert broker.messages("reports")
        assert any(schedule["missed"] for schedule in broker.admin("GET", "/schedules")["queues"][0]["schedules"])


def count_ticks(broker: Broker) -> int:
    return len(broker.messages("reports"))


def assert_each_tick_once(broker: Broker, stored: int) -> None:
    """Waits for more than `stored` ticks, which takes up to a minute from when they were counted."""
    until("the next tick is stored", lambda: count_ticks(broker) > stored)
    bodies = [message["body"]["text"] for message in broker.messages("reports")]
    ticks = sorted(datetime.strptime(body, "%Y-%m-%dT%H:%M:%S%z") for body in bodies if body != "rare")
    assert ticks == [ticks[0] + timedelta(minutes=at) for at in range(len(ticks))], bodies
