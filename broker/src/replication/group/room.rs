//! Disks that are full: when a leader takes sends, and when a follower stores them.

use raft::eraftpb::Message;

use super::Group;
use crate::replication::pulse::DiskState;
use crate::replication::shared::Shared;
use crate::replication::{Token, entry};

impl<T: Token> Group<T> {
    /// Whether this leader and a majority have room for what a client sends.
    pub(super) fn has_room(&self, shared: &Shared<T>) -> bool {
        let now_ms = shared.world.monotonic_ms;
        let mut full = shared.pulses.present(now_ms, |pulse| pulse.disk != DiskState::HasRoom);
        let with_room = shared.pulses.with_disk(DiskState::HasRoom, now_ms).chain([shared.config.node]);
        shared.world.has_room && (full.next().is_none() || self.has_majority(with_room))
    }

    /// Takes the entries out of a message that would fill the rest of the disk; says whether any are left. The leader sends them
    /// again, and once their messages are finished, without bodies.
    pub(super) fn keep_what_fits(&self, append: &mut Message, shared: &mut Shared<T>) -> bool {
        if !shared.world.is_on_last_reserve {
            return true;
        }
        let now_ms = shared.world.monotonic_ms;
        let is_level = append.entries.last().is_some_and(|last| last.index >= append.commit);
        if is_level && !self.has_majority(shared.pulses.with_disk(DiskState::HasRoom, now_ms)) {
            // These are the last sends that the leader took, and no delete is committed before them.
            return true;
        }
        if let Some(first) = append.entries.iter().position(|sent| entry::has_bodies(sent, self.id)) {
            if shared.disk() != DiskState::Stuck {
                tracing::warn!(group = self.id.0, "the disk is on its last reserve: stays behind the others");
            }
            shared.stuck_ms = Some(now_ms);
            append.entries.truncate(first);
        }
        !append.entries.is_empty()
    }
}
