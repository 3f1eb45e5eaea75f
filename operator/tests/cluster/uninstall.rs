//! What is done before the operator goes.

use std::time::Duration;

use cmq_operator::config::Installation;
use cmq_operator::uninstall::{Policy, prepare};

use crate::faults::Faults;
use crate::operator::{Operator, run_to_rest};
use crate::scenarios::{delete, get, shared};
use crate::world::{Snapshot, World};

/// Without its finalizer the Broker would go, and its pods too.
#[tokio::test(start_paused = true)]
async fn no_deletion_is_completed_by_orphaning() {
    let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
    let mut operator = Operator::start(&world, &faults);
    shared(&world);
    run_to_rest(&world, &faults, &mut operator).await;
    delete(&world, "Broker", "bus");
    let installation = Installation {
        watch_namespaces: Vec::new(),
        cleanup_binding: None,
        lease_name: "cmq-operator".into(),
        namespace: None,
    };
    let (client, time) = (world.server.plain_client(), Duration::from_secs(60));
    let refused = prepare(&client, &installation, "default", Policy::Orphan, time).await.unwrap_err();
    assert!(refused.to_string().contains("Broker shop/bus"), "{refused}");
    assert!(get(&world, "Broker", "bus").is_object());
}
