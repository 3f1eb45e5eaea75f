//! A Broker that answers again is not kept waiting for the time that it did not.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use crate::faults::Faults;
use crate::operator::{Operator, run_to_rest};
use crate::scenario::simulated;
use crate::scenarios::{annotate, broker, condition, delete, get, queue};
use crate::world::{Snapshot, World};

const QUEUES: [&str; 2] = ["first", "second"];

#[test]
fn deletions_go_on_as_soon_as_most_pods_answer_again() {
    let outages = [10, 20, 100].map(Duration::from_secs);
    for (replicas, outage) in [1, 3].into_iter().flat_map(|replicas| outages.map(|it| (replicas, it))) {
        simulated(async {
            let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
            let mut operator = Operator::start(&world, &faults);
            let pod = |ordinal| format!("shop/bus-cmq-{ordinal}");
            broker(&world, "bus", json!({ "replicas": replicas }));
            QUEUES.iter().for_each(|name| queue(&world, name, json!({ "brokerRef": { "name": "bus" } })));
            run_to_rest(&world, &faults, &mut operator).await;

            world.brokers().unreachable.extend((0..replicas).map(pod));
            QUEUES.iter().for_each(|name| delete(&world, "Queue", name));
            sleep(outage).await;
            assert_eq!(condition(&world, "Queue", "first", "Ready"), "False BrokerUnreachable");

            world.brokers().unreachable.retain(|unreachable| *unreachable == pod(2));
            // As a pod that becomes ready does, this has the Broker looked at.
            annotate(&world, "Broker", "bus", "cmq.dev/reconcile-at", json!("now"));
            sleep(Duration::from_secs(2)).await;
            for name in QUEUES {
                assert!(get(&world, "Queue", name).is_null(), "{name}, {replicas} pods, after {outage:?}");
            }
        });
    }
}
