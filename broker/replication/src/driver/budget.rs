//! The memory budget for delays, message groups and deduplication ids. The node that takes a send or receive checks it, before the log.

use cmq_engine::attributes::QueueId;
use cmq_engine::command::NewMessage;
use cmq_engine::limits::SHARED_LANES;
use cmq_engine::outcome::Refusal;
use cmq_engine::shard::{Admission, Shard};
use cmq_engine::shared_lanes;

use super::Driver;
use crate::{GroupId, Token};

impl<T: Token> Driver<T> {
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
        let Some(shard) = self.groups.get(usize::from(shard.0)).and_then(|group| group.machine().shard())
        else {
            return Ok(());
        };
        let (pending, budget) = (self.admitted_bytes, self.state_budget());
        if messages.iter().any(|message| message.group.is_some())
            && let Some(lanes) = shard.lanes_to_share(queue, self.shard_machines(), pending, budget)
        {
            share_lanes(messages, lanes);
        }
        match shard.admission(queue, messages, self.shard_machines(), pending, budget) {
            Admission::Fits(bytes) => self.admitted_bytes += bytes,
            Admission::InSharedLanes => share_lanes(messages, SHARED_LANES),
            Admission::Refused => return Err(Refusal::MemoryFull),
        }
        Ok(())
    }
}

fn share_lanes(messages: &mut [NewMessage], lanes: usize) {
    for group in messages.iter_mut().filter_map(|message| message.group.as_mut()) {
        *group = shared_lanes::name_among(group, lanes);
    }
}
