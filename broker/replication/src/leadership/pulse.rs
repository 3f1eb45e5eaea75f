//! What members tell each other of themselves, again and again, and what follows from it: whether there is room, and what time it is.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::catalogue::Seat;

use crate::leadership::fitness::SLOW_SYNC_MS;
use crate::{NodeId, World};

/// Milliseconds between two pulses, unless the disk changes.
const PULSE_MS: u64 = 1_000;
/// Milliseconds after a pulse in which its sender counts as present.
pub const PRESENT_MS: u64 = 3 * PULSE_MS;
/// Milliseconds by which a clock may differ from those of the others, and still be believed. Pulses may be some seconds on their way.
pub const CLOCK_ERROR_MS_MAX: u64 = 10_000;
/// Milliseconds by which the clock of a node that is fit to lead may differ from the median.
///
/// Beyond it: the broker transfers its leadership.
pub const CLOCK_OFF_MS: u64 = 500;

/// What a member says of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pulse {
    /// The newest engine version that it knows.
    pub engine: u32,
    /// Milliseconds for which it has seen all members know a newer engine version than the ruling one.
    pub upgraded_ms: u64,
    /// Its memory budget for the state of queues; 0 in engine version 1, which has none.
    pub state_bytes: usize,
    /// What its clock shows, Unix milliseconds.
    pub wall_ms: u64,
    /// How its disk is.
    pub disk: DiskState,
    /// The median of its last syncs, the newest one, or for how long its disk hangs, whichever is longest, milliseconds.
    pub sync_ms: u64,
    /// The second longest of its recent stalls, milliseconds; 0 if there are fewer. A single one says little about the next.
    pub stall_ms: u64,
    /// Whether its clock differs from those that it hears of.
    pub is_clock_off: bool,
    /// The members whose pulses reach it.
    pub hears: Slots,
    /// Whether it is far behind a leader, is not heard by one, gets no bodies, or hears nobody.
    pub lags: bool,
    /// Whether it stops, or has met damage and may give up its data.
    pub may_end: bool,
    /// Whether it has met damage since it started. As a leader it could not fill others.
    pub is_damaged: bool,
    /// None: the member runs release 0.1, which does not report it.
    pub space: Option<DiskSpace>,
}

/// How full a volume is. Whether it takes the sends of clients goes by [`DiskState`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Bytes that are free.
    pub free_bytes: u64,
    /// Bytes in all.
    pub total_bytes: u64,
}

impl Pulse {
    /// Whether nothing speaks against its sender as a leader.
    pub(crate) fn is_fit(&self) -> bool {
        self.disk == DiskState::HasRoom && self.sync_ms <= SLOW_SYNC_MS && !self.is_clock_off
    }
}

/// Some members: a bit for the slot of each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Slots(pub u16);

impl Slots {
    pub(crate) fn with(self, member: NodeId) -> Self {
        Self(self.0 | 1_u16.unbounded_shl(Seat::slot_of(member).into()))
    }

    /// Whether the set contains this member.
    pub fn has(self, member: NodeId) -> bool {
        self.with(member) == self
    }

    pub(crate) fn has_all(self, others: Self) -> bool {
        others.0 & !self.0 == 0
    }
}

impl FromIterator<NodeId> for Slots {
    fn from_iter<I: IntoIterator<Item = NodeId>>(members: I) -> Self {
        members.into_iter().fold(Self::default(), Self::with)
    }
}

/// Whether a member can store more messages; the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskState {
    /// It can.
    HasRoom,
    /// It follows the others on its reserve, and does not count for the majority that sends need.
    Full,
    /// It is behind, and has no room for the entries or the snapshot that it lacks.
    Stuck,
}

/// What the two clocks in the middle of all show; of an odd number it is the same one.
struct MiddleClocks {
    earlier_ms: u64,
    later_ms: u64,
}

/// The pulses of a node.
#[derive(Debug, Default)]
pub(crate) struct Pulses {
    own: NodeId,
    /// The latest of each other member, and when it came, monotonic milliseconds.
    heard: BTreeMap<NodeId, (Pulse, u64)>,
    /// Those whose last two pulses said that they do not hear this node. One may say so of a node that has just started.
    deaf: BTreeSet<NodeId>,
    /// What the own one said last of the disk, whether that hung, and when.
    said: Option<((DiskState, bool), u64)>,
}

