//! Purges and deletions can be undone for a while. The catalogue lists what they have removed, and the shards keep it.
//!
//! The catalogue's leader proposes which entries go (`trash/sweep.rs`).

mod copies;
pub mod eviction;
mod lanes;
pub mod sweep;
mod undo;

use std::time::Duration;

use cmq_admin::trash::{Erased, Trash, TrashEntry as ListedEntry};
use cmq_cluster::replica::TrashUsage;
use cmq_cluster::run_to_end;
use cmq_cluster::trail::Object;
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::TrashCommand;
use cmq_engine::ledger::Tally;

use crate::Triage;
use crate::places::Holder;

pub(crate) use copies::copy_in;
pub use copies::return_copies;
pub use eviction::TRASH_ENTRIES_KEPT;
pub use undo::UndoError;

/// Commands for the trash that are on their way at once.
pub const COMMANDS_AT_ONCE: usize = 256;

/// What one broker remembers between its sweeps and undos.
#[derive(Debug, Default)]
pub struct TrashKeeper {
    drained: sweep::Drained,
    left: sweep::Left,
    /// Held during the undo of a team, so that the check of its quota sees the undos before it.
    undoing: tokio::sync::Mutex<()>,
}

impl Triage<'_> {
    /// Sets for how long purges and deletions can be undone. The first call decides. Without one, this broker leaves the trash as it is.
    pub fn set_undo_time(self, time: Duration) {
        self.core.cluster.undo_time.set(time);
    }

    /// For how many seconds a purge or deletion can be undone. 0: not at all.
    pub fn undo_seconds(self) -> u64 {
        self.core.cluster.undo_time.seconds().map_or(0, u64::from)
    }

    /// What the trash would keep of a purge or deletion now, in bytes. None: all of it, because no member is short of disk space.
    pub fn trash_bytes_max(self) -> Option<u64> {
        self.core.cluster.room.latest().trash_bytes_max()
    }

    /// What the caller can bring back.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn trash(self) -> Result<Trash, ServiceError> {
        let held = self.own_trash().await?;
        let (_, evictions) = self.core.cluster.replica.trash_header().await?.unwrap_or_default();
        let Tally { messages, latest_ms, .. } =
            if self.caller.directory.scope().is_none() { evictions } else { Tally::default() };
        let mut entries = Vec::new();
        let alias_of = self.topics().former_aliases();
        for held in held.iter().filter(|held| held.messages > 0) {
            let entry = &held.entry;
            let present =
                self.core.cluster.directory.find_id(entry.queue.id).filter(|it| entry.may_return_to(it));
            let name = present.map_or_else(|| held.name(), |queue| queue.name.to_string());
            let alias = |(topic, name)| Some(format!("{topic}/{}", alias_of(topic, name)?));
            entries.push(ListedEntry {
                id: entry.id,
                kind: held.kind(),
                name,
                queue_id: entry.queue.id.0,
                alias: held.subscription().and_then(alias),
                namespace: held.tenant().map(Into::into),
                messages: held.messages,
                bytes: held.bytes,
                removed_ms: entry.at_ms,
                until_ms: entry.until_ms(),
                returning: entry.returns_to.is_some(),
            });
        }
        entries.sort_unstable_by_key(|entry| std::cmp::Reverse(entry.id));
        let evicted_ms = (messages > 0).then_some(latest_ms);
        Ok(Trash { undo_seconds: self.undo_seconds(), entries, evicted_messages: messages, evicted_ms })
    }

    /// Drops an entry of the trash for good. None: all that the caller sees, and the trash lanes that stay otherwise. Both count their expired and
    /// discarded messages. Messages that are returning belong to their queue, and stay.
    ///
    /// # Errors
    /// The caller sees no such entry, its messages are returning, or the broker cannot take the call now.
    pub async fn erase_trash(self, id: Option<u64>) -> Result<Erased, UndoError> {
        let mut held = match id {
            Some(id) => vec![self.own_entry(id).await?],
            None => self.own_trash().await?,
        };
        let returning = Vec::from_iter(held.extract_if(.., |held| held.entry.returns_to.is_some()));
        if id.is_some() && held.is_empty() {
            let remedy = "an undo is returning these messages; purge their queue, or delete their subscription, and then erase them";
            return Err(UndoError::Obstacle(remedy.into()));
        }
        let (core, mut staying) =
            (self.core.clone(), if id.is_none() { self.live_holders() } else { Vec::new() });
        staying.extend(returning.into_iter().map(Holder::in_trash));
        let erase = async move {
            let mut erased = Erased { messages: core.drop_trash_lanes(&staying).await? };
            for some in held.chunks(COMMANDS_AT_ONCE) {
                let commands = some.iter().map(|it| TrashCommand::Erase { id: it.entry.id }.into());
                let outcomes = core.cluster.apply_commands(commands.collect()).await?;
                for (held, _) in some.iter().zip(outcomes).filter(|(_, done)| done.is_ok()) {
                    if let messages @ 1.. = held.messages + held.lane_messages {
                        tracing::info!(name = held.name(), messages, "trash erased");
                        erased.messages += messages;
                    }
                }
            }
            Ok(erased)
        };
        run_to_end(erase).await?
    }

    pub(crate) async fn own_trash(self) -> Result<Vec<TrashUsage>, ServiceError> {
        self.cluster().catch_up().await?;
        let mut held = self.core.cluster.replica.trash(|_| true).await?;
        held.retain(|held| self.sees_trash(held));
        Ok(held)
    }

    /// The entry of another tenant is missing, like its queues.
    async fn own_entry(self, id: u64) -> Result<TrashUsage, UndoError> {
        self.cluster().catch_up().await?;
        let held = self
            .core
            .cluster
            .replica
            .trash(move |entry| entry.id == id)
            .await
            .map_err(ServiceError::from)?
            .pop();
        let held = held.filter(|held| self.sees_trash(held)).ok_or(UndoError::Missing(id))?;
        match held.subscription() {
            Some((topic, name)) => self.caller.add_to_trail(format_args!("subscription/{topic}/{name}")),
            None => self.caller.add_to_trail(Object::Queue(&held.entry.queue.name)),
        }
        Ok(held)
    }

    pub(crate) fn sees_trash(self, held: &TrashUsage) -> bool {
        self.has_namespace(held.tenant())
    }
}
