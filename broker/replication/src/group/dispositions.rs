//! Tells the log what became of local receives; see [`crate::requests::dispositions`].

use cmq_engine::disposition::{DISPOSITIONS_SINCE, Disposition};
use cmq_engine::faults::{self, Fault};
use cmq_engine::outcome::Delivery;

use super::Group;
use crate::log::entry;
use crate::shared::Shared;
use crate::{Fatal, Token};

impl<T: Token> Group<T> {
    /// Has the deliveries of a local receive taken back. Its response must be sure never to hold them.
    pub(super) fn release(&mut self, deliveries: &[Delivery], attempt: Option<u128>) {
        // A receive with the same attempt id may have handed out the very same deliveries, at any node.
        if attempt.is_none()
            && self.machine.engine().number >= DISPOSITIONS_SINCE
            && !faults::is_active(Fault::UnseenLeaseKept)
        {
            self.dispositions.add(deliveries.iter().map(Disposition::release));
        }
    }

    /// Has the deliveries of a local receive confirmed, as far as they need it. Its response holds them.
    pub(super) fn confirm(&mut self, deliveries: &[Delivery]) {
        if let Some(shard) = self.machine.shard() {
            self.dispositions.add(shard.confirmations(deliveries));
        }
    }

    /// When [`Self::propose_dispositions`] has work.
    pub(crate) fn dispositions_due_ms(&self) -> Option<u64> {
        self.dispositions.due_ms().filter(|_| self.is_in_touch() && !self.is_congested())
    }

    pub(crate) fn propose_dispositions(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if self.dispositions_due_ms().is_some_and(|due_ms| due_ms <= shared.now_ms()) {
            let due = self.dispositions.take_due(shared.now_ms());
            let data =
                entry::encode_dispositions(self.machine.stamp_ms(), self.machine.engine().number, &due);
            self.raft.propose(data, &mut shared.random)?;
        }
        Ok(())
    }

    pub(super) fn apply_dispositions(
        &mut self,
        dispositions: &[Disposition],
        index: u64,
        shared: &mut Shared<T>,
    ) {
        for disposition in dispositions {
            if let Some(effects) = self.machine.shard_mut().map(|shard| shard.dispose(disposition)) {
                self.take_effects(effects, index, shared);
            }
        }
        self.dispositions.applied(dispositions);
    }
}
