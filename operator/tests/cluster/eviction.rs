//! When a restart goes around the disruption budget, and what becomes of pods that end without an eviction.

use std::time::Duration;

use serde_json::json;

use crate::cluster::faults::{Faults, Plan, WriteFailure};
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{annotate, apply, delete, get, orders, ready, set, three};
use crate::cluster::world::{Snapshot, World};

/// Whether a pod is deleted instead of evicted, when it restarts after this.
fn is_deleted(trouble: impl FnOnce(&World, &Faults)) -> bool {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        orders(&world);
        run_to_rest(&world, &faults, &mut operator).await;
        trouble(&world, &faults);
        annotate(&world, "Queue", "orders", "cmq.dev/restart-at", json!("now"));
        run_to_rest(&world, &faults, &mut operator).await;
        ready(&world, "Broker", &["orders"]);
        assert!(faults.left().is_empty());
        faults.take_writes().iter().any(|write| write.starts_with("Delete Pod"))
    })
}

#[test]
fn an_eviction_that_fails_is_tried_again() {
    for fault in [WriteFailure::Internal, WriteFailure::Forbidden] {
        let plan = Plan { act: 0, write: "Evict Pod shop/orders-cmq-0".into(), nth: 0, fault };
        assert!(!is_deleted(|_, faults| faults.plan(vec![plan])), "{fault:?}");
    }
}

#[test]
fn a_pod_with_two_budgets_is_deleted() {
    assert!(is_deleted(|world, _| {
        let spec = get(world, "PodDisruptionBudget", "orders-cmq")["spec"].take();
        apply(world, "PodDisruptionBudget", "second", spec);
    }));
}

#[test]
fn a_pod_that_is_lost_while_a_bad_revision_is_tried_serves_again_without_an_operator() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        three(&world);
        run_to_rest(&world, &faults, &mut operator).await;
        world.brokers().leads = [("bus-cmq-1".into(), 1), ("bus-cmq-2".into(), 1)].into();
        set(&world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:mute"));
        run_to_rest(&world, &faults, &mut operator).await;
        operator.kill();
        // The second one is the pod that tries it.
        for (lost, serving) in [("bus-cmq-1", 2), ("bus-cmq-0", 3)] {
            delete(&world, "Pod", lost);
            tokio::time::sleep(Duration::from_secs(60)).await;
            assert_eq!(get(&world, "StatefulSet", "bus-cmq")["status"]["readyReplicas"], serving, "{lost}");
        }
    });
}
