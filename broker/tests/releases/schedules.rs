//! The check that the schedules of `e2e/upgrade/schedules.py` go on where the release left them.

use cmq_harness::blocking::Broker;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::releases::fixture::{Fixture, assert_delivers, get};

/// The queue has its stored ticks, one more for each minute since the last of them, and none of the other schedules.
pub(crate) fn assert_each_tick_once(fixture: &Fixture, broker: &Broker) {
    assert_eq!(broker.order("/api/v1/clock?advance=2m").0, 200);
    let now_s = get(broker, "/clock")["nowMs"].as_i64().unwrap() / 1_000;
    let next_s = fixture.schedule("minutely")["nextTickMs"].as_i64().unwrap() / 1_000;
    let body = |at_s| OffsetDateTime::from_unix_timestamp(at_s).unwrap().format(&Rfc3339).unwrap();
    let stored = fixture.bodies("reports").map(str::to_owned);
    assert_delivers(broker, "reports", stored.chain((next_s..=now_s).step_by(60).map(body)).collect());
}
