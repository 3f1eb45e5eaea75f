//! Revocations that meet a slow garbage collector, or a pause.

use serde_json::{Value, json};

use super::{
    BANK, BANK_IS_FIRST, ROLE, SHOP_ALONE, base, grants, guards_metrics, of_bank, revoke, shared, shut_out,
    subjects, subscribe,
};
use crate::cluster::operator::NO_ROLES;
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::scenarios::access::file;
use crate::cluster::scenarios::{
    SHOP, annotate, condition, delete, get, queue, ready, remember_pods, same_pod, says, secret, set,
};
use crate::cluster::world::World;

const WITH_HELD_ROLE: &[Act] = &[shared, |world| base(world, SHOP), |world| switch(world, true), hold_role];

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "teams: pods wait for the end of a Role that the operator may not read",
        &[
            |world| {
                let metadata = json!({ "name": NO_ROLES, "namespace": SHOP });
                let marker = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata });
                world.server.write(|store| crate::cluster::api::created(store, marker));
                switch(world, false);
            },
            release_role,
        ],
        is_switched_off,
    )
    .after(WITH_HELD_ROLE),
    Scenario::new(
        "teams: pods wait for the end of a Role whose Secret somebody deleted",
        &[
            |world| {
                switch(world, false);
                delete(world, "Secret", ROLE);
            },
            release_role,
        ],
        is_switched_off,
    )
    .after(WITH_HELD_ROLE),
    Scenario::new(
        "teams: self-service is switched on again before its Role is gone",
        &[|world| switch(world, false), |world| switch(world, true), release_role],
        |world| {
            assert_eq!(subjects(world), ["shop/cmq-console"]);
            ready(world, "Broker", &["bus"]);
        },
    )
    .after(WITH_HELD_ROLE),
    Scenario::new(
        "teams: a paused Broker is not ready while it holds a revocation back",
        PAUSED_BROKER,
        |world| {
            assert!(file(world, "deny.yaml").contains("bank/*"));
            ready(world, "Broker", &["bus"]);
        },
    )
    .after(BANK_IS_FIRST),
    Scenario::new(
        "teams: a paused Queue or Topic is not ready while it holds a revocation back",
        PAUSED_TEAM,
        |world| {
            assert_eq!(grants(world), [false; 2]);
            ready(world, "Queue", &["jobs"]);
        },
    )
    .after(SHOP_ALONE),
    Scenario::new(
        "teams: a Queue is not ready while its paused Broker keeps the old keys",
        &[|world| {
            pause(world, "Broker", "orders", true);
            with_keys(world, "new");
        }],
        |world| {
            for kind in ["Broker", "Queue"] {
                assert_eq!(condition(world, kind, "orders", "Ready"), "False RevocationPaused");
            }
        },
    )
    .after(&[|world| with_keys(world, "old")]),
];

const PAUSED_BROKER: &[Act] = &[
    |world| switch(world, true),
    |world| {
        pause(world, "Broker", "bus", true);
        revoke(world, BANK);
    },
    |world| {
        assert_eq!(grants(world), [false; 2], "the platform's pause holds up no team");
        assert_eq!(of_bank(world, "Queue", "jobs")["conditions"][0]["status"], "True");
        assert_eq!(condition(world, "Broker", "bus", "Ready"), "True Paused");
        shut_out(world);
    },
    |world| {
        holds_back(world, "spec.allowedNamespaces");
        switch(world, false);
    },
    |world| {
        holds_back(world, "spec.selfService");
        set(world, "Broker", "bus", "/spec/access/deny", json!(["bank/*"]));
    },
    |world| {
        holds_back(world, "spec.access.deny");
        assert_eq!(file(world, "deny.yaml"), "[]");
        pause(world, "Broker", "bus", false);
    },
];

const PAUSED_TEAM: &[Act] = &[
    subscribe,
    |world| {
        pause(world, "Subscription", "all", true);
        pause(world, "Queue", "jobs", true);
        pause(world, "Topic", "events", true);
        set(world, "Broker", "bus", "/spec/access/deny", json!(["shop/*"]));
    },
    |world| {
        assert!(file(world, "deny.yaml").contains("shop/*"), "a team's pause holds up no denial");
        assert_eq!(condition(world, "Queue", "jobs", "Ready"), "True Paused");
        revoke(world, SHOP);
    },
    |world| {
        assert_eq!(grants(world), [true; 2]);
        assert_eq!(condition(world, "Queue", "jobs", "Ready"), "Unknown RevocationPaused");
        assert_eq!(condition(world, "Topic", "events", "Ready"), "Unknown Paused");
        pause(world, "Topic", "events", false);
    },
    |world| {
        assert_eq!(grants(world), [true, false], "a paused subscriber holds up no Topic");
        pause(world, "Queue", "jobs", false);
    },
];

fn switch(world: &World, self_service: bool) {
    set(world, "Broker", "bus", "/spec/selfService", json!(self_service));
}

/// Keeps the garbage collector from removing the Role and its binding.
fn hold_role(world: &World) {
    remember_pods(world);
    for kind in ["Role", "RoleBinding"] {
        // Unlike the simulated collector, a real one waits only for children that say so.
        assert_eq!(get(world, kind, ROLE)["metadata"]["ownerReferences"][0]["blockOwnerDeletion"], true);
        set(world, kind, ROLE, "/metadata/finalizers", json!(["test/hold"]));
    }
}

fn release_role(world: &World) {
    assert!(same_pod(world, "bus-cmq-0"));
    assert!(guards_metrics(world));
    assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True Changing");
    for kind in ["Role", "RoleBinding"] {
        set(world, kind, ROLE, "/metadata/finalizers", Value::Null);
    }
}

fn is_switched_off(world: &World) {
    assert!(get(world, "Role", ROLE).is_null() && !same_pod(world, "bus-cmq-0"));
    assert!(!guards_metrics(world));
    ready(world, "Broker", &["bus"]);
}

fn pause(world: &World, kind: &str, name: &str, is_paused: bool) {
    annotate(world, kind, name, "cmq.dev/paused", json!(is_paused.then_some("true")));
}

fn holds_back(world: &World, field: &str) {
    assert_eq!(condition(world, "Broker", "bus", "Ready"), "False RevocationPaused");
    says(world, "Broker", "bus", field);
}

fn with_keys(world: &World, name: &str) {
    secret(world, name, &[("keys.yaml", "[{id: all, secret: s}]")]);
    let access = json!({ "keysSecretRef": { "name": name, "key": "keys.yaml" } });
    queue(world, "orders", json!({ "broker": { "access": access } }));
}
