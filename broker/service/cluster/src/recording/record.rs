//! Events and notes, and their one encoding: for the store, for other brokers, and on the way to the log.

use cmq_engine::attributes::QueueId;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::message::{BodyRef, DeadLetterReason, DeliveryId};
use cmq_engine::trace::{Event, Step};
use cmq_replication::GroupId;
use xxhash_rust::xxh3::xxh3_64;

use crate::types::{MessageId, PublishId};

/// Bytes that are kept of an error.
const TEXT_BYTES_MAX: usize = 256;

macro_rules! kinds {
    ($($kind:ident $name:literal,)*) => {
        /// What a record says. Brokers exchange the position, so a new kind goes last.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Kind { $(#[doc = concat!("Its name is `", $name, "`.")] $kind,)* }

        const KINDS: &[(Kind, &str)] = &[$((Kind::$kind, $name),)*];
    };
}

kinds! {
    Sent "sent",
    Deduplicated "deduplicated",
    Received "received",
    VisibilityChanged "visibility_changed",
    Returned "returned",
    TimedOut "timed_out",
    Deleted "deleted",
    Expired "expired",
    DeadLettered "dead_lettered",
    Redriven "redriven",
    Removed "removed",
    MadeReady "made_ready",
    Purged "purged",
    Rewound "rewound",
    QueueDeleted "queue_deleted",
    SendCall "send_call",
    ReceiveCall "receive_call",
    DeleteCall "delete_call",
    VisibilityCall "visibility_call",
    LateDelete "late_delete",
    LateVisibilityChange "late_visibility_change",
    Published "published",
    PublishFailed "publish_failed",
    FilteredOut "filtered_out",
    Missed "missed",
    Queued "queued",
    Delivered "delivered",
    Pushed "pushed",
    PushFailed "push_failed",
    Parked "parked",
    GivenUp "given_up",
    MovedIn "moved_in",
    PublishedAgain "published_again",
    Replaced "replaced",
}

impl Kind {
    /// Its name in snake case, such as `dead_lettered`.
    pub fn name(self) -> &'static str {
        KINDS[self as usize].1
    }

    /// The note that names the caller of such an event. Such a note gives itself.
    pub fn call(self) -> Option<Self> {
        match self {
            Self::Sent | Self::Deduplicated | Self::SendCall => Some(Self::SendCall),
            Self::Received | Self::ReceiveCall => Some(Self::ReceiveCall),
            Self::Deleted | Self::DeleteCall => Some(Self::DeleteCall),
            Self::VisibilityChanged | Self::Returned | Self::VisibilityCall => Some(Self::VisibilityCall),
            _ => None,
        }
    }

    /// Whether it is a note that names the caller of an event.
    pub fn is_call(self) -> bool {
        self.call() == Some(self)
    }

    /// Whether it is about all messages of a queue at once.
    pub fn is_of_whole_queue(self) -> bool {
        matches!(self, Self::Purged | Self::Rewound | Self::QueueDeleted)
    }
}

/// An event or a note. What does not apply is 0 or empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record<'a> {
    /// What happened. It decides which of the other fields apply.
    pub kind: Kind,
    /// A queue, topic or subscription.
    pub place: QueueId,
    /// The time of queues, in Unix milliseconds.
    pub at_ms: u64,
    /// Counts the records of this broker, to order those of one millisecond.
    pub serial: u64,
    /// A [`MessageId`]. For a whole queue, it has only the shard.
    pub message: u64,
    /// A [`delivery_key`]. A receipt handle has no message id.
    pub delivery: u64,
    /// The publish that it is about.
    pub publish: Option<PublishId>,
    /// Where the message went.
    pub to: Option<QueueId>,
    /// A count, a duration, a source or the id of an edit, by the kind.
    pub number: u64,
    /// A reason, or the trace id of a send or publish.
    pub text: &'a str,
    /// An encoded [`CallerName`](super::CallerName), without the program.
    pub caller: &'a [u8],
}

