//! Which entries leave the trash. Once a second, the catalogue's leader drops those that are empty or too old, and then makes room.

use std::collections::BTreeMap;
use std::time::Duration;

use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::TrashCommand;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::eviction::{Limit, evictions};
use super::{COMMANDS_AT_ONCE, TrashKeeper};
use crate::TriageCore;

const SWEEP_EVERY: Duration = Duration::from_secs(1);
/// How long an entry stays after its last message has returned. A backup copies the catalogue after the shards, and a restored shard drops
/// the messages of an entry that the catalogue lacks.
pub const DRAINED_ENTRY_STAYS: Duration = Duration::from_mins(1);

/// When the sweep first saw each entry whose messages have all returned, by its id.
#[derive(Debug, Default)]
pub(super) struct Drained(Mutex<BTreeMap<u64, u64>>);

impl Drained {
    /// Takes all entries that are drained now, and returns those that have been for long enough.
    fn overdue(&self, ids: &[u64], now_ms: u64) -> Vec<u64> {
        let mut since = self.0.lock();
        *since = ids.iter().map(|id| (*id, since.get(id).copied().unwrap_or(now_ms))).collect();
        let has_stayed =
            |since_ms: u64| Duration::from_millis(now_ms.saturating_sub(since_ms)) >= DRAINED_ENTRY_STAYS;
        since.iter().filter(|(_, since_ms)| has_stayed(**since_ms)).map(|(id, _)| *id).collect()
    }
}

impl TrashKeeper {
    /// Sweeps once a second, and never returns.
    pub async fn run(&self, core: &TriageCore) {
        loop {
            sleep(SWEEP_EVERY).await;
            // What fails is left for the next sweep.
            _ = self.sweep(core).await;
        }
    }

    /// One pass over the trash. Only the catalogue's leader drops entries.
    pub async fn sweep(&self, core: &TriageCore) -> Result<(), ServiceError> {
        core.cluster.undo_time.compare(&core.cluster.replica).await?;
        if core.cluster.undo_time.seconds().is_none() || !core.cluster.replica.leads_catalogue().await? {
            return Ok(());
        }
        let (now_ms, mut commands, mut kept, mut drained) =
            (core.cluster.clock().0, Vec::new(), Vec::new(), Vec::new());
        for held in core.cluster.replica.trash(|_| true).await? {
            let (id, is_empty) = (held.entry.id, held.is_complete && held.messages == 0);
            match held.entry.returns_to {
                Some(_) => drained.extend(is_empty.then_some(id)),
                None if is_empty => commands.push(TrashCommand::Erase { id }),
                None if held.entry.until_ms() <= now_ms => commands.push(TrashCommand::Expire { id }),
                // One that a shard has yet to report may be empty, and must not push out another.
                None => kept.extend((held.messages > 0).then_some(held)),
            }
        }
        commands
            .extend(self.drained.overdue(&drained, now_ms).into_iter().map(|id| TrashCommand::Erase { id }));
        if !kept.is_empty() {
            for (held, short_of) in
                evictions(&kept, &Limit::all_of(&core.cluster.room.measure(&core.cluster.replica).await?))
            {
                let (name, messages) = (held.name(), held.messages);
                tracing::warn!(
                    name,
                    messages,
                    short_of,
                    "the trash gives way: this cannot be undone any more"
                );
                commands.push(TrashCommand::Evict { id: held.entry.id, messages });
            }
        }
        for some in commands.chunks(COMMANDS_AT_ONCE) {
            core.cluster.apply_commands(some.iter().cloned().map(Into::into).collect()).await?;
        }
        Ok(())
    }
}
