//! Makes the shards of a backup fit together: if it lacks the input of a worker, it has the result.
//!
//! A worker deletes its input after its result is acknowledged, perhaps by another shard, and each replica applies each shard at its own
//! pace. So a backup takes a [`Mark`], catches up with all leaders, and captures only if this node has applied no removal since the mark.
//! Each removal in it was then committed before it caught up, and so was every send before that removal. That alone makes it safe.
//!
//! Under load, such a moment does not come by itself. The backup then raises a barrier in the catalogue, and leaders that see it hold
//! removals back until it is lifted, or for [`HOLD_MS_MAX`]. An election, a slow broker or a dead backup can only make the check fail.

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{Catalogue, CatalogueEvent};
use cmq_engine::command::Command;
use cmq_engine::transfer::REPLAY_LABEL;
use cmq_engine::version::CONSISTENT_BACKUPS_SINCE;

use crate::requests::forwarder::CALL_WITHIN_MS;

/// Milliseconds for which deletes wait while a cluster under load captures its shards for a backup.
///
/// Beyond it: the deletes go on, and the backup tries again.
pub const HOLD_MS_MAX: u64 = 2_000;
// A request that was held still has to commit before its client is told that it has timed out.
const _: () = assert!(HOLD_MS_MAX < CALL_WITHIN_MS);

/// Whether a command may end a message because its result or its copy is stored elsewhere. Dead letters and redrives stay on their shard.
pub(crate) fn is_removal(command: &Command) -> bool {
    match command {
        Command::Delete { .. }
        | Command::CompleteAndSend { .. }
        | Command::Take { .. }
        | Command::Remove { .. } => true,
        Command::Catalogue { .. }
        | Command::Send { .. }
        | Command::Receive { .. }
        | Command::ChangeVisibility { .. }
        | Command::Expire
        | Command::KeepTrash { .. }
        | Command::Redrive { .. }
        | Command::Return { .. }
        | Command::Raise(_) => false,
    }
}

/// Changes whenever this node applies a removal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Mark(u64);

/// A barrier that this node has seen raised.
#[derive(Clone, Copy, Debug)]
struct Hold {
    barrier: QueueId,
    until_ms: u64,
}

/// The removals of all shards on this node.
#[derive(Debug, Default)]
pub(crate) struct Removals {
    mark: Mark,
    hold: Option<Hold>,
}

impl Removals {
    pub(crate) fn mark(&self) -> Mark {
        self.mark
    }

    pub(crate) fn applied(&mut self, command: &Command) {
        self.mark.0 += u64::from(is_removal(command));
    }

    /// A snapshot has replaced entries, any of which may have been a removal.
    pub(crate) fn skipped(&mut self) {
        self.mark.0 += 1;
    }

    /// A barrier that is read from a volume or a snapshot holds nothing: its backup is probably long over.
    pub(crate) fn on_catalogue_event(&mut self, catalogue: &Catalogue, event: &CatalogueEvent, now_ms: u64) {
        match event {
            CatalogueEvent::Put(entry)
                if entry.is_fence() && catalogue.engine().number >= CONSISTENT_BACKUPS_SINCE =>
            {
                self.hold = Some(Hold { barrier: entry.id, until_ms: now_ms + HOLD_MS_MAX });
            }
            CatalogueEvent::Removed(entry) if entry.is_fence() => self.hold = None,
            // A restored replay would skip the copies that its cursors have passed, and that the shards lack.
            CatalogueEvent::Put(entry) if entry.labels.get(REPLAY_LABEL).is_some() => self.mark.0 += 1,
            _ => {}
        }
    }

    /// The barrier behind which new removals wait.
    pub(crate) fn held_by(&self, now_ms: u64) -> Option<QueueId> {
        self.hold.filter(|hold| now_ms < hold.until_ms).map(|hold| hold.barrier)
    }
}
