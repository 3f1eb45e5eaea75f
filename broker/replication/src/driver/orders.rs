//! Changes of the members that nobody could take back.
//!
//! A node whose slot gets another volume or address may be out of reach from that moment on, long before its vote has moved. If a group
//! has no majority then, it can neither move the vote nor take a better order.

use cmq_engine::catalogue::{Catalogue, CatalogueCommand, Member, Seat};

use super::Driver;
use crate::Token;

impl<T: Token> Driver<T> {
    /// A broker that begins anew changes the number of its volume by itself, so an order that is repeated may still have the old one.
    /// While the new node answers at that address, the order means it: to go back would leave the slot to a node that is gone.
    pub(super) fn adopt_new_volumes(&self, command: &mut CatalogueCommand) {
        let CatalogueCommand::SetMembers { members } = command else { return };
        for seat in self.catalogue().map(Catalogue::seats).unwrap_or_default() {
            let Some((former, _)) = seat
                .former
                .filter(|_| !self.shared.health.pulses().is_away(seat.node(), self.shared.now_ms()))
            else {
                continue;
            };
            let old = (seat.member.slot, &seat.member.address, former);
            if let Some(member) = members.iter_mut().find(|it| (it.slot, &it.address, it.volume) == old) {
                member.volume = seat.member.volume;
            }
        }
    }

    /// Whether every group has a majority of voters that reach each other and this node, and that a command leaves where they are.
    pub(super) fn leaves_majority(&self, command: &CatalogueCommand) -> bool {
        let seats = self.catalogue().map(Catalogue::seats).unwrap_or_default();
        let is_displaced = |seat: &Seat| match command {
            CatalogueCommand::ReplaceVolume { node, .. } => seat.node() == *node,
            CatalogueCommand::SetMembers { members } => members.iter().any(|new| self.displaces(new, seat)),
            _ => false,
        };
        let kept = Vec::from_iter(seats.iter().filter(|seat| !is_displaced(seat)).map(Seat::node));
        let (pulses, now_ms) = (self.shared.health.pulses(), self.shared.now_ms());
        let here = pulses.hearing(now_ms).chain([self.shared.config.node]);
        let in_reach = Vec::from_iter(here.filter(|node| kept.contains(node)));
        kept.len() == seats.len()
            || !self.moves_and_removes(command, seats)
                && self.groups.iter().all(|group| group.raft().could_be_led_by(&in_reach, pulses, now_ms))
    }

    /// Who gets a wrong address is level until then. So it could get the votes of those who leave, and nobody would reach it.
    fn moves_and_removes(&self, command: &CatalogueCommand, seats: &[Seat]) -> bool {
        let CatalogueCommand::SetMembers { members } = command else { return false };
        let new = |seat: &Seat| members.iter().find(|new| new.slot == seat.member.slot);
        // Also where an earlier order removes it, and is not complete.
        let is_in_group = |seat: &Seat| {
            self.groups.iter().any(|group| group.raft().nodes().any(|node| node == seat.node()))
        };
        let moves = |seat: &Seat| {
            (seat.is_wanted || is_in_group(seat))
                && new(seat).is_some_and(|new| new.volume == seat.member.volume && self.displaces(new, seat))
        };
        seats.iter().any(moves) && seats.iter().any(|seat| new(seat).is_none() && is_in_group(seat))
    }

    fn displaces(&self, new: &Member, seat: &Seat) -> bool {
        let old = &seat.member;
        if old.slot != new.slot {
            return !old.address.is_empty() && old.address == new.address;
        }
        // Who has the only vote takes the next order wherever the others look for it.
        let decides_alone = || self.groups.iter().all(|group| group.raft().is_quorum([seat.node()]));
        old.volume != new.volume || old.address != new.address && !decides_alone()
    }
}
