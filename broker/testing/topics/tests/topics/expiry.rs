//! Messages expire without end on a small volume, beside a purge and a backlog that has expired at once. Later a live queue needs the room.

use std::sync::Arc;

use cmq_cluster::types::{Outgoing, ServiceError};
use cmq_engine::ledger::RemovalCause;
use cmq_sim::finding::Verdict;
use cmq_storage::options::RESERVE_BYTES;
use futures_util::future::join_all;
use tokio::time::sleep;

use crate::audit::Audit;
use crate::cluster::{Cluster, SECOND};
use crate::plan::{Engine, Plan};
use crate::queue::{AMPLE, Queue};
use crate::run::simulate;
use crate::trash::require;

const DISK_HAS_ROOM: &str = "trash lanes fill no disk";
const SENDS_GO_ON: &str = "no send is refused because of trash lanes";
const BACKLOG_STAYS: &str = "a backlog that has expired stays whole while there is room";
const PURGE_STAYS: &str = "trash lanes give way before a purge";
/// Above the reserve. Without giving way, the steady queue would fill it in four minutes.
const VOLUME_BYTES: u64 = 14 << 20;
const RETENTION_SECONDS: u32 = 60;
const BATCH: usize = 10;

struct Run {
    cluster: Arc<Cluster>,
    audit: Audit,
}

impl Run {
    async fn script(&self) -> Verdict {
        self.cluster.machines.values().for_each(|machine| machine.use_small_volume(VOLUME_BYTES));
        self.cluster.start();
        for cause in [RemovalCause::Purged, RemovalCause::Expired, RemovalCause::TrashDropped] {
            self.audit.allow(cause);
        }
        let queues =
            ["purged", "backlog", "steady", "live"].map(|name| Queue::new(&self.cluster, name.into()));
        join_all(queues.iter().map(|queue| queue.create(AMPLE))).await;
        let [purged, backlog, steady, _] = &queues;
        tokio::join!(backlog.retain_for(RETENTION_SECONDS), steady.retain_for(RETENTION_SECONDS));

        self.load(10, &[("purged", 100), ("backlog", 100)]).await?;
        sleep(5 * SECOND).await;
        let (purged_messages, expiring) = (purged.messages().await, backlog.messages().await);
        purged.purge().await;

        self.load(260, &[("steady", 50)]).await?;
        let kept = self.expired_in_trash("backlog").await;
        require(kept == expiring && kept > 0, BACKLOG_STAYS, || format!("{kept} of {expiring} are left"))?;

        // The volume then has room for the live messages, the purge, and a quarter of what the trash lanes held.
        self.load(60, &[("steady", 50), ("live", 100)]).await?;
        let trash = self.cluster.retry(async |service| service.triage().trash().await).await;
        let stays = trash.entries.iter().any(|entry| entry.messages == purged_messages);
        require(stays && trash.evicted_messages == 0, PURGE_STAYS, || format!("{trash:?}"))
    }

    /// Sends so many messages of 1 KiB to each queue in each second.
    async fn load(&self, seconds: u32, rates: &[(&str, usize)]) -> Verdict {
        let send = async |queue: &str| {
            let messages = vec![Outgoing::text(vec![b'x'; 1_024]); BATCH];
            self.cluster.service().await.queues().send(queue, messages).await.err()
        };
        let batches = Vec::from_iter(rates.iter().flat_map(|(queue, rate)| vec![*queue; rate / BATCH]));
        for second in 0..seconds {
            let (errors, ()) = tokio::join!(join_all(batches.iter().map(|queue| send(queue))), sleep(SECOND));
            let is_refused = errors.contains(&Some(ServiceError::DiskFull));
            require(!is_refused, SENDS_GO_ON, || format!("after {second} s of {rates:?}"))?;
            for (node, machine) in &self.cluster.machines {
                let has_room = machine.space().0 > RESERVE_BYTES;
                require(has_room, DISK_HAS_ROOM, || format!("node {node} after {second} s of {rates:?}"))?;
            }
        }
        Ok(())
    }

    async fn expired_in_trash(&self, name: &str) -> u64 {
        let id = self.cluster.retry(async |service| service.queues().find(name).await).await.id;
        let node = self.cluster.handle(1).unwrap();
        let expired = node.query(move |driver| {
            driver.shard_machines().filter_map(|it| Some(it.trash_lanes(it.epoch(id)?).expired)).sum()
        });
        expired.await.unwrap()
    }
}

#[test]
fn steady_expiry_fills_no_disk_and_pushes_out_no_purge() {
    // One node, and three.
    for seed in [0, 3] {
        let script = |cluster| async {
            let run = Run { audit: Audit::new(&cluster), cluster };
            run.audit.watch(run.script()).await
        };
        let plan = Plan { engine: Engine::New, has_trash: true, log_bytes: 64 << 10, ..Plan::new(seed) };
        assert_eq!(simulate(seed, plan, script).finding, None, "seed {seed}");
    }
}
