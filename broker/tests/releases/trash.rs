//! The check that all comes back which `e2e/upgrade/trash.py` left in the trash, or on its way out of it.

use cmq_harness::blocking::Broker;
use serde_json::json;

use crate::releases::fixture::{Fixture, declare_queue, drain, get, post, wait_until};
use crate::releases::topics::drain_fifo;

/// Undoes each entry. The messages that were ready arrive at once, and the others when their hour is over.
pub(crate) fn assert_all_comes_back(fixture: &Fixture, broker: &Broker) {
    subscribe_again(broker);
    for entry in fixture.trash() {
        let undone = post(broker, &format!("/trash/{}/undo", entry["id"]), &json!({}));
        assert_eq!(undone["messages"], entry["messages"], "{entry}");
        assert_eq!(undone["restored"], entry["kind"] == "deleted_queue", "{entry}");
    }
    assert_arrives(broker, "purged", ["gone".into()]);
    assert_arrives(broker, "deleted", ["gone".into()]);
    let parked = numbered("invoice", 3).map(|body| format!("{body:.<2000}"));
    assert_arrives(broker, "audit-log", parked.chain(numbered("waiting", 3)));
    assert_arrives(broker, "cleared", numbered("cleared", 1_100).chain(["ready".into()]));
    assert_arrives(broker, "returning", ["ready".into()]);
    for queue in ["dropped.fifo", "returning.fifo"] {
        assert_groups_arrive(broker, queue, &["c"]);
    }

    assert_eq!(broker.order("/api/v1/clock?advance=1h").0, 200);
    for queue in ["cleared", "returning"] {
        assert_arrives(broker, queue, ["delayed".into(), "in flight".into()]);
    }
    for queue in ["dropped.fifo", "returning.fifo"] {
        assert_groups_arrive(broker, queue, &["a", "b"]);
    }
    wait_until("the trash is empty", || get(broker, "/trash")["entries"] == json!([]));
}

/// The new subscription's queue also takes the large copies that the old one had parked.
fn subscribe_again(broker: &Broker) {
    let subscription = json!({
        "object": {"namespace": "shop", "name": "audit-log"},
        "topic": {"namespace": "shop", "name": "audit"},
        "target": {"queue": declare_queue(broker, "audit-log", json!({}))},
    });
    let response = post(broker, "/declare/topics", &json!({"subscriptions": [subscription]}));
    assert!(response["subscriptions"][0]["done"].is_object(), "{response}");
}

fn numbered(name: &str, count: usize) -> impl Iterator<Item = String> {
    (0..count).map(move |number| format!("{name} {number}"))
}

/// A standard queue delivers each of these once, and nothing else.
fn assert_arrives(broker: &Broker, queue: &str, bodies: impl IntoIterator<Item = String>) {
    let (mut expected, mut delivered) = (Vec::from_iter(bodies), Vec::new());
    wait_until(&format!("the messages arrive in {queue}"), || {
        delivered.extend(drain(broker, queue));
        delivered.len() >= expected.len()
    });
    expected.sort();
    delivered.sort();
    assert_eq!(delivered, expected, "{queue}");
}

/// A FIFO queue delivers each of these groups once and in its order, and no other.
fn assert_groups_arrive(broker: &Broker, queue: &str, groups: &[&str]) {
    let expected = Vec::from_iter(groups.iter().flat_map(|group| numbered(group, 3)));
    let mut delivered = Vec::new();
    wait_until(&format!("the groups arrive in {queue}"), || {
        drain_fifo(broker, queue, &mut delivered);
        delivered.len() >= expected.len()
    });
    delivered.sort_by_key(|body| body.chars().next());
    assert_eq!(delivered, expected, "{queue}");
}
