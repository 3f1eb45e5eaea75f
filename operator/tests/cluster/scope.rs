//! An operator that looks after some namespaces only.

use cmq_operator::context::Settings;
use cmq_operator::watch::Scope;
use serde_json::json;

use crate::faults::Faults;
use crate::operator::{CLOSED, Operator, run_to_rest, settings};
use crate::scenario::simulated;
use crate::scenarios::{SHOP, delete, get, orders, ready, set, three};
use crate::world::{Snapshot, World};

/// As after the deletion of a namespace, which takes the roles in it along.
#[test]
fn a_namespace_without_rights_does_not_stop_the_work_in_others() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let scope = Scope::Namespaces([CLOSED, SHOP].map(str::to_owned).into());
        let mut operator = Operator::start_with(&world, &faults, Settings { scope, ..settings() });
        orders(&world);
        run_to_rest(&world, &faults, &mut operator).await;
        ready(&world, "Queue", &["orders"]);
        delete(&world, "Queue", "orders");
        run_to_rest(&world, &faults, &mut operator).await;
        assert!(get(&world, "Queue", "orders").is_null() && get(&world, "Broker", "orders").is_null());
    });
}

/// It may not read storage classes, so one pod is given a claim that gets no volume.
#[test]
fn a_storage_class_that_does_not_exist_can_be_taken_back() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let scope = Scope::Namespaces(vec![SHOP.into()]);
        let mut operator = Operator::start_with(&world, &faults, Settings { scope, ..settings() });
        three(&world);
        for (class, serving) in [(None, 3), (Some("slip"), 2), (None, 3)] {
            set(&world, "Broker", "bus", "/spec/storage/storageClassName", json!(class));
            run_to_rest(&world, &faults, &mut operator).await;
            assert_eq!(get(&world, "Broker", "bus")["status"]["readyReplicas"], serving, "{class:?}");
        }
        ready(&world, "Broker", &["bus"]);
    });
}
