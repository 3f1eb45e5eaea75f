//! Finds the uncommitted sends that the long polls of this node can speculate on.

use std::collections::BTreeMap;
use std::mem;

use cmq_engine::attributes::QueueId;
use cmq_engine::command::Command;
use cmq_engine::version::OVERLAP_SINCE;
use raft::eraftpb::{Entry, EntryType};

use super::Group;
use crate::Token;
use crate::log::entry::{self, Commands};
use crate::shared::Shared;

/// For queues with waiters: how many messages are about to be ready, and have no receive behind them yet.
pub(crate) type Arrivals = BTreeMap<QueueId, u64>;

impl<T: Token> Group<T> {
    /// As follower, looks through the entries that are being appended.
    pub(super) fn note_arrivals(&mut self, entries: &[Entry], shared: &Shared<T>) {
        if self.raft.leads() || !self.may_speculate(shared) {
            return;
        }
        let mut arrivals = mem::take(&mut self.arrivals);
        for new in entries.iter().filter(|new| new.index > self.raft.committed()) {
            // A damaged entry is reported when it is written or applied.
            if new.get_entry_type() == EntryType::EntryNormal
                && let Ok((entry, _)) = entry::decode(&new.data, self.id, new.index)
                && let Commands::Shard(commands) = entry.commands
            {
                self.count_arrivals(commands.iter(), &mut arrivals, shared);
            }
        }
        self.arrivals = arrivals;
    }

    /// As follower, takes what [`Self::note_arrivals`] has found.
    pub(crate) fn take_appended_arrivals(&mut self, shared: &Shared<T>) -> Arrivals {
        let arrivals = mem::take(&mut self.arrivals);
        let keeps_up = || self.raft.hears_leader() && !self.lags() && shared.world.has_room;
        if arrivals.is_empty() || keeps_up() { arrivals } else { Arrivals::new() }
    }

    /// As leader, looks through the sends that are about to be proposed.
    pub(crate) fn pending_arrivals(&self, shared: &Shared<T>) -> Arrivals {
        let mut arrivals = Arrivals::new();
        if self.may_speculate(shared)
            && self.is_serving()
            && self.proposer.proposes_promptly(&self.raft, &shared.topology, shared.now_ms())
            && self.gathers_until_us(shared).is_none()
        {
            self.count_arrivals(self.proposer.pending().sends(), &mut arrivals, shared);
        }
        arrivals
    }

    /// A shard that is behind the catalogue would be judged by outdated attributes.
    fn may_speculate(&self, shared: &Shared<T>) -> bool {
        shared.receives.waiters().len() > 0
            && (shared.batch.is_costly() || self.latency.is_slow())
            && !shared.batch.is_stalled(shared.now_ms())
            && self.machine.engine().number >= OVERLAP_SINCE
            && self
                .machine
                .shard()
                .is_some_and(|shard| shard.revision() >= shared.topology.catalogue_revision())
    }

    fn count_arrivals<'a>(
        &self,
        commands: impl Iterator<Item = &'a Command>,
        arrivals: &mut Arrivals,
        shared: &Shared<T>,
    ) {
        let Some(shard) = self.machine.shard() else { return };
        for command in commands {
            match command {
                Command::Send { queue, messages } if shared.receives.waiters().of(*queue) > 0 => {
                    *arrivals.entry(*queue).or_default() += shard.would_offer(*queue, messages);
                }
                Command::Receive { queue, max, .. } => {
                    arrivals.entry(*queue).and_modify(|left| *left = left.saturating_sub((*max).into()));
                }
                _ => {}
            }
        }
    }
}