impl Pulses {
    pub(crate) fn of(own: NodeId) -> Self {
        Self { own, ..Self::default() }
    }

    /// Whether the others are to hear of this node again.
    pub(crate) fn take_turn(&mut self, disk: (DiskState, bool), now_ms: u64) -> bool {
        let is_due = self.said.is_none_or(|(said, said_ms)| said != disk || said_ms + PULSE_MS <= now_ms);
        if is_due {
            self.said = Some((disk, now_ms));
        }
        is_due
    }

    /// Makes the next pulse due at once.
    pub(crate) fn hasten(&mut self) {
        self.said = None;
    }

    pub(crate) fn hear(&mut self, member: NodeId, pulse: Pulse, now_ms: u64) {
        let before = self.heard.insert(member, (pulse, now_ms));
        if pulse.hears.has(self.own) {
            self.deaf.remove(&member);
        } else if before.is_some_and(|(before, _)| !before.hears.has(self.own)) {
            self.deaf.insert(member);
        }
    }

    /// Whether a member that is present does not hear this node.
    pub(crate) fn is_unheard_by(&self, member: NodeId, now_ms: u64) -> bool {
        self.deaf.contains(&member) && self.is_present(member, now_ms)
    }

    /// The latest pulse of another member, and its age in milliseconds.
    pub(crate) fn latest(&self, member: NodeId, now_ms: u64) -> Option<(Pulse, u64)> {
        self.heard.get(&member).map(|(pulse, heard_ms)| (*pulse, now_ms - heard_ms))
    }

    /// Whether another member was heard a moment ago.
    pub(crate) fn is_present(&self, member: NodeId, now_ms: u64) -> bool {
        self.says(member, now_ms, |_| true)
    }

    /// Whether a member has not been heard for some time. This node is never away.
    pub(crate) fn is_away(&self, member: NodeId, now_ms: u64) -> bool {
        member != self.own && !self.is_present(member, now_ms)
    }

    /// Whether another member is present, and its pulse is so.
    pub(crate) fn says(&self, member: NodeId, now_ms: u64, is_so: impl Fn(&Pulse) -> bool) -> bool {
        self.present(now_ms, is_so).any(|there| there == member)
    }

    pub(crate) fn has_disk(&self, member: NodeId, disk: DiskState, now_ms: u64) -> bool {
        self.says(member, now_ms, |pulse| pulse.disk == disk)
    }

    /// The memory budgets of the other members, also of absent ones: they will need the same state.
    pub(crate) fn state_budgets(&self) -> impl Iterator<Item = usize> {
        self.heard.values().map(|(pulse, _)| pulse.state_bytes).filter(|bytes| *bytes > 0)
    }

    /// The volumes of the other members, also of absent ones.
    pub(crate) fn spaces(&self) -> impl Iterator<Item = DiskSpace> {
        self.heard.values().filter_map(|(pulse, _)| pulse.space)
    }

    /// The [`Pulse::sync_ms`] of each other member that is present.
    pub(crate) fn syncs_ms(&self, now_ms: u64) -> impl Iterator<Item = u64> {
        self.present(now_ms, |_| true).map(|member| self.heard[&member].0.sync_ms)
    }

    /// Forgets those that have left.
    pub(crate) fn keep(&mut self, members: &[NodeId]) {
        self.heard.retain(|member, _| members.contains(member));
        self.deaf.retain(|member| members.contains(member));
    }

    /// The other members that are present, and whose pulse is so.
    pub(crate) fn present(
        &self,
        now_ms: u64,
        is_so: impl Fn(&Pulse) -> bool,
    ) -> impl Iterator<Item = NodeId> {
        self.heard
            .iter()
            .filter(move |(_, (pulse, heard_ms))| is_so(pulse) && now_ms < heard_ms + PRESENT_MS)
            .map(|(member, _)| *member)
    }

    /// The other members that are present, and hear this node.
    pub(crate) fn hearing(&self, now_ms: u64) -> impl Iterator<Item = NodeId> {
        self.present(now_ms, |pulse| pulse.hears.has(self.own))
    }

    /// The members that a node could lead: itself, and those that it hears, except where they say that they do not hear it.
    pub(crate) fn reach(&self, node: NodeId, now_ms: u64) -> Slots {
        let own = Slots::from_iter(self.present(now_ms, |_| true));
        let heard = match self.heard.get(&node) {
            _ if node == self.own => own,
            Some((pulse, _)) if own.has(node) => pulse.hears,
            _ => Slots::default(),
        };
        let deaf = Slots::from_iter(self.present(now_ms, |pulse| !pulse.hears.has(node)));
        Slots(heard.0 & !deaf.0).with(node)
    }

