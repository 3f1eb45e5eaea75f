//! One group's log as the `raft` crate sees it: recent entries in memory, older ones on disk.

pub(crate) mod batch;
pub(crate) mod budget;
pub mod entry;
#[cfg(test)]
mod golden_tests;
pub mod id;
pub mod keys;
mod pace;
mod spans;
mod stored;

use std::cell::Cell;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use cmq_engine::codec::{Reader, Writer};
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_storage::{Store, StoreError, Tree};
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, StorageError};

use crate::membership::roles::{Role, Roles};
use crate::{GroupId, NodeId};
use batch::BatchBuilder;
use budget::ReadBudget;
use id::LogId;
use keys::KeyPrefix;
use spans::Spans;
use stored::Stored;

/// Raise the format of the volume with it (`storage/side_file.rs`), or older volumes count as damaged.
const FORMAT: u8 = 3;

/// Applied entries that stay in memory for followers, in bytes of their data.
const WINDOW_BYTES: usize = 1 << 20;
/// What a row takes beside its value, about.
const ROW_BYTES: usize = 32;
/// Entries that one checkpoint cuts off at most: all that somebody lacked for an hour may go at once.
const TRUNCATED_MAX: u64 = 65_536;

/// What a replica has yet to do about the bodies from before it got its role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chore {
    /// Delete them.
    Sweep,
    /// Fetch them from this one on.
    Fetch(BodyRef),
}

/// Where a group is on this volume; written with every checkpoint.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Progress {
    /// The copy of the data that is valid.
    pub incarnation: u32,
    /// Copies from this one on to the valid one may have left rows behind.
    pub clean_from: u32,
    /// The entry that the rows of the state machine are at.
    pub applied: LogId,
    /// The last entry whose header row is gone.
    pub truncated: LogId,
    /// The members at the applied entry.
    pub members: ConfState,
    /// Their roles.
    pub roles: Roles,
    /// What the role of this replica has left to do.
    pub chore: Option<Chore>,
    /// Bytes of the entries between the truncated and the applied one.
    pub spans: Spans,
}

impl Progress {
    /// The row of this progress.
    pub fn encode(&self) -> Bytes {
        let mut out = Writer::with_format(FORMAT);
        out.int(u64::from(self.incarnation)).int(u64::from(self.clean_from));
        out.int(self.applied.index).int(self.applied.term).int(self.truncated.index).int(self.truncated.term);
        let ConfState { voters, learners, voters_outgoing, learners_next, auto_leave, .. } = &self.members;
        let voters_outgoing =
            if faults::is_active(Fault::OutgoingVotersForgotten) { &Vec::new() } else { voters_outgoing };
        for nodes in [voters, learners, voters_outgoing, learners_next] {
            out.int(nodes.len() as u64);
            nodes.iter().for_each(|node| _ = out.int(*node));
        }
        out.u8(u8::from(*auto_leave));
        self.spans.encode(&mut out);
        self.roles.encode(&mut out);
        match self.chore {
            None => out.u8(0),
            Some(Chore::Sweep) => out.u8(1),
            Some(Chore::Fetch(from)) => out.u8(2).int(from.packed()),
        };
        out.bytes.into()
    }

    /// Reads that row.
    pub fn decode(row: &[u8]) -> Result<Self, cmq_engine::codec::DecodeError> {
        let mut from = Reader::with_format(row, FORMAT, "the progress of a group")?;
        let (incarnation, clean_from) = (from.int32()?, from.int32()?);
        let applied = LogId { index: from.int()?, term: from.int()? };
        let truncated = LogId { index: from.int()?, term: from.int()? };
        let mut nodes = || from.list(row.len(), Reader::int);
        let (voters, learners) = (nodes()?, nodes()?);
        let (voters_outgoing, learners_next) = (nodes()?, nodes()?);
        let auto_leave = from.flag()?;
        let members = ConfState {
            voters,
            learners,
            voters_outgoing,
            learners_next,
            auto_leave,
            ..ConfState::default()
        };
        let spans = Spans::decode(&mut from, row.len())?;
        let roles = Roles::decode(&mut from)?;
        let chore = match from.u8()? {
            0 => None,
            1 => Some(Chore::Sweep),
            2 => Some(Chore::Fetch(BodyRef::checked(from.int()?).ok_or(from.error())?)),
            _ => return Err(from.error()),
        };
        Ok(Self { incarnation, clean_from, applied, truncated, members, roles, chore, spans })
    }
}

