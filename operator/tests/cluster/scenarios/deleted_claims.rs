//! Somebody deletes claims that are in use. Their data lasts only as long as their pods.

use serde_json::{Value, json};

use super::{condition, delete, get, messages, pod, ready, remember_pods, same_pod, set, shared, three};
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

const ONE_POD: &[Act] = &[shared, fill, remember_pods];

fn fill(world: &World) {
    world.brokers().make_queue("found", 3);
}

fn delete_claim(world: &World, ordinal: u8) {
    delete(world, "PersistentVolumeClaim", &format!("data-bus-cmq-{ordinal}"));
}

fn delete_and_stop(world: &World) {
    delete_claim(world, 0);
    set(world, "Broker", "bus", "/spec/stopped", json!(true));
}

fn stop_orders_without_claim(world: &World) {
    delete(world, "PersistentVolumeClaim", "data-orders-cmq-0");
    set(world, "Queue", "orders", "/spec/broker/stopped", json!(true));
}

fn back_up(world: &World) {
    super::secret(world, "s3", &[("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
    let s3 = json!({ "bucket": "backups", "credentialsSecretRef": { "name": "s3" } });
    set(world, "Broker", "bus", "/spec/backup", json!({ "schedule": "0 3 * * *", "s3": s3 }));
}

fn is_backed_up(world: &World) {
    assert!(same_pod(world, "bus-cmq-0"));
    assert_eq!(get(world, "CronJob", "bus-cmq")["spec"]["suspend"], false);
    assert_eq!(condition(world, "Broker", "bus", "BackupReady"), "True BackupScheduled");
}

fn budget(world: &World) -> Value {
    get(world, "PodDisruptionBudget", "bus-cmq")["spec"].take()
}

fn is_held(world: &World) {
    assert!(same_pod(world, "bus-cmq-0"));
    assert_eq!(budget(world)["maxUnavailable"], 0);
    assert_eq!(budget(world)["unhealthyPodEvictionPolicy"], "IfHealthyBudget");
    assert_eq!(condition(world, "Broker", "bus", "Ready"), "True VolumeDeleted");
    assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True VolumeDeleted");
    assert_eq!(condition(world, "Queue", "work", "Ready"), "True VolumeDeleted");
}

fn is_stopped(world: &World) {
    assert_eq!(pod(world, "bus-cmq-0"), "");
    assert_eq!(condition(world, "Broker", "bus", "Ready"), "False Stopped");
}

fn is_whole(world: &World) {
    ready(world, "Broker", &["bus"]);
    assert_eq!(condition(world, "Broker", "bus", "StorageReady"), "True StorageReady");
    assert_eq!(budget(world)["maxUnavailable"], 1);
    assert_eq!(messages(world, "found"), Some(3));
}

fn more_memory_for(world: &World, broken: &[&str]) {
    for name in broken {
        let uid = pod(world, name);
        world.tell(|brokers| brokers.hang(&uid));
    }
    delete_claim(world, 1);
    set(world, "Broker", "bus", "/spec/resources", json!({ "requests": { "memory": "2Gi" } }));
}

/// A foreign policy stands for one that is refused: the fake API server checks no address ranges.
fn policy_fails(world: &World) {
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": { "name": "bus-cmq", "namespace": super::SHOP }, "spec": { "podSelector": {} },
    });
    world.server.write(|store| crate::cluster::api::created(store, policy));
    set(world, "Broker", "bus", "/spec/networkPolicy", json!({ "clients": { "names": ["shop"] } }));
}

fn certificate_fails(world: &World) {
    super::secret(world, "bus-cmq-client-tls", &[("tls.crt", "theirs")]);
    set(world, "Broker", "bus", "/spec/tls", json!({ "client": {} }));
}

fn ask_for_less(world: &World) {
    set(world, "Broker", "bus", "/spec/storage/size", json!("5Gi"));
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "a stop waits until the only copy is on other volumes",
        &[
            delete_and_stop,
            |world| {
                is_held(world);
                set(world, "Broker", "bus", "/spec/replicas", json!(3));
            },
            |world| {
                is_stopped(world);
                set(world, "Broker", "bus", "/spec/stopped", json!(false));
            },
        ],
        is_whole,
    )
    .after(ONE_POD),
    Scenario::new(
        "a stop waits until the only copy is given up",
        &[
            delete_and_stop,
            |world| {
                is_held(world);
                delete(world, "Pod", "bus-cmq-0");
            },
            |world| {
                // The StatefulSet may have been faster than the operator, and have made an empty one.
                if get(world, "PersistentVolumeClaim", "data-bus-cmq-0").is_object() {
                    delete_claim(world, 0);
                }
            },
        ],
        is_stopped,
    )
    .after(ONE_POD)
    .losing(),
    Scenario::new(
        "the claims of all three pods are deleted",
        &[|world| (0..3).for_each(|ordinal| delete_claim(world, ordinal))],
        is_whole,
    )
    .after(&[three, fill]),
    Scenario::new(
        "a change mends a pod while the claim of another is deleted",
        &[|world| more_memory_for(world, &["bus-cmq-2"])],
        is_whole,
    )
    .after(&[three, fill]),
    Scenario::new(
        "a change mends two pods while the claim of one is deleted",
        &[|world| more_memory_for(world, &["bus-cmq-1", "bus-cmq-2"])],
        is_whole,
    )
    .after(&[three, fill]),
    Scenario::new(
        "a queue is deleted while a stop waits for its only copy",
        &[
            |world| delete(world, "Queue", "orders"),
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True NotEmpty");
                let uid = pod(world, "orders-cmq-0");
                world.tell(|brokers| brokers.hang(&uid));
            },
        ],
        |world| assert_eq!(messages(world, "orders"), Some(7)),
    )
    .after(&[super::orders, super::orders_are_placed, stop_orders_without_claim]),
    Scenario::new(
        "access keys are missing while the only copy is at risk",
        &[super::trust::ask_for_keys, |world| {
            is_backed_up(world);
            assert_eq!(condition(world, "Broker", "bus", "Ready"), "False CallsNotChecked");
            let status = get(world, "Broker", "bus")["status"].to_string();
            assert!(status.contains("pods that have no keys keep serving"), "{status}");
            set(world, "Broker", "bus", "/spec/stopped", json!(true));
        }],
        is_backed_up,
    )
    .after(&[super::open::open, fill, back_up, remember_pods, |world| delete_claim(world, 0)]),
    Scenario::new("a claim is deleted while a policy fails", &[|world| delete_claim(world, 0)], |world| {
        assert_eq!(budget(world)["maxUnavailable"], 0);
    })
    .after(&[shared, fill, policy_fails]),
    Scenario::new(
        "a claim is deleted while a certificate fails",
        &[|world| delete_claim(world, 0)],
        |world| {
            assert_eq!(budget(world)["maxUnavailable"], 0);
        },
    )
    .after(&[shared, fill, certificate_fails]),
    Scenario::new(
        "the only claim is deleted after a refused size",
        &[|world| delete_claim(world, 0)],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "StorageReady"), "False VolumeDeleted");
            assert_eq!(condition(world, "Queue", "work", "Ready"), "True VolumeDeleted");
        },
    )
    .after(&[shared, fill, ask_for_less]),
];
