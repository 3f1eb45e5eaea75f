//! Purges and deletions can be undone for a while. The catalogue lists what they have removed, and the shards keep it.
//!
//! A broker gives the catalogue its undo time before it passes on a purge or a deletion, so the setting holds from its first call on. Each
//! entry keeps the time that it was made with. The catalogue's leader proposes which entries go (`trash/sweep.rs`).

mod eviction;
mod sweep;
#[cfg(test)]
mod tests;
mod undo;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cmq_admin::trash::{Erased, Trash, TrashEntry as ListedEntry, TrashKind};
use cmq_engine::catalogue::{Role, TrashCause, TrashCommand, TrashEntry};
use cmq_engine::ledger::Tally;
use cmq_engine::version::TRASH_SINCE;
use cmq_replication::driver::Driver;
use cmq_replication::figures::SURVEY_QUEUES;
use cmq_replication::runtime::Token;

use crate::directory::Directory;
use crate::topics::subscriber_namespace;
use crate::trail::Object;
use crate::types::ServiceError;
use crate::{Core, Service, room, run_to_end};

pub use eviction::TRASH_ENTRIES_KEPT;
pub(crate) use sweep::{run, sweep};
pub use undo::UndoError;

/// Commands for the trash that are on their way at once.
const COMMANDS_AT_ONCE: usize = 256;

/// The setting of this broker.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    undo_time: OnceLock<Duration>,
    /// Whether the catalogue had that time at the latest look.
    is_in_force: AtomicBool,
    drained: sweep::Drained,
    /// Held during the undo of a team, so that the check of its quota sees the undos before it.
    undoing: tokio::sync::Mutex<()>,
}

/// An entry, with what this broker's replicas hold of it.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    pub(crate) entry: Arc<TrashEntry>,
    pub(crate) messages: u64,
    bytes: u64,
    /// What it takes on the volumes of each shard's holders, from shard 1 on.
    disk_bytes: Vec<u64>,
    memory_bytes: usize,
    /// Whether every shard has heard of it. Until then it may hold more.
    is_complete: bool,
}

impl Held {
    pub(crate) fn read(driver: &Driver<Token>, entry: Arc<TrashEntry>) -> Self {
        let shards = driver.catalogue().map_or(0, |catalogue| usize::from(catalogue.shards()));
        let is_complete = driver.shard_machines().filter(|it| it.revision() >= entry.id).count() == shards;
        let (epoch, disk_bytes) = (entry.epoch(), Vec::new());
        let mut held = Self { entry, messages: 0, bytes: 0, disk_bytes, memory_bytes: 0, is_complete };
        for part in driver.shard_machines().map(|shard| shard.trashed(epoch).unwrap_or_default()) {
            held.disk_bytes.push(room::disk_bytes(part.messages, part.bytes));
            held.messages += part.messages;
            held.bytes += part.bytes;
            held.memory_bytes += part.memory_bytes;
        }
        held
    }

    /// The namespace that may see and undo it.
    pub(crate) fn tenant(&self) -> Option<&str> {
        self.entry.queue.tenant().or_else(|| subscriber_namespace(&self.entry.queue.labels))
    }

    /// The names of the topic and the subscription whose copies it holds.
    pub(crate) fn subscription(&self) -> Option<(&str, &str)> {
        let queue = &self.entry.queue;
        queue.name.split_once(':').filter(|_| queue.role != Role::Queue)?.1.split_once(':')
    }

    fn kind(&self) -> TrashKind {
        match (&self.entry.queue.role, self.entry.cause) {
            (Role::Queue, TrashCause::Purged) => TrashKind::PurgedQueue,
            (Role::Queue, _) => TrashKind::DeletedQueue,
            _ if self.entry.queue.parks_for().is_some() => TrashKind::Parked,
            _ => TrashKind::Backlog,
        }
    }

    fn name(&self) -> String {
        let own = || self.entry.queue.name.to_string();
        self.subscription().map_or_else(own, |(topic, name)| format!("{topic}/{name}"))
    }
}

impl Service {
    /// Sets for how long purges and deletions can be undone. The first call decides. Without one, this broker leaves the trash as it is.
    pub fn set_undo_time(&self, time: Duration) {
        _ = self.core.trash.undo_time.set(time);
    }

    /// For how many seconds a purge or deletion can be undone under this engine version. 0: not at all.
    pub fn undo_seconds(&self, engine: u32) -> u64 {
        if engine >= TRASH_SINCE { self.core.undo_seconds().into() } else { 0 }
    }

    /// What the trash would keep of a purge or deletion now, in bytes. None: all of it, because no member is short of disk space.
    pub fn trash_bytes_max(&self) -> Option<u64> {
        self.core.room.latest().trash_bytes_max()
    }

