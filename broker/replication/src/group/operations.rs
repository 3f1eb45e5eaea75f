//! Gets operations into the catalogue's log; see [`crate::requests::operations`].

use raft::eraftpb::Message;

use super::Group;
use crate::log::entry;
use crate::requests::operations::Proposed;
use crate::shared::Shared;
use crate::{Fatal, Token};

impl<T: Token> Group<T> {
    /// Proposes the operations of this node that are due.
    pub(crate) fn propose_operations(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if shared.operations.is_empty() || !self.is_in_touch() || self.is_congested() {
            return Ok(());
        }
        let due = shared.operations.take_due(shared.now_ms());
        self.propose_stamped(&due, shared)
    }

    /// Takes the proposal of another node. It is encoded anew, because only a leader's stamps may enter the log.
    pub(super) fn take_proposal(&mut self, message: &Message, shared: &mut Shared<T>) -> Result<(), Fatal> {
        for proposed in &message.entries {
            if self.is_serving()
                && let Ok((entry, _)) = entry::decode(&proposed.data, self.id, 0)
            {
                self.propose_stamped(&entry.operations, shared)?;
            }
        }
        Ok(())
    }

    fn propose_stamped(&mut self, operations: &[Proposed], shared: &mut Shared<T>) -> Result<(), Fatal> {
        if !operations.is_empty() {
            let stamp_ms = if self.is_serving() { self.stamp_ms(shared) } else { self.machine.stamp_ms() };
            let data = entry::encode_operations(stamp_ms, self.machine.engine().number, operations);
            self.raft.propose(data, &mut shared.random)?;
        }
        Ok(())
    }
}
