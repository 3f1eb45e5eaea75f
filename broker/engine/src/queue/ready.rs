//! The order in which the ready lanes of a queue are served.
//!
//! A higher priority goes first. Then comes the message group with the fewest leases, so that one with slow jobs cannot take all consumers.
//! Groups with equally many take turns. Messages without a group lie in several lanes, and count as one group. Before engine version 6,
//! leases do not count.

use std::collections::BTreeSet;

use super::{DELAYED_LANE, Queue, relist};
use crate::faults::{self, Fault};
use crate::lane::Lane;
use crate::message::LaneId;

/// The place of a lane among those that have something to hand out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ReadyKey {
    pub(super) rank: u8,
    leases: u32,
    ticket: u64,
    pub(super) lane: LaneId,
}

impl Queue {
    /// Where a lane stands by its listing; None: it is not ready.
    pub(super) fn ready_key(&self, id: LaneId, lane: &Lane) -> Option<ReadyKey> {
        let leases = self.leases_of(lane);
        lane.listing.rank.map(|rank| ReadyKey { rank, leases, ticket: lane.ticket, lane: id })
    }

    /// The leases that count against the group of a lane.
    pub(super) fn leases_of(&self, lane: &Lane) -> u32 {
        if !self.is_at_version_6 || faults::is_active(Fault::LeasesIgnored) {
            0
        } else if lane.group.is_some() {
            lane.listing.leased
        } else {
            self.leased_without_group
        }
    }

    /// The lanes whose messages have no group: the first and the last ones, and those that a rewind brought back.
    pub(super) fn lanes_without_group(&self) -> impl Iterator<Item = (LaneId, &Lane)> {
        let own = self.lanes.range(..=DELAYED_LANE).chain(self.lanes.range(LaneId(self.next_lane)..));
        let rewound = self.rewound.iter().filter_map(|id| Some((*id, self.lanes.get(id)?)));
        own.map(|(id, lane)| (*id, lane.as_ref())).chain(rewound)
    }

    /// Moves all lanes without a group to the places that their new count of leases gives them.
    pub(super) fn set_leased_without_group(&mut self, leased: u32) {
        let mut ready = std::mem::take(&mut self.ready);
        for key in self.keys_without_group() {
            ready.remove(&key);
        }
        self.leased_without_group = leased;
        ready.extend(self.keys_without_group());
        self.ready = ready;
    }

    fn keys_without_group(&self) -> impl Iterator<Item = ReadyKey> {
        self.lanes_without_group().filter_map(|(id, lane)| self.ready_key(id, lane))
    }

    /// Takes a lane that was served out of the line, unless no other one waits. Settling it must follow, and gives it a new ticket.
    pub(super) fn end_turn(&mut self, id: LaneId) {
        if self.ready.len() > 1 {
            self.leave_line(id);
        }
    }

    pub(super) fn leave_line(&mut self, id: LaneId) {
        let mut listed = self.lanes.get(&id).and_then(|lane| self.ready_key(id, lane));
        relist(&mut self.ready, &mut listed, None, |key| key);
        if let Some(lane) = self.lanes.get_mut(&id) {
            lane.listing.rank = None;
        }
    }

    /// Builds the line anew from the listings of the lanes.
    pub(super) fn index_ready(&mut self) {
        self.leased_without_group = self.lanes_without_group().map(|(_, lane)| lane.listing.leased).sum();
        self.ready =
            BTreeSet::from_iter(self.lanes.iter().filter_map(|(id, lane)| self.ready_key(*id, lane)));
    }
}