/// The row of a hard state.
pub(crate) fn encode_hard_state(state: &HardState) -> Bytes {
    let mut out = Writer::with_format(FORMAT);
    out.int(state.term).int(state.vote).int(state.commit);
    out.bytes.into()
}

/// Reads the row with term, vote and commit index of a group.
///
/// # Errors
/// When it is damaged.
pub fn decode_hard_state(row: &[u8]) -> Result<HardState, cmq_engine::codec::DecodeError> {
    let mut from = Reader::with_format(row, FORMAT, "a hard state")?;
    Ok(HardState { term: from.int()?, vote: from.int()?, commit: from.int()?, ..HardState::default() })
}

/// The log of one group.
pub(crate) struct GroupLog {
    store: Arc<dyn Store + Send + Sync>,
    group: GroupId,
    /// What is on disk, or on its way there.
    pub(crate) progress: Progress,
    hard_state: HardState,
    /// The members at the newest applied entry.
    pub(crate) members: ConfState,
    /// Their roles.
    pub(crate) roles: Roles,
    /// The newest applied entry, which is ahead of the checkpoint.
    pub applied: LogId,
    /// Consecutive entries up to the last one. Earlier ones are read from the disk.
    window: VecDeque<Entry>,
    window_bytes: usize,
    last: LogId,
    /// Bytes of the header rows that were written since the checkpoint.
    unmeasured: usize,
    read_budget: ReadBudget,
    /// Why a read for Raft failed. Raft only understands that entries are gone, and takes other errors for bugs.
    failure: Cell<Option<StoreError>>,
    /// The same of entries that were to be sent to a follower. Raft goes on without them.
    unsent: Cell<Option<StoreError>>,
}

impl fmt::Debug for GroupLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupLog")
            .field("group", &self.group)
            .field("last", &self.last)
            .finish_non_exhaustive()
    }
}

impl GroupLog {
    /// Opens the log of a group; a new one begins with these members. At most `window_bytes` of its entries stay in memory, and the
    /// last one: while a backup is made there is no checkpoint, and a restart finds a long log.
    ///
    /// # Errors
    /// When the storage fails or what it holds does not fit together.
    pub(crate) fn open(
        store: Arc<dyn Store + Send + Sync>,
        group: GroupId,
        first: &ConfState,
        window_bytes: usize,
        read_budget: ReadBudget,
    ) -> Result<Self, StoreError> {
        let damaged = |detail: String| StoreError::Damaged { place: format!("group {}", group.0), detail };
        let mut progress = match store.get(Tree::Meta, &keys::progress(group))? {
            Some(row) => Progress::decode(&row).map_err(|error| damaged(error.to_string()))?,
            None => Progress { members: first.clone(), ..Progress::default() },
        };
        let mut hard_state = match store.get(Tree::Meta, &keys::hard_state(group))? {
            Some(row) => decode_hard_state(&row).map_err(|error| damaged(error.to_string()))?,
            None => HardState::default(),
        };
        if faults::is_active(Fault::ApplyTwice) && progress.applied.index > progress.truncated.index + 1 {
            progress.applied.index -= 1;
        }
        let mut log = Self {
            store,
            group,
            applied: progress.applied,
            last: progress.applied,
            members: progress.members.clone(),
            roles: progress.roles.clone(),
            progress,
            hard_state: HardState::default(),
            window: VecDeque::new(),
            window_bytes: 0,
            unmeasured: 0,
            read_budget,
            failure: Cell::new(None),
            unsent: Cell::new(None),
        };
        log.load_tail(window_bytes)?;
        if hard_state.commit > log.last.index {
            let detail =
                format!("entry {} was committed, the log ends at {}", hard_state.commit, log.last.index);
            return Err(damaged(detail));
        }
        // The row of the commit index may lag behind the checkpoint, which only holds what was committed.
        hard_state.commit = hard_state.commit.max(log.applied.index);
        hard_state.term = hard_state.term.max(log.last.term);
        log.hard_state = hard_state;
        Ok(log)
    }

