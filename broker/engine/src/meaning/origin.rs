//! Who sends a message, and which queues are relays.

use crate::attributes::{QueueAttributes, QueueId};
use crate::command::NewMessage;
use crate::tick::Tick;
use crate::transfer::{Sequence, Transfer};

/// The [`NewMessage::priority`] of a message whose [`NewMessage::deduplication`] holds a [`Tick`].
const TICK: u8 = 0x40;
/// Bits of [`NewMessage::priority`]. A transfer has no priority.
const TRANSFER: u8 = 0x80;
const FAN_OUT: u8 = 0x01;
/// [`NewMessage::deduplication`] holds a [`Sequence`].
const SEQUENCED: u8 = 0x02;
/// The [`QueueAttributes::group_max_in_flight`] of a relay.
const RELAY: Option<u32> = Some(u32::MAX);

/// What the priority and the deduplication hash of a [`NewMessage`] hold.
pub(crate) enum Origin {
    Client {
        priority: u8,
        deduplication: Option<u128>,
    },
    /// It has a sequence or a deduplication hash, never both.
    Transfer {
        kind: Transfer,
        sequence: Option<Sequence>,
        deduplication: Option<u128>,
    },
    Tick(Tick),
}

impl NewMessage {
    pub(crate) fn origin(&self) -> Origin {
        match (self.priority, self.deduplication) {
            (TICK, Some(packed)) => Origin::Tick(Tick::unpack(packed)),
            (bits, packed) if bits & !(FAN_OUT | SEQUENCED) == TRANSFER => {
                let kind = if bits & FAN_OUT == 0 { Transfer::Move } else { Transfer::FanOut };
                let (sequence, deduplication) =
                    if bits & SEQUENCED == 0 { (None, packed) } else { (packed, None) };
                let unpack =
                    |it: u128| Sequence::new(QueueId((it >> 96) as u32), (it >> 64) as u32, it as u64);
                Origin::Transfer { kind, sequence: sequence.map(unpack), deduplication }
            }
            (priority, deduplication) => Origin::Client { priority, deduplication },
        }
    }

    /// Makes it the message of a tick, which replaces its priority and its deduplication id.
    pub fn set_tick(&mut self, tick: Tick) {
        self.priority = TICK;
        self.deduplication = Some(tick.pack());
    }

    /// Makes it a transfer. A `sequence` replaces its deduplication id.
    pub fn set_transfer(&mut self, transfer: Transfer, sequence: Option<Sequence>) {
        self.priority = TRANSFER | if transfer == Transfer::FanOut { FAN_OUT } else { 0 };
        if let Some(Sequence { source, stream, number }) = sequence {
            self.priority |= SEQUENCED;
            self.deduplication =
                Some(u128::from(source.0) << 96 | u128::from(stream) << 64 | u128::from(number));
        }
    }

    /// None: a client sends it.
    pub fn transfer(&self) -> Option<Transfer> {
        if let Origin::Transfer { kind, .. } = self.origin() { Some(kind) } else { None }
    }

    pub(crate) fn sequence(&self) -> Option<Sequence> {
        if let Origin::Transfer { sequence, .. } = self.origin() { sequence } else { None }
    }

    /// The hash for the deduplication window.
    pub(crate) fn deduplication_hash(&self) -> Option<u128> {
        match self.origin() {
            Origin::Client { deduplication, .. } | Origin::Transfer { deduplication, .. } => deduplication,
            Origin::Tick(_) => None,
        }
    }

    /// The priority that decides its lane.
    pub(crate) fn lane_priority(&self) -> u8 {
        if let Origin::Client { priority, .. } = self.origin() { priority } else { 0 }
    }
}

impl QueueAttributes {
    /// Whether this is a hidden queue of engine version 3. It ignores message groups, so its backlog takes no state memory, and a FIFO
    /// relay hands out the messages of a shard in the order of their addresses.
    ///
    /// Lanes that an upgrade or a repair left in a FIFO relay go first, and their messages have no place in that order.
    pub fn is_relay(&self) -> bool {
        self.group_max_in_flight == RELAY
    }

    pub(crate) fn make_relay(&mut self) {
        self.group_max_in_flight = RELAY;
    }
}
