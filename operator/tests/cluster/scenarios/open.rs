//! Pods that take any call: the operator closes them only if the spec has `access`.

use serde_json::{Value, json};

use super::keys::{has_key, mounted};
use super::{
    SHOP, allow_removal, annotate, broker, condition, delete, get, queue, ready, remember_pods, same_pod,
    says, set,
};
use crate::cluster::operator::IMAGE;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

const NEW_IMAGE: &str = "registry.test/cmq-broker:2";

fn open_with(world: &World, replicas: i32) {
    broker(world, "bus", json!({ "replicas": replicas, "access": { "anonymous": true } }));
    queue(world, "work", json!({ "brokerRef": { "name": "bus" } }));
}

/// An anonymous Broker with a Queue.
pub(super) fn open(world: &World) {
    open_with(world, 1);
}

/// The same with three pods.
pub(super) fn three_open(world: &World) {
    open_with(world, 3);
}

fn drop_access(world: &World) {
    set(world, "Broker", "bus", "/spec/access", Value::Null);
}

fn answer(world: &World, anonymous: bool) {
    set(world, "Broker", "bus", "/spec/access", json!({ "anonymous": anonymous }));
}

/// A new operator meets what 0.5.0 leaves: open pods, no `access`, and no keys. The golden files show that the template is the same.
fn upgrade(world: &World) {
    drop_access(world);
    delete(world, "Secret", "bus-cmq-keys");
    world.upgrade(NEW_IMAGE);
}

fn is_open(world: &World) -> bool {
    let allowed = get(world, "ConfigMap", "bus-cmq")["data"]["CMQ_ALLOW_ANONYMOUS"].take();
    assert_eq!(allowed == "client", mounted(world).is_null(), "{allowed}");
    allowed == "client"
}

fn asks(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True ConsentRequired");
    assert_eq!(get(world, "Broker", "bus")["status"]["staysOpen"], true);
    let status = get(world, "Broker", "bus")["status"].to_string();
    for line in ["`access: {anonymous: true}`", "`access: {anonymous: false}`"] {
        assert!(status.contains(line), "{status}");
    }
}

fn serves_and_asks(world: &World) {
    asks(world);
    assert!(is_open(world));
    assert_eq!(condition(world, "Broker", "bus", "Ready"), "True ConsentRequired");
    assert_eq!(condition(world, "Broker", "bus", "AllReplicasReady"), "True Serving");
    ready(world, "Queue", &["work"]);
}

