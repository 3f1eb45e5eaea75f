//! What a person does to chosen messages, from engine version 6 on: one command names a batch of them, and one fate.

use crate::attributes::QueueId;
use crate::browse::{MessageState, MessageView};
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::TAKE_MESSAGES_MAX;
use crate::message::{BodyRef, LaneId};

/// A message that a walk has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chosen {
    /// Its lane.
    pub lane: LaneId,
    /// Its sequence in that lane.
    pub sequence: u64,
    /// Its latest delivery. Only [`Fate::MakeReady`] compares it.
    pub generation: u32,
    /// Its address. Another message may stand in its place by now, because the rewind history sorts itself.
    pub body: BodyRef,
    /// The group of a message in the trash or the rewind history, whose lanes do not know it. Only [`Fate::Move`] needs it.
    pub group: Option<Box<str>>,
}

impl Chosen {
    /// The message of a view.
    pub fn of(view: &MessageView) -> Self {
        let needs_group = matches!(view.state, MessageState::Deleted | MessageState::Trashed { .. });
        Self {
            lane: view.id.lane,
            sequence: view.id.sequence,
            generation: view.id.generation,
            body: view.slot.body,
            group: view.group.clone().filter(|_| needs_group),
        }
    }

    /// Neighbours are mostly close to each other, so each is encoded against the one before it.
    pub(crate) fn encode_all(messages: &[Self], out: &mut Writer) {
        out.int(messages.len() as u64);
        let mut base = (0, 0, 0);
        for Self { lane, sequence, generation, body, group } in messages {
            out.delta(lane.0, base.0).delta(*sequence, base.1).delta(body.packed(), base.2);
            out.int((*generation).into()).text_option(group.as_deref());
            base = (lane.0, *sequence, body.packed());
        }
    }

    pub(crate) fn decode_all(from: &mut Reader<'_>) -> Result<Vec<Self>, DecodeError> {
        let count = from.int()?;
        if count > TAKE_MESSAGES_MAX as u64 {
            return Err(from.error());
        }
        let mut base = (0, 0, 0);
        let decode = |_| {
            base = (from.delta(base.0)?, from.delta(base.1)?, from.delta(base.2)?);
            Ok(Self {
                lane: LaneId(base.0),
                sequence: base.1,
                body: BodyRef::checked(base.2).ok_or_else(|| from.error())?,
                generation: from.int32()?,
                group: from.text_option()?.map(Into::into),
            })
        };
        (0..count).map(decode).collect()
    }
}

/// What becomes of chosen messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// They go to the trash. Those that are there already, or that a consumer has deleted, are erased.
    Discard,
    /// They are gone for good.
    Erase,
    /// They go to a queue of the same shard, with their ids and a new retention. None: each dead letter goes to its source. Those in flight
    /// or delayed stay, and so do the later ones of their FIFO groups.
    Move(Option<QueueId>),
    /// They are deleted, because the broker has stored them elsewhere.
    Finish,
    /// The same, except for those in flight or delayed.
    FinishIfReady,
    /// Their leases or delays end now.
    MakeReady,
}

impl Fate {
    pub(crate) fn encode(self, out: &mut Writer) -> &mut Writer {
        match self {
            Self::Discard => out.u8(0),
            Self::Erase => out.u8(1),
            Self::Move(target) => out.u8(2).int_option(target.map(|target| target.0.into())),
            Self::Finish => out.u8(3),
            Self::FinishIfReady => out.u8(4),
            Self::MakeReady => out.u8(5),
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match from.u8()? {
            0 => Self::Discard,
            1 => Self::Erase,
            2 => Self::Move(from.int32_option()?.map(QueueId)),
            3 => Self::Finish,
            4 => Self::FinishIfReady,
            5 => Self::MakeReady,
            _ => return Err(from.error()),
        })
    }
}
