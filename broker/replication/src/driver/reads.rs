//! Runs the read index rounds of all groups, and completes the requests that have passed the read barrier.

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::Catalogue;
use cmq_engine::outcome::Refusal;
use cmq_engine::shard::Shard;

use super::Driver;
use crate::group::Group;
use crate::requests::barrier::{AfterShards, Confirmed, Read, Refresh};
use crate::{Reply, Token};

impl<T: Token> Driver<T> {
    fn count(&mut self, token: T, queue: QueueId) {
        let reply = Reply::Counted(self.counts(queue));
        self.shared.reply(token, reply);
    }

    /// Lets answers leave that waited until the replicas here are new enough. What is said of all shards waits for the catalogue
    /// too, which may have added one.
    pub(super) fn answer_reads(&mut self) {
        let confirmed = if self.shared.topology.knows_all() { Confirmed::ALL } else { self.confirmed() };
        while let Some(Refresh { token, work, otherwise }) = self.shared.barrier.take_refresh(confirmed) {
            match work.filter(|(shard, _)| self.has_shard(*shard)) {
                Some((shard, work)) => self.call(token, shard, work),
                None => self.shared.reply(token, otherwise),
            }
        }
        while let Some(read) = self.shared.barrier.take_read(confirmed) {
            match read {
                Read::Count(token, queue) => {
                    let (revision, now_ms) =
                        (self.catalogue().map_or(0, Catalogue::revision), self.shared.now_ms());
                    if self.revision_of_shards() < revision {
                        self.shared.barrier.await_revision(
                            revision,
                            token,
                            AfterShards::Count(queue),
                            now_ms,
                        );
                    } else {
                        self.count(token, queue);
                    }
                }
                Read::Empty(waiter) => {
                    // A shard that nobody leads just now is not empty for that: the receive waits for its next leader.
                    let queue = waiter.queue;
                    match self.choose_for(&waiter).or_else(|| self.leaderless_with_messages(queue)) {
                        Some(at) => self.forward(waiter, at),
                        // There may be a new one of its name, with messages.
                        None if self.is_removed(queue) => {
                            self.shared.reply(waiter.token, Reply::Refused(Refusal::QueueMissing));
                        }
                        // Not before: this node may not have heard of the last receive or delete at another one.
                        None if waiter.is_short_poll && self.is_at_flight_limit(queue) => {
                            self.shared.reply(waiter.token, Reply::Refused(Refusal::TooManyInFlight));
                        }
                        None => self.shared.out.replies.push(self.shared.receives.end_empty(waiter)),
                    }
                }
                Read::Attempt(waiter) if self.shared.is_stopping => {
                    self.shared.reply(waiter.token, Reply::Stopping);
                }
                Read::Attempt(waiter) => self.receive(waiter),
            }
        }
        let due = self.shared.barrier.begin_rounds(confirmed);
        if let Some(round) = due.shards {
            self.groups[1..].iter_mut().for_each(|group| group.begin_round(round, &mut self.shared));
        }
        if let Some(round) = due.catalogue {
            self.groups[0].begin_round(round, &mut self.shared);
        }
    }

    /// Whether answers can leave because a round ended after [`Self::answer_reads`]. That of a sole voter takes no message.
    pub(super) fn has_reads_to_answer(&self) -> bool {
        self.shared.barrier.awaits_round() && self.shared.barrier.has_ready(self.confirmed())
    }

    fn confirmed(&self) -> Confirmed {
        self.shared.barrier.confirmed(self.groups[0].round(), self.groups[1..].iter().map(Group::round))
    }

    /// Answers changes of the catalogue that the shards have done, so that the next call sees them.
    pub(super) fn answer_changes(&mut self) {
        if !self.shared.barrier.awaits_revision() {
            return;
        }
        let (reached, now_ms) = (self.revision_of_shards(), self.shared.now_ms());
        while let Some((token, response, is_reached)) = self.shared.barrier.take_change(reached, now_ms) {
            match response {
                AfterShards::Change(queue) if is_reached => {
                    self.shared.reply(token, Reply::Catalogue(Ok(queue)))
                }
                // The change is certain; when the shards apply it is not.
                AfterShards::Change(_) => self.shared.reply(token, Reply::Unknown),
                AfterShards::Count(queue) => self.count(token, queue),
            }
        }
    }

    /// The revision of the catalogue that all shards have.
    fn revision_of_shards(&self) -> u64 {
        self.shard_machines().map(Shard::revision).min().unwrap_or(u64::MAX)
    }

    /// Asks again for the rounds in progress.
    pub(super) fn repeat_rounds(&mut self) {
        let due = self.shared.barrier.rounds_to_repeat(self.confirmed());
        if let Some(round) = due.catalogue {
            self.groups[0].begin_round(round, &mut self.shared);
        }
        if let Some(round) = due.shards {
            let behind = self.groups[1..].iter_mut().filter(|group| group.round() < round);
            behind.for_each(|group| group.begin_round(round, &mut self.shared));
        }
    }
}
