//! A consistent copy of all groups, read beside the driver while it serves.
//!
//! The driver captures the rows of the state machines between two turns. What else belongs to that state, closed chunks and bodies,
//! never changes, and no group deletes any of it before it is read (`pin.rs`). So the copy is the state at one moment.
//! Shards whose bodies this node does not store are captured by their leaders a moment before (`relay.rs`). In a cluster, not every
//! moment will do, because shards are applied independently (`cut.rs`).

mod contents;
pub(crate) mod cut;
pub mod format;
pub(crate) mod pin;
pub mod relay;
pub mod restore;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::capture::Capture;
use cmq_engine::chunk::ChunkKey;
use cmq_engine::row::RowKey;
use cmq_storage::{Part, ScanLimit, StoreError, Tree};
use futures_util::future::try_join_all;
use tokio::time::Instant;

use crate::bodies::body;
use crate::driver::Driver;
use crate::integrity::tails::Tail;
use crate::log::id::LogId;
use crate::log::keys::{KeyPrefix, after};
use crate::runtime::{NodeHandle, QueryError, Token};
use crate::{GroupId, NodeId, Reply, Request};
use pin::{Captured, Progress};
use relay::Borrowed;

pub use cut::HOLD_MS_MAX;
pub use pin::{COPY_MS_MAX, COPY_MS_MAX_SHORT, KEPT_MAX};

/// What is read at once. The next page is read when the one before was taken.
const PAGE: ScanLimit = ScanLimit { rows: 4_096, bytes: 1 << 20 };
/// Time after which an empty page goes out, so that nobody gives up while a deleted backlog is passed over.
const SIGN_OF_LIFE: Duration = Duration::from_secs(1);
/// Pause between two looks whether the driver, or the disk, has everything.
const PAUSE: Duration = Duration::from_millis(5);
/// Copies that are asked of other nodes at once; each takes one of the queries that may wait there.
///
/// Beyond it: the next copies wait.
const BEGUN_AT_ONCE: usize = 64;
/// How long a copy waits for what the broker lacks.
///
/// Beyond it: the backup fails; retry, or ask another broker.
pub const WHOLE_WITHIN: Duration = Duration::from_secs(10);

/// A row without the prefix of its group.
pub type Row = (Tree, Bytes, Bytes);

/// Why no copy can begin now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotNow {
    /// Two copies at once would keep twice as much on disk.
    #[error("another backup is being made")]
    Busy,
    /// The state is not whole: bodies of messages are missing that others have finished, or those of a copy before are still there.
    #[error("this broker is behind the others, or has not finished the previous backup")]
    Behind,
    /// The shards may not fit together. Try again behind a barrier, which holds removals back for [`HOLD_MS_MAX`].
    #[error("messages were deleted while the shards were captured")]
    Removals,
    /// The log of this node says why.
    #[error("a broker that stores one of the shards is making another backup, or does not answer")]
    Holder,
    /// The driver did not answer.
    #[error(transparent)]
    Query(#[from] QueryError),
}

