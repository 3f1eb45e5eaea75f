//! The memory budget for delays, message groups and deduplication ids. The node that takes a send or receive checks it, before the log.
//!
//! The queues themselves may take as much again: see [`cmq_model::memory`].

mod tenants;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::Catalogue;
use cmq_engine::command::NewMessage;
use cmq_engine::limits::{SHARED_LANES, tenant_share};
use cmq_engine::outcome::Refusal;
use cmq_engine::shard::{Admission, Shard};
use cmq_engine::shared_lanes;
use cmq_model::memory::{QueueMemory, limit_bytes};

use super::{Config, Driver};
use crate::{GroupId, Token};

pub(super) use tenants::TenantMemory;

impl Config {
    /// The shards that this node is started with, or those of the catalogue if its queues would not fit into more.
    pub(crate) fn shards_that_fit(&self, catalogue: &Catalogue) -> u16 {
        let fits = queue_memory(catalogue, self.state_bytes).check_growth(self.shards).is_ok();
        if fits { self.shards } else { catalogue.shards() }
    }
}

impl<T: Token> Driver<T> {
    /// What the queues take even when they are empty, and what the smallest member has for them.
    pub fn queue_memory(&self) -> QueueMemory {
        self.catalogue().map(|catalogue| queue_memory(catalogue, self.state_budget())).unwrap_or_default()
    }

    /// The smallest budget of all members, because each of them holds the state of every shard.
    pub(super) fn state_budget(&self) -> usize {
        self.shared.health.pulses().state_budgets().fold(self.shared.config.state_bytes, usize::min)
    }

    /// Whether the budget has room for more messages of a queue in flight.
    pub(super) fn admits_receive(&self, queue: QueueId) -> bool {
        let claimed = self.shared.receives.claimed(queue) as usize;
        Shard::admits_receive(queue, self.shard_machines(), claimed, self.state_budget())
    }

    /// Counts messages for a shard against the budget. Their groups are replaced by shared lanes if memory is short.
    pub(super) fn charge_budget(
        &mut self,
        shard: GroupId,
        queue: QueueId,
        messages: &mut [NewMessage],
    ) -> Result<(), Refusal> {
        let (pending, budget) = (self.admitted_bytes, self.state_budget());
        let has_share_left = !self.has_shares
            || !self.needs_memory(shard, queue, messages)
            || self.has_share_left(queue, budget);
        let Some(shard) = self.groups.get(usize::from(shard.0)).and_then(|group| group.machine().shard())
        else {
            return Ok(());
        };
        if !has_share_left {
            // To this namespace the whole budget counts as taken.
            match shard.admission(queue, messages, self.shard_machines(), budget, budget) {
                Admission::Fits(_) => {}
                Admission::InSharedLanes => share_lanes(messages, shared_lanes::COUNT_MIN),
                Admission::Refused => return Err(Refusal::MemoryFull),
            }
            return Ok(());
        }
        if messages.iter().any(|message| message.group.is_some())
            && let Some(lanes) = shard.lanes_to_share(queue, self.shard_machines(), pending, budget)
        {
            share_lanes(messages, lanes);
        }
        match shard.admission(queue, messages, self.shard_machines(), pending, budget) {
            Admission::Fits(bytes) => {
                self.admitted_bytes += bytes;
                self.tenant_memory.add(queue, bytes);
            }
            Admission::InSharedLanes => share_lanes(messages, SHARED_LANES),
            Admission::Refused => return Err(Refusal::MemoryFull),
        }
        Ok(())
    }

    /// Sets whether each namespace is held to a share of the budget.
    pub(crate) fn set_shares(&mut self, has_shares: bool) {
        self.has_shares = has_shares;
    }

    /// Most sends need none, and so spare the driver a measurement of all namespaces.
    fn needs_memory(&self, shard: GroupId, queue: QueueId, messages: &[NewMessage]) -> bool {
        let shard = self.groups.get(usize::from(shard.0)).and_then(|group| group.machine().shard());
        let admission =
            shard.map(|it| it.admission(queue, messages, self.shard_machines(), 0, self.state_budget()));
        !matches!(admission, None | Some(Admission::Fits(0))) || messages.iter().any(|it| it.group.is_some())
    }

    /// Whether the namespace of a queue is below its share of the budget.
    fn has_share_left(&mut self, queue: QueueId, budget: usize) -> bool {
        let all = self.admitted_bytes
            + self.shard_machines().map(|shard| shard.sizes().sent_memory_bytes).sum::<usize>();
        // No namespace is beyond its share while all together are within that of one.
        if all < tenant_share(budget, 0, 1) {
            return true;
        }
        let now_ms = self.shared.now_ms();
        if let Some(catalogue) = self.catalogue()
            && self.tenant_memory.is_stale(queue, now_ms)
            && catalogue.has(queue)
        {
            let bytes = |id| self.shard_machines().map(|shard| shard.sent_memory_bytes(id)).sum();
            self.tenant_memory = TenantMemory::measure(catalogue, bytes, now_ms);
        }
        self.tenant_memory.has_share_left(queue, budget)
    }
}

fn queue_memory(catalogue: &Catalogue, state_bytes: usize) -> QueueMemory {
    QueueMemory {
        queues: catalogue.queues().size_hint().0 as u64,
        shards: catalogue.shards(),
        user_bytes: catalogue.user_bytes() as u64,
        limit_bytes: limit_bytes(state_bytes as u64),
    }
}

fn share_lanes(messages: &mut [NewMessage], lanes: usize) {
    for group in messages.iter_mut().filter_map(|message| message.group.as_mut()) {
        *group = shared_lanes::name_among(group, lanes);
    }
}
