//! The members of a Broker: where each node listens, and on which volume it keeps its data.
//!
//! A node's number is its slot, and how often the slot got another volume. So a node whose volume was lost comes back under a
//! number that never voted and never acknowledged anything. One that left with its volume may come back as what it was.
//! So may the one that was replaced last: the right order undoes a wrong one.

use super::{Applied, Catalogue, CatalogueEvent, CatalogueRefusal};
use crate::codec::{DecodeError, Reader, Writer};
use crate::faults::{self, Fault};
use crate::limits::MEMBER_CHANGES_MAX;

/// Members of a Broker at most.
///
/// Beyond it: the broker refuses the membership change.
pub const MEMBERS_MAX: usize = 9;
/// Bytes of the name of a zone at most, as of a label in Kubernetes.
///
/// Beyond it: the broker refuses the membership change.
pub const ZONE_BYTES_MAX: usize = 63;

/// How many members may store each message. The first is the default.
pub const REPLICATION_FACTORS: [u8; 2] = [3, 5];

/// A node as whoever orders it describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its place, 1 to [`MEMBERS_MAX`].
    pub slot: u8,
    /// Random number of its volume.
    pub volume: u128,
    /// Where it listens for the others.
    pub address: Box<str>,
    /// What it may fail together with; empty: unknown.
    pub zone: Box<str>,
}

impl Member {
    fn encode(&self, out: &mut Writer) {
        out.u8(self.slot).bytes.extend_from_slice(&self.volume.to_be_bytes());
        out.blob(self.address.as_bytes());
        out.blob(self.zone.as_bytes());
    }

    fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (slot, volume) = (from.u8()?, u128::from_be_bytes(from.array()?));
        Ok(Self { slot, volume, address: from.text()?.into(), zone: from.text()?.into() })
    }

    pub(super) fn encode_all(members: &[Self], out: &mut Writer) {
        out.list(members, Self::encode);
    }

    pub(super) fn decode_all(from: &mut Reader<'_>) -> Result<Vec<Self>, DecodeError> {
        from.list(MEMBERS_MAX, Self::decode)
    }
}

/// What the catalogue knows of a slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seat {
    /// Who sits there, or did last.
    pub member: Member,
    /// How often it got another volume.
    pub life: u64,
    /// The volume that it had before, and the life of that one.
    pub former: Option<(u128, u64)>,
    /// Whether the Broker wants this node.
    pub is_wanted: bool,
}

impl Seat {
    /// Number of the node; never used again for another one.
    pub fn node(&self) -> u64 {
        u64::from(self.member.slot) | self.life << 8
    }

    /// The slot of the node with this number, whatever its volume is.
    pub fn slot_of(node: u64) -> u8 {
        node as u8
    }

    /// Number of the node that was replaced last.
    pub fn former_node(&self) -> Option<u64> {
        self.former.map(|(_, life)| u64::from(self.member.slot) | life << 8)
    }

    /// Gives the slot to the node of a volume.
    fn take_volume(&mut self, volume: u128) {
        if volume != self.member.volume && !faults::is_active(Fault::NumberUsedAgain) {
            self.life = match self.former.replace((self.member.volume, self.life)) {
                Some((former, life)) if former == volume => life,
                Some((_, life)) => self.life.max(life) + 1,
                None => self.life + 1,
            };
        }
        self.member.volume = volume;
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        self.member.encode(out);
        out.int(self.life).flag(self.is_wanted).flag(self.former.is_some());
        if let Some((volume, life)) = self.former {
            out.bytes.extend_from_slice(&volume.to_be_bytes());
            out.int(life);
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (member, life, is_wanted) = (Member::decode(from)?, from.int()?, from.flag()?);
        let former =
            if from.flag()? { Some((u128::from_be_bytes(from.array()?), from.int()?)) } else { None };
        Ok(Self { member, life, former, is_wanted })
    }
}

impl Catalogue {
    /// All slots that were ever filled, in their order.
    pub fn seats(&self) -> &[Seat] {
        &self.seats
    }

    /// The nodes that the Broker wants.
    pub fn members(&self) -> impl Iterator<Item = &Seat> {
        self.seats.iter().filter(|seat| seat.is_wanted)
    }

    /// Stamp of the latest change of the members; 0: there was none.
    pub fn members_changed_ms(&self) -> u64 {
        self.member_changes.last().copied().unwrap_or(0)
    }

    /// Whether another catalogue, whose members changed last at this stamp, cannot be this one or an earlier state of it.
    pub fn lacks_member_change(&self, stamp_ms: u64) -> bool {
        let changes = &self.member_changes;
        let is_forgotten = changes.len() == MEMBER_CHANGES_MAX && stamp_ms < changes[0];
        stamp_ms > 0 && !is_forgotten && !changes.contains(&stamp_ms)
    }

    /// How many members store each message, where there are so many.
    pub fn replication_factor(&self) -> u8 {
        self.replication_factor.unwrap_or(REPLICATION_FACTORS[0])
    }

    pub(super) fn set_replication_factor(&mut self, factor: u8) -> Applied {
        if !REPLICATION_FACTORS.contains(&factor) {
            return Err(CatalogueRefusal::MembersWrong);
        }
        if factor == self.replication_factor() {
            return Ok((None, None));
        }
        self.replication_factor = Some(factor);
        self.place();
        self.revision += 1;
        Ok((None, Some(CatalogueEvent::Members(self.seats.clone()))))
    }

    /// Wants these nodes and no others. Asking twice is asking once.
    pub(super) fn set_members(&mut self, members: &[Member]) -> Applied {
        let is_valid = |member: &Member| (1..=MEMBERS_MAX).contains(&usize::from(member.slot));
        let slots: std::collections::BTreeSet<u8> = members.iter().map(|member| member.slot).collect();
        let stays = |member: &Member| {
            self.members().any(|seat| (seat.member.slot, seat.member.volume) == (member.slot, member.volume))
        };
        if slots.len() != members.len() || !members.iter().all(is_valid) {
            return Err(CatalogueRefusal::MembersWrong);
        }
        if self.members().next().is_some() && !members.iter().any(stays) {
            return Err(CatalogueRefusal::NoMemberStays);
        }
        let mut seats = self.seats.clone();
        seats.iter_mut().for_each(|seat| seat.is_wanted &= slots.contains(&seat.member.slot));
        for member in members {
            match seats.iter_mut().find(|seat| seat.member.slot == member.slot) {
                Some(seat) => {
                    seat.take_volume(member.volume);
                    (seat.member, seat.is_wanted) = (member.clone(), true);
                }
                None => seats.push(Seat { member: member.clone(), life: 0, former: None, is_wanted: true }),
            }
        }
        seats.sort_by_key(|seat| seat.member.slot);
        self.take_seats(seats)
    }

    /// Gives the slot of a node that lost its data to the same broker on an empty volume.
    pub(super) fn replace_volume(&mut self, node: u64, volume: u128) -> Applied {
        let mut seats = self.seats.clone();
        if let Some(seat) = seats.iter_mut().find(|seat| seat.is_wanted && seat.node() == node) {
            seat.take_volume(volume);
        }
        self.take_seats(seats)
    }

    fn take_seats(&mut self, seats: Vec<Seat>) -> Applied {
        if seats == self.seats {
            return Ok((None, None));
        }
        self.seats = seats;
        if self.member_changes.len() == MEMBER_CHANGES_MAX {
            self.member_changes.remove(0);
        }
        self.member_changes.push(self.stamp_ms);
        self.place();
        self.revision += 1;
        Ok((None, Some(CatalogueEvent::Members(self.seats.clone()))))
    }
}
