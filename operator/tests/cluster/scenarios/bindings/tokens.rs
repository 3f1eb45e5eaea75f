//! Bindings on a Broker that takes both tokens and keys.

use serde_json::{Value, json};

use super::{BANK, keys};
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::Scenario;
use crate::cluster::scenarios::access::with_tokens;
use crate::cluster::scenarios::{SHOP, apply_in, decoded, get, ready, set};
use crate::cluster::world::World;

const HOOK: &str = "{id: hook, secret: s, serviceAccount: other/hooks, inbox: true}";
const TEAM: &str = "{id: team, secret: s, namespaces: [bank]}";

fn shared(world: &World) {
    world.server.write(|store| store.create_namespace(BANK));
    with_tokens(world);
    set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": [BANK] }));
}

fn join(world: &World, kind: &str, name: &str) {
    apply_in(world, BANK, kind, name, json!({ "brokerRef": { "name": "bus", "namespace": SHOP } }));
}

fn give_keys(world: &World, list: &[&str]) {
    keys(world, &format!("[{}]", list.join(", ")));
    set(world, "Broker", "bus", "/spec/access/keysSecretRef", json!({ "name": "keys", "key": "keys.yaml" }));
}

/// The id of the key in a Secret of the team, or `token`.
fn credentials(world: &World, name: &str) -> String {
    let data: Value = world.server.read().get(named("Secret"), BANK, name).expect(name)["data"].clone();
    let has_token = ["AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ENDPOINT_URL_STS"]
        .map(|name| data[name].is_string());
    assert_eq!(has_token, [data["AWS_ACCESS_KEY_ID"].is_null(); 3], "{data}");
    if has_token[0] { "token".into() } else { decoded(&data["AWS_ACCESS_KEY_ID"]) }
}

fn keep_their_tokens(world: &World) {
    ready(world, "Broker", &["bus"]);
    assert!(get(world, "Pod", "bus-cmq-0")["spec"]["volumes"].to_string().contains("keys.yaml"));
    assert_eq!(["old-cmq-queue", "old-cmq-topic"].map(|name| credentials(world, name)), ["token"; 2]);
}

pub(in crate::cluster::scenarios) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "a key for a webhook changes no binding",
        &[
            |world| give_keys(world, &[HOOK]),
            |world| {
                keep_their_tokens(world);
                join(world, "Queue", "new");
            },
            |world| give_keys(world, &[HOOK, TEAM]),
            |world| join(world, "Queue", "newest"),
        ],
        |world| {
            keep_their_tokens(world);
            assert_eq!(credentials(world, "new-cmq-queue"), "token");
            assert_eq!(credentials(world, "newest-cmq-queue"), "team");
        },
    )
    .after(&[shared, |world| {
        join(world, "Queue", "old");
        join(world, "Topic", "old");
    }]),
    Scenario::new(
        "a binding has the token only until its revoked key is replaced",
        &[
            |world| {
                assert_eq!(credentials(world, "work-cmq-queue"), "team");
                give_keys(world, &[HOOK]);
            },
            |world| {
                assert_eq!(credentials(world, "work-cmq-queue"), "token");
                give_keys(world, &[HOOK, &TEAM.replace("team", "next")]);
            },
        ],
        |world| assert_eq!(credentials(world, "work-cmq-queue"), "next"),
    )
    .after(&[shared, |world| give_keys(world, &[TEAM]), |world| join(world, "Queue", "work")]),
];
