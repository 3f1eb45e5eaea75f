//! After a change of role, a replica deletes the bodies that it had. If it is to become a holder, it then fetches all older bodies page
//! by page, while it stores those of new entries. It serves meanwhile, and resumes after a restart or a change of leader.
//!
//! Nothing begins before a checkpoint with the new role is durable: a replay of older entries would undo the work.
//!
//! A page may have a body whose message is already finished here, and nobody would delete it later. So the replica keeps tombstones,
//! until a page says that its sender has deleted as far.

use std::collections::BTreeMap;

use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_storage::{Store, StoreError, Tree};

use super::fetch::{Page, Range};
use super::local;
use super::remote::any_holder;
use crate::consensus::RaftNode;
use crate::leadership::pulse::Pulses;
use crate::log::batch::BatchBuilder;
use crate::log::{Chore, GroupLog};
use crate::membership::roles::Role;
use crate::random::Random;
use crate::{NodeId, World};

/// Milliseconds after which a request without a response is repeated.
const RETRY_MS: u64 = 500;
/// Milliseconds for which only one holder is asked for a page. On a slow link, each holder that is asked would send it too.
///
/// Beyond it: the broker chooses a holder again.
const SAME_HOLDER_MS: u64 = 10_000;
/// Tombstones at most, at about 30 bytes each. With more, the holder has to catch up with them first.
///
/// Beyond it: the backfill takes no further page meanwhile.
const TOMBSTONES_MAX: usize = 262_144;
const FIRST: BodyRef = BodyRef { index: 0, position: 0 };

/// The next thing that a replica has to do for its role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    /// Delete these bodies, which predate the role.
    Sweep(Range),
    Fetch(Range),
    /// Tell the leader that the backfill which began at this entry is complete.
    Announce(u64),
}

/// The holder that is asked for the next page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Source {
    node: NodeId,
    since_ms: u64,
}

/// The bodies of all messages that finished after the entry `since`, each with the index at which it did.
#[derive(Debug)]
struct Tombstones {
    since: u64,
    bodies: BTreeMap<BodyRef, u64>,
}

/// The progress of one replica with its role, beyond the [`Chore`] on disk.
#[derive(Debug, Default)]
pub(crate) struct Backfill {
    /// The next task waits until this batch is durable.
    after_batch: u64,
    /// Where the sweep continues.
    swept: Option<BodyRef>,
    asked_ms: Option<u64>,
    source: Option<Source>,
    tombstones: Option<Tombstones>,
    fetched_bytes: usize,
}

impl Backfill {
    /// Starts over with a role that was just written to the batch.
    pub(crate) fn restart(&mut self, batch: &mut BatchBuilder) {
        batch.require_sync();
        *self = Self { after_batch: batch.number(), fetched_bytes: self.fetched_bytes, ..Self::default() };
    }

    /// The bytes fetched since the process started.
    pub(crate) fn fetched_bytes(&self) -> usize {
        self.fetched_bytes
    }

    /// What there is to do, once the role and the previous step are durable.
    pub(crate) fn task(&self, raft: &RaftNode, batch: &BatchBuilder) -> Option<Task> {
        let (log, own) = (raft.log(), raft.node());
        let (role, last) = log.roles.since(own);
        if log.progress.roles.since(own) != (role, last) || !batch.is_durable(self.after_batch) {
            return None;
        }
        match (role, log.progress.chore) {
            (_, Some(Chore::Sweep)) => Some(Task::Sweep(Range { from: self.swept.unwrap_or(FIRST), last })),
            (Role::Filling, Some(Chore::Fetch(from))) => Some(Task::Fetch(Range { from, last })),
            (Role::Filling, None) => Some(Task::Announce(last)),
            _ => None,
        }
    }

    /// Deletes the first page of a [`Task::Sweep`].
    pub(crate) fn sweep(
        &mut self,
        range: Range,
        page_bytes: usize,
        raft: &mut RaftNode,
        store: &dyn Store,
        batch: &mut BatchBuilder,
    ) -> Result<(), StoreError> {
        let prefix = raft.log().prefix();
        let (rows, next) = local::read_page(range, prefix, page_bytes, store)?;
        rows.into_iter().for_each(|(body, _)| batch.delete(Tree::Log, prefix.body(body)));
        self.swept = next;
        if next.is_none() {
            let chore = (raft.role(raft.node()) == Role::Filling).then_some(Chore::Fetch(FIRST));
            self.save(chore, raft.log_mut(), batch);
        }
        Ok(())
    }

    /// Whether a message for the current task is due. It then counts as sent.
    pub(crate) fn take_turn(&mut self, now_ms: u64) -> bool {
        let is_due = self.asked_ms.is_none_or(|asked_ms| asked_ms + RETRY_MS <= now_ms);
        if is_due {
            self.asked_ms = Some(now_ms);
        }
        is_due
    }

