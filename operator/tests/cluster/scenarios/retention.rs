//! A shorter retention, and what comes back with kept volumes.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::{
    allow_removal, annotate, broker, condition, delete, get, messages, orders_are_placed, queue, ready, says,
    secret, set,
};
use crate::cluster::api::kinds::named;
use crate::cluster::faults::Faults;
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenario::{Act, Scenario, simulated};
use crate::cluster::world::{Snapshot, World};

const LONG: u32 = 1_209_600;
const DEFAULT: u32 = 345_600;
const FILLED: &[Act] =
    &[|world| broker(world, "bus", json!({})), |world| orders(world, LONG), orders_are_placed];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "retention: a shorter one takes effect after its grace period",
        &[|world| orders(world, 60)],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert_eq!(in_force(world), 60);
        },
    )
    .after(FILLED),
    Scenario::new("kept volumes come back with their CA, and without loss of a copy", KEPT, |world| {
        ready(world, "Queue", &["orders"]);
        assert_eq!(messages(world, "orders"), Some(7));
        let trusted = &get(world, "Secret", "orders-cmq-client-tls")["data"]["ca.crt"];
        assert_eq!(
            super::decoded(trusted),
            super::decoded(&get(world, "Secret", "seen-ca")["data"]["ca.crt"])
        );
    })
    .after(&[|world| encrypted(world, 3), orders_are_placed, remember_ca]),
    Scenario::new(
        "a kept CA goes with the last kept volume",
        &[
            |world| delete(world, "Queue", "orders"),
            |world| {
                assert!(get(world, "Secret", "orders-cmq-ca").is_object());
                delete(world, "PersistentVolumeClaim", "data-orders-cmq-0");
            },
        ],
        |world| assert!(get(world, "Secret", "orders-cmq-ca").is_null()),
    )
    .after(&[|world| encrypted(world, 1)]),
];

const KEPT: &[Act] = &[
    |world| delete(world, "Queue", "orders"),
    |world| {
        encrypted(world, 1);
        annotate(world, "Queue", "orders", "cmq.dev/adopt", json!("true"));
    },
    |world| {
        assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True ConsentRequired");
        encrypted(world, 3);
    },
];

#[test]
fn a_shorter_retention_is_announced_and_can_be_cancelled_or_confirmed() {
    with_filled_queue(async |world| {
        orders(world, 60);
        set(world, "Queue", "orders", "/spec/delaySeconds", json!(5));
        is_held(world).await;
        assert_eq!(
            world.brokers().contents()[0].1["orders"].attributes.settings.delay_seconds,
            5,
            "the rest applies"
        );
        let is_announced = |event: &std::sync::Arc<serde_json::Value>| event["reason"] == "ConsentRequired";
        assert!(world.server.read().list(named("Event"), None).any(is_announced));

        // The first grace period would end during the second.
        orders(world, LONG);
        sleep(Duration::from_secs(5)).await;
        ready(world, "Queue", &["orders"]);
        orders(world, 604_800);
        is_held(world).await;

        allow_removal(world, "Queue", "orders", "retentionSeconds");
        sleep(Duration::from_secs(5)).await;
        assert_eq!(in_force(world), 604_800);
        orders(world, 60);
        sleep(Duration::from_secs(500)).await;
        assert_eq!(in_force(world), 604_800, "a consent counts once");

        world.brokers().put_messages("orders", 0);
        sleep(Duration::from_secs(40)).await;
        assert_eq!(in_force(world), 60, "an empty queue has nothing to lose");
    });
}

#[test]
fn an_adoption_with_a_shorter_retention_waits_too() {
    with_filled_queue(async |world| {
        delete(world, "Queue", "orders");
        sleep(Duration::from_secs(30)).await;
        orders(world, 60);
        annotate(world, "Queue", "orders", "cmq.dev/adopt", json!("true"));
        is_held(world).await;
    });
}

#[test]
fn an_adoption_without_a_retention_waits_for_consent() {
    with_filled_queue(async |world| {
        delete(world, "Queue", "orders");
        sleep(Duration::from_secs(30)).await;
        let spec = json!({ "brokerRef": { "name": "bus" }, "queueName": "orders" });
        queue(world, "new", spec);
        annotate(world, "Queue", "new", "cmq.dev/adopt", json!("true"));
        waits_for_consent(world, "new", "Stalled").await;
    });
}

#[test]
fn a_retention_that_an_unknown_tool_removes_waits_for_consent() {
    with_filled_queue(async |world| {
        // The API server fills in the default, and makes the tool its owner.
        set(world, "Queue", "orders", "/spec/retentionSeconds", json!(DEFAULT));
        waits_for_consent(world, "orders", "Reconciling").await;
    });
}

