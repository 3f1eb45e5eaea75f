//! A message that a command stores, and how it is written.

use crate::attributes::QueueId;
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::PRIORITY_MAX;
use crate::tick::Tick;
use crate::transfer::{Sequence, Transfer};

// An origin is stored as a byte and up to 128 bits. A client's are its priority and its deduplication hash; the others have these bytes.
const TICK: u8 = 0x40;
const DEAD_LETTER: u8 = 0x60;
const TRANSFER: u8 = 0x80;
/// Added to [`TRANSFER`].
const FAN_OUT: u8 = 0x01;
/// Added to [`TRANSFER`].
const SEQUENCED: u8 = 0x02;

/// One message of a send. Its body is the next one of the entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewMessage {
    /// Bytes of the body, as the limits of the queue count them.
    pub bytes: u32,
    /// Hidden for so long; None means the queue's own delay.
    pub delay_ms: Option<u64>,
    /// Message group, 1 to 128 characters.
    pub group: Option<Box<str>>,
    /// Whether the body begins with a [`crate::head::MessageHead`].
    pub has_head: bool,
    /// Who sends it.
    pub origin: Origin,
}

/// Who sends a message, and how a repetition of it is recognized. All but a client need engine version 3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A client, or a publish on its behalf.
    Client {
        /// Up to [`PRIORITY_MAX`]; of a standard queue, higher ones are handed out first. It means nothing in a message group.
        priority: u8,
        /// Hash of the deduplication id.
        deduplication: Option<u128>,
    },
    /// A [transfer](crate::transfer) that has no place in an ordered stream.
    Transfer {
        /// What it does to the stored bytes.
        kind: Transfer,
        /// Hash for the deduplication window.
        deduplication: Option<u128>,
    },
    /// A transfer that the watermark of its stream makes idempotent.
    SequencedTransfer {
        /// What it does to the stored bytes.
        kind: Transfer,
        /// Its place in the stream.
        sequence: Sequence,
    },
    /// A schedule. The message is the only one of its send.
    Tick(Tick),
    /// The broker, which has pulled a dead letter from a source. It needs engine version 6.
    DeadLetter(PulledDeadLetter),
}

/// The queue to which a redrive takes a pulled dead letter, and 96 bits of its hash for the deduplication window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PulledDeadLetter(u128);

impl PulledDeadLetter {
    /// A dead letter that counts as given up by `source`.
    pub fn new(source: QueueId, deduplication: Option<u128>) -> Self {
        Self((u128::from(source.0) << 96) | deduplication.map_or(0, |hash| (hash >> 32) | 1))
    }

    pub(crate) fn source(self) -> QueueId {
        QueueId((self.0 >> 96) as u32)
    }

    /// The bits are repeated, so that no part of the hash is the same for all messages.
    fn deduplication(self) -> Option<u128> {
        let bits = self.0 & (u128::MAX >> 32);
        (bits != 0).then_some((bits << 32) | (bits >> 64))
    }
}

impl NewMessage {
    /// The priority that decides its lane.
    pub fn priority(&self) -> u8 {
        if let Origin::Client { priority, .. } = self.origin { priority } else { 0 }
    }

    /// The hash for the deduplication window.
    pub fn deduplication(&self) -> Option<u128> {
        match self.origin {
            Origin::Client { deduplication, .. } | Origin::Transfer { deduplication, .. } => deduplication,
            Origin::DeadLetter(pulled) => pulled.deduplication(),
            Origin::SequencedTransfer { .. } | Origin::Tick(_) => None,
        }
    }

    /// Replaces that hash. A message that has a watermark instead stays as it is.
    pub fn set_deduplication(&mut self, hash: Option<u128>) {
        match &mut self.origin {
            Origin::Client { deduplication, .. } | Origin::Transfer { deduplication, .. } => {
                *deduplication = hash
            }
            Origin::DeadLetter(pulled) => *pulled = PulledDeadLetter::new(pulled.source(), hash),
            Origin::SequencedTransfer { .. } | Origin::Tick(_) => {}
        }
    }

