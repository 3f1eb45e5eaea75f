//! ServiceAccounts, grants and quotas.

use serde_json::{Value, json};

use super::{
    SHOP, apply, broker, condition, decoded, delete, edit, get, queue, ready, remember_pods, same_pod,
    secret, set,
};
use crate::cluster::api::issuer::ISSUER;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

/// An image that knows none of the flags that a spec can ask for.
pub(super) const OLD_IMAGE: &str = "registry.test/cmq-broker:flagless";

pub(super) fn publish_issuer(world: &World) {
    let metadata = json!({ "name": ISSUER, "namespace": SHOP });
    let map =
        json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": { "kid": "first" } });
    world.server.write(|store| crate::cluster::api::created(store, map));
}

fn open(world: &World) {
    broker(world, "bus", json!({ "access": { "anonymous": true } }));
}

pub(super) fn with_keys(world: &World) {
    let keys = "[{id: web, secret: s, serviceAccount: shop/web}, {id: all, secret: s}]";
    secret(world, "keys", &[("keys.yaml", keys)]);
    broker(world, "bus", json!({ "access": { "keysSecretRef": { "name": "keys", "key": "keys.yaml" } } }));
}

pub(super) fn accept_tokens(world: &World) {
    edit(world, "Broker", "bus", &mut |broker| {
        let tokens = json!({ "anonymous": null, "serviceAccounts": { "allowPlainHttp": true } });
        json_patch::merge(&mut broker["spec"]["access"], &tokens);
    });
}

pub(super) fn with_tokens(world: &World) {
    publish_issuer(world);
    broker(world, "bus", json!({}));
    accept_tokens(world);
}

fn grants() -> Value {
    json!([{ "serviceAccount": "web", "rights": ["send"] }])
}

fn work(world: &World) {
    queue(
        world,
        "work",
        json!({ "brokerRef": { "name": "bus" }, "bindingSecretName": "work", "grants": grants() }),
    );
}

fn binding(world: &World, name: &str) -> String {
    decoded(&get(world, "Secret", "work")["data"][name])
}

pub(super) fn file(world: &World, name: &str) -> String {
    decoded(&get(world, "Secret", "bus-cmq-access")["data"][name])
}

