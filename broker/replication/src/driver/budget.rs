//! The memory budget for delays, message groups and deduplication ids. The node that takes a send checks it, before the log.

use cmq_engine::attributes::QueueId;
use cmq_engine::command::NewMessage;
use cmq_engine::outcome::Refusal;
use cmq_engine::shard::Admission;
use cmq_engine::shared_lanes;

use super::Driver;
use crate::{GroupId, Token};

impl<T: Token> Driver<T> {
    /// The smallest budget of all members, because each of them holds the state of every shard.
    pub(super) fn state_budget(&self) -> usize {
        self.shared.health.pulses().state_budgets().fold(self.shared.config.state_bytes, usize::min)
    }

    /// Counts messages for a shard against the budget. Their groups are replaced by shared lanes if only those fit.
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
        let admission =
            shard.admission(queue, messages, self.shard_machines(), self.admitted_bytes, self.state_budget());
        match admission {
            Admission::Fits(bytes) => self.admitted_bytes += bytes,
            Admission::InSharedLanes => {
                for group in messages.iter_mut().filter_map(|message| message.group.as_mut()) {
                    *group = shared_lanes::name_for(group);
                }
            }
            Admission::Refused => return Err(Refusal::MemoryFull),
        }
        Ok(())
    }
}
