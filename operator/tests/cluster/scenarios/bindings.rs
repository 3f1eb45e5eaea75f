//! Secrets for programs: they come with their queue, follow its Broker, and go.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::{
    apply_in, broker, condition, decoded, delete, delete_in_foreground, get, queue, ready, secret, set,
};
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

mod calls;
pub(super) mod tokens;
pub(super) mod unnamed;

/// The namespace of another team.
const BANK: &str = "bank";

/// An entry of the binding Secret of the Queue `work`; empty if it has none.
fn entry(world: &World, name: &str) -> String {
    decoded(&get(world, "Secret", "work-binding")["data"][name])
}

/// A Queue with a binding.
fn work(world: &World) {
    queue(world, "work", json!({ "brokerRef": { "name": "bus" }, "bindingSecretName": "work-binding" }));
}

fn bus(world: &World) {
    broker(world, "bus", json!({}));
}

/// A Broker that checks access keys, which are there.
fn guarded(world: &World) {
    keys(
        world,
        "[{id: b, secret: s, namespaces: [bank]}, {id: first, secret: one}, {id: second, secret: two}]",
    );
    broker(world, "bus", json!({ "access": { "keysSecretRef": { "name": "keys", "key": "keys.yaml" } } }));
}

/// The same in another namespace.
fn vault(world: &World) {
    let metadata = json!({ "name": "keys", "namespace": BANK });
    let data = vault_keys("");
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data });
    let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": BANK } });
    world.server.write(|store| [namespace, secret].map(|object| crate::cluster::api::created(store, object)));
    let access = json!({ "keysSecretRef": { "name": "keys", "key": "keys.yaml" } });
    let spec = json!({ "access": access, "allowedNamespaces": { "names": [super::SHOP] } });
    apply_in(world, BANK, "Broker", "vault", spec);
}

fn work_in_vault(world: &World) {
    let vault = json!({ "name": "vault", "namespace": BANK });
    queue(world, "work", json!({ "brokerRef": vault, "bindingSecretName": "work-binding" }));
}

/// Keys that are not for the shop, and one for these namespaces.
fn vault_keys(namespaces: &str) -> Value {
    let others = "{id: all, secret: s}, {id: bank, secret: s, namespaces: [bank]}";
    let keys = format!("[{others}, {{id: team, secret: own, namespaces: [{namespaces}]}}]");
    json!({ "keys.yaml": BASE64_STANDARD.encode(keys) })
}

fn give_key_to(world: &World, namespaces: &str) {
    let changed = world.server.write(|store| {
        store.change(named("Secret"), BANK, "keys", "kubectl-edit", false, |secret| {
            secret["data"] = vault_keys(namespaces);
            Ok(())
        })
    });
    changed.expect("the Secret is there");
}

fn has_no_key(world: &World) {
    assert_eq!(condition(world, "Queue", "work", "Ready"), "True BindingWithoutKey");
    let said = get(world, "Queue", "work")["status"]["conditions"].to_string();
    assert!(said.contains("Broker bank/vault has none with namespaces: [shop]"), "{said}");
    assert_eq!(entry(world, "AWS_ENDPOINT_URL_SQS"), "http://vault-cmq.bank.svc:9324");
    let held = get(world, "Secret", "work-binding")["data"].clone();
    for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "username", "password", "scalerToken"] {
        assert!(held[name].is_null(), "{name}");
    }
}

fn keys(world: &World, text: &str) {
    secret(world, "keys", &[("keys.yaml", text)]);
}