fn is_stopped(world: &World, reason: &str) {
    assert_eq!(condition(world, "Broker", "bus", "Ready"), format!("False {reason}"));
    assert_eq!(get(world, "StatefulSet", "bus-cmq")["spec"]["replicas"], 0);
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "service accounts close an open broker",
        &[
            |world| {
                work(world);
                apply(world, "Topic", "news", json!({ "brokerRef": { "name": "bus" }, "grants": grants() }));
            },
            |world| {
                assert_eq!(condition(world, "Queue", "work", "Ready"), "False GrantsNotEnforced");
                assert_eq!(condition(world, "Topic", "news", "Ready"), "False GrantsNotEnforced");
                accept_tokens(world);
            },
            |world| {
                is_stopped(world, "IssuerUnavailable");
                publish_issuer(world);
            },
        ],
        |world| {
            ready(world, "Queue", &["work"]);
            ready(world, "Topic", &["news"]);
            assert_eq!(json!(world.brokers().topics["bus"].topics.values().next().unwrap().grants), grants());
            assert!(file(world, "issuer.yaml").contains(r#""audience":"bus-cmq.shop.svc""#));
            assert_eq!(binding(world, "AWS_ENDPOINT_URL_STS"), "http://bus-cmq.shop.svc:9324");
            assert_eq!(binding(world, "AWS_ACCESS_KEY_ID"), "");
        },
    )
    .after(&[open]),
    Scenario::new(
        "service accounts take the place of keys in a binding",
        &[
            |world| set(world, "Queue", "work", "/spec/bindingCredentials", json!("ServiceAccount")),
            |world| {
                assert_eq!(condition(world, "Queue", "work", "Stalled"), "True ServiceAccountsOff");
                assert_eq!(binding(world, "AWS_ACCESS_KEY_ID"), "all");
                accept_tokens(world);
            },
            |world| {
                assert_eq!(binding(world, "AWS_SECRET_ACCESS_KEY") + &binding(world, "password"), "");
                set(world, "Queue", "work", "/spec/bindingCredentials", Value::Null);
            },
            |world| {
                assert_eq!(binding(world, "AWS_ACCESS_KEY_ID"), "");
                set(world, "Queue", "work", "/spec/bindingCredentials", json!("AccessKey"));
            },
        ],
        |world| {
            assert_eq!(binding(world, "AWS_ACCESS_KEY_ID"), "all");
            assert_eq!(binding(world, "AWS_ENDPOINT_URL_STS"), "");
        },
    )
    .after(&[publish_issuer, with_keys, work]),
    Scenario::new(
        "service accounts follow issuer and denials without a restart",
        &[
            |world| set(world, "ConfigMap", ISSUER, "/data/kid", json!("second")),
            |world| delete(world, "ConfigMap", ISSUER),
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True IssuerUnavailable");
                edit(world, "Broker", "bus", &mut |broker| {
                    broker["spec"]["access"]["deny"] = json!(["shop/web"]);
                    broker["spec"]["access"]["mayCreate"] = json!(["bank/*"]);
                    broker["spec"]["memory"] = json!("1Mi");
                });
            },
        ],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True Invalid");
            assert_eq!(file(world, "deny.yaml"), r#"["shop/web"]"#);
            assert_eq!(file(world, "may-create.yaml"), r#"["bank/*"]"#);
            let issuer = file(world, "issuer.yaml");
            assert!(issuer.contains("second") && !issuer.contains("first"), "{issuer}");
            assert_eq!(file(world, "signing.key"), decoded(&get(world, "Secret", "seen-key")["data"]["key"]));
            assert!(same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[with_tokens, |world| {
        remember_pods(world);
        secret(world, "seen-key", &[("key", &file(world, "signing.key"))]);
    }]),
    // The stop has no faults, because a refused write of the Secret leads to another closed state: that of the next scenario.
    Scenario::new(
        "service accounts stop open pods of an old image",
        &[|world| {
            is_stopped(world, "PolicyNotEnforced");
            set(world, "Broker", "bus", "/spec/image", Value::Null);
        }],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[
        publish_issuer,
        |world| {
            broker(
                world,
                "bus",
                json!({ "replicas": 3, "image": OLD_IMAGE, "access": { "anonymous": true } }),
            )
        },
        accept_tokens,
    ]),
    Scenario::new(
        "service accounts keep stopped pods of an old image from serving",
        &[publish_issuer],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "Ready"), "False CrashLooping");
            assert_eq!(get(world, "Broker", "bus")["status"]["readyReplicas"], 0);
        },
    )
    .after(&[
        |world| broker(world, "bus", json!({ "image": OLD_IMAGE, "access": { "anonymous": true } })),
        accept_tokens,
    ]),
    Scenario::new(
        "service accounts and quotas are not ready on an old image with keys",
        &[
            |world| {
                accept_tokens(world);
                set(world, "Broker", "bus", "/spec/quotas", json!([{ "namespace": "*", "queues": 1 }]));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "False PolicyNotEnforced");
                assert_eq!(get(world, "Broker", "bus")["status"]["readyReplicas"], 1);
                assert_eq!(file(world, "quotas.yaml"), r#"[{"namespace":"*","queues":1}]"#);
                super::allow_removal(world, "Broker", "bus", "quotas");
                set(world, "Broker", "bus", "/spec/quotas", Value::Null);
                set(world, "Broker", "bus", "/spec/access/serviceAccounts", Value::Null);
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(get(world, "Secret", "bus-cmq-access").is_null());
        },
    )
    .after(&[|world| {
        publish_issuer(world);
        with_keys(world);
        set(world, "Broker", "bus", "/spec/image", json!(OLD_IMAGE));
    }]),
];