    /// Reads every entry behind the checkpoint.
    fn load_tail(&mut self, window_bytes: usize) -> Result<(), StoreError> {
        let store = self.store.clone();
        let mut tail = Stored::new(&*store, self.prefix(), self.applied.index + 1..u64::MAX);
        while let Some((entry, header_bytes)) = tail.next_entry()? {
            self.unmeasured += ROW_BYTES + header_bytes;
            self.push(entry);
            while self.window_bytes > window_bytes && self.window.len() > 1 {
                self.shorten_window();
            }
        }
        Ok(())
    }

    fn push(&mut self, entry: Entry) {
        self.last = LogId::of(&entry);
        self.window_bytes += entry.data.len();
        self.window.push_back(entry);
    }

    fn missing(&self, index: u64) -> StoreError {
        let detail = format!("entry {index} is missing");
        StoreError::Damaged { place: format!("log of group {}", self.group.0), detail }
    }

    /// The copy of the data that is valid.
    pub(crate) fn prefix(&self) -> KeyPrefix {
        KeyPrefix { group: self.group, incarnation: self.progress.incarnation }
    }

    /// Takes entries that are on their way to disk; `batch` gets what has to be written for them. Entries that they
    /// overwrite go with all their rows, for a body must never be read under an index that it was not committed with.
    /// [`GroupLog::lengthen_window`] must have read those.
    ///
    /// # Errors
    /// When an entry is damaged.
    pub(crate) fn append(&mut self, entries: Vec<Entry>, batch: &mut BatchBuilder) -> Result<(), StoreError> {
        let prefix = self.prefix();
        for entry in entries {
            debug_assert!(entry.index > self.applied.index, "an applied entry is never overwritten");
            debug_assert!(entry.index <= self.last.index + 1, "the log has no gap");
            while self.window.back().is_some_and(|last| last.index >= entry.index) {
                let Some(old) = self.window.pop_back() else { break };
                self.window_bytes -= old.data.len();
                if faults::is_active(Fault::KeptRowsAfterTruncation) {
                    continue;
                }
                let (_, bodies) = entry::rows(&old, self.group)?;
                batch.delete(Tree::Log, prefix.header(old.index));
                for position in 0..bodies.len() as u16 {
                    batch.delete(Tree::Log, prefix.body(BodyRef { index: old.index, position }));
                }
            }
            let (header, bodies) = entry::rows(&entry, self.group)?;
            self.unmeasured += ROW_BYTES + header.len();
            batch.put(Tree::Log, prefix.header(entry.index), header);
            // Empty ones too: they tell a message that is finished from a row that is lost.
            for (position, body) in (0_u16..).zip(bodies) {
                let at = BodyRef { index: entry.index, position };
                batch.put(Tree::Log, prefix.body(at), body);
            }
            self.push(entry);
        }
        Ok(())
    }

    /// Takes note of the hard state; says whether term or vote changed.
    pub(crate) fn set_hard_state(&mut self, state: &HardState) -> bool {
        let before = std::mem::replace(&mut self.hard_state, state.clone());
        debug_assert!(before.term <= state.term, "the term never goes back");
        debug_assert!(
            before.term < state.term || [0, state.vote].contains(&before.vote),
            "a node votes once in a term"
        );
        (before.term, before.vote) != (state.term, state.vote)
    }

    /// Forgets everything before a snapshot that was received into the next incarnation.
    pub(crate) fn install(&mut self, progress: Progress) {
        self.applied = progress.applied;
        self.last = progress.applied;
        if !faults::is_active(Fault::SnapshotWithOldMembers) {
            self.members = progress.members.clone();
        }
        self.roles = progress.roles.clone();
        self.progress = progress;
        self.window.clear();
        self.unmeasured = 0;
        self.window_bytes = 0;
    }

