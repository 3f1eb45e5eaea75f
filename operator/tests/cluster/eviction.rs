//! When a restart goes around the disruption budget.

use serde_json::json;

use crate::faults::{Fault, Faults, Plan};
use crate::operator::{Operator, run_to_rest};
use crate::scenario::simulated;
use crate::scenarios::{annotate, apply, get, orders, ready};
use crate::world::{Snapshot, World};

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
    for fault in [Fault::Internal, Fault::Forbidden] {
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
