//! A message in an archive: all that it takes to filter a publish and to render its copies again.
//!
//! The body begins with what the broker gave the publish, and goes on as [the record of a FIFO topic](crate::fifo::record) does. The head
//! names no sender, so that an erase treats the record as one more copy of its publish.

use bytes::Bytes;
use cmq_cluster::types::{MessageId, Outgoing, PublishId};
use cmq_engine::attributes::QueueId;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::head::MessageHead;

use crate::copy::Source;
use crate::publication::Original;
use crate::publish::Routed;
use crate::{Publication, fifo};

/// Differs from the formats of a FIFO topic's records, so that one reader serves both queues.
const FORMAT: u8 = 3;

/// A publish, as its topic's archive keeps it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archived {
    /// The id that its publisher got.
    pub id: PublishId,
    /// Unix milliseconds of the publish.
    pub timestamp_ms: u64,
    /// What was published.
    pub message: Publication,
}

impl Archived {
    /// Reads a stored message of an archive. None: it is corrupt.
    pub fn read(head: &[u8], body: &Bytes) -> Option<Self> {
        let (Preamble { id, timestamp_ms, .. }, rest) = split(body).ok()?;
        Some(Self { id, timestamp_ms, message: fifo::record::decode(head, &rest).ok()?.0 })
    }
}

impl Publication {
    /// Reads the body of a message in an archive, or in the queue of a FIFO topic. What its head has is left out. None: it is corrupt.
    pub fn of_record(record: &Bytes) -> Option<Self> {
        let rest = split(record).map_or_else(|_| record.clone(), |(_, rest)| rest);
        fifo::record::decode(&MessageHead::default().encode(), &rest).ok().map(|(message, ..)| message)
    }
}

/// What the broker gave a publish.
struct Preamble {
    id: PublishId,
    timestamp_ms: u64,
    region: Option<Box<str>>,
    /// Its address in the queue of a FIFO topic.
    address: Option<MessageId>,
    is_sequenced: bool,
}

/// The record names no subscriptions, because a replay matches it anew.
pub(super) fn encode(Routed { original, revision, .. }: &Routed) -> Outgoing {
    let Original { id, message, region, timestamp_ms, source, .. } = original;
    let mut out = Writer::with_format(FORMAT);
    out.blob(id.to_string().as_bytes()).int(*timestamp_ms).text_option(region.as_deref());
    out.int_option(source.map(|source| source.id().0)).flag(source.is_some_and(|source| source.is_sequenced));
    fifo::record::write_whole(message, &[], *revision, &mut out);
    Outgoing { head: Some(Box::new(message.head())), ..Outgoing::text(out.bytes) }
}

/// Reads a message of the archive of `topic`.
pub(crate) fn decode(topic: QueueId, head: &[u8], body: &Bytes) -> Result<Routed, DecodeError> {
    let (Preamble { id, timestamp_ms, region, address, is_sequenced }, rest) = split(body)?;
    let (message, subscriptions, revision) = fifo::record::decode(head, &rest)?;
    let source = address.map(|address| {
        let mut source = Source::unordered(topic, address);
        source.is_sequenced = is_sequenced;
        source
    });
    Ok(Routed { original: Original::new(id, message, region, timestamp_ms, source), subscriptions, revision })
}

fn split(body: &Bytes) -> Result<(Preamble, Bytes), DecodeError> {
    let mut from = Reader::with_format(body, FORMAT, "a message of an archive")?;
    let preamble = Preamble {
        id: PublishId::parse(from.text()?).ok_or_else(|| from.error())?,
        timestamp_ms: from.int()?,
        region: from.text_option()?.map(Into::into),
        address: from.int_option()?.map(MessageId),
        is_sequenced: from.flag()?,
    };
    Ok((preamble, body.slice_ref(from.rest())))
}

#[cfg(test)]
mod tests {
    use cmq_engine::head::{Attribute, AttributeValue};

    use super::*;

    const TOPIC: QueueId = QueueId(7);

    fn routed(source: Option<Source>) -> Routed {
        let value = AttributeValue::Text("red".into());
        let message = Publication {
            body: "default".into(),
            queue_body: Some("for queues".into()),
            http_body: Some("for http".into()),
            https_body: Some("for https".into()),
            subject: Some("subject".into()),
            attributes: vec![Attribute { name: "colour".into(), data_type: "String".into(), value }; 11],
            tags: vec!["one".into(), "two".into()],
            routing_key: "order.paid".into(),
            group: Some("group".into()),
            deduplication_id: Some("once".into()),
            trace: Some("Root=1".into()),
        };
        let original = Original::new(PublishId::random(), message, Some("eu-west-1".into()), 1_234, source);
        Routed { original, subscriptions: vec![QueueId(8)], revision: 56 }
    }

    fn stored(routed: &Routed) -> (Vec<u8>, Bytes) {
        let Outgoing { head, body, .. } = encode(routed);
        (head.unwrap().encode(), body)
    }

    #[test]
    fn a_record_keeps_the_whole_publish() {
        let unordered = Source::unordered(TOPIC, MessageId(99));
        let mut sequenced = unordered;
        sequenced.is_sequenced = true;
        for source in [None, Some(unordered), Some(sequenced)] {
            let written = routed(source);
            let (head, body) = stored(&written);
            let Routed { original, subscriptions, revision } = decode(TOPIC, &head, &body).unwrap();
            assert_eq!((original.id, original.timestamp_ms), (written.original.id, 1_234));
            assert_eq!((original.region.as_deref(), original.source), (Some("eu-west-1"), source));
            assert_eq!(original.message, written.original.message);
            assert_eq!((subscriptions, revision), (Vec::new(), 56));
            let archived = Archived { id: original.id, timestamp_ms: 1_234, message: original.message };
            assert_eq!(Archived::read(&head, &body), Some(archived));
        }
    }

    #[test]
    fn a_record_that_is_cut_short_is_refused() {
        let (head, body) = stored(&routed(None));
        for length in 0..body.len() - "default".len() {
            assert!(decode(TOPIC, &head, &body.slice(..length)).is_err(), "{length}");
        }
    }

    #[test]
    fn a_search_reads_the_bodies_of_both_queues() {
        let written = routed(None);
        let message = &written.original.message;
        let headless = Publication { group: None, deduplication_id: None, trace: None, ..message.clone() };
        for body in [stored(&written).1, fifo::record::encode_whole(message, &[], 0)] {
            assert_eq!(Publication::of_record(&body).as_ref(), Some(&headless));
        }
        assert_eq!(Publication::of_record(&fifo::record::encode(message, &[])).unwrap().body, "for queues");
    }
}