#[test]
fn an_adoption_that_writes_the_default_has_its_grace_period() {
    with_filled_queue(async |world| {
        delete(world, "Queue", "orders");
        sleep(Duration::from_secs(30)).await;
        orders(world, DEFAULT);
        annotate(world, "Queue", "orders", "cmq.dev/adopt", json!("true"));
        is_held(world).await;
        sleep(Duration::from_secs(200)).await;
        assert_eq!(in_force(world), DEFAULT);
    });
}

#[test]
fn a_successor_with_a_shorter_retention_waits_too() {
    with_filled_queue(async |world| {
        queue(
            world,
            "new",
            json!({ "brokerRef": { "name": "bus" }, "queueName": "orders", "retentionSeconds": 604_800, "deletionPolicy": "Retain" }),
        );
        delete(world, "Queue", "orders");
        sleep(Duration::from_secs(500)).await;
        assert_eq!(condition(world, "Queue", "new", "Reconciling"), "True ConsentRequired");
        assert_eq!(in_force(world), LONG);
    });
}

#[test]
fn a_used_consent_does_not_count_again_for_a_successor() {
    with_filled_queue(async |world| {
        allow_removal(world, "Queue", "orders", "retentionSeconds");
        orders(world, 604_800);
        sleep(Duration::from_secs(5)).await;
        let spec = json!({ "brokerRef": { "name": "bus" }, "queueName": "orders", "retentionSeconds": 60, "deletionPolicy": "Retain" });
        queue(world, "new", spec);
        allow_removal(world, "Queue", "new", "retentionSeconds");
        delete(world, "Queue", "orders");
        sleep(Duration::from_secs(500)).await;
        assert_eq!(condition(world, "Queue", "new", "Reconciling"), "True ConsentRequired");
        assert_eq!(in_force(world), 604_800);
    });
}

#[test]
fn a_pause_does_not_use_up_the_grace_period() {
    with_filled_queue(async |world| {
        orders(world, 60);
        is_held(world).await;
        annotate(world, "Queue", "orders", "cmq.dev/paused", json!("true"));
        sleep(Duration::from_secs(900)).await;
        annotate(world, "Queue", "orders", "cmq.dev/paused", json!("false"));
        is_held(world).await;
    });
}

fn with_filled_queue(test: impl AsyncFnOnce(&World)) {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        for act in FILLED {
            act(&world);
            run_to_rest(&world, &faults, &mut operator).await;
        }
        test(&world).await;
    });
}

/// Sees that most of a grace period passes without the change.
async fn is_held(world: &World) {
    sleep(Duration::from_secs(500)).await;
    assert_eq!(condition(world, "Queue", "orders", "Reconciling"), "True ConsentRequired");
    says(world, "Queue", "orders", "which drops up to 7 messages");
    assert_eq!(get(world, "Queue", "orders")["status"]["attributes"]["retentionSeconds"], LONG);
    assert_eq!(in_force(world), LONG);
}

/// Sees that several grace periods pass without the change, and that the annotation ends the wait.
async fn waits_for_consent(world: &World, name: &str, kind: &str) {
    sleep(Duration::from_secs(2_000)).await;
    assert_eq!(condition(world, "Queue", name, kind), "True ConsentRequired");
    says(world, "Queue", name, r#"cmq.dev/allow-removal="retentionSeconds""#);
    assert_eq!(in_force(world), LONG);
    allow_removal(world, "Queue", name, "retentionSeconds");
    sleep(Duration::from_secs(5)).await;
    ready(world, "Queue", &[name]);
    assert_eq!(in_force(world), DEFAULT);
}

fn orders(world: &World, retention: u32) {
    let spec =
        json!({ "brokerRef": { "name": "bus" }, "retentionSeconds": retention, "deletionPolicy": "Retain" });
    queue(world, "orders", spec);
}

fn in_force(world: &World) -> u32 {
    world.brokers().contents()[0].1["orders"].attributes.settings.retention_seconds
}

fn encrypted(world: &World, replicas: i32) {
    let broker = json!({ "replicas": replicas, "tls": { "client": {} } });
    queue(world, "orders", json!({ "deletionPolicy": "Retain", "broker": broker }));
}

fn remember_ca(world: &World) {
    let trusted = super::decoded(&get(world, "Secret", "orders-cmq-client-tls")["data"]["ca.crt"]);
    secret(world, "seen-ca", &[("ca.crt", &trusted)]);
}