fn is_closed(world: &World) {
    ready(world, "Broker", &["bus"]);
    assert!(!is_open(world) && get(world, "Broker", "bus")["status"]["staysOpen"].is_null());
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "open pods are upgraded, and stay open on order",
        &[upgrade, |world| {
            serves_and_asks(world);
            assert_eq!(get(world, "Pod", "bus-cmq-0")["spec"]["containers"][0]["image"], NEW_IMAGE);
            remember_pods(world);
            answer(world, true);
        }],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(is_open(world) && same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[open]),
    Scenario::new(
        "open pods close on order, with the key that programs already have",
        &[
            |world| {
                serves_and_asks(world);
                has_key(world, SHOP, "work-cmq-queue", 0);
                let keys = super::decoded(&get(world, "Secret", "work-cmq-queue")["data"]["password"]);
                super::secret(world, "seen-key", &[("password", &keys)]);
                answer(world, false);
            },
            |world| {
                is_closed(world);
                remember_pods(world);
                drop_access(world);
            },
        ],
        |world| {
            is_closed(world);
            assert!(same_pod(world, "bus-cmq-0"));
            has_key(world, SHOP, "work-cmq-queue", 0);
            let password = |name| get(world, "Secret", name)["data"]["password"].take();
            assert_eq!(password("work-cmq-queue"), password("seen-key"));
        },
    )
    .after(&[three_open, upgrade]),
    Scenario::new(
        "open pods stay when a merge drops the field, whatever the annotation says",
        &[drop_access, |world| set(world, "Broker", "bus", "/spec/replicas", json!(3))],
        |world| {
            serves_and_asks(world);
            assert!(same_pod(world, "bus-cmq-0"));
            assert_eq!(get(world, "Broker", "bus")["status"]["readyReplicas"], 3);
        },
    )
    .after(&[open, |world| allow_removal(world, "Broker", "bus", "access"), remember_pods]),
    Scenario::new(
        "open pods of a stopped Broker start open",
        &[upgrade, |world| {
            asks(world);
            set(world, "Broker", "bus", "/spec/stopped", json!(false));
        }],
        serves_and_asks,
    )
    .after(&[open, |world| set(world, "Broker", "bus", "/spec/stopped", json!(true))]),
    Scenario::new(
        "open pods outlast a pause and their StatefulSet",
        &[
            |world| set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi")),
            |world| annotate(world, "Broker", "bus", "cmq.dev/paused", json!("true")),
            |world| delete(world, "StatefulSet", "bus-cmq"),
            |world| annotate(world, "Broker", "bus", "cmq.dev/paused", Value::Null),
        ],
        serves_and_asks,
    )
    .after(&[open, drop_access]),
    Scenario::new(
        "open pods do not come back with a new Broker",
        &[|world| delete(world, "Broker", "bus"), |world| broker(world, "bus", json!({}))],
        is_closed,
    )
    .after(&[|world| broker(world, "bus", json!({ "access": { "anonymous": true } })), drop_access]),
    Scenario::new(
        "open pods do not come of an order that was taken back",
        &[
            |world| {
                answer(world, true);
                set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:bad"));
            },
            |world| {
                drop_access(world);
                set(world, "Broker", "bus", "/spec/image", Value::Null);
            },
        ],
        is_closed,
    )
    .after(&[super::shared]),
    Scenario::new(
        "open pods of a Queue name the line for that Queue",
        &[
            |world| queue(world, "orders", json!({ "broker": {} })),
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True ConsentRequired");
                says(world, "Broker", "orders", "until spec.broker of Queue orders has access");
                queue(world, "orders", json!({ "broker": { "access": { "anonymous": false } } }));
            },
        ],
        |world| ready(world, "Queue", &["orders"]),
    )
    .after(&[|world| queue(world, "orders", json!({ "broker": { "access": { "anonymous": true } } }))]),
    Scenario::new(
        "open pods enforce no grants",
        &[
            |world| {
                let grants = json!([{ "serviceAccount": "web", "rights": ["send"] }]);
                set(world, "Queue", "work", "/spec/grants", grants);
            },
            |world| {
                assert_eq!(condition(world, "Queue", "work", "Ready"), "False GrantsNotEnforced");
                answer(world, false);
            },
            |world| {
                assert_eq!(condition(world, "Queue", "work", "Ready"), "False GrantsNotEnforced");
                super::access::accept_tokens(world);
            },
        ],
        |world| ready(world, "Queue", &["work"]),
    )
    .after(&[super::access::publish_issuer, open, drop_access]),
    Scenario::new("open pods with a pinned image do not restart in an upgrade", &[upgrade], |world| {
        serves_and_asks(world);
        assert!(same_pod(world, "bus-cmq-0"));
    })
    .after(&[open, |world| set(world, "Broker", "bus", "/spec/image", json!(IMAGE)), remember_pods]),
    Scenario::new(
        "open pods show a failed upgrade, and others wait for their turn also with the answer",
        &[
            |world| world.upgrade("registry.test/cmq-broker:bad"),
            |world| annotate(world, "Broker", "next", "cmq.dev/paused", Value::Null),
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True RolloutStuck");
                says(world, "Broker", "bus", "the pods stay open to everybody");
                says(world, "Broker", "next", "Meanwhile, UpgradeWaits");
                set(world, "Broker", "next", "/spec/access", json!({ "anonymous": true }));
            },
        ],
        |world| {
            assert_eq!(condition(world, "Broker", "next", "Reconciling"), "True UpgradeWaits");
            assert!(is_open(world) && same_pod(world, "next-cmq-0"));
        },
    )
    .after(&[
        open,
        |world| broker(world, "next", json!({ "access": { "anonymous": true } })),
        |world| {
            drop_access(world);
            set(world, "Broker", "next", "/spec/access", Value::Null);
        },
        |world| annotate(world, "Broker", "next", "cmq.dev/paused", json!("true")),
        remember_pods,
    ]),
    Scenario::new(
        "open pods get no advice to close while they can get no keys",
        &[|world| {
            upgrade(world);
            super::secret(world, "bus-cmq-keys", &[("other", "x")]);
        }],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True NameConflict");
            assert!(
                is_open(world) && !get(world, "Broker", "bus")["status"].to_string().contains("anonymous")
            );
        },
    )
    .after(&[open]),
];
