//! Responses that wait until the replicas of this node are up to date.
//!
//! An empty receive and a count wait for a read index round of every shard ([`super::reads`]). They also wait for a round of the
//! catalogue, because another node may already use a shard that this one has not heard of. A count then waits until the shards have
//! what the catalogue has, so that a read after it sees every change that was answered before.

use std::collections::VecDeque;

use cmq_engine::attributes::QueueId;
use cmq_engine::faults::{self, Fault};

use super::forwarder::{CALL_WITHIN_MS, Work};
use super::reads::{Reads, Rounds};
use super::waiters::Waiter;
use crate::{GroupId, Reply};

/// A request that waits for a round of all groups.
#[derive(Debug)]
pub(crate) enum Read<T> {
    /// A receive that found nothing.
    Empty(Waiter<T>),
    /// A receive with an attempt id. Any node may have served its first try.
    Attempt(Waiter<T>),
    /// A count of the messages in a queue.
    Count(T, QueueId),
}

/// A request that waits for a round of the catalogue.
#[derive(Debug)]
pub(crate) struct Refresh<T> {
    pub(crate) token: T,
    /// Work for a shard that this node did not have when the request came.
    pub(crate) work: Option<(GroupId, Work)>,
    /// The response if there is no work, or no such shard.
    pub(crate) otherwise: Reply,
}

/// A response that waits until the shards have a revision of the catalogue.
#[derive(Debug)]
struct WaitingChange<T> {
    revision: u64,
    token: T,
    response: AfterShards,
    until_ms: u64,
}

/// What is answered once the shards have a revision of the catalogue.
#[derive(Debug)]
pub(crate) enum AfterShards {
    /// A delete, purge, rewind or redrive that the catalogue has applied.
    Change(Option<QueueId>),
    Count(QueueId),
}

/// The newest rounds that are complete.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Confirmed {
    catalogue: u64,
    shards: u64,
}

impl Confirmed {
    /// For a node that is the whole cluster, and need not ask.
    pub(crate) const ALL: Self = Self { catalogue: u64::MAX, shards: u64::MAX };
}

/// The rounds for which leaders have to be asked.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DueRounds {
    pub(crate) catalogue: Option<u64>,
    pub(crate) shards: Option<u64>,
}

/// The waiting responses of a node. Each waits for [`CALL_WITHIN_MS`] at most.
#[derive(Debug)]
pub(crate) struct ReadBarrier<T> {
    reads: Reads<Read<T>>,
    refreshes: Reads<Refresh<T>>,
    changes: VecDeque<WaitingChange<T>>,
    first_round: u64,
    /// The round of the catalogue that belongs to the newest round of the shards.
    catalogue_round: u64,
}

impl<T> ReadBarrier<T> {
    /// `random` tells the rounds of this process from those of earlier ones.
    pub(crate) fn new(random: u64) -> Self {
        // Far from the end, so that numbers never wrap.
        let first_round = random >> 1;
        Self {
            reads: Reads::new(first_round),
            refreshes: Reads::new(first_round),
            changes: VecDeque::new(),
            first_round,
            catalogue_round: first_round,
        }
    }

    /// The progress of a group that has completed no round.
    pub(crate) fn new_rounds(&self) -> Rounds {
        Rounds::new(self.first_round)
    }

    pub(crate) fn read(&mut self, read: Read<T>, now_ms: u64) {
        self.reads.wait(read, now_ms + CALL_WITHIN_MS);
    }

    pub(crate) fn refresh(&mut self, refresh: Refresh<T>, now_ms: u64) {
        self.refreshes.wait(refresh, now_ms + CALL_WITHIN_MS);
    }

    /// Delays a response until all shards have `revision`, so that the client's next request sees it.
    pub(crate) fn await_revision(&mut self, revision: u64, token: T, response: AfterShards, now_ms: u64) {
        self.changes.push_back(WaitingChange {
            revision,
            token,
            response,
            until_ms: now_ms + CALL_WITHIN_MS,
        });
    }

    pub(crate) fn awaits_round(&self) -> bool {
        !self.reads.is_empty() || !self.refreshes.is_empty()
    }

    pub(crate) fn awaits_revision(&self) -> bool {
        !self.changes.is_empty()
    }

    /// Combines the newest round that each group has completed.
    pub(crate) fn confirmed(&self, catalogue: u64, shards: impl Iterator<Item = u64>) -> Confirmed {
        if catalogue < self.catalogue_round && !faults::is_active(Fault::NewShardsUnasked) {
            return Confirmed { catalogue, shards: self.first_round };
        }
        let shards = if faults::is_active(Fault::ShardUnasked) { shards.max() } else { shards.min() };
        Confirmed { catalogue, shards: shards.unwrap_or(u64::MAX) }
    }

    /// Begins the rounds that requests wait for.
    pub(crate) fn begin_rounds(&mut self, confirmed: Confirmed) -> DueRounds {
        let shards = self.reads.begin(confirmed.shards);
        if shards.is_some() {
            self.catalogue_round = self.refreshes.order();
        }
        DueRounds { shards, catalogue: self.refreshes.begin(confirmed.catalogue) }
    }

    /// The rounds in progress. Their messages may have been lost.
    pub(crate) fn rounds_to_repeat(&self, confirmed: Confirmed) -> DueRounds {
        DueRounds {
            catalogue: self.refreshes.current(confirmed.catalogue),
            shards: self
                .reads
                .current(confirmed.shards)
                .filter(|_| !faults::is_active(Fault::RoundAskedOnce)),
        }
    }

    pub(crate) fn has_ready(&self, confirmed: Confirmed) -> bool {
        self.refreshes.has_ready(confirmed.catalogue) || self.reads.has_ready(confirmed.shards)
    }

    pub(crate) fn take_read(&mut self, confirmed: Confirmed) -> Option<Read<T>> {
        self.reads.take(confirmed.shards)
    }

    pub(crate) fn take_refresh(&mut self, confirmed: Confirmed) -> Option<Refresh<T>> {
        self.refreshes.take(confirmed.catalogue)
    }

    /// Takes a request whose round did not complete in time.
    pub(crate) fn take_overdue(&mut self, now_ms: u64) -> Option<T> {
        if let Some(refresh) = self.refreshes.take_overdue(now_ms) {
            return Some(refresh.token);
        }
        self.reads.take_overdue(now_ms).map(|read| match read {
            Read::Count(token, _) => token,
            Read::Empty(waiter) | Read::Attempt(waiter) => waiter.token,
        })
    }

    /// Takes a response that is overdue, or within the revision that all shards have `reached`. True: they have reached it.
    pub(crate) fn take_change(&mut self, reached: u64, now_ms: u64) -> Option<(T, AfterShards, bool)> {
        let WaitingChange { revision, token, response, .. } =
            self.changes.pop_front_if(|first| first.revision <= reached || first.until_ms <= now_ms)?;
        Some((token, response, revision <= reached))
    }
}
