//! What leaves the trash. Once a second, the catalogue's leader lets trash lanes give way, drops the entries that are empty or too old,
//! and evicts others if room is still short.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cmq_cluster::ClusterCore;
use cmq_cluster::replica::TrashUsage;
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::TrashCommand;
use cmq_engine::outcome::Handled;
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::eviction::lanes::{Shortage, giving_way};
use super::eviction::{Limit, evictions};
use super::{COMMANDS_AT_ONCE, TrashKeeper};
use crate::TriageCore;

const SWEEP_EVERY: Duration = Duration::from_secs(1);
/// Segments that a queue loses on each shard in one sweep. A segment is about an eighth of its trash lanes.
const ROUNDS_MAX: usize = 8;
/// How long an entry stays after its last message has returned. A backup copies the catalogue after the shards, and a restored shard drops
/// the messages of an entry that the catalogue lacks.
pub const DRAINED_ENTRY_STAYS: Duration = Duration::from_mins(1);

/// When the sweep first saw each entry whose messages have all returned, by its id.
#[derive(Debug, Default)]
pub(super) struct Drained(Mutex<BTreeMap<u64, u64>>);

impl Drained {
    /// Takes all entries that are drained now, and returns those that have been for long enough.
    fn overdue(&self, ids: &[u64], now_ms: u64) -> BTreeSet<u64> {
        let mut since = self.0.lock();
        *since = ids.iter().map(|id| (*id, since.get(id).copied().unwrap_or(now_ms))).collect();
        let has_stayed =
            |since_ms: u64| Duration::from_millis(now_ms.saturating_sub(since_ms)) >= DRAINED_ENTRY_STAYS;
        since.iter().filter(|(_, since_ms)| has_stayed(**since_ms)).map(|(id, _)| *id).collect()
    }
}

/// How many entries this leader's last sweep left. None: it was no leader then.
#[derive(Debug, Default)]
pub(super) struct Left(Mutex<Option<u64>>);

impl TrashKeeper {
    /// Sweeps once a second, and never returns.
    pub async fn run(&self, core: &TriageCore) {
        loop {
            sleep(SWEEP_EVERY).await;
            // What fails is left for the next sweep.
            _ = self.sweep(core).await;
        }
    }

    /// One pass over the trash. Only the catalogue's leader drops anything.
    pub async fn sweep(&self, core: &TriageCore) -> Result<(), ServiceError> {
        let cluster = &*core.cluster;
        cluster.undo_time.compare(&cluster.replica).await?;
        if cluster.undo_time.seconds().is_none() || !cluster.replica.leads_catalogue().await? {
            *self.left.0.lock() = None;
            return Ok(());
        }
        cluster.undo_time.tell_shards(&cluster.node, &cluster.replica).await?;
        drop_segments(cluster).await?;
        self.drop_entries(cluster).await
    }

    async fn drop_entries(&self, cluster: &ClusterCore) -> Result<(), ServiceError> {
        let (now_ms, mut all) = (cluster.clock().0, cluster.replica.trash(|_| true).await?);
        let is_drained = |held: &&TrashUsage| is_returning(held) && held.is_complete && held.messages == 0;
        let drained = Vec::from_iter(all.iter().filter(is_drained).map(|held| held.entry.id));
        let overdue = self.drained.overdue(&drained, now_ms);
        all.retain(|held| !is_returning(held) || overdue.contains(&held.entry.id));

        let (mut commands, mut kept) = (Vec::new(), Vec::new());
        for held in all {
            let (id, messages) = (held.entry.id, held.messages + held.lane_messages);
            if held.is_complete && messages == 0 {
                commands.push(TrashCommand::Erase { id });
            } else if held.entry.until_ms() <= now_ms {
                commands.push(ending(&held, TrashCommand::Expire { id }));
            } else if messages > 0 {
                // One that a shard has yet to report may be empty, and must not push out another.
                kept.push(held);
            }
        }
        let mut left = kept.len() as u64;
        if !kept.is_empty() {
            // Memory only stops the growth. Otherwise one member that restarts with too little of it would evict what all others can hold.
            let left_before = self.left.0.lock().unwrap_or(left);
            let fitting_entries = cluster.replica.queue_memory().await?.trash_entries().max(left_before);
            let limits = Limit::all_of(&cluster.room.measure(&cluster.replica).await?, fitting_entries);
            for (held, short_of) in evictions(&kept, &limits) {
                let (name, messages) = (held.name(), held.messages + held.lane_messages);
                tracing::warn!(
                    name,
                    messages,
                    short_of,
                    "the trash gives way: this cannot be undone any more"
                );
                commands.push(ending(held, TrashCommand::Evict { id: held.entry.id, messages }));
                left -= 1;
            }
        }
        *self.left.0.lock() = Some(left);
        for some in commands.chunks(COMMANDS_AT_ONCE) {
            cluster.apply_commands(some.iter().cloned().map(Into::into).collect()).await?;
        }
        Ok(())
    }
}

fn is_returning(held: &TrashUsage) -> bool {
    held.entry.returns_to.is_some()
}

/// The catalogue lets no entry expire or give way after its undo, so one that has only its trash lanes left is erased.
fn ending(held: &TrashUsage, command: TrashCommand) -> TrashCommand {
    if is_returning(held) { TrashCommand::Erase { id: held.entry.id } } else { command }
}

/// Lets trash lanes give way. It logs nothing, because steady expiry needs this for ever; the ledgers count it.
async fn drop_segments(cluster: &ClusterCore) -> Result<(), ServiceError> {
    if Shortage::all_of(&cluster.room.latest()).is_empty() {
        return Ok(());
    }
    for _ in 0..ROUNDS_MAX {
        let shortages = Shortage::all_of(&cluster.room.measure(&cluster.replica).await?);
        if shortages.is_empty() {
            break;
        }
        let (all, mut has_dropped) = (cluster.replica.trash_lanes().await?, false);
        for some in giving_way(&all, &shortages).chunks(COMMANDS_AT_ONCE) {
            // A shard without a leader must not keep the others, or the entries, from making room.
            let outcomes =
                join_all(some.iter().map(|lanes| cluster.remove(lanes.group(), lanes.oldest))).await;
            has_dropped |= outcomes.contains(&Ok(Handled::Done));
        }
        if !has_dropped {
            break;
        }
    }
    Ok(())
}
