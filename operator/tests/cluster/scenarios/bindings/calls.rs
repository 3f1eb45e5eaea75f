//! What bindings cost the API server, and how soon they follow an order.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::unnamed::entry;
use super::{guarded, keys};
use crate::cluster::faults::Faults;
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{annotate, delete, get, queue, ready, set};
use crate::cluster::world::{Snapshot, World};

const QUEUES: usize = 100;

/// Queues on a Broker with keys and TLS, which the operator has just checked.
async fn start() -> (World, Faults, Operator) {
    let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
    let mut operator = Operator::start(&world, &faults);
    guarded(&world);
    set(&world, "Broker", "bus", "/spec/tls", json!({ "client": {} }));
    run_to_rest(&world, &faults, &mut operator).await;
    faults.take_writes();
    for number in 0..QUEUES {
        queue(&world, &format!("q{number}"), json!({ "brokerRef": { "name": "bus" } }));
    }
    sleep(Duration::from_secs(30)).await;
    assert_eq!(entry(&world, "q0-cmq-queue", "username"), "first");
    world.server.take_gets();
    (world, faults, operator)
}

fn reads_of_bindings(gets: &BTreeMap<String, usize>) -> usize {
    gets.iter().filter(|(object, _)| object.ends_with("-cmq-queue")).map(|(_, count)| count).sum()
}

#[test]
fn a_pod_that_starts_again_costs_no_call_for_each_queue() {
    simulated(async {
        let (world, faults, _operator) = start().await;
        let before = get(&world, "Broker", "bus")["metadata"]["resourceVersion"].take();
        delete(&world, "Pod", "bus-cmq-0");
        sleep(Duration::from_secs(120)).await;
        ready(&world, "Queue", &["q0"]);
        assert_ne!(get(&world, "Broker", "bus")["metadata"]["resourceVersion"], before);
        let gets = world.server.take_gets();
        assert_eq!(reads_of_bindings(&gets), 0);
        assert!(gets.values().all(|count| *count < QUEUES / 2), "{gets:?}");
        let writes = faults.take_writes();
        assert_eq!(writes.iter().filter(|write| write.ends_with("-cmq-queue")).count(), QUEUES);
    });
}

#[test]
fn at_rest_each_binding_is_read_once_in_five_to_ten_minutes() {
    simulated(async {
        let (world, faults, _operator) = start().await;
        // Each status gets its counts at the next walk over the Broker, which comes at any second of a minute.
        sleep(Duration::from_secs(60)).await;
        faults.take_writes();
        world.server.take_gets();
        sleep(Duration::from_secs(20 * 60)).await;
        let gets = world.server.take_gets();
        assert!((2 * QUEUES..=4 * QUEUES).contains(&reads_of_bindings(&gets)), "{gets:?}");
        assert!(gets.values().all(|count| *count < QUEUES), "{gets:?}");
        assert_eq!(faults.take_writes(), [""; 0]);
    });
}

#[test]
fn an_annotation_brings_the_newest_key_at_once() {
    simulated(async {
        let (world, _faults, _operator) = start().await;
        for id in ["second", "third"] {
            keys(&world, &format!("[{{id: {id}, secret: s}}]"));
            annotate(&world, "Queue", "q0", "cmq.dev/reconcile-at", json!(id));
            sleep(Duration::from_secs(2)).await;
            assert_eq!(entry(&world, "q0-cmq-queue", "username"), id);
        }
    });
}
