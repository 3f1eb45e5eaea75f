//! Disks that are full: when a leader takes sends, and when a follower stores them.

use raft::eraftpb::Message;

use super::Group;
use crate::leadership::fitness::DISK_HANGS_MS;
use crate::leadership::pulse::{DiskState, Pulse};
use crate::log::entry;
use crate::shared::Shared;
use crate::{NodeId, Token};

/// Whether a follower can be counted on. A leader that counted more of them than a full follower does would fill that one's disk.
fn can_store(pulse: &Pulse) -> bool {
    pulse.disk == DiskState::HasRoom && pulse.sync_ms < DISK_HANGS_MS
}

impl<T: Token> Group<T> {
    /// Whether this leader and a majority have room for what a client sends. Room is of no use at a follower that is behind.
    pub(super) fn has_room(&self, shared: &Shared<T>) -> bool {
        let now_ms = shared.world.monotonic_ms;
        let mut full = shared.pulses.present(now_ms, |pulse| pulse.disk != DiskState::HasRoom);
        // A new leader does not know yet how far the others are.
        let level = if self.is_serving() { self.level_before } else { 0 };
        let keeps_up =
            |node: &NodeId| self.raw.raft.prs().get(*node).is_some_and(|other| other.matched >= level);
        let with_room = shared.pulses.present(now_ms, can_store).filter(keeps_up).chain([shared.config.node]);
        shared.world.has_room && (full.next().is_none() || self.has_majority(with_room))
    }

    /// The same, as far as any member can tell.
    pub(crate) fn may_have_room(&self, shared: &Shared<T>) -> bool {
        if self.leads() {
            return self.has_room(shared);
        }
        let (now_ms, own) = (shared.world.monotonic_ms, shared.world.has_room.then_some(shared.config.node));
        let mut full = shared.pulses.present(now_ms, |pulse| pulse.disk != DiskState::HasRoom);
        let with_room = || shared.pulses.present(now_ms, can_store).chain(own);
        own.is_some() && full.next().is_none()
            || with_room().any(|node| Some(node) == self.leader()) && self.has_majority(with_room())
    }

    /// Takes the entries out of a message that would fill the rest of the disk; says whether any are left. The leader sends them
    /// again, and once their messages are finished, without bodies.
    pub(super) fn keep_what_fits(&self, append: &mut Message, shared: &mut Shared<T>) -> bool {
        if !shared.world.is_on_last_reserve {
            return true;
        }
        let now_ms = shared.world.monotonic_ms;
        let is_level = append.entries.last().is_some_and(|last| last.index >= append.commit);
        let leader = shared.pulses.with_disk(DiskState::HasRoom, now_ms).find(|node| *node == append.from);
        if is_level && !self.has_majority(shared.pulses.present(now_ms, can_store).chain(leader)) {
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