impl Record<'_> {
    /// A record in which all other fields are 0 or empty.
    pub fn new(kind: Kind, place: QueueId, at_ms: u64) -> Self {
        Self {
            kind,
            place,
            at_ms,
            serial: 0,
            message: 0,
            delivery: 0,
            publish: None,
            to: None,
            number: 0,
            text: "",
            caller: &[],
        }
    }

    /// The untraced queue that the message came from.
    pub fn source(&self) -> Option<QueueId> {
        (self.kind == Kind::MovedIn).then_some(QueueId(self.number as u32))
    }

    pub(crate) fn of_event(shard: GroupId, event: &Event) -> Option<Self> {
        let message = MessageId::of(shard, event.body.unwrap_or(BodyRef::unpacked(0))).0;
        let plain = |kind, number| Self { message, number, ..Self::new(kind, event.queue, event.at_ms) };
        let leased = |kind, id, number| Self { delivery: delivery_key(shard, &id), ..plain(kind, number) };
        Some(match event.step {
            Step::Sent(delay_ms) => plain(Kind::Sent, delay_ms),
            Step::Deduplicated => plain(Kind::Deduplicated, 0),
            Step::Received(id, count) => leased(Kind::Received, id, count.into()),
            Step::Hidden(id, 0) | Step::Released(id, true) => leased(Kind::Returned, id, 0),
            Step::Hidden(id, for_ms) => leased(Kind::VisibilityChanged, id, for_ms),
            Step::TimedOut => plain(Kind::TimedOut, 0),
            Step::Deleted(id) => leased(Kind::Deleted, id, 0),
            Step::Expired => plain(Kind::Expired, 0),
            Step::DeadLettered(to, reason) => {
                let text = match reason {
                    DeadLetterReason::ReceiveCount => "too many receives",
                    DeadLetterReason::TimeToLive => "too old",
                };
                Self { to: Some(to), text, ..plain(Kind::DeadLettered, 0) }
            }
            Step::Redriven(to) => Self { to: Some(to), ..plain(Kind::Redriven, 0) },
            Step::MovedIn(from) => plain(Kind::MovedIn, from.0.into()),
            Step::Removed => plain(Kind::Removed, 0),
            Step::MadeReady => plain(Kind::MadeReady, 0),
            Step::Purged(epoch) => plain(Kind::Purged, epoch.into()),
            Step::Rewound(number) => plain(Kind::Rewound, number),
            Step::Released(_, false) => return None,
        })
    }
}

/// Names a delivery in eight bytes.
pub fn delivery_key(shard: GroupId, id: &DeliveryId) -> u64 {
    let queue = u64::from(id.queue.queue.0) << 32 | u64::from(id.queue.epoch);
    let words = [queue, id.lane.0, id.sequence, u64::from(shard.0) << 32 | u64::from(id.generation)];
    xxh3_64(words.map(u64::to_le_bytes).as_flattened())
}

/// Encoded records. Each is written as its difference from the one before, in about 25 bytes.
#[derive(Clone, Debug, Default)]
pub struct Chunk {
    out: Writer,
    /// Time, serial and message of the last record.
    last: [u64; 3],
    /// Where its caller is.
    last_caller: std::ops::Range<usize>,
    newest_ms: u64,
}

impl Chunk {
    /// Appends a record, and cuts a long text.
    pub fn push(&mut self, record: &Record<'_>) {
        let (out, rising) = (&mut self.out, [record.at_ms, record.serial, record.message]);
        out.u8(record.kind as u8).int(record.place.0.into());
        for (value, base) in rising.into_iter().zip(self.last) {
            out.delta(value, base);
        }
        out.int(record.number).int_option(record.to.map(|to| to.0.into())).flag(record.delivery != 0);
        if record.delivery != 0 {
            out.bytes.extend_from_slice(&record.delivery.to_le_bytes());
        }
        out.blob(record.publish.as_ref().map_or(&[], PublishId::as_bytes));
        out.blob(&record.text.as_bytes()[..record.text.floor_char_boundary(TEXT_BYTES_MAX)]);
        let is_new = out.bytes[self.last_caller.clone()] != *record.caller;
        out.flag(is_new);
        if is_new {
            let end = out.blob(record.caller).bytes.len();
            self.last_caller = end - record.caller.len()..end;
        }
        (self.last, self.newest_ms) = (rising, self.newest_ms.max(record.at_ms));
    }

    /// The encoding, which [`records`] reads.
    pub fn bytes(&self) -> &[u8] {
        &self.out.bytes
    }

    pub(crate) fn newest_ms(&self) -> u64 {
        self.newest_ms
    }

    /// With its place in a list, and the overhead of the allocator.
    pub fn memory_bytes(&self) -> usize {
        self.out.bytes.capacity() + 2 * size_of::<Self>()
    }

    pub(crate) fn shrink(&mut self) {
        self.out.bytes.shrink_to_fit();
    }
}

/// The records in the bytes of a chunk, without the kinds of newer releases.
pub fn records(bytes: &[u8]) -> impl Iterator<Item = Record<'_>> {
    let (mut from, mut last) = (Reader::new(bytes, "a trace"), Record::new(Kind::Sent, QueueId(0), 0));
    std::iter::from_fn(move || {
        while !decode(&mut from, &mut last).ok()? {}
        Some(last)
    })
}

/// Turns a record into the next one, and says whether its kind is known.
fn decode<'a>(from: &mut Reader<'a>, record: &mut Record<'a>) -> Result<bool, DecodeError> {
    let kind = KINDS.get(usize::from(from.u8()?));
    *record = Record {
        kind: kind.map_or(record.kind, |(kind, _)| *kind),
        place: QueueId(from.int32()?),
        at_ms: from.delta(record.at_ms)?,
        serial: from.delta(record.serial)?,
        message: from.delta(record.message)?,
        number: from.int()?,
        to: from.int32_option()?.map(QueueId),
        delivery: if from.flag()? { u64::from_le_bytes(from.array()?) } else { 0 },
        publish: PublishId::from_bytes(from.blob()?),
        text: from.text()?,
        caller: if from.flag()? { from.blob()? } else { record.caller },
    };
    Ok(kind.is_some())
}
