//! Which members are to store the messages of which shard.
//!
//! The plan is a part of the state, and each change of the members, the shards or the replication factor mends it with the fewest
//! moves. So a newcomer takes shards from the others, and they, whose disks may be full, take none from each other, except where
//! zones get in the way.

use std::cmp::Reverse;

use super::{Catalogue, Member, Seat};

/// For each shard, from the first one on, the slots of its holders.
pub(super) type Plan = Vec<Vec<u8>>;

impl Catalogue {
    /// The members that are to store the messages of a shard, 1 or more.
    pub fn holders(&self, shard: u16) -> impl Iterator<Item = &Seat> {
        let slots = usize::from(shard).checked_sub(1).and_then(|at| self.plan.get(at));
        self.members().filter(move |seat| slots.is_some_and(|slots| slots.contains(&seat.member.slot)))
    }

    /// A copy of the plan, to try a change on.
    pub fn layout(&self) -> Layout {
        let members = self.members().map(|seat| seat.member.clone()).collect();
        Layout { plan: self.plan.clone(), members, factor: self.replication_factor() }
    }

    /// Mends the plan after a change.
    pub(super) fn place(&mut self) {
        let mut plan = std::mem::take(&mut self.plan);
        plan.resize(self.shards().into(), Vec::new());
        let members = Vec::from_iter(self.members().map(|seat| &seat.member));
        self.plan = Planner::new(plan, &members).mend(self.replication_factor().into());
    }
}

/// Which members are to store which shards.
#[derive(Clone, Debug, Default)]
pub struct Layout {
    plan: Plan,
    members: Vec<Member>,
    factor: u8,
}

impl Layout {
    /// The shards of a slot, counted from 0.
    pub fn shards_of(&self, slot: u8) -> impl Iterator<Item = usize> {
        (0..self.plan.len()).filter(move |shard| self.plan[*shard].contains(&slot))
    }

    /// For each of `members`, the present shards, counted from 0, that it would have to copy. The catalogue takes the members, the
    /// replication factor and the shards in this order.
    pub fn copies_after(
        &self,
        members: &[Member],
        factor: Option<u8>,
        shards: Option<u16>,
    ) -> Vec<Vec<usize>> {
        let mut by_slot = Vec::from_iter(members);
        by_slot.sort_by_key(|member| member.slot);
        let mend = |plan, factor: u8| Planner::new(plan, &by_slot).mend(factor.into());
        let factor = factor.unwrap_or(self.factor);
        let mut plan = mend(mend(self.plan.clone(), self.factor), factor);
        plan.resize(plan.len().max(shards.map_or(0, usize::from)), Vec::new());
        let plan = mend(plan, factor);
        let copies = |new: &Member| {
            let keeps_volume =
                self.members.iter().any(|old| (old.slot, old.volume) == (new.slot, new.volume));
            let has = |shard: usize| keeps_volume && self.plan[shard].contains(&new.slot);
            (0..self.plan.len()).filter(|shard| plan[*shard].contains(&new.slot) && !has(*shard)).collect()
        };
        members.iter().map(copies).collect()
    }
}

struct Planner {
    plan: Plan,
    slots: Vec<u8>,
    /// For each slot, the first one of its zone. An empty zone is one of its own.
    zones: [u8; 256],
    /// Shards that each slot holds.
    held: [usize; 256],
}

impl Planner {
    fn new(mut plan: Plan, members: &[&Member]) -> Self {
        let (slots, mut zones, mut held) =
            (Vec::from_iter(members.iter().map(|member| member.slot)), [0; 256], [0; 256]);
        for member in members {
            let first = members.iter().find(|other| !other.zone.is_empty() && other.zone == member.zone);
            zones[usize::from(member.slot)] = first.unwrap_or(member).slot;
        }
        for holders in &mut plan {
            holders.retain(|slot| slots.contains(slot));
            holders.iter().for_each(|slot| held[usize::from(*slot)] += 1);
        }
        Self { plan, slots, zones, held }
    }

    /// Gives each shard `factor` holders, or all members. As few holders of a shard as can be share a zone; after that, members hold as
    /// equal numbers of shards as can be.
    fn mend(mut self, factor: usize) -> Plan {
        for shard in 0..self.plan.len() {
            while self.plan[shard].len() > factor
                && let Some(giver) = self.giver(shard, None)
            {
                self.give(shard, giver);
            }
            while self.plan[shard].len() < factor
                && let Some(taker) = self.others(shard).min_by_key(|slot| self.burden(shard, *slot, *slot))
            {
                self.take(shard, taker);
            }
        }
        while let Some((shard, giver, taker)) = self.best_move() {
            self.give(shard, giver);
            self.take(shard, taker);
        }
        self.plan
    }

    /// The shard, the member that should give it up, and the one that should take it. Of equals it is the newest shard, which may be
    /// empty.
    fn best_move(&self) -> Option<(usize, u8, u8)> {
        let open = (0..self.plan.len()).flat_map(|shard| self.others(shard).map(move |taker| (shard, taker)));
        let moves = open.filter_map(|(shard, taker)| {
            let giver = self.giver(shard, Some(taker))?;
            let ((before, most), (after, least)) =
                (self.burden(shard, giver, giver), self.burden(shard, taker, giver));
            let is_better = after < before || after == before && least + 1 < most;
            is_better.then_some(((after == before, least, Reverse((most, shard))), (shard, giver, taker)))
        });
        moves.min().map(|(_, chosen)| chosen)
    }

    /// The holder that a shard does best without, if the `taker` comes in its place.
    fn giver(&self, shard: usize, taker: Option<u8>) -> Option<u8> {
        self.plan[shard].iter().copied().max_by_key(|giver| {
            let (before, held) = self.burden(shard, *giver, *giver);
            let after = taker.map_or(0, |taker| self.burden(shard, taker, *giver).0);
            (before as isize - after as isize, held, *giver)
        })
    }

    /// How many holders of a shard, `except` one, are in the zone of a member; and how many shards that member holds.
    fn burden(&self, shard: usize, slot: u8, except: u8) -> (usize, usize) {
        let zone = |slot: u8| self.zones[usize::from(slot)];
        let is_beside = |other: &&u8| **other != except && zone(**other) == zone(slot);
        (self.plan[shard].iter().filter(is_beside).count(), self.held[usize::from(slot)])
    }

    /// The members that do not hold a shard.
    fn others(&self, shard: usize) -> impl Iterator<Item = u8> {
        self.slots.iter().copied().filter(move |slot| !self.plan[shard].contains(slot))
    }

    fn give(&mut self, shard: usize, slot: u8) {
        self.plan[shard].retain(|holder| *holder != slot);
        self.held[usize::from(slot)] -= 1;
    }

    fn take(&mut self, shard: usize, slot: u8) {
        self.plan[shard].push(slot);
        self.held[usize::from(slot)] += 1;
    }
}
