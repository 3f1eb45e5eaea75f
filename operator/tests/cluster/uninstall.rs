//! What is done before the operator goes.

use std::time::Duration;

use cmq_operator::config::Installation;
use cmq_operator::helm::unblock_upgrades;
use cmq_operator::uninstall::{Policy, UninstallError, prepare};
use k8s_openapi::api::core::v1::Secret;
use kube::api::PostParams;
use kube::{Api, ResourceExt};

use crate::cluster::faults::Faults;
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenarios::{delete, get, shared, topics};
use crate::cluster::world::{Snapshot, World};

/// A Broker with Queues, which the operator of `cmq-system` looks after.
async fn installed() -> (World, Operator) {
    let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
    let mut operator = Operator::start(&world, &faults);
    shared(&world);
    run_to_rest(&world, &faults, &mut operator).await;
    (world, operator)
}

async fn uninstall(world: &World, namespace: &str, policy: Policy) -> Result<(), UninstallError> {
    let installation = Installation {
        watch_namespaces: Vec::new(),
        cleanup_binding: None,
        lease_name: "cmq-operator".into(),
        namespace: None,
    };
    prepare(&world.server.plain_client(), &installation, namespace, policy, Duration::from_secs(60)).await
}

/// Without its finalizer the Broker would go, and its pods too.
#[tokio::test(start_paused = true)]
async fn no_deletion_is_completed_by_orphaning() {
    let (world, _operator) = installed().await;
    delete(&world, "Broker", "bus");
    let refused = uninstall(&world, "cmq-system", Policy::Orphan).await.unwrap_err();
    assert!(refused.to_string().contains("Broker shop/bus"), "{refused}");
    assert!(get(&world, "Broker", "bus").is_object());
}

#[tokio::test(start_paused = true)]
async fn a_second_installation_deletes_nothing_of_the_first() {
    let (world, _operator) = installed().await;
    for policy in [Policy::Delete, Policy::Refuse] {
        let result = uninstall(&world, "default", policy).await;
        assert!(matches!(result, Err(UninstallError::Foreign(_))), "{result:?}");
    }
    assert!(get(&world, "Queue", "work")["metadata"]["finalizers"].is_array());
    let own = uninstall(&world, "cmq-system", Policy::Refuse).await;
    assert!(matches!(own, Err(UninstallError::InUse(_))), "{own:?}");
}

#[tokio::test(start_paused = true)]
async fn policies_cover_topics_and_subscriptions() {
    for policy in [Policy::Orphan, Policy::Delete] {
        let (world, mut operator) = installed().await;
        topics::topic(&world);
        topics::subscriptions(&world);
        run_to_rest(&world, &Faults::default(), &mut operator).await;
        let refusal = uninstall(&world, "cmq-system", Policy::Refuse).await.unwrap_err().to_string();
        assert!(refusal.contains("Topic shop/events, Subscription shop/billing"), "{refusal}");
        if policy == Policy::Delete {
            uninstall(&world, "cmq-system", policy).await.unwrap();
            topics::all_gone(&world);
        } else {
            // A real operator ends when its Lease is seized.
            operator.kill();
            world.server.write(|store| store.create_namespace("cmq-system"));
            uninstall(&world, "cmq-system", policy).await.unwrap();
            for object in [get(&world, "Topic", "events"), get(&world, "Subscription", "shipping")] {
                assert!(object.is_object() && object["metadata"]["finalizers"][0].is_null(), "{object}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusal_leaves_helm_one_deployed_revision() {
    let (world, _operator) = installed().await;
    let client = world.server.plain_client();
    let secrets = Api::<Secret>::namespaced(client.clone(), "shop");
    for (release, rendered, before, after) in [
        ("upgraded", 2, ["superseded", "uninstalling"], ["superseded", "deployed"]),
        ("rolled-back", 1, ["uninstalling", "uninstalling"], ["uninstalling", "deployed"]),
        ("failed-upgrade", 2, ["deployed", "uninstalling"], ["deployed", "uninstalling"]),
        ("uninstalled", 1, ["uninstalling", "uninstalled"], ["uninstalling", "uninstalled"]),
    ] {
        let names = [1, 2].map(|revision| format!("sh.helm.release.v1.{release}.v{revision}"));
        for (name, status) in names.iter().zip(before) {
            let mut secret = Secret::default();
            secret.metadata.name = Some(name.clone());
            secret.labels_mut().insert("status".into(), status.into());
            secrets.create(&PostParams::default(), &secret).await.unwrap();
        }
        let is_upgradable = unblock_upgrades(&client, "shop", release, rendered).await.unwrap();
        assert_eq!(is_upgradable, after.contains(&"deployed"), "{release}");
        for (name, status) in names.iter().zip(after) {
            assert_eq!(secrets.get(name).await.unwrap().labels()["status"], status, "{name}");
        }
    }
}