    /// What the caller can bring back.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn trash(&self) -> Result<Trash, ServiceError> {
        let held = self.own_trash().await?;
        let look =
            |driver: &Driver<Token>| driver.catalogue().map(|it| (it.engine().number, it.trash_evictions()));
        let (engine, evictions) = self.core.query_for_client(look).await?.unwrap_or_default();
        let mut trash = Trash::default();
        trash.undo_seconds = self.undo_seconds(engine);
        let Tally { messages, latest_ms, .. } =
            if self.directory.scope().is_none() { evictions } else { Tally::default() };
        (trash.evicted_messages, trash.evicted_ms) = (messages, (messages > 0).then_some(latest_ms));
        let alias_of = self.directory.former_aliases();
        for held in held.iter().filter(|held| held.messages > 0) {
            let (entry, mut listed) = (&held.entry, ListedEntry::default());
            let present = self.core.directory.find_id(entry.queue.id).filter(|it| entry.may_return_to(it));
            (listed.id, listed.kind, listed.queue_id) = (entry.id, held.kind(), entry.queue.id.0);
            listed.name = present.map_or_else(|| held.name(), |queue| queue.name.to_string());
            (listed.namespace, listed.returning) =
                (held.tenant().map(Into::into), entry.returns_to.is_some());
            listed.alias = held
                .subscription()
                .and_then(|(topic, name)| Some(format!("{topic}/{}", alias_of(topic, name)?)));
            (listed.messages, listed.bytes) = (held.messages, held.bytes);
            (listed.removed_ms, listed.until_ms) = (entry.at_ms, entry.until_ms());
            trash.entries.push(listed);
        }
        trash.entries.sort_unstable_by_key(|entry| std::cmp::Reverse(entry.id));
        Ok(trash)
    }

    /// Drops an entry of the trash for good. None: all that the caller sees. Messages that are returning belong to their queue, and stay.
    ///
    /// # Errors
    /// The caller sees no such entry, its messages are returning, or the broker cannot take the call now.
    pub async fn erase_trash(&self, id: Option<u64>) -> Result<Erased, UndoError> {
        let mut held = match id {
            Some(id) => vec![self.own_entry(id).await?],
            None => self.own_trash().await?,
        };
        held.retain(|held| held.entry.returns_to.is_none());
        if id.is_some() && held.is_empty() {
            let remedy = "an undo is returning these messages; purge their queue, or delete their subscription, and then erase them";
            return Err(UndoError::Obstacle(remedy.into()));
        }
        let core = self.core.clone();
        let erase = async move {
            let mut erased = Erased::default();
            for some in held.chunks(COMMANDS_AT_ONCE) {
                let commands = some.iter().map(|it| TrashCommand::Erase { id: it.entry.id }.into());
                let outcomes = core.apply_operations(commands.collect()).await?;
                for (held, _) in
                    some.iter().zip(outcomes).filter(|(it, done)| done.is_ok() && it.messages > 0)
                {
                    tracing::info!(name = held.name(), messages = held.messages, "trash erased");
                    erased.messages += held.messages;
                }
            }
            Ok(erased)
        };
        run_to_end(erase).await?
    }

    async fn own_trash(&self) -> Result<Vec<Held>, ServiceError> {
        self.catch_up().await?;
        let mut held = self.core.read_trash(|_| true).await?;
        held.retain(|held| self.directory.sees_trash(held));
        Ok(held)
    }

    /// The entry of another tenant is missing, like its queues.
    async fn own_entry(&self, id: u64) -> Result<Held, UndoError> {
        self.catch_up().await?;
        let held = self.core.read_trash(move |entry| entry.id == id).await?.pop();
        let held = held.filter(|held| self.directory.sees_trash(held)).ok_or(UndoError::Missing(id))?;
        match held.subscription() {
            Some((topic, name)) => self.add_to_trail(format_args!("subscription/{topic}/{name}")),
            None => self.add_to_trail(Object::Queue(&held.entry.queue.name)),
        }
        Ok(held)
    }
}

impl Directory {
    /// No grant reaches the trash, so an identity sees none of it.
    fn sees_trash(&self, held: &Held) -> bool {
        self.scope().is_none_or(|scope| scope.namespaces().iter().any(|own| Some(&**own) == held.tenant()))
    }
}

impl Core {
    fn undo_seconds(&self) -> u32 {
        self.trash.undo_time.get().map_or(0, |time| u32::try_from(time.as_secs()).unwrap_or(u32::MAX))
    }

    /// Whether this broker has a setting for the trash.
    pub(crate) fn tends_trash(&self) -> bool {
        self.trash.undo_time.get().is_some()
    }

    /// Makes the catalogue keep what the next purge or deletion removes for as long as this broker is set to.
    pub(crate) async fn pass_on_undo_time(&self) -> Result<(), ServiceError> {
        if self.tends_trash()
            && !self.trash.is_in_force.load(Ordering::Relaxed)
            && self.compare_undo_time().await? == Some(false)
        {
            // Only an older engine version refuses it.
            _ = self.apply_operation(TrashCommand::KeepFor { seconds: self.undo_seconds() }.into()).await?;
        }
        Ok(())
    }

    /// Whether the catalogue has this broker's setting. None: the engine version in force has no trash.
    async fn compare_undo_time(&self) -> Result<Option<bool>, ServiceError> {
        let look = |driver: &Driver<Token>| {
            Some(driver.catalogue().filter(|it| it.engine().number >= TRASH_SINCE)?.trash_seconds())
        };
        let agrees = self.query_for_client(look).await?.map(|seconds| seconds == self.undo_seconds());
        self.trash.is_in_force.store(agrees == Some(true), Ordering::Relaxed);
        Ok(agrees)
    }

    /// The entries that are wanted, as far as this broker has heard.
    pub(crate) async fn read_trash(
        &self,
        is_wanted: impl Fn(&TrashEntry) -> bool + Send + 'static,
    ) -> Result<Vec<Held>, ServiceError> {
        let list = move |driver: &Driver<Token>| {
            let all = driver.catalogue().into_iter().flat_map(|catalogue| catalogue.trash());
            Vec::from_iter(all.filter(|entry| is_wanted(entry)).cloned())
        };
        let mut held = Vec::new();
        for page in self.query_for_client(list).await?.chunks(SURVEY_QUEUES).map(<[_]>::to_vec) {
            let read =
                |driver: &Driver<Token>| Vec::from_iter(page.into_iter().map(|it| Held::read(driver, it)));
            held.extend(self.query_for_client(read).await?);
        }
        Ok(held)
    }
}
