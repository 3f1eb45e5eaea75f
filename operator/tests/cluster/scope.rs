//! An operator that looks after some namespaces only.

use std::time::Duration;

use cmq_operator::context::Settings;
use cmq_operator::watch::Scope;
use serde_json::json;

use crate::cluster::api::kinds::named;
use crate::cluster::api::store::Deletion;
use crate::cluster::faults::Faults;
use crate::cluster::operator::{CLOSED, Operator, run_to_rest, settings};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{
    SHOP, allow_removal, apply_in, delete, get, orders, pod, queue, ready, set, three,
};
use crate::cluster::world::{Snapshot, World};

/// As after the deletion of a namespace, which takes the roles in it along.
#[test]
fn a_namespace_without_rights_does_not_stop_the_work_in_others() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let scope = Scope::Namespaces([CLOSED, SHOP].map(str::to_owned).into());
        let mut operator = Operator::start_with(&world, &faults, Settings { scope, ..settings() });
        orders(&world);
        run_to_rest(&world, &faults, &mut operator).await;
        ready(&world, "Queue", &["orders"]);
        delete(&world, "Queue", "orders");
        run_to_rest(&world, &faults, &mut operator).await;
        assert!(get(&world, "Queue", "orders").is_null() && get(&world, "Broker", "orders").is_null());
    });
}

/// It may not read storage classes, so one pod is given a claim that gets no volume.
#[test]
fn a_storage_class_that_does_not_exist_can_be_taken_back() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let scope = Scope::Namespaces(vec![SHOP.into()]);
        let mut operator = Operator::start_with(&world, &faults, Settings { scope, ..settings() });
        three(&world);
        for (class, serving) in [(None, 3), (Some("slip"), 2), (None, 3)] {
            set(&world, "Broker", "bus", "/spec/storage/storageClassName", json!(class));
            allow_removal(
                &world,
                "Broker",
                "bus",
                if class.is_none() { "storage.storageClassName" } else { "" },
            );
            run_to_rest(&world, &faults, &mut operator).await;
            assert_eq!(get(&world, "Broker", "bus")["status"]["readyReplicas"], serving, "{class:?}");
        }
        ready(&world, "Broker", &["bus"]);
    });
}

const TEAM: &str = "team";
const BINDING: &str = "cleanup";

/// Starts an operator that has its rights by a binding in each of two namespaces.
fn bound(world: &World, faults: &Faults) -> Operator {
    let scope = Scope::Namespaces([TEAM, SHOP].map(str::to_owned).into());
    let cleanup_binding = Some(BINDING.into());
    Operator::start_with(
        world,
        faults,
        Settings { scope, cleanup_binding, broker_image: world.image(), ..settings() },
    )
}

/// Two namespaces with a Broker each; a Queue of the shop is on that of the team.
async fn two_namespaces() -> (World, Faults, Operator) {
    let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
    world.server.write(|store| store.create_namespace(TEAM));
    for namespace in [TEAM, SHOP] {
        let binding = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
            "metadata": { "name": BINDING, "namespace": namespace },
            "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": BINDING },
        });
        world.server.write(|store| crate::cluster::api::created(store, binding));
    }
    let mut operator = bound(&world, &faults);
    apply_in(
        &world,
        TEAM,
        "Queue",
        "bills",
        json!({ "broker": { "allowedNamespaces": { "names": [SHOP] } } }),
    );
    queue(&world, "guest", json!({ "brokerRef": { "name": "bills", "namespace": TEAM } }));
    orders(&world);
    run_to_rest(&world, &faults, &mut operator).await;
    ready(&world, "Queue", &["orders", "guest"]);
    (world, faults, operator)
}

/// The namespace of the team is deleted while no operator runs.
async fn without_the_team() -> (World, Faults, Operator) {
    let (world, faults, mut operator) = two_namespaces().await;
    operator.kill();
    world.server.write(|store| store.delete(named("Namespace"), "", TEAM, &Deletion::default())).unwrap();
    run_to_rest(&world, &faults, &mut operator).await;
    operator = bound(&world, &faults);
    run_to_rest(&world, &faults, &mut operator).await;
    (world, faults, operator)
}

#[test]
fn a_namespace_goes_though_it_takes_the_rights_along() {
    simulated(async {
        let (world, ..) = without_the_team().await;
        assert!(world.server.read().get(named("Namespace"), "", TEAM).is_none());
    });
}

#[test]
fn a_queue_goes_after_the_namespace_of_its_broker() {
    simulated(async {
        let (world, faults, mut operator) = without_the_team().await;
        delete(&world, "Queue", "guest");
        run_to_rest(&world, &faults, &mut operator).await;
        assert!(get(&world, "Queue", "guest").is_null());
    });
}

#[test]
fn an_upgrade_does_not_wait_for_a_namespace_that_is_gone() {
    simulated(async {
        let (world, faults, operator) = without_the_team().await;
        operator.kill();
        world.upgrade("registry.test/cmq-broker:2");
        run_to_rest(&world, &faults, &mut bound(&world, &faults)).await;
        assert_eq!(get(&world, "Pod", "orders-cmq-0")["spec"]["containers"][0]["image"], world.image());
    });
}

#[test]
fn rights_can_be_withdrawn() {
    simulated(async {
        let (world, faults, mut operator) = two_namespaces().await;
        delete(&world, "RoleBinding", BINDING);
        assert!(get(&world, "RoleBinding", BINDING).is_object(), "it is held");
        run_to_rest(&world, &faults, &mut operator).await;
        assert!(get(&world, "RoleBinding", BINDING).is_null());
    });
}

#[test]
fn a_broker_stays_with_the_first_of_two_operators_while_that_runs() {
    simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        let mut first = Operator::start(&world, &faults);
        orders(&world);
        run_to_rest(&world, &faults, &mut first).await;
        let (before, image) = (pod(&world, "orders-cmq-0"), "registry.test/cmq-broker:2");
        let other = Settings { namespace: "other".into(), broker_image: image.into(), ..settings() };
        let _second = Operator::start_with(&world, &faults, other);
        faults.take_writes();
        for _ in 0..20 {
            tokio::time::sleep(Duration::from_secs(60)).await;
            let writes = faults.take_writes();
            assert!(writes.len() <= 2, "in one minute: {writes:?}");
        }
        assert_eq!(pod(&world, "orders-cmq-0"), before);
        first.kill();
        tokio::time::sleep(Duration::from_secs(18 * 60)).await;
        assert_eq!(get(&world, "Pod", "orders-cmq-0")["spec"]["containers"][0]["image"], image);
        ready(&world, "Broker", &["orders"]);
    });
}
