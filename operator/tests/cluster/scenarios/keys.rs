//! The access keys that the operator generates.

use cmq_admin::access::KeyEntry;
use serde_json::{Value, json};

use super::{
    SHOP, apply_in, broker, condition, decoded, delete, edit, get, messages, orders_are_placed, queue, ready,
    remember_pods, same_pod, says, secret, set, shared,
};
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

const KEYS: &str = "bus-cmq-keys";
const OWN_KEY: &str = "- {id: mine, secret: s}";

fn file(world: &World, secret: &str) -> String {
    decoded(&get(world, "Secret", secret)["data"]["keys.yaml"])
}

fn entries(world: &World) -> Vec<KeyEntry> {
    serde_saphyr::from_str(&file(world, KEYS)).unwrap()
}

/// What each key reaches, in the order of the file.
fn reach(world: &World) -> Vec<String> {
    let of = |entry: KeyEntry| entry.key.namespaces.map_or_else(|| "all".into(), |names| names.join(","));
    entries(world).into_iter().map(of).collect()
}

/// Sees that a binding has the key at this place of the file.
pub(super) fn has_key(world: &World, namespace: &str, binding: &str, place: usize) {
    let secret = world.server.read().get(named("Secret"), namespace, binding).cloned().unwrap();
    let bound = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(|name| decoded(&secret["data"][name]));
    let key = entries(world).remove(place).key;
    assert_eq!(bound, [key.id, key.secret], "{namespace}/{binding}");
}

/// The Secret whose keys the first pod of `bus` checks.
pub(super) fn mounted(world: &World) -> Value {
    let volumes = get(world, "Pod", "bus-cmq-0")["spec"]["volumes"].take();
    let access = volumes.as_array().unwrap().iter().find(|volume| volume["name"] == "access");
    access.map_or(Value::Null, |volume| volume["secret"]["secretName"].clone())
}

fn remember(world: &World, keys: &str) {
    secret(world, "seen-keys", &[("keys.yaml", &file(world, keys))]);
}

fn label(world: &World, namespace: &str, queues: &str) {
    let write = |object: &mut Value| {
        object["metadata"]["labels"]["queues"] = json!(queues);
        Ok(())
    };
    world
        .server
        .write(|store| store.change(named("Namespace"), "", namespace, "kubectl", false, write))
        .unwrap();
}

fn teams(world: &World) {
    for (namespace, queues) in [("bank", "yes"), ("idle", "yes"), ("news", "yes"), ("stranger", "no")] {
        world.server.write(|store| store.create_namespace(namespace));
        label(world, namespace, queues);
    }
}

fn join(world: &World, namespace: &str, kind: &str) {
    apply_in(world, namespace, kind, namespace, json!({ "brokerRef": { "name": "bus", "namespace": SHOP } }));
}

fn with_bank(world: &World) {
    shared(world);
    set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": ["bank"] }));
    join(world, "bank", "Queue");
}

fn name_the_secret(world: &World) {
    set(world, "Broker", "bus", "/spec/access/keysSecretRef", json!({ "name": KEYS, "key": "keys.yaml" }));
}

