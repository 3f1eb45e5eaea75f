//! The Secrets that Queues and Topics get unasked.

use cmq_admin::access::{AccessKey, scaler_token};
use serde_json::{Value, json};

use super::{BANK, bus, give_key_to, vault};
use crate::cluster::scenario::Scenario;
use crate::cluster::scenarios::keys::has_key;
use crate::cluster::scenarios::{
    SHOP, annotate, apply, broker, condition, decoded, delete, edit, events, get, queue, ready, secret, set,
    text,
};
use crate::cluster::world::World;

/// Kind, name and Secret.
const OBJECTS: [(&str, &str, &str); 2] =
    [("Queue", "work", "work-cmq-queue"), ("Topic", "work", "work-cmq-topic")];

pub(super) fn entry(world: &World, secret: &str, name: &str) -> String {
    decoded(&get(world, "Secret", secret)["data"][name])
}

fn on_bus(world: &World) {
    for (kind, name, _) in OBJECTS {
        apply(world, kind, name, json!({ "brokerRef": { "name": "bus" } }));
    }
}

fn in_vault(world: &World) {
    for (kind, name, _) in OBJECTS {
        apply(world, kind, name, json!({ "brokerRef": { "name": "vault", "namespace": BANK } }));
    }
}

fn are_bound(world: &World) {
    for (kind, name, binding) in OBJECTS {
        ready(world, kind, &[name]);
        assert_eq!(get(world, kind, name)["status"]["binding"]["name"], binding);
        assert_eq!(get(world, "Secret", binding)["metadata"]["ownerReferences"][0]["kind"], kind);
        has_key(world, SHOP, binding, 0);
        let [id, secret] = ["username", "password"].map(|name| entry(world, binding, name));
        let token = scaler_token::of(&AccessKey { id, secret, namespaces: None });
        assert_eq!(entry(world, binding, "scalerToken"), token);
    }
}

/// Sees that both objects are healthy, and have a warning.
fn only_warn(world: &World, reason: &str, part: &str) {
    for (kind, name, _) in OBJECTS {
        ready(world, kind, &[name]);
        assert_eq!(condition(world, kind, name, "Ready"), "True Declared");
        let tells = |event: &Value| {
            event["regarding"]["kind"] == kind
                && event["type"] == "Warning"
                && text(&event["note"]).contains(part)
        };
        assert!(events(world, reason).iter().any(tells), "{kind}: {:#?}", events(world, reason));
    }
}

pub(in crate::cluster::scenarios) const SCENARIOS: &[Scenario] = &[
    Scenario::new("default bindings come with a new Broker", &[|world| {
        bus(world);
        on_bus(world);
    }], are_bound),
    Scenario::new("default bindings of an open Broker have the real key", &[on_bus], are_bound)
        .after(&[|world| broker(world, "bus", json!({ "access": { "anonymous": true } }))]),
    Scenario::new(
        "default bindings come back",
        &[|world| {
            delete(world, "Secret", "work-cmq-queue");
            edit(world, "Secret", "work-cmq-topic", &mut |secret| secret["data"] = json!({}));
        }],
        are_bound,
    )
    .after(&[bus, on_bus]),
    Scenario::new(
        "default bindings leave foreign Secrets alone",
        &[on_bus, |world| {
            only_warn(world, "NameConflict", "spec.bindingSecretName can name another");
            for (kind, name, binding) in OBJECTS {
                assert!(get(world, kind, name)["status"]["binding"].is_null());
                assert_eq!(get(world, "Secret", binding)["data"], json!({ "password": "dGhlaXJz" }));
            }
            set(world, "Queue", "work", "/spec/bindingSecretName", json!("other"));
            delete(world, "Secret", "work-cmq-topic");
        }],
        |world| {
            assert_eq!(entry(world, "work-cmq-queue", "password"), "theirs");
            has_key(world, SHOP, "other", 0);
            has_key(world, SHOP, "work-cmq-topic", 0);
        },
    )
    .after(&[bus, |world| {
        for (.., binding) in OBJECTS {
            secret(world, binding, &[("password", "theirs")]);
        }
    }]),
    Scenario::new(
        "default bindings of a team have only keys of its own",
        &[in_vault, |world| {
            only_warn(world, "BindingWithoutKey", "Broker bank/vault has none with namespaces: [shop]");
            for (.., binding) in OBJECTS {
                assert_eq!(entry(world, binding, "password") + &entry(world, binding, "scalerToken"), "");
            }
            give_key_to(world, "shop");
        }],
        |world| assert_eq!(OBJECTS.map(|(.., binding)| entry(world, binding, "username")), ["team"; 2]),
    )
    .after(&[vault]),
    Scenario::new(
        "default bindings give way to a name",
        &[|world| set(world, "Queue", "work", "/spec/bindingSecretName", json!("other"))],
        |world| {
            assert!(get(world, "Secret", "work-cmq-queue").is_null());
            has_key(world, SHOP, "other", 0);
        },
    )
    .after(&[bus, on_bus]),
    Scenario::new(
        "default bindings stay with a renamed Queue that names them",
        &[|world| {
            let spec = json!({ "brokerRef": { "name": "bus" }, "queueName": "work", "bindingSecretName": "work-cmq-queue" });
            queue(world, "renamed", spec);
            delete(world, "Queue", "work");
        }],
        |world| {
            ready(world, "Queue", &["renamed"]);
            let metadata = get(world, "Secret", "work-cmq-queue")["metadata"].take();
            assert_eq!(metadata["ownerReferences"][0]["name"], "renamed");
            assert_eq!(metadata["annotations"]["original"], "true");
        },
    )
    .after(&[bus, on_bus, |world| {
        annotate(world, "Secret", "work-cmq-queue", "original", json!("true"));
    }]),
];
