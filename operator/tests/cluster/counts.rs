//! The counts in the status of Queues.

use std::time::Duration;

use serde_json::json;

use crate::cluster::faults::Faults;
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{get, orders, orders_are_placed, queue};
use crate::cluster::world::{Snapshot, World};

#[test]
fn a_pod_that_is_not_ready_is_not_believed() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        queue(&world, "orders", json!({ "broker": { "replicas": 3 } }));
        run_to_rest(&world, &faults, &mut operator).await;
        world.brokers().behind.insert("orders-cmq-0".into());
        orders_are_placed(&world);
        tokio::time::sleep(Duration::from_secs(120)).await;
        assert_eq!(get(&world, "Queue", "orders")["status"]["backlog"], 7);
    });
}

/// A Broker may run any image, and so list its queues as it likes.
#[test]
fn a_list_without_end_does_not_hold_up_the_counts_of_others() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        orders(&world);
        queue(&world, "endless", json!({ "broker": {} }));
        run_to_rest(&world, &faults, &mut operator).await;
        world.brokers().endless = Some("endless".into());
        tokio::time::sleep(Duration::from_secs(70)).await;
        orders_are_placed(&world);
        tokio::time::sleep(Duration::from_secs(120)).await;
        assert_eq!(get(&world, "Queue", "orders")["status"]["backlog"], 7);
    });
}
