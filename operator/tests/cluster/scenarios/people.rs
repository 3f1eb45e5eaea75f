//! Sign-in for people.

use serde_json::{Value, json};

use super::access::{OLD_IMAGE, file};
use super::{allow_removal, annotate, broker, condition, get, ready, remember_pods, same_pod, says, set};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

const SERVICE: &str = "bus-cmq-console";

pub(crate) fn people() -> Value {
    let roles = json!([{ "group": "all", "role": "view" }, { "group": "shop", "role": "operate", "namespace": "shop" }]);
    json!({ "issuer": "https://login.example.com", "clientId": "cmq", "roles": roles })
}

fn with_people(world: &World) {
    broker(world, "bus", json!({ "people": people() }));
}

fn add_people(world: &World) {
    set(world, "Broker", "bus", "/spec/people", people());
}

fn set_roles(world: &World, roles: Value) {
    set(world, "Broker", "bus", "/spec/people/roles", roles);
}

/// What the pods read.
fn in_force(world: &World) -> Value {
    serde_json::from_str(&file(world, "people.yaml")).unwrap()
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "people come, their roles change without a restart, and they go",
        &[
            add_people,
            |world| {
                assert_eq!(in_force(world), people());
                assert_eq!(world.brokers().setting("shop/bus-cmq-0", "CMQ_PEOPLE_ADDR"), "0.0.0.0:9328");
                let spec = get(world, "Service", SERVICE)["spec"].take();
                assert_eq!(
                    (&spec["ports"][0]["port"], &spec["ports"][0]["targetPort"]),
                    (&json!(9328), &json!("people"))
                );
                let endpoint = get(world, "Broker", "bus")["status"]["endpoints"][2].take();
                assert_eq!(endpoint["address"], "http://bus-cmq-console.shop.svc:9328");
                remember_pods(world);
                set_roles(world, json!([{ "group": "all", "role": "read" }]));
            },
            |world| {
                assert_eq!(in_force(world)["roles"], json!([{ "group": "all", "role": "read" }]));
                assert!(same_pod(world, "bus-cmq-0"));
                set(world, "Broker", "bus", "/spec/people", Value::Null);
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(world.brokers().setting("shop/bus-cmq-0", "CMQ_PEOPLE").is_null());
            assert!(
                get(world, "Service", SERVICE).is_null() && get(world, "Secret", "bus-cmq-access").is_null()
            );
        },
    )
    .after(&[|world| broker(world, "bus", json!({}))]),
    Scenario::new(
        "people: a role that loses its namespace waits for consent, and a revocation beside it does not",
        &[
            |world| set_roles(world, json!([{ "group": "shop", "role": "operate" }])),
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True ConsentRequired");
                assert_eq!(in_force(world)["roles"], json!([people()["roles"][1]]));
                allow_removal(world, "Broker", "bus", "people.roles");
            },
        ],
        |world| assert_eq!(in_force(world)["roles"], json!([{ "group": "shop", "role": "operate" }])),
    )
    .after(&[with_people]),
    Scenario::new(
        "people: a file that no pod could start with is never written",
        &[|world| set(world, "Broker", "bus", "/spec/people/jwks", json!("not a key set"))],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True Invalid");
            says(world, "Broker", "bus", "jwks");
            assert_eq!(in_force(world), people());
        },
    )
    .after(&[with_people]),
    Scenario::new(
        "people: a pause tells that it keeps a removed role in force",
        &[
            |world| set(world, "Broker", "bus", "/spec/people/roles/0/role", json!("admin")),
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True Paused");
                set(world, "Broker", "bus", "/spec/people/roles/1/role", json!("read"));
            },
        ],
        |world| assert_eq!(condition(world, "Broker", "bus", "Ready"), "False RevocationPaused"),
    )
    .after(&[with_people, |world| annotate(world, "Broker", "bus", "cmq.dev/paused", json!("true"))]),
    Scenario::new("people: an old image serves on without them", &[add_people], |world| {
        assert_eq!(condition(world, "Broker", "bus", "Ready"), "False PolicyNotEnforced");
        assert_eq!(get(world, "Broker", "bus")["status"]["readyReplicas"], 1);
    })
    .after(&[|world| broker(world, "bus", json!({ "image": OLD_IMAGE }))]),
];