fn access_key(world: &World) -> (String, String) {
    (entry(world, "AWS_ACCESS_KEY_ID"), entry(world, "AWS_SECRET_ACCESS_KEY"))
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("bind programs", &[work], |world| {
        ready(world, "Queue", &["work"]);
        assert_eq!(get(world, "Queue", "work")["status"]["binding"], json!({ "name": "work-binding" }));
        assert_eq!(entry(world, "QUEUE_URL"), "http://bus-cmq.shop.svc:9324/000000000000/work");
        super::keys::has_key(world, super::SHOP, "work-binding", 0);
        assert!(get(world, "Secret", "work-cmq-queue").is_null());
        assert_eq!(get(world, "Secret", "work-binding")["metadata"]["ownerReferences"][0]["kind"], "Queue");
    })
    .after(&[bus]),
    Scenario::new(
        "a binding follows keys and TLS",
        &[
            |world| {
                assert_eq!(access_key(world), ("first".into(), "one".into()));
                let others = "{id: hook, secret: s, inbox: true}, {id: tofu, secret: s, namespaces: [shop], mayCreate: true}";
                keys(world, &format!("[{others}, {{id: second, secret: two, namespaces: [bank, shop]}}]"));
            },
            |world| {
                assert_eq!(access_key(world), ("second".into(), "two".into()));
                set(world, "Broker", "bus", "/spec/tls", json!({ "client": {} }));
            },
        ],
        |world| {
            ready(world, "Queue", &["work"]);
            assert_eq!(entry(world, "AWS_ENDPOINT_URL_SQS"), "https://bus-cmq.shop.svc:9324");
            let authority = &get(world, "Secret", "bus-cmq-client-tls")["data"]["ca.crt"];
            assert_eq!(entry(world, "ca.crt"), decoded(authority));
        },
    )
    .after(&[guarded, work]),
    Scenario::new(
        "a binding says how pods are reached while they cannot change",
        &[|world| {
            super::edit(world, "Broker", "bus", &mut |broker| {
                broker["spec"]["tls"] = json!({ "client": {} });
                broker["spec"]["image"] = json!("registry.test/cmq-broker:bad");
            });
        }],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "Ready"), "True RolloutStuck");
            assert_eq!(entry(world, "AWS_ENDPOINT_URL_SQS"), "http://bus-cmq.shop.svc:9324");
        },
    )
    .after(&[bus, work]),
    Scenario::new(
        "a binding keeps the key and the authority of pods that cannot change",
        &[
            |world| {
                let own = get(world, "Secret", "bus-cmq-tls")["data"].take();
                let [leaf, key] = ["tls.crt", "tls.key"].map(|name| decoded(&own[name]));
                secret(world, "public", &[("tls.crt", &leaf), ("tls.key", &key)]);
                secret(world, "other", &[("keys.yaml", "[{id: other, secret: three}]")]);
                super::edit(world, "Broker", "bus", &mut |broker| {
                    broker["spec"]["tls"]["client"] = json!({ "secretRef": { "name": "public" } });
                    broker["spec"]["access"]["keysSecretRef"]["name"] = json!("other");
                    broker["spec"]["image"] = json!("registry.test/cmq-broker:bad");
                });
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True RolloutStuck");
                assert_eq!(access_key(world).0, "first");
                let authority = &get(world, "Secret", "bus-cmq-client-tls")["data"]["ca.crt"];
                assert!(
                    entry(world, "ca.crt").contains("BEGIN") && entry(world, "ca.crt") == decoded(authority)
                );
                set(world, "Broker", "bus", "/spec/image", Value::Null);
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!((access_key(world).0, entry(world, "ca.crt")), ("other".into(), String::new()));
        },
    )
    .after(&[guarded, |world| set(world, "Broker", "bus", "/spec/tls", json!({ "client": {} })), work]),
    Scenario::new("a binding is made while a new certificate is awaited", &[work], |world| {
        let authority = &get(world, "Secret", "bus-cmq-client-tls")["data"]["ca.crt"];
        assert!(entry(world, "ca.crt").contains("BEGIN") && entry(world, "ca.crt") == decoded(authority));
    })
    .after(&[
        |world| broker(world, "bus", json!({ "tls": { "client": {} } })),
        |world| set(world, "Broker", "bus", "/spec/tls/client", json!({ "secretRef": { "name": "later" } })),
    ]),
    Scenario::new(
        "a binding follows the pods while a change of its queue is refused",
        &[|world| set(world, "Broker", "bus", "/spec/tls", json!({ "client": {} }))],
        |world| assert_eq!(entry(world, "AWS_ENDPOINT_URL_SQS"), "https://bus-cmq.shop.svc:9324"),
    )
    .after(&[bus, work, |world| {
        queue(world, "ordered.fifo", json!({ "brokerRef": { "name": "bus" }, "fifo": {} }));
        let rule = json!({ "queueRef": { "name": "ordered.fifo" }, "maxReceiveCount": 3 });
        set(world, "Queue", "work", "/spec/deadLetter", rule);
    }]),
    Scenario::new(
        "a binding serves the consumers of a queue that waits for them",
        &[
            |world| delete_in_foreground(world, "Queue", "work"),
            |world| {
                assert_eq!(condition(world, "Queue", "work", "DeletionBlocked"), "True NotEmpty");
                assert_eq!(entry(world, "QUEUE_NAME"), "work");
                world.brokers().put_messages("work", 0);
            },
        ],
        |world| {
            assert!(get(world, "Queue", "work").is_null() && get(world, "Secret", "work-binding").is_null());
        },
    )
    .after(&[bus, work, |world| world.brokers().put_messages("work", 7)]),
    Scenario::new(
        "a binding gets another name, and then the default one",
        &[
            |world| set(world, "Queue", "work", "/spec/bindingSecretName", json!("other")),
            |world| {
                assert!(get(world, "Secret", "work-binding").is_null());
                assert!(get(world, "Secret", "other").is_object());
                set(world, "Queue", "work", "/spec/bindingSecretName", Value::Null);
            },
        ],
        |world| {
            ready(world, "Queue", &["work"]);
            assert!(get(world, "Secret", "other").is_null());
            assert_eq!(get(world, "Queue", "work")["status"]["binding"]["name"], "work-cmq-queue");
            assert!(get(world, "Secret", "work-cmq-queue").is_object());
        },
    )
    .after(&[bus, work]),
    Scenario::new(
        "the secret of a binding belongs to somebody else",
        &[
            |world| set(world, "Queue", "work", "/spec/bindingSecretName", json!("taken")),
            |world| {
                assert_eq!(condition(world, "Queue", "work", "Ready"), "False NameConflict");
                assert_eq!(condition(world, "Queue", "work", "InSync"), "True Declared");
                assert!(get(world, "Queue", "work")["status"]["binding"].is_null());
                assert_eq!(decoded(&get(world, "Secret", "taken")["data"]["password"]), "theirs");
                delete(world, "Secret", "taken");
            },
        ],
        |world| {
            ready(world, "Queue", &["work"]);
            assert!(get(world, "Secret", "taken")["data"]["QUEUE_URL"].is_string());
        },
    )
    .after(&[bus, work, |world| secret(world, "taken", &[("password", "theirs")])]),
    Scenario::new(
        "a binding of a team has only keys of its own",
        &[
            work_in_vault,
            |world| {
                has_no_key(world);
                give_key_to(world, "shop");
            },
            |world| {
                assert_eq!(condition(world, "Queue", "work", "Ready"), "True Declared");
                assert_eq!(access_key(world), ("team".into(), "own".into()));
                give_key_to(world, "shop, bank");
            },
        ],
        has_no_key,
    )
    .after(&[vault]),
    Scenario::new(
        "a binding without a key hides no full volume",
        &[|world| world.brokers().are_full = true],
        |world| {
            assert_eq!(condition(world, "Queue", "work", "Ready"), "True DiskFull");
        },
    )
    .after(&[vault, work_in_vault, has_no_key]),
    Scenario::new(
        "a rotation while the keys are wrong",
        &[|world| super::annotate(world, "Broker", "bus", "cmq.dev/rotate-certificates", json!("1"))],
        |world| {
            let authority = &get(world, "Secret", "bus-cmq-client-tls")["data"]["ca.crt"];
            assert_eq!(entry(world, "ca.crt"), decoded(authority));
            assert_eq!(access_key(world).0, "first");
        },
    )
    .after(&[
        guarded,
        |world| set(world, "Broker", "bus", "/spec/tls", json!({ "client": {} })),
        work,
        |world| keys(world, "[{id: first}]"),
    ]),
];
