//! For how long purges, deletions, expiries and discards can be undone.
//!
//! A broker gives the catalogue its setting before it passes on a purge or a deletion, so the setting holds from its first call on. Each
//! entry of the trash keeps the time that it was made with. The shards, which keep what expires or is discarded, get the setting of the
//! catalogue's leader.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cmq_engine::catalogue::TrashCommand;
use cmq_replication::Request;
use cmq_replication::runtime::{NodeHandle, QueryError};
use futures_util::future::join_all;

use crate::replica::Replica;

/// The setting of this broker.
#[derive(Debug, Default)]
pub struct UndoTime {
    seconds: OnceLock<u32>,
    /// Whether the catalogue had that time at the latest comparison.
    is_in_force: AtomicBool,
}

impl UndoTime {
    /// The first call decides.
    pub fn set(&self, time: Duration) {
        _ = self.seconds.set(u32::try_from(time.as_secs()).unwrap_or(u32::MAX));
    }

    /// None: this broker leaves the trash as it is.
    pub fn seconds(&self) -> Option<u32> {
        self.seconds.get().copied()
    }

    /// The command that must precede a purge or deletion, if any.
    pub(crate) async fn pending(&self, replica: &Replica) -> Result<Option<TrashCommand>, QueryError> {
        if self.is_in_force.load(Ordering::Relaxed) { Ok(None) } else { self.compare(replica).await }
    }

    /// The command that puts this setting into force, if any. It always reads the catalogue, so it notices another broker's setting.
    pub async fn compare(&self, replica: &Replica) -> Result<Option<TrashCommand>, QueryError> {
        let Some(seconds) = self.seconds() else { return Ok(None) };
        let agrees = replica.trash_header().await?.map(|(in_force, _)| in_force == seconds);
        self.is_in_force.store(agrees == Some(true), Ordering::Relaxed);
        Ok((agrees == Some(false)).then_some(TrashCommand::KeepFor { seconds }))
    }

    /// Gives this setting to each shard that has another. One that does not take it still differs at the next call.
    pub async fn tell_shards(&self, node: &NodeHandle, replica: &Replica) -> Result<(), QueryError> {
        let Some(seconds) = self.seconds() else { return Ok(()) };
        let shards = replica.shards_with_other_undo_time(seconds).await?;
        join_all(shards.into_iter().map(|shard| node.request(Request::KeepTrash { shard, seconds }))).await;
        Ok(())
    }
}
