//! A change meets something else that is wrong. No pod that serves is given up for it.

use serde_json::json;

use super::{broker, condition, get, ready, remember_pods, same_pod, secret, set, three};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

fn one(world: &World) {
    broker(world, "bus", json!({}));
}

fn three_with_keys(world: &World) {
    secret(world, "keys", &[("keys.yaml", "- {id: a, secret: b}")]);
    let access = json!({ "keysSecretRef": { "name": "keys", "key": "keys.yaml" } });
    broker(world, "bus", json!({ "replicas": 3, "access": access }));
}

fn change(world: &World, field: &str, value: &str) {
    set(world, "Broker", "bus", &format!("/spec/{field}"), json!(value));
}

/// Sees that three pods serve on, and that their Broker says why nothing changes.
fn all_stay(world: &World, reason: &str) {
    assert!((0..3).all(|pod| same_pod(world, &format!("bus-cmq-{pod}"))), "all pods stay");
    assert_eq!(condition(world, "Broker", "bus", "Ready"), format!("True {reason}"));
}

fn drains_wait(world: &World) {
    assert_eq!(get(world, "PodDisruptionBudget", "bus-cmq")["spec"]["maxUnavailable"], 0);
}

fn look_again(world: &World, at: &str) {
    super::annotate(world, "Broker", "bus", "cmq.dev/reconcile-at", json!(at));
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "a volume grows after a bad image",
        &[
            |world| change(world, "storage/size", "20Gi"),
            |world| {
                assert!(same_pod(world, "bus-cmq-0"), "the image is not tried again");
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True RolloutStuck");
                assert_eq!(get(world, "Broker", "bus")["status"]["storage"]["smallestCapacity"], "20Gi");
                change(world, "image", crate::cluster::operator::IMAGE);
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[one, |world| change(world, "image", "registry.test/cmq-broker:bad"), remember_pods]),
    Scenario::new(
        "a claim is deleted while the keys are broken",
        &[|world| {
            secret(world, "keys", &[("keys.yaml", "- {id: a}")]);
            super::delete(world, "PersistentVolumeClaim", "data-bus-cmq-1");
        }],
        |world| all_stay(world, "SecretInvalid"),
    )
    .after(&[three_with_keys, remember_pods]),
    Scenario::new(
        "a claim is grown by hand",
        &[|world| {
            let size = "/spec/resources/requests/storage";
            set(world, "PersistentVolumeClaim", "data-bus-cmq-1", size, json!("50Gi"));
        }],
        |world| all_stay(world, "ShrinkRefused"),
    )
    .after(&[three, |world| change(world, "storage/size", "20Gi"), remember_pods]),
    Scenario::new(
        "a storage class that does not exist",
        &[|world| change(world, "storage/storageClassName", "slip")],
        |world| all_stay(world, "ClassMissing"),
    )
    .after(&[three, remember_pods]),
    Scenario::new(
        "another storage class while a pod has damaged data",
        &[|world| change(world, "storage/storageClassName", "fixed")],
        |world| all_stay(world, "DataDamaged"),
    )
    .after(&[three, |world| _ = world.brokers().damaged.insert("bus-cmq-0".into()), remember_pods]),
    Scenario::new(
        "a roll beside a pod that is called ready, and is silent",
        &[|world| {
            world.brokers().unreachable.insert("shop/bus-cmq-0".into());
            change(world, "image", "registry.test/cmq-broker:2");
        }],
        |world| all_stay(world, "BrokerUnreachable"),
    )
    .after(&[three, remember_pods]),
    Scenario::new(
        "scale down to a pod that has damaged data",
        &[|world| set(world, "Broker", "bus", "/spec/replicas", json!(1))],
        |world| all_stay(world, "DataDamaged"),
    )
    .after(&[three, |world| _ = world.brokers().damaged.insert("bus-cmq-0".into()), remember_pods]),
    Scenario::new(
        "scale down to a pod that does not say whether it has damaged data",
        &[|world| {
            world.brokers().unreachable.insert("shop/bus-cmq-0".into());
            set(world, "Broker", "bus", "/spec/replicas", json!(1));
        }],
        |world| {
            all_stay(world, "Serving");
            assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True Scaling");
        },
    )
    .after(&[three, remember_pods]),
    Scenario::new(
        "no pod answers while a new volume fills",
        &[|world| {
            drains_wait(world);
            world.brokers().unreachable.extend((0..3).map(|pod| format!("shop/bus-cmq-{pod}")));
            look_again(world, "2");
        }],
        drains_wait,
    )
    .after(&[three, |world| {
        world.brokers().is_degraded = true;
        look_again(world, "1");
    }]),
];