    /// Moves the applied entry on, and lets go of entries in memory that are neither needed nor recent.
    pub(crate) fn set_applied(&mut self, id: LogId) {
        debug_assert!(id.index <= self.last.index, "only entries of the log are applied");
        self.applied = id;
        let is_alone = self.members.voters.len() + self.members.learners.len() == 1;
        self.shrink_window(if is_alone { 0 } else { WINDOW_BYTES });
    }

    /// Lets applied entries go from memory, down to so many bytes.
    pub(crate) fn shrink_window(&mut self, budget: usize) {
        let index = self.applied.index;
        while self.window_bytes > budget
            && self.window.len() > 1
            && self.window.front().is_some_and(|first| first.index <= index)
        {
            self.shorten_window();
        }
    }

    fn shorten_window(&mut self) {
        if let Some(entry) = self.window.pop_front() {
            self.window_bytes -= entry.data.len();
        }
    }

    /// Has entries from `index` on in memory, if there are any, to overwrite them.
    ///
    /// # Errors
    /// When this volume has them damaged.
    pub(crate) fn lengthen_window(&mut self, index: u64) -> Result<(), StoreError> {
        while let Some(first) = self.window.front().map(|entry| entry.index)
            && index < first
        {
            for entry in self.read_entries(first - 1, first, u64::MAX)? {
                self.window_bytes += entry.data.len();
                self.window.push_front(entry);
            }
        }
        Ok(())
    }

    /// Notes for a checkpoint how long the log has become, which should have `bytes_max` at most.
    pub(crate) fn measure(&mut self, bytes_max: u64) {
        let bytes = std::mem::take(&mut self.unmeasured) as u64;
        self.progress.spans.add(self.progress.applied.index, self.applied.index, bytes, bytes_max);
    }

    /// Truncates the log for a checkpoint at the applied entry: the entries up to `floor` lose their
    /// header rows, as many as one checkpoint may delete. `batch` gets the deletions.
    ///
    /// # Errors
    /// When the storage fails.
    pub(crate) fn truncate(&mut self, floor: u64, batch: &mut BatchBuilder) -> Result<(), StoreError> {
        let truncated = self.progress.truncated.index;
        let target = floor.min(self.applied.index).min(truncated + TRUNCATED_MAX);
        if target <= truncated {
            return Ok(());
        }
        let term = self.read_term(target)?;
        let prefix = self.prefix();
        (truncated + 1..=target).for_each(|index| batch.delete(Tree::Log, prefix.header(index)));
        self.progress.truncated = LogId { index: target, term };
        self.progress.spans.truncate(target);
        Ok(())
    }

    /// Moves the checkpoint to the applied entry. Returns whether that gives the replica of `own` a new role.
    pub(crate) fn checkpoint(&mut self, own: NodeId, batch: &mut BatchBuilder) -> bool {
        debug_assert!(self.progress.applied.index <= self.applied.index, "a checkpoint never goes back");
        let has_new_role = self.progress.roles.since(own) != self.roles.since(own);
        if has_new_role {
            self.progress.chore = (self.roles.of(own) != Role::Holder).then_some(Chore::Sweep);
        }
        self.progress.applied = self.applied;
        self.progress.members = self.members.clone();
        self.progress.roles = self.roles.clone();
        self.write_progress(batch);
        has_new_role
    }

    pub(crate) fn write_progress(&self, batch: &mut BatchBuilder) {
        batch.put(Tree::Meta, keys::progress(self.group), self.progress.encode());
    }

    fn in_window(&self, index: u64) -> Option<&Entry> {
        let first = self.window.front()?.index;
        self.window.get(usize::try_from(index.checked_sub(first)?).ok()?)
    }

    fn read_term(&self, index: u64) -> Result<u64, StoreError> {
        for known in [self.last, self.applied, self.progress.applied, self.progress.truncated] {
            if known.index == index {
                return Ok(known.term);
            }
        }
        if let Some(entry) = self.in_window(index) {
            return Ok(entry.term);
        }
        match self.store.get(Tree::Log, &self.prefix().header(index))? {
            Some(row) => entry::term_of(&row, self.group, index),
            None => Err(self.missing(index)),
        }
    }

