//! Full disks: when a leader accepts sends, and when a follower stores them.
//!
//! A send needs free space at the leader and at a quorum. A follower on its last reserve takes no bodies, except those of the last
//! sends if there is no quorum without it: the deletes that free space come behind them in the log.
//!
//! Transfers may use a part of the reserve: a backlog that has filled the disk can only be consumed after it has moved.

use cmq_engine::transfer::Transfer;
use cmq_storage::options::{LAST_RESERVE_BYTES, RESERVE_BYTES};
use raft::eraftpb::Message;

use super::fitness::DISK_HANGS_MS;
use super::health::Health;
use super::pulse::{DiskSpace, DiskState, Pulse, Pulses};
use crate::World;
use crate::consensus::RaftNode;
use crate::log::entry;

/// Whether the leader and a quorum have space for sends. The leader counts only followers that are caught up; other nodes estimate.
pub(crate) fn accepts_sends(raft: &RaftNode, caught_up_index: u64, pulses: &Pulses, world: World) -> bool {
    let now_ms = world.monotonic_ms;
    if world.has_room && pulses.present(now_ms, |pulse| pulse.disk != DiskState::HasRoom).next().is_none() {
        return true;
    }
    let (others, own) = (|| pulses.present(now_ms, can_store), world.has_room.then_some(raft.node()));
    if !raft.leads() {
        return others().chain(own).any(|node| Some(node) == raft.leader())
            && raft.is_quorum(others().chain(own));
    }
    // A new leader does not know yet how far the others are.
    let index = if raft.is_serving() { caught_up_index } else { 0 };
    world.has_room && raft.is_quorum(others().filter(|node| raft.matched(*node) >= Some(index)).chain(own))
}

/// Whether the leader and a quorum have enough of their reserve left for a transfer.
pub(crate) fn accepts_transfer(
    transfer: Transfer,
    raft: &RaftNode,
    caught_up_index: u64,
    health: &Health,
    world: World,
) -> bool {
    // A fan-out takes more than it frees, so it stops first, and leaves room for the moves that follow it.
    let quarters = if transfer == Transfer::Move { 1 } else { 3 };
    let floor = LAST_RESERVE_BYTES + (RESERVE_BYTES - LAST_RESERVE_BYTES) / 4 * quarters;
    let has_space = |space: Option<DiskSpace>| space.is_some_and(|space| space.free_bytes > floor);
    let can_take = |pulse: &Pulse| {
        has_space(pulse.space) && pulse.disk != DiskState::Stuck && pulse.sync_ms < DISK_HANGS_MS
    };
    let others = health.pulses().present(world.monotonic_ms, can_take);
    !world.is_on_last_reserve
        && has_space(health.space())
        && raft.is_quorum(
            others.filter(|node| raft.matched(*node) >= Some(caught_up_index)).chain([raft.node()]),
        )
}

/// Removes the entries from an append that would fill the rest of the disk. The leader sends them again, and without bodies once their
/// messages are deleted.
pub(crate) fn trim_append(append: &mut Message, raft: &RaftNode, health: &mut Health, world: World) {
    if !world.is_on_last_reserve {
        return;
    }
    let (group, pulses, now_ms) = (raft.group(), health.pulses(), world.monotonic_ms);
    let is_caught_up = append.entries.last().is_some_and(|last| last.index >= append.commit);
    let leader = pulses.with_disk(DiskState::HasRoom, now_ms).find(|node| *node == append.from);
    if is_caught_up && !raft.is_quorum(pulses.present(now_ms, can_store).chain(leader)) {
        return;
    }
    if let Some(first) = append.entries.iter().position(|sent| entry::has_bodies(sent, group)) {
        if health.disk(world) != DiskState::Stuck {
            tracing::warn!(group = group.0, "the disk is on its last reserve: stays behind the others");
        }
        health.ran_out_of_space(now_ms);
        append.entries.truncate(first);
    }
}

/// Leader and follower must agree on this: a leader that counted on more nodes than a full follower does would fill that one's disk.
fn can_store(pulse: &Pulse) -> bool {
    pulse.disk == DiskState::HasRoom && pulse.sync_ms < DISK_HANGS_MS
}