    /// The other members that were heard after some time, and said that they hear this node, stay, and can keep up.
    pub(crate) fn reliable_after(&self, time_ms: u64) -> impl Iterator<Item = NodeId> {
        let heard = self.heard.iter().filter(move |(_, (pulse, heard_ms))| {
            pulse.hears.has(self.own)
                && !pulse.may_end
                && pulse.disk != DiskState::Stuck
                && *heard_ms > time_ms
        });
        heard.map(|(member, _)| *member)
    }

    pub(crate) fn with_disk(&self, disk: DiskState, now_ms: u64) -> impl Iterator<Item = NodeId> {
        self.present(now_ms, move |pulse| pulse.disk == disk)
    }

    fn middle_clocks(&self, world: World) -> MiddleClocks {
        let by_now =
            |(pulse, heard_ms): &(Pulse, u64)| pulse.wall_ms.saturating_add(world.monotonic_ms - heard_ms);
        let mut clocks: Vec<u64> = self.heard.values().map(by_now).chain([world.wall_ms]).collect();
        clocks.sort_unstable();
        MiddleClocks { earlier_ms: clocks[(clocks.len() - 1) / 2], later_ms: clocks[clocks.len() / 2] }
    }

    /// The time that more than half of all clocks show at least.
    pub(crate) fn reached_by_most_ms(&self, world: World) -> u64 {
        self.middle_clocks(world).earlier_ms
    }

    pub(crate) fn is_clock_off(&self, world: World) -> bool {
        let MiddleClocks { earlier_ms, later_ms } = self.middle_clocks(world);
        world.wall_ms.clamp(earlier_ms, later_ms).abs_diff(world.wall_ms) > CLOCK_OFF_MS
    }

    /// The time with which a leader begins: its own, unless that is far from the median of all clocks. Of two in the middle the earlier
    /// one counts, because what has expired is gone; except when the group's newest stamp shows that it is wrong.
    pub(crate) fn agreed_ms(&self, world: World, stamp_ms: u64) -> u64 {
        let MiddleClocks { earlier_ms, later_ms } = self.middle_clocks(world);
        let median_ms =
            if earlier_ms < stamp_ms.saturating_sub(CLOCK_ERROR_MS_MAX) { later_ms } else { earlier_ms };
        if median_ms.abs_diff(world.wall_ms) <= CLOCK_ERROR_MS_MAX { world.wall_ms } else { median_ms }
    }

    /// As [`Self::agreed_ms`], with a warning if this node is outvoted.
    pub(crate) fn wall_ms(&self, world: World, stamp_ms: u64) -> u64 {
        let median_ms = self.agreed_ms(world, stamp_ms);
        if median_ms == world.wall_ms {
            return median_ms;
        }
        tracing::warn!(
            own_ms = world.wall_ms,
            median_ms,
            "the clocks of the brokers differ: goes by that of the others"
        );
        median_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_goes_by_the_clock_that_is_most_likely_right() {
        let (slow, right, fast) = (0, 1_000_000, 2_000_000);
        let cases: [(u64, &[u64]); 7] = [
            (right, &[]),
            (right, &[right - 5_000, right - 5_000]),
            (fast, &[right, right]),
            (slow, &[right, right]),
            (fast, &[right]),
            (right, &[fast]),
            (right, &[slow]),
        ];
        for (own, others) in cases {
            let mut pulses = Pulses::default();
            for (member, &wall_ms) in (2..).zip(others) {
                let disk = DiskState::HasRoom;
                pulses.hear(
                    member,
                    Pulse {
                        engine: 1,
                        upgraded_ms: 0,
                        state_bytes: 0,
                        space: None,
                        wall_ms,
                        disk,
                        sync_ms: 0,
                        stall_ms: 0,
                        is_clock_off: false,
                        hears: Slots::default(),
                        lags: false,
                        may_end: false,
                        is_damaged: false,
                    },
                    0,
                );
            }
            let world = World { monotonic_ms: 0, wall_ms: own, has_room: true, is_on_last_reserve: false };
            assert_eq!(pulses.wall_ms(world, right - 60_000), right, "{own} beside {others:?}");
        }
    }
}