    /// Reads entries that are on disk only. Bodies that are not needed any more come out empty.
    fn read_entries(&self, low: u64, high: u64, max_bytes: u64) -> Result<Vec<Entry>, StoreError> {
        let mut stored = Stored::new(&*self.store, self.prefix(), low..high);
        let mut entries = Vec::new();
        let mut bytes = 0;
        for index in low..high {
            let (read, _) = stored.next_entry()?.ok_or_else(|| self.missing(index))?;
            self.read_budget.spend(ROW_BYTES + read.data.len());
            bytes += (ROW_BYTES + read.data.len()) as u64;
            if bytes > max_bytes && !entries.is_empty() {
                break;
            }
            entries.push(read);
        }
        Ok(entries)
    }

    /// Entries without their data, of which those from `in_memory` on are in the window. Raft reads without a bound only around an
    /// election, to look for changes of the members. It takes a part for the whole, and the whole may be larger than the memory.
    fn read_kinds(&self, low: u64, high: u64, in_memory: u64) -> Result<Vec<Entry>, StoreError> {
        let mut stored = Stored::new(&*self.store, self.prefix(), low..high.min(in_memory));
        let kind = |index| {
            let entry = match self.in_window(index) {
                Some(entry) => entry.clone(),
                None => stored.next_entry()?.ok_or_else(|| self.missing(index))?.0,
            };
            Ok(Entry { data: Bytes::new(), ..entry })
        };
        (low..high).map(kind).collect()
    }

    /// Tells Raft that what it wanted to read is gone; [`GroupLog::take_failure`] tells the group why.
    fn gone(&self, error: StoreError) -> raft::Error {
        self.failure.set(Some(error));
        raft::Error::Store(StorageError::Compacted)
    }

    /// Why a read for Raft failed since the last time.
    ///
    /// # Errors
    /// The failure, if there was one.
    pub(crate) fn take_failure(&self) -> Result<(), StoreError> {
        self.failure.take().map_or(Ok(()), Err)
    }

    /// Takes note of why entries cannot go to a follower.
    pub(crate) fn note_unsent(&self, error: StoreError) {
        self.unsent.set(Some(error));
    }

    /// As [`GroupLog::take_failure`], of reads for a follower.
    pub(crate) fn take_unsent(&self) -> Result<(), StoreError> {
        self.unsent.take().map_or(Ok(()), Err)
    }
}

impl raft::Storage for GroupLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.progress.members.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.progress.truncated.index {
            return Err(raft::Error::Store(StorageError::Compacted));
        }
        let max_bytes = max_size.into().unwrap_or(u64::MAX);
        let first = self.window.front().map_or(self.last.index + 1, |entry| entry.index);
        if low < first {
            if context.can_async() && self.read_budget.is_spent() {
                // They are for a follower. Raft asks again with each answer of it, also to a heartbeat.
                return Err(raft::Error::Store(StorageError::LogTemporarilyUnavailable));
            }
            let read = match max_bytes {
                u64::MAX => self.read_kinds(low, high, first),
                _ => self.read_entries(low, high.min(first), max_bytes),
            };
            return read.map_err(|error| {
                if !context.can_async() {
                    return self.gone(error);
                }
                self.note_unsent(error);
                raft::Error::Store(StorageError::LogTemporarilyUnavailable)
            });
        }
        let mut bytes = 0;
        let wanted = self.window.iter().skip((low - first) as usize).take((high - low) as usize);
        let fits = |entry: &&Entry| {
            let is_first = bytes == 0;
            bytes += entry.data.len() as u64 + 1;
            is_first || bytes <= max_bytes
        };
        Ok(wanted.take_while(fits).cloned().collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index < self.progress.truncated.index {
            return Err(raft::Error::Store(StorageError::Compacted));
        }
        if index > self.last.index {
            return Err(raft::Error::Store(StorageError::Unavailable));
        }
        self.read_term(index).map_err(|error| self.gone(error))
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.progress.truncated.index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last.index)
    }

    /// Names the state that a snapshot would have; its rows travel apart.
    fn snapshot(&self, request_index: u64, _: u64) -> raft::Result<Snapshot> {
        if self.applied.index < request_index {
            return Err(raft::Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = self.applied.into();
        metadata.set_conf_state(self.members.clone());
        Ok(snapshot)
    }
}
