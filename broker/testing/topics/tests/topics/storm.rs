//! What goes wrong with the brokers.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cmq_replication::NodeId;
use fastrand::Rng;
use tokio::time::{advance, sleep, timeout};

use crate::cluster::{Cluster, SECOND};
use crate::plan::Engine;

/// Faults in a run. Even if each lasts a day, no copy gets 14 days old, at which a parked one expires.
const FAULTS: usize = 12;
/// Longer than the deduplication window.
const MINUTES: Duration = Duration::from_mins(6);
/// Longer than the retries of a push.
const DAY: Duration = Duration::from_hours(25);

/// Leaves all nodes running and connected.
pub(crate) async fn run(cluster: &Arc<Cluster>) {
    let mut rng = cluster.rng();
    let upgrade_at = (cluster.plan.engine == Engine::Raised).then(|| rng.usize(2..FAULTS - 2));
    for at in 0..FAULTS {
        sleep(Duration::from_millis(rng.u64(1_000..5_000))).await;
        let victim = rng.u64(1..=cluster.plan.nodes);
        // Dispatchers are idle most of the time, and a fault shows most between two of their writes.
        for _ in 0..rng.u8(..12) {
            _ = timeout(SECOND / 2, cluster.machines[&victim].writes.notified()).await;
        }
        if upgrade_at == Some(at) {
            upgrade(cluster).await;
        } else {
            fail(cluster, victim, &mut rng).await;
            cluster.start();
        }
    }
    cluster.network.lock().unwrap().calm();
}

/// Restarts one node after the other with the new program.
pub(crate) async fn upgrade(cluster: &Arc<Cluster>) {
    cluster.history.note("the cluster", "is upgraded");
    cluster.install_new_engine();
    for id in cluster.machines.keys() {
        cluster.crash(*id);
        cluster.start();
        sleep(SECOND).await;
    }
}

/// Lets a broker fail at one of its next writes, and leaves all running.
pub(crate) async fn strike(cluster: &Arc<Cluster>) {
    let mut rng = cluster.rng();
    let victim = rng.u64(1..=cluster.plan.nodes);
    for _ in 0..rng.u8(..6) {
        _ = timeout(SECOND / 2, cluster.machines[&victim].writes.notified()).await;
    }
    fail(cluster, victim, &mut rng).await;
    cluster.start();
}

pub(crate) async fn fail(cluster: &Cluster, victim: NodeId, rng: &mut Rng) {
    let note = |what| cluster.history.note("the cluster", what);
    let duration = Duration::from_millis(rng.u64(100..5_000));
    match rng.u8(..10) {
        0..3 => {
            let (what, duration) =
                if rng.u8(..4) == 0 { ("is down for a day", DAY) } else { ("is down for minutes", MINUTES) };
            note(what);
            cluster.machines.keys().for_each(|id| cluster.crash(*id));
            advance(duration).await;
        }
        // Dispatchers survive a freeze, and go on with leases that have ended.
        3..5 => {
            let (what, duration) =
                if rng.bool() { ("freezes for a day", DAY) } else { ("freezes for minutes", MINUTES) };
            note(what);
            advance(duration).await;
        }
        5 => {
            note("has full disks");
            let set = |is_full| {
                cluster
                    .machines
                    .values()
                    .for_each(|machine| machine.is_full.store(is_full, Ordering::Relaxed))
            };
            set(true);
            sleep(duration).await;
            set(false);
        }
        6..8 if cluster.plan.nodes > 1 => {
            note("is partitioned");
            for other in cluster.machines.keys() {
                let mut network = cluster.network.lock().unwrap();
                network.block(*other, victim);
                if rng.bool() {
                    network.block(victim, *other);
                }
            }
            sleep(2 * duration).await;
            cluster.network.lock().unwrap().heal();
        }
        _ => {
            cluster.crash(victim);
            sleep(duration).await;
        }
    }
}
