//! `kubectl delete -f` of each file in `examples/` ends although messages wait, and `kubectl apply -f` brings them back.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::{SHOP, apply, condition, delete, get, messages, secret, text};
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

const MESSAGES: u64 = 7;
const PARKED: u64 = 3;

/// The scenario of some files, whose Broker may be in another one that stays.
macro_rules! example {
    ($($file:literal),+ $(on $base:literal)?) => {
        Scenario::new(
            concat!("examples:", $(" ", $file,)+ " is deleted, and applied again"),
            &[|world| delete_all(world, &[$($file),+]), |world| apply_again(world, &[$($file),+])],
            |world| are_back(world, &[$($file),+]),
        )
        .after(&[
            prepare,
            |world| apply_all(world, &[$($base,)? $($file),+]),
            |world| fill(world, &[$($file),+]),
        ])
    };
}

pub(super) const SCENARIOS: &[Scenario] = &[
    example!("quickstart.yaml"),
    example!("fifo.yaml"),
    example!("schedules.yaml"),
    example!("worker.yaml"),
    example!("topics.yaml"),
    example!("replay.yaml"),
    example!("service-accounts.yaml"),
    example!("keda.yaml"),
    example!("lambda.yaml" on "keda.yaml"),
    example!("team.yaml" on "production.yaml"),
    example!("move.yaml" on "production.yaml"),
    example!("production.yaml", "team.yaml"),
    example!("kustomize/base/messaging.yaml"),
];

#[test]
fn no_example_deletes_messages_and_each_has_a_scenario() {
    let mut folders = vec![folder()];
    let mut checked = 0;
    while let Some(next) = folders.pop() {
        for path in fs::read_dir(next).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "yaml") {
                let file = path.strip_prefix(folder()).unwrap().to_str().unwrap();
                // As text, so that a patch of Kustomize and a line to uncomment count too.
                let content = fs::read_to_string(&path).unwrap().replace(['"', '\'', ' '], "");
                let deletes = content.replace("DeleteIfEmpty", "").contains("deletionPolicy:Delete");
                assert!(!deletes, "{file} has deletionPolicy: Delete");
                let has_scenario = SCENARIOS.iter().any(|it| it.name.contains(&format!(" {file} ")));
                assert_eq!(has_scenario, !objects(&[file]).is_empty(), "{file}");
                checked += usize::from(has_scenario);
            }
        }
    }
    assert_eq!(checked, SCENARIOS.len());
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples")
}

/// The kinds, names and specs of CMQ's objects in these files. All are moved to the shop.
fn objects(files: &[&str]) -> Vec<(String, String, Value)> {
    let documents = files.iter().flat_map(|file| {
        let content = fs::read_to_string(folder().join(file)).unwrap();
        let content = content.replace("namespace: platform", &format!("namespace: {SHOP}"));
        // No Job runs here, so the backup would become overdue in the middle of a scenario.
        let content = content.replace("maxAgeSeconds:", "# maxAgeSeconds:");
        serde_saphyr::from_multiple::<Value>(&content).unwrap()
    });
    let ours = documents.filter(|object| text(&object["apiVersion"]).starts_with("cmq.dev/"));
    ours.map(|it| (text(&it["kind"]), text(&it["metadata"]["name"]), it["spec"].clone())).collect()
}

/// What the examples expect of a cluster.
fn prepare(world: &World) {
    super::access::publish_issuer(world);
    secret(world, "s3", &[("AWS_ACCESS_KEY_ID", "made-up"), ("AWS_SECRET_ACCESS_KEY", "made-up")]);
}

fn apply_all(world: &World, files: &[&str]) {
    objects(files).into_iter().for_each(|(kind, name, spec)| apply(world, &kind, &name, spec));
}

fn delete_all(world: &World, files: &[&str]) {
    objects(files).iter().for_each(|(kind, name, _)| delete(world, kind, name));
}

/// Parked messages never leave by themselves. On a Broker that stays, a Subscription waits for them, so it gets none there.
fn parked(files: &[&str]) -> u64 {
    if objects(files).iter().any(|(kind, ..)| kind == "Broker") { PARKED } else { 0 }
}

fn fill(world: &World, files: &[&str]) {
    for (kind, name, _) in objects(files) {
        let status = get(world, &kind, &name)["status"].take();
        if kind == "Queue" {
            world.brokers().put_messages(&text(&status["queueName"]), MESSAGES);
        } else if kind == "Subscription" {
            for topics in world.brokers().topics.values_mut() {
                topics.statuses.entry(name.clone()).or_default().parked = parked(files);
            }
        }
    }
}

fn apply_again(world: &World, files: &[&str]) {
    for (kind, name, _) in objects(files) {
        assert_eq!(get(world, &kind, &name), Value::Null, "the deletion of {kind} {name} waits");
    }
    let subscriptions = objects(files).iter().filter(|(kind, ..)| kind == "Subscription").count();
    let kept: usize = world.brokers().topics.values().map(|topics| topics.subscriptions.len()).sum();
    assert_eq!(kept, if parked(files) > 0 { subscriptions } else { 0 });
    let has_broker = world.server.read().list(named("Broker"), None).next().is_some();
    for claim in world.server.read().list(named("PersistentVolumeClaim"), None).filter(|_| !has_broker) {
        let options = &claim["metadata"]["annotations"]["argocd.argoproj.io/sync-options"];
        assert_eq!(options, "Prune=false,Delete=false");
    }
    apply_all(world, files);
}

fn are_back(world: &World, files: &[&str]) {
    for (kind, name, _) in objects(files) {
        let status = get(world, &kind, &name)["status"].take();
        assert!(condition(world, &kind, &name, "Ready").starts_with("True"), "{kind} {name}: {status:#}");
        if kind == "Queue" {
            assert_eq!(messages(world, &text(&status["queueName"])), Some(MESSAGES), "{name}");
            assert_eq!(status["backlog"], MESSAGES, "{name}");
        } else if kind == "Subscription" {
            assert_eq!(status["parked"].as_u64().unwrap_or_default(), parked(files), "{name}");
        }
    }
    let brokers = world.brokers();
    assert!(brokers.topics.values().flat_map(|topics| topics.subscriptions.values()).all(|it| !it.draining));
}
