//! An API server that works, but late.

use std::time::Duration;

use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::cluster::faults::{Faults, Plan, WriteFailure};
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{
    annotate, broker, condition, delete, get, messages, queue, ready, set, three,
};
use crate::cluster::world::{Snapshot, World};

const MINUTE: Duration = Duration::from_secs(60);

/// Runs a test in a cluster that has come to rest after `before`.
fn after(before: impl FnOnce(&World), test: impl AsyncFnOnce(&World, &Faults, &Operator)) {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        before(&world);
        run_to_rest(&world, &faults, &mut operator).await;
        test(&world, &faults, &operator).await;
    });
}

#[test]
fn a_volume_is_retained_although_the_watch_has_not_shown_that_yet() {
    let before = |world: &World| {
        broker(world, "bus", json!({ "storage": { "deletionPolicy": "Delete" } }));
        queue(world, "work", json!({ "brokerRef": { "name": "bus" }, "deletionPolicy": "Retain" }));
    };
    after(before, async |world, _, _| {
        world.brokers().put_messages("work", 7);
        delete(world, "Broker", "bus");
        sleep(MINUTE).await;
        world.server.hold_back("Broker");
        set(world, "Broker", "bus", "/spec/storage/deletionPolicy", json!("Retain"));
        delete(world, "Queue", "work");
        sleep(10 * MINUTE).await;
        assert!(get(world, "Broker", "bus").is_null());
        assert_eq!(messages(world, "work"), Some(7));
    });
}

#[test]
fn a_queue_is_retained_although_the_watch_has_not_shown_that_yet() {
    let before = |world: &World| {
        broker(world, "bus", json!({}));
        queue(world, "work", json!({ "brokerRef": { "name": "bus" }, "deletionPolicy": "DeleteIfEmpty" }));
    };
    after(before, async |world, _, _| {
        world.brokers().put_messages("work", 7);
        delete(world, "Queue", "work");
        sleep(MINUTE).await;
        world.server.hold_back("Queue");
        set(world, "Queue", "work", "/spec/deletionPolicy", json!("Retain"));
        sleep(10 * MINUTE).await;
        assert!(get(world, "Queue", "work").is_null());
        assert_eq!(messages(world, "work"), Some(7));
    });
}

#[test]
fn volumes_are_replaced_although_evictions_get_no_answer_in_time() {
    after(three, async |world, faults, _| {
        faults.slow_down("/eviction", Duration::from_millis(5_500));
        set(world, "Broker", "bus", "/spec/storage/storageClassName", json!("fixed"));
        sleep(30 * MINUTE).await;
        ready(world, "Broker", &["bus"]);
        assert_eq!(
            get(world, "PersistentVolumeClaim", "data-bus-cmq-0")["spec"]["storageClassName"],
            "fixed"
        );
    });
}

#[test]
fn throttled_events_hold_up_no_roll() {
    after(three, async |world, faults, _| {
        let pod = || get(world, "Pod", "bus-cmq-0")["metadata"]["uid"].take();
        let old = pod();
        faults.slow_down("/events", 10 * MINUTE);
        annotate(world, "Broker", "bus", "cmq.dev/restart-at", json!("now"));
        sleep(10 * MINUTE).await;
        ready(world, "Broker", &["bus"]);
        assert_ne!(pod(), old);
    });
}

#[test]
fn status_and_metrics_tell_of_writes_that_are_too_slow_for_any_change() {
    after(three, async |world, faults, operator| {
        faults.slow_down("/services/", Duration::from_secs(40));
        set(world, "Broker", "bus", "/spec/memory", json!("512Mi"));
        sleep(3 * MINUTE).await;
        assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True ApiServerFails");
        assert!(get(world, "Broker", "bus")["status"].to_string().contains("answers too slowly"));
        let counted =
            prometheus::TextEncoder::new().encode_to_string(&operator.metrics.registry().gather()).unwrap();
        assert!(counted.contains(r#"errors_total{kind="broker",reason="timeout"} 2"#), "{counted}");
    });
}

#[test]
fn a_refusal_does_not_put_the_status_back_to_what_the_watch_shows() {
    after(three, async |world, faults, _| {
        world.server.hold_back("Broker");
        set(world, "Broker", "bus", "/spec/memory", json!("512Mi"));
        let write = "Patch(Apply) Broker shop/bus/status".into();
        faults.plan(vec![Plan { act: 0, write, nth: 0, fault: WriteFailure::Forbidden }]);
        let refused = async {
            while condition(world, "Broker", "bus", "Stalled") != "True Refused" {
                sleep(Duration::from_millis(50)).await;
            }
        };
        timeout(60 * MINUTE, refused).await.unwrap();
        let broker = get(world, "Broker", "bus");
        assert_eq!(broker["status"]["observedGeneration"], broker["metadata"]["generation"]);
    });
}

#[test]
fn a_failed_change_is_taken_back_while_the_next_waits_for_a_secret() {
    after(
        |world| broker(world, "bus", json!({})),
        async |world, _, _| {
            let containers = json!([{ "name": "prepare", "image": "registry.test/tools:bad" }]);
            set(
                world,
                "Broker",
                "bus",
                "/spec/podTemplate",
                json!({ "spec": { "initContainers": containers } }),
            );
            let has_failing_pod = async {
                while get(world, "Pod", "bus-cmq-0")["spec"]["initContainers"].is_null() {
                    sleep(Duration::from_secs(1)).await;
                }
            };
            timeout(10 * MINUTE, has_failing_pod).await.unwrap();
            set(world, "Broker", "bus", "/spec/podTemplate", json!(null));
            set(world, "Broker", "bus", "/spec/tls/client", json!({ "secretRef": { "name": "later" } }));
            sleep(30 * MINUTE).await;
            assert_eq!(get(world, "StatefulSet", "bus-cmq")["status"]["readyReplicas"], 1);
        },
    );
}

#[test]
fn a_stopped_broker_whose_volumes_grew_is_seldom_looked_at() {
    after(three, async |world, _, operator| {
        set(world, "Broker", "bus", "/spec/stopped", json!(true));
        sleep(10 * MINUTE).await;
        set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi"));
        sleep(10 * MINUTE).await;
        let looks = || -> u64 {
            let all = operator.metrics.registry().gather();
            let text = prometheus::TextEncoder::new().encode_to_string(&all).unwrap();
            let lines = text.lines().filter(|line| line.contains(r#"reconcile_total{kind="broker""#));
            lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
        };
        let before = looks();
        sleep(30 * MINUTE).await;
        assert!((1..20).contains(&(looks() - before)), "{}", looks() - before);
    });
}
