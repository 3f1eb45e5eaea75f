//! The messages of one queue out of a backup, for `cmq restore`. It needs neither a volume nor a broker.
//!
//! A backup names its queues only at its end. So it is read twice: [`Backup::verify`] finds the names, and [`Backup::extract`] the messages.

mod filter;
mod messages;
mod shard;
mod source;

use std::io;
use std::path::Path;

use cmq_admin::names::qualify;
use cmq_admin::places::Selection;
use cmq_engine::catalogue::{Catalogue, QueueEntry, Role};
use cmq_engine::codec::DecodeError;
use cmq_engine::message::QueueEpoch;
use cmq_engine::row::RowKey;
use cmq_engine::version::{ENGINE_VERSIONS, EngineVersion};
use cmq_replication::GroupId;
use cmq_replication::backup::format::Beginning;
use cmq_replication::membership::upgrade::check_engine;
use cmq_storage::{StoreError, Tree};

use filter::Filter;
use messages::Spool;
pub use messages::{Extracted, Messages, Summary};
use shard::ShardReader;
use source::Source;

/// Queues that an error names. It counts the others.
const NAMED_MAX: usize = 20;

/// Why a backup yields no messages.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The place or the key is wrong.
    #[error("{0}")]
    Open(String),
    /// It is damaged, cut off or too new.
    #[error(transparent)]
    Unreadable(#[from] StoreError),
    /// The second reading met another backup.
    #[error("the backup was replaced while it was read; repeat the command")]
    Replaced,
    /// It has the queue only in its trash.
    #[error("{0} was deleted before this backup was made; name an older backup")]
    Deleted(String),
    /// It has no such queue.
    #[error("the backup has no queue {name}; it has {others}")]
    NoQueue {
        /// The name that was asked for.
        name: String,
        /// The queues that it has, in words.
        others: String,
    },
    /// A selection names something that cannot be an id.
    #[error("{0} is neither a CMQ nor an SQS id of a message")]
    Id(String),
    /// A selection asks for the rewind history or the trash.
    #[error("only ready, delayed and in-flight messages can be restored; select one of these states")]
    State,
    /// A temporary file failed.
    #[error("cannot keep a temporary file (set TMPDIR to a directory with room): {0}")]
    Scratch(io::Error),
}

impl From<DecodeError> for Error {
    fn from(error: DecodeError) -> Self {
        damaged(error.to_string())
    }
}

fn damaged(detail: String) -> Error {
    StoreError::Damaged { place: "the backup".into(), detail }.into()
}

/// A backup that was found whole.
pub struct Backup {
    source: Source,
    beginning: Beginning,
    catalogue: Catalogue,
}

impl Backup {
    /// Reads a whole backup. The arguments are the flags of [`RestoreArgs`](crate::restore::RestoreArgs), and `progress` is told the
    /// bytes so far.
    ///
    /// # Errors
    /// When it cannot be opened, or is damaged or too new.
    pub fn verify(
        from: &str,
        decrypt_with: Option<&Path>,
        instance_metadata: bool,
        progress: &dyn Fn(u64),
    ) -> Result<Self, Error> {
        let source = Source::find(from, decrypt_with, instance_metadata)?;
        let mut catalogue = Catalogue::default();
        let beginning = source.read(None, progress, |group, (tree, key, row)| {
            if tree == Tree::Log {
                return Ok(());
            }
            let key = RowKey::decode(&key)?;
            if key == RowKey::Machine {
                check_engine(group, &EngineVersion::of_row(&row)?, &ENGINE_VERSIONS)?;
            }
            if group == GroupId::CATALOGUE {
                catalogue.restore(&key, &row)?;
            }
            Ok(())
        })?;
        Ok(Self { source, beginning, catalogue })
    }

    /// Where it is. For a folder, that is the backup which was chosen.
    pub fn address(&self) -> &str {
        self.source.address()
    }

    /// When it was made, in Unix milliseconds.
    pub fn made_ms(&self) -> u64 {
        self.beginning.made_ms
    }

    /// The queue that a name means to a `team`, or without one to the owner of the broker.
    ///
    /// # Errors
    /// When the backup has none.
    pub fn queue(&self, name: &str, team: Option<&str>) -> Result<&QueueEntry, Error> {
        let queues = || self.catalogue.queues().filter(|entry| entry.role == Role::Queue);
        let meant = queues().filter(|entry| is_called(entry, name, team));
        if let Some(queue) = meant.min_by_key(|entry| &*entry.name != name) {
            return Ok(queue);
        }
        if self.catalogue.trash().any(|entry| is_called(&entry.queue, name, team)) {
            return Err(Error::Deleted(name.into()));
        }
        let own = queues().filter(|entry| team.is_none() || entry.tenant() == team);
        let mut names = Vec::from_iter(own.map(|entry| &*entry.name));
        names.sort_by_key(|other| !other.contains(name));
        let others = match names.split_at(names.len().min(NAMED_MAX)) {
            ([], _) => team.map_or("none".into(), |team| format!("none of namespace {team}")),
            (named, []) => named.join(", "),
            (named, rest) => format!("{}, and {} more", named.join(", "), rest.len()),
        };
        Err(Error::NoQueue { name: name.into(), others })
    }

    /// Reads the backup again, for the selected ones among the ready, delayed and in-flight messages of a queue.
    ///
    /// # Errors
    /// When the selection is invalid, the backup cannot be read again, or the temporary directory has no room for the messages.
    pub fn extract(
        &self,
        queue: &QueueEntry,
        selection: &Selection,
        progress: &dyn Fn(u64),
    ) -> Result<Messages, Error> {
        let filter = Filter::new(selection, &self.catalogue, queue.tenant())?;
        let epoch = QueueEpoch { queue: queue.id, epoch: queue.epoch };
        let mut spool = Spool::new()?;
        let mut shard = ShardReader::new(GroupId(1), epoch, &filter);
        self.source.read(Some(&self.beginning), progress, |group, row| {
            if group != shard.id() {
                std::mem::replace(&mut shard, ShardReader::new(group, epoch, &filter)).finish()?;
            }
            if group == GroupId::CATALOGUE { Ok(()) } else { shard.take(row, &mut spool) }
        })?;
        spool.into_messages()
    }
}

/// A team reaches the queue of another only as `NAMESPACE__NAME`.
fn is_called(queue: &QueueEntry, name: &str, team: Option<&str>) -> bool {
    let is_stored_name = team.is_none() && &*queue.name == name;
    let qualified = team.filter(|_| queue.tenant() == team).map_or(name.into(), |team| qualify(team, name));
    is_stored_name || queue.tenant().is_some_and(|owner| qualify(owner, &queue.name) == qualified)
}