/// Why a copy was not made to its end.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The group could not keep everything for so long.
    #[error(
        "the backup was given up, because the client read it too slowly while the data changed, or the broker is stopping; retry"
    )]
    GivenUp,
    /// A body is missing.
    #[error("the backup was given up, because this broker lacked a message that others had finished; retry")]
    NotWhole,
    /// The volume is damaged.
    #[error(
        "shard {shard} lacks the bodies of {missing} of its messages on this volume; run `cmq-broker repair` on it, or replace it \
         where other brokers have the data"
    )]
    BodiesMissing {
        /// The shard.
        shard: u16,
        /// How many at least.
        missing: u64,
    },
    /// The volume is damaged.
    #[error(
        "shard {shard} lacks {missing} of its chunks on this volume; run `cmq-broker repair` on it, or replace it where other \
         brokers have the data"
    )]
    ChunksMissing {
        /// The shard.
        shard: u16,
        /// How many.
        missing: usize,
    },
    /// The node that copies a shard for this one cannot go on.
    #[error("node {node}, which stores shard {shard}: {reason}")]
    Holder {
        /// The node.
        node: NodeId,
        /// The shard.
        shard: u16,
        /// Why not.
        reason: String,
    },
    /// The node ended.
    #[error(transparent)]
    Query(#[from] QueryError),
    /// A row cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

#[derive(Debug)]
enum Phase {
    State(Capture),
    Chunks(Bytes),
    Bodies(Bytes),
    Done,
}

/// The copy of a group that is being read.
#[derive(Debug)]
pub struct GroupCopy {
    group: GroupId,
    applied: Tail,
    source: Source,
}

#[derive(Debug)]
enum Source {
    Own(OwnCopy),
    Borrowed(Borrowed),
}

impl GroupCopy {
    /// The group.
    pub fn group(&self) -> GroupId {
        self.group
    }

    /// Index and term of the newest entry in the copy.
    pub fn applied(&self) -> Tail {
        self.applied
    }

    /// The next rows: those of the state machine, then chunks, then bodies, each in the order of their keys. None: these were all.
    /// A page may be empty.
    ///
    /// # Errors
    /// When the group could not keep them any longer, or one cannot be read.
    pub async fn next_page(&mut self) -> Result<Option<Vec<Row>>, CopyError> {
        match &mut self.source {
            Source::Own(copy) => copy.next_page().await,
            Source::Borrowed(copy) => copy.next_page().await,
        }
    }
}

/// A copy that is read from the disk of this node.
#[derive(Debug)]
struct OwnCopy {
    node: NodeHandle,
    prefix: KeyPrefix,
    applied: Tail,
    /// Closed chunks that are still to come. The disk also has older and newer ones.
    chunks: BTreeSet<ChunkKey>,
    /// Bodies that are still to come, at least.
    bodies: u64,
    progress: Arc<Progress>,
    phase: Phase,
}

impl NodeHandle {
    /// Begins a copy of all groups: the shards in their order, then the catalogue. Waits for up to [`WHOLE_WITHIN`] until they are
    /// whole.
    ///
    /// # Errors
    /// When they are being copied, messages are deleted meanwhile in a cluster with several shards, this node stays behind or is over, or
    /// the leader of a shard that it does not store fails.
    pub async fn copy(&self) -> Result<Vec<GroupCopy>, NotNow> {
        let mark = self.query(Driver::removal_mark).await?;
        // A count waits for all shards, whether there is such a queue or not.
        if mark.is_some() && !matches!(self.request(Request::Count(QueueId(0))).await, Reply::Counted(_)) {
            return Err(NotNow::Behind);
        }
        // No holder is to keep a copy that is known to be of no use.
        let elsewhere =
            self.query(move |driver| driver.check_cut(mark).and(driver.shards_elsewhere())).await??;
        let mut copies = Vec::new();
        // Side by side, so that all shards are of nearly the same moment.
        for shards in elsewhere.chunks(BEGUN_AT_ONCE) {
            let begin = |(group, leader, index)| async move {
                let (copy, applied) = Borrowed::begin(self, leader, group, index).await?;
                Ok::<_, CopyError>(GroupCopy { group, applied, source: Source::Borrowed(copy) })
            };
            copies.extend(try_join_all(shards.iter().copied().map(begin)).await.map_err(|error| {
                tracing::warn!(%error, "a backup cannot begin");
                NotNow::Holder
            })?);
        }
        let borrowed =
            Vec::from_iter(copies.iter().map(|copy| (copy.group, LogId::from(copy.applied).index)));
        let begin = move |driver: &mut Driver<Token>| {
            driver.check_cut(mark)?;
            driver.begin_copy(&borrowed)
        };
        for copy in self.capture(begin).await? {
            copies.push(GroupCopy {
                group: copy.prefix.group,
                applied: copy.applied,
                source: Source::Own(copy),
            });
        }
        copies.sort_by_key(|copy| (copy.group == GroupId::CATALOGUE, copy.group));
        Ok(copies)
    }

    /// Begins the copy of one shard for another node, with the entry `index` at least.
    async fn copy_shard(&self, shard: GroupId, index: u64) -> Result<OwnCopy, NotNow> {
        self.capture(move |driver| driver.begin_copy_of(shard, index)).await?.pop().ok_or(NotNow::Behind)
    }

    /// Has the driver `begin` copies as soon as it can, and waits until the disk has all of them.
    async fn capture(
        &self,
        begin: impl FnOnce(&mut Driver<Token>) -> Result<Vec<Captured>, NotNow> + Clone + Send + 'static,
    ) -> Result<Vec<OwnCopy>, NotNow> {
        let until = Instant::now() + WHOLE_WITHIN;
        let captured = loop {
            match self.order(begin.clone()).await? {
                Err(NotNow::Behind) if Instant::now() < until => tokio::time::sleep(PAUSE).await,
                captured => break captured?,
            }
        };
        let after_batch = captured.iter().map(|captured| captured.after_batch).max().unwrap_or_default();
        let copy = |Captured { prefix, applied, rows, chunks, bodies, progress, .. }| OwnCopy {
            node: self.clone(),
            prefix,
            applied: applied.into(),
            chunks: BTreeSet::from_iter(chunks),
            bodies,
            progress,
            phase: Phase::State(rows),
        };
        let copies: Vec<OwnCopy> = captured.into_iter().map(copy).collect();
        while !self.query(move |driver| driver.is_durable(after_batch)).await? {
            if copies.iter().any(|copy| copy.progress.is_over()) {
                return Err(QueryError::Stopping.into());
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(copies)
    }
}

impl Drop for OwnCopy {
    fn drop(&mut self) {
        let (group, progress) = (self.prefix.group, self.progress.clone());
        self.node.leave_order(move |driver| driver.end_copy(group, &progress));
    }
}

impl OwnCopy {
    fn check(&self) -> Result<(), CopyError> {
        if self.progress.is_over() { Err(CopyError::GivenUp) } else { Ok(()) }
    }

    async fn next_page(&mut self) -> Result<Option<Vec<Row>>, CopyError> {
        let started = Instant::now();
        loop {
            let rows = match &mut self.phase {
                Phase::State(rows) => {
                    let page = take_page(rows);
                    if page.is_empty() {
                        let is_catalogue = self.prefix.group == GroupId::CATALOGUE;
                        self.phase =
                            if is_catalogue { Phase::Done } else { Phase::Chunks(self.prefix.chunks()) };
                    }
                    page
                }
                Phase::Chunks(from) => {
                    let from = std::mem::take(from);
                    let Part { rows, last } = self.scan(Tree::State, from, self.prefix.end()).await?;
                    self.phase = match last {
                        Some(last) => Phase::Chunks(after(&last)),
                        None if !self.chunks.is_empty() => {
                            return Err(CopyError::ChunksMissing {
                                shard: self.prefix.group.0,
                                missing: self.chunks.len(),
                            });
                        }
                        None => Phase::Bodies(self.prefix.header(1)),
                    };
                    for (key, _) in &rows {
                        if let Ok(RowKey::Chunk(key)) = RowKey::decode(KeyPrefix::strip(key)) {
                            self.chunks.remove(&key);
                        }
                    }
                    rows.into_iter().map(|(key, row)| (Tree::State, stripped(&key), row)).collect()
                }
                Phase::Bodies(from) => {
                    let from = std::mem::take(from);
                    let Part { rows, last } = self
                        .scan(Tree::Log, from, self.prefix.header(LogId::from(self.applied).index + 1))
                        .await?;
                    let place = |key: &Bytes| KeyPrefix::log_position(key).unwrap_or_default();
                    if let Some((last, _)) = rows.last() {
                        // More bodies of the last entry may follow.
                        self.progress.has_read(place(last).0.saturating_sub(1));
                    }
                    self.phase = match last {
                        Some(last) => Phase::Bodies(after(&last)),
                        None if self.bodies > 0 => {
                            return Err(CopyError::BodiesMissing {
                                shard: self.prefix.group.0,
                                missing: self.bodies,
                            });
                        }
                        None => Phase::Done,
                    };
                    let page = self.checked_bodies(rows)?;
                    self.bodies = self.bodies.saturating_sub(page.len() as u64);
                    page
                }
                Phase::Done => return Ok(None),
            };
            if !rows.is_empty() || started.elapsed() >= SIGN_OF_LIFE {
                return Ok(Some(rows));
            }
        }
    }

    /// The bodies among rows of the log. A damaged one must fail the backup, or it would replace older ones that are sound.
    fn checked_bodies(&self, rows: Vec<(Bytes, Bytes)>) -> Result<Vec<Row>, CopyError> {
        let mut bodies = Vec::new();
        for (key, row) in rows {
            let Some(at) = KeyPrefix::body_of(&key) else { continue };
            if row.is_empty() {
                return Err(CopyError::NotWhole);
            }
            body::check(&row, &|| self.prefix.body_name(at))
                .inspect_err(|error| self.node.volume().note_failure(error))?;
            bodies.push((Tree::Log, stripped(&key), row));
        }
        Ok(bodies)
    }

    async fn scan(&self, tree: Tree, from: Bytes, to: Bytes) -> Result<Part, CopyError> {
        let rows = self.node.volume().read(move |store| store.scan_part(tree, &from, &to, PAGE)).await??;
        // What was deleted while it was read is missing in it.
        self.check()?;
        Ok(rows)
    }
}

fn stripped(key: &Bytes) -> Bytes {
    key.slice(key.len() - KeyPrefix::strip(key).len()..)
}

fn take_page(rows: &mut Capture) -> Vec<Row> {
    let (mut page, mut bytes) = (Vec::new(), 0);
    while bytes < PAGE.bytes
        && page.len() < PAGE.rows
        && let Some((key, row)) = rows.next()
    {
        let mut suffix = Vec::new();
        key.encode(&mut suffix);
        bytes += suffix.len() + row.len();
        page.push((Tree::State, suffix.into(), row.into()));
    }
    page
}
