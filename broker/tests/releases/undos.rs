//! The checks that the undos of `e2e/upgrade/undos.py` go on where the release left them.

use cmq_harness::blocking::Broker;
use cmq_harness::cmq;

use crate::releases::fixture::{Fixture, get, messages, wait_until};

/// Groups of `halfway.fifo`, each with one message.
const GROUPS: usize = 1_000;

/// A part of the messages was back when the release was killed, and when it wrote its backups. Each arrives once.
pub(crate) fn assert_long_undo_ends(broker: &Broker) {
    wait_until("the undo ends", || {
        get(broker, "/trash")["entries"].as_array().unwrap().iter().all(|entry| entry["returning"] == false)
    });
    let mut expected = Vec::from_iter((0..GROUPS).map(|number| format!("group {number}")));
    expected.sort();
    assert_eq!(sorted_bodies(broker, "halfway.fifo", "ready"), expected);
}

/// A consumer deletes a message that it received before the purge. After a restore, its handle is refused like any other.
pub(crate) fn assert_handle_follows(fixture: &Fixture, broker: &Broker, is_restored: bool) {
    let handle = fixture.expected("followedHandle");
    let response = broker.call(&format!("Action=DeleteMessage&queueName=followed&receiptHandle={handle}"));
    let code = if is_restored { cmq::HANDLE_INVALID } else { cmq::OK };
    let left: &[&str] = if is_restored { &["leased 0", "leased 1"] } else { &["leased 1"] };
    assert_eq!(response["code"], code, "{response}");
    assert_eq!(sorted_bodies(broker, "followed", "delayed"), left);
}

fn sorted_bodies(broker: &Broker, queue: &str, state: &str) -> Vec<String> {
    let listed = messages(broker, queue, state);
    let mut bodies = Vec::from_iter(listed.iter().map(|it| it["body"]["text"].as_str().unwrap().to_owned()));
    bodies.sort();
    bodies
}
