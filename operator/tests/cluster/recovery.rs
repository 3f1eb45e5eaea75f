//! A Broker that answers again is not kept waiting for the time that it did not.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use crate::faults::Faults;
use crate::operator::{Operator, run_to_rest};
use crate::scenario::simulated;
use crate::scenarios::{annotate, broker, condition, delete, get, queue};
use crate::world::{Snapshot, World};

#[test]
fn a_deletion_goes_on_as_soon_as_a_pod_answers_again() {
    for outage in [10, 20, 45, 100, 600].map(Duration::from_secs) {
        simulated(async {
            let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
            let mut operator = Operator::start(&world, &faults);
            broker(&world, "bus", json!({}));
            queue(&world, "work", json!({ "brokerRef": { "name": "bus" } }));
            run_to_rest(&world, &faults, &mut operator).await;

            world.brokers().unreachable.insert("shop/bus-cmq-0".into());
            delete(&world, "Queue", "work");
            sleep(outage).await;
            assert_eq!(condition(&world, "Queue", "work", "Ready"), "False BrokerUnreachable");

            world.brokers().unreachable.clear();
            // As a pod that becomes ready does, this has the Broker looked at.
            annotate(&world, "Broker", "bus", "cmq.dev/reconcile-at", json!("now"));
            sleep(Duration::from_secs(2)).await;
            assert!(get(&world, "Queue", "work").is_null(), "after an outage of {outage:?}");
        });
    }
}