    /// The holder to ask for a page, if a request is due: the same as before, as long as it is likely to respond.
    pub(crate) fn request_page(
        &mut self,
        raft: &RaftNode,
        pulses: &Pulses,
        world: World,
        random: &mut Random,
    ) -> Option<NodeId> {
        let now_ms = world.monotonic_ms;
        if !world.has_room || !self.take_turn(now_ms) {
            return None;
        }
        self.tombstones
            .get_or_insert_with(|| Tombstones { since: raft.applied().index, bodies: BTreeMap::new() });
        let may_respond = |source: &Source| {
            now_ms < source.since_ms + SAME_HOLDER_MS
                && raft.has_vote(source.node)
                && pulses.hearing(now_ms).any(|node| node == source.node)
        };
        let another = || Some(Source { node: any_holder(raft, pulses, now_ms, random)?, since_ms: now_ms });
        self.source = self.source.filter(may_respond).or_else(another);
        self.source.map(|source| source.node)
    }

    /// Stores the page that a [`Task::Fetch`] waits for, unless it may have bodies whose tombstones are gone.
    pub(crate) fn take_page(
        &mut self,
        from: NodeId,
        page: Page,
        log: &mut GroupLog,
        batch: &mut BatchBuilder,
        now_ms: u64,
    ) {
        let (Page { mut rows, next, deleted_to, .. }, prefix) = (page, log.prefix());
        let Some(tombstones) = self.tombstones.as_mut().filter(|tombstones| tombstones.since <= deleted_to)
        else {
            // During a backup, a holder deletes no further for a long time.
            self.source.take_if(|source| source.node == from);
            return;
        };
        if !faults::is_active(Fault::FinishedBodiesFetched) {
            rows.retain(|(body, _)| !tombstones.bodies.contains_key(body));
        }
        tombstones.since = deleted_to;
        tombstones.bodies.retain(|_, index| *index > deleted_to);
        for (body, row) in rows {
            self.fetched_bytes += row.len();
            batch.put(Tree::Log, prefix.body(body), row);
        }
        self.rate_source(from, now_ms);
        let next = next.filter(|_| !faults::is_active(Fault::FilledEarly));
        if next.is_none() {
            tracing::info!(group = prefix.group.0, "has fetched all messages of the shard");
            self.tombstones = None;
        }
        self.save(next.map(Chore::Fetch), log, batch);
    }

    /// Records that the message of a body finished at the entry `index`.
    pub(crate) fn finished(&mut self, body: BodyRef, index: u64) {
        let Some(tombstones) = &mut self.tombstones else { return };
        tombstones.bodies.insert(body, index);
        if tombstones.bodies.len() > TOMBSTONES_MAX {
            *tombstones = Tombstones { since: index, bodies: BTreeMap::new() };
        }
    }

    /// A quick holder is asked for the next page too. After a slow one, another may do better.
    fn rate_source(&mut self, node: NodeId, now_ms: u64) {
        let was_quick = self.source.is_some_and(|source| now_ms < source.since_ms + RETRY_MS);
        self.source = was_quick.then_some(Source { node, since_ms: now_ms });
    }

    fn save(&mut self, chore: Option<Chore>, log: &mut GroupLog, batch: &mut BatchBuilder) {
        log.progress.chore = chore;
        log.write_progress(batch);
        batch.require_sync();
        (self.after_batch, self.asked_ms) = (batch.number(), None);
    }
}

/// The holder's side of the tombstones: the index up to which the bodies of finished messages are off its disk.
///
/// Its methods take `issued`: the applied index, if no delete up to there is deferred.
#[derive(Debug, Default)]
pub(crate) struct DeletionWatermark {
    durable: u64,
    /// Batches in flight, each with the index that takes effect with it.
    submitted: Vec<(u64, u64)>,
}

impl DeletionWatermark {
    pub(crate) fn submitted(&mut self, batch: u64, issued: Option<u64>) {
        self.submitted.extend(issued.map(|index| (batch, index)));
    }

    pub(crate) fn persisted(&mut self, batch: u64) {
        for (_, index) in self.submitted.extract_if(.., |(number, _)| *number <= batch) {
            self.durable = index;
        }
    }

    /// The value for [`Page::deleted_to`].
    pub(crate) fn index(&self, issued: Option<u64>, batch: &BatchBuilder) -> u64 {
        issued.filter(|_| batch.is_all_durable()).unwrap_or(self.durable)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_holder_does_not_keep_the_backfill() {
        let mut backfill = Backfill { source: Some(Source { node: 2, since_ms: 0 }), ..Backfill::default() };
        backfill.rate_source(2, 100);
        assert_eq!(backfill.source, Some(Source { node: 2, since_ms: 100 }));
        backfill.rate_source(2, 100 + RETRY_MS);
        assert_eq!(backfill.source, None);
    }
}