    /// None: it is no transfer.
    pub fn transfer(&self) -> Option<Transfer> {
        match self.origin {
            Origin::Transfer { kind, .. } | Origin::SequencedTransfer { kind, .. } => Some(kind),
            Origin::Client { .. } | Origin::Tick(_) | Origin::DeadLetter(_) => None,
        }
    }

    pub(crate) fn sequence(&self) -> Option<Sequence> {
        if let Origin::SequencedTransfer { sequence, .. } = self.origin { Some(sequence) } else { None }
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        let (byte, bits) = self.origin.pack();
        let flags = u8::from(self.delay_ms.is_some())
            | u8::from(self.group.is_some()) << 1
            | u8::from(bits.is_some()) << 2
            | u8::from(self.has_head) << 3
            | u8::from(byte > 0) << 4;
        out.u8(flags).int(u64::from(self.bytes));
        if let Some(delay_ms) = self.delay_ms {
            out.int(delay_ms);
        }
        if let Some(group) = &self.group {
            out.blob(group.as_bytes());
        }
        if let Some(bits) = bits {
            out.bytes.extend_from_slice(&bits.to_be_bytes());
        }
        if byte > 0 {
            out.u8(byte);
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let flags = from.u8()?;
        if flags > 0b1_1111 {
            return Err(from.error());
        }
        let bytes = from.int32()?;
        let delay_ms = if flags & 1 != 0 { Some(from.int()?) } else { None };
        let group = if flags & 2 != 0 { Some(from.text()?.into()) } else { None };
        let bits = if flags & 4 != 0 { Some(u128::from_be_bytes(from.array()?)) } else { None };
        let byte = if flags & 16 != 0 { from.u8()? } else { 0 };
        let origin = Origin::unpack(byte, bits).ok_or_else(|| from.error())?;
        Ok(Self { bytes, delay_ms, group, has_head: flags & 8 != 0, origin })
    }
}

impl Origin {
    fn pack(self) -> (u8, Option<u128>) {
        let transfer = |kind| if kind == Transfer::FanOut { TRANSFER | FAN_OUT } else { TRANSFER };
        match self {
            Self::Client { priority, deduplication } => (priority, deduplication),
            Self::Transfer { kind, deduplication } => (transfer(kind), deduplication),
            Self::SequencedTransfer { kind, sequence } => (transfer(kind) | SEQUENCED, Some(sequence.pack())),
            Self::Tick(tick) => (TICK, Some(tick.pack())),
            Self::DeadLetter(pulled) => (DEAD_LETTER, Some(pulled.0)),
        }
    }

    fn unpack(byte: u8, bits: Option<u128>) -> Option<Self> {
        let is_transfer = byte & !(FAN_OUT | SEQUENCED) == TRANSFER;
        let kind = if byte & FAN_OUT == 0 { Transfer::Move } else { Transfer::FanOut };
        Some(match bits {
            _ if byte <= PRIORITY_MAX => Self::Client { priority: byte, deduplication: bits },
            Some(bits) if byte == TICK => Self::Tick(Tick::unpack(bits)),
            Some(bits) if byte == DEAD_LETTER => Self::DeadLetter(PulledDeadLetter(bits)),
            Some(bits) if is_transfer && byte & SEQUENCED != 0 => {
                Self::SequencedTransfer { kind, sequence: Sequence::unpack(bits) }
            }
            _ if is_transfer => Self::Transfer { kind, deduplication: bits },
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pulled_dead_letter_keeps_its_source_and_its_hash() {
        for hash in [None, Some(0), Some(u128::MAX)] {
            let pulled = PulledDeadLetter::new(QueueId(7), hash);
            let (byte, bits) = Origin::DeadLetter(pulled).pack();
            assert_eq!(Origin::unpack(byte, bits), Some(Origin::DeadLetter(pulled)));
            assert_eq!((pulled.source(), pulled.deduplication().is_some()), (QueueId(7), hash.is_some()));
            assert_eq!(PulledDeadLetter::new(QueueId(7), pulled.deduplication()), pulled);
        }
    }
}