fn orders(world: &World) {
    queue(world, "orders", json!({ "deletionPolicy": "Retain" }));
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("generated keys close a new Broker", &[with_bank], |world| {
        ready(world, "Queue", &["work", "dead"]);
        assert_eq!(mounted(world), KEYS);
        assert_eq!(reach(world), ["bank", "all"]);
        has_key(world, "bank", "bank-cmq-queue", 0);
        has_key(world, SHOP, "work-cmq-queue", 1);
    })
    .after(&[teams]),
    Scenario::new(
        "generated keys come with the first object under a selector",
        &[
            |world| {
                join(world, "bank", "Queue");
                join(world, "stranger", "Queue");
            },
            |world| join(world, "news", "Topic"),
            |world| {
                assert_eq!(reach(world), ["all", "bank", "news"]);
                label(world, "stranger", "yes");
            },
        ],
        |world| {
            assert_eq!(reach(world), ["all", "bank", "news", "stranger"]);
            assert!(file(world, KEYS).starts_with(&file(world, "seen-keys")) && same_pod(world, "bus-cmq-0"));
            has_key(world, "bank", "bank-cmq-queue", 1);
            has_key(world, "news", "news-cmq-topic", 2);
            has_key(world, "stranger", "stranger-cmq-queue", 3);
        },
    )
    .after(&[
        teams,
        |world| {
            let selector = json!({ "matchLabels": { "queues": "yes" } });
            broker(world, "bus", json!({ "allowedNamespaces": { "selector": selector } }));
        },
        |world| remember(world, KEYS),
        remember_pods,
    ]),
    Scenario::new(
        "generated keys replace a leaked one",
        &[|world| {
            let old = file(world, KEYS);
            secret(world, KEYS, &[("keys.yaml", old.lines().last().unwrap())]);
        }],
        |world| {
            let (old, new) = (file(world, "seen-keys"), entries(world));
            assert_eq!(reach(world), ["all", "bank"]);
            assert!(old.contains(&new[0].key.secret) && same_pod(world, "bus-cmq-0"));
            assert!(!old.contains(&new[1].key.id) && !old.contains(&new[1].key.secret));
            has_key(world, SHOP, "work-cmq-queue", 0);
            has_key(world, "bank", "bank-cmq-queue", 1);
        },
    )
    .after(&[teams, with_bank, |world| remember(world, KEYS), remember_pods]),
    Scenario::new(
        "generated keys are not written over a file with a mistake",
        &[
            |world| secret(world, KEYS, &[("keys.yaml", "- {id: mine}")]),
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True SecretInvalid");
                assert_eq!(file(world, KEYS), "- {id: mine}");
                secret(world, KEYS, &[("keys.yaml", "[]")]);
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            has_key(world, SHOP, "work-cmq-queue", 0);
        },
    )
    .after(&[shared]),
    Scenario::new(
        "generated keys outlast a prune and its revert",
        &[
            |world| delete(world, "Queue", "orders"),
            |world| {
                assert!(get(world, "Broker", "orders").is_null());
                orders(world);
            },
            |world| {
                ready(world, "Queue", &["orders"]);
                assert_eq!(messages(world, "orders"), Some(7));
                assert_eq!(file(world, "orders-cmq-keys"), file(world, "seen-keys"));
                delete(world, "Queue", "orders");
            },
            |world| delete(world, "PersistentVolumeClaim", "data-orders-cmq-0"),
        ],
        |world| assert!(get(world, "Secret", "orders-cmq-keys").is_null()),
    )
    .after(&[orders, orders_are_placed, |world| remember(world, "orders-cmq-keys")])
    .losing(),
    Scenario::new(
        "generated keys are adopted after a restore without owners",
        &[|world| {
            edit(world, "Secret", KEYS, &mut |secret| secret["metadata"]["ownerReferences"] = json!([]))
        }],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!(get(world, "Secret", KEYS)["metadata"]["ownerReferences"][0]["kind"], "Broker");
            assert_eq!(file(world, KEYS), file(world, "seen-keys"));
        },
    )
    .after(&[shared, |world| remember(world, KEYS)]),
    Scenario::new(
        "generated keys stay beside tokens if the spec names them",
        &[|world| {
            name_the_secret(world);
            super::access::accept_tokens(world);
            set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": ["bank"] }));
        }],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(file(world, KEYS).starts_with(&file(world, "seen-keys")));
            assert_eq!(reach(world), ["all", "bank"]);
            has_key(world, SHOP, "work-cmq-queue", 0);
        },
    )
    .after(&[super::access::publish_issuer, shared, |world| remember(world, KEYS)]),
    Scenario::new(
        "generated keys leave a foreign Secret of their name alone",
        &[shared, |world| {
            assert_eq!(condition(world, "Broker", "bus", "Ready"), "False NameConflict");
            says(world, "Broker", "bus", "name it in access.keysSecretRef");
            assert!(
                get(world, "Pod", "bus-cmq-0").is_null() && get(world, "Secret", "work-cmq-queue").is_null()
            );
            name_the_secret(world);
            set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": ["bank"] }));
        }],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!(file(world, KEYS), OWN_KEY);
            assert!(get(world, "Secret", KEYS)["metadata"]["ownerReferences"].is_null());
            has_key(world, SHOP, "work-cmq-queue", 0);
        },
    )
    .after(&[|world| secret(world, KEYS, &[("keys.yaml", OWN_KEY)])]),
    Scenario::new(
        "generated keys replace named ones only with consent",
        &[
            |world| set(world, "Broker", "bus", "/spec/access", Value::Null),
            |world| {
                says(world, "Broker", "bus", "access (generated keys replace its keys and tokens)");
                assert!(get(world, "Secret", KEYS).is_null() && mounted(world) == "keys");
                super::allow_removal(world, "Broker", "bus", "access");
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!(mounted(world), KEYS);
        },
    )
    .after(&[super::access::with_keys]),
];
