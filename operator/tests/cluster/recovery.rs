//! A Broker that answers again is not kept waiting for the time that it did not. Other failures are tried again more and more slowly.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use crate::cluster::faults::{Faults, Plan, WriteFailure};
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{annotate, broker, condition, delete, get, queue};
use crate::cluster::world::{Snapshot, World};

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

/// Lets a write fail from now on; the function that is returned tells how often it has.
fn fail_always(faults: &Faults, write: &str, fault: WriteFailure) -> impl Fn() -> usize + use<> {
    const OFTEN: usize = 10_000;
    faults.plan(vec![Plan { act: 0, write: write.into(), nth: 0, fault }; OFTEN]);
    let faults = faults.clone();
    move || OFTEN - faults.left().len()
}

#[test]
fn looks_at_a_broker_do_not_hurry_the_queues_that_it_refuses() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        broker(&world, "bus", json!({}));
        run_to_rest(&world, &faults, &mut operator).await;
        let refusals = fail_always(&faults, "declare shop/bus", WriteFailure::Forbidden);
        queue(&world, "first", json!({ "brokerRef": { "name": "bus" } }));
        sleep(Duration::from_secs(300)).await;
        let before = refusals();
        for second in 0..30 {
            annotate(&world, "Broker", "bus", "cmq.dev/reconcile-at", json!(second.to_string()));
            sleep(Duration::from_secs(1)).await;
        }
        assert!(before > 0 && refusals() <= before + 2, "{before}, then {}", refusals());
    });
}

#[test]
fn a_broker_that_says_that_it_is_busy_is_never_called_unreachable() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        broker(&world, "bus", json!({}));
        run_to_rest(&world, &faults, &mut operator).await;
        let _ = fail_always(&faults, "declare shop/bus", WriteFailure::Conflict);
        QUEUES.iter().for_each(|name| queue(&world, name, json!({ "brokerRef": { "name": "bus" } })));
        for _ in 0..150 {
            sleep(Duration::from_secs(2)).await;
            assert_eq!(QUEUES.map(|name| condition(&world, "Queue", name, "Ready")), ["False BrokerBusy"; 2]);
        }
    });
}

#[test]
fn a_status_that_cannot_be_written_is_tried_less_and_less_often() {
    // Without its Broker a Queue waits, and with it a Queue is settled.
    for name in ["other", "bus"] {
        simulated(async {
            let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
            let mut operator = Operator::start(&world, &faults);
            broker(&world, "bus", json!({}));
            run_to_rest(&world, &faults, &mut operator).await;
            let attempts =
                fail_always(&faults, "Patch(Apply) Queue shop/first/status", WriteFailure::Internal);
            queue(&world, "first", json!({ "brokerRef": { "name": name } }));
            sleep(Duration::from_secs(600)).await;
            assert!((5..30).contains(&attempts()), "{name}: {}", attempts());
        });
    }
}
