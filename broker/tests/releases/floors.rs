//! The check that the retention floors of `e2e/upgrade/floors.py` keep their messages for as long as they did in the release.

use cmq_harness::blocking::Broker;

use crate::releases::fixture::{Fixture, assert_delivers, drain, get};

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 86_400_000;

/// Advances the clock by days, so other messages expire meanwhile.
pub(crate) fn assert_messages_stay(fixture: &Fixture, broker: &Broker) {
    // The redrive came three hours after the send.
    assert_expire_at(broker, "redriven", fixture.redriven_ms() + DAY_MS);
    // The other two queues have a retention of one minute.
    assert_expire_at(broker, "brief-letters", fixture.first_sent_ms("brief-letters") + 2 * DAY_MS);
    advance_to(broker, fixture.first_sent_ms("brief-copies") + 27 * DAY_MS);
    let copies = (0..3).map(|number| format!("{:.<2000}", format!("invoice {number}")));
    assert_delivers(broker, "brief-copies", copies.collect());
}

/// The queue has two messages of one age. It delivers one just before that time, and has lost the other soon after.
fn assert_expire_at(broker: &Broker, queue: &str, expires_ms: u64) {
    advance_to(broker, expires_ms - MINUTE_MS);
    assert_eq!(get(broker, &format!("/queues/{queue}"))["counts"]["ready"], 2, "{queue}");
    let received = broker.call(&format!("Action=ReceiveMessage&queueName={queue}&pollingWaitSeconds=0"));
    assert!(received["msgBody"].as_str().is_some_and(|body| body.starts_with("letter ")), "{received}");
    advance_to(broker, expires_ms + MINUTE_MS);
    assert_eq!(drain(broker, queue), [""; 0], "{queue}");
}

fn advance_to(broker: &Broker, at_ms: u64) {
    let by_ms = at_ms - get(broker, "/clock")["nowMs"].as_u64().unwrap();
    assert_eq!(broker.order(&format!("/api/v1/clock?advance={by_ms}ms")).0, 200);
}
