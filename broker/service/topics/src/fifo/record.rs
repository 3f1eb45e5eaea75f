//! The body of a message in the queue of a FIFO topic. Its group, deduplication id and trace are in the head, as for any message.

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::head::{ATTRIBUTES_MAX, MessageHead, TAGS_MAX};
use cmq_engine::limits::TOPIC_SUBSCRIPTIONS_MAX;

use crate::Publication;

/// Keeps what queues get.
const FORMAT: u8 = 1;
/// Also keeps what only filters and endpoints need, for an archive. Only engine version 6 has any.
const WHOLE_FORMAT: u8 = 2;

/// A message with the subscriptions that matched it, so a filter that changes later does not apply to it.
pub(crate) fn encode(message: &Publication, subscriptions: &[QueueId]) -> Bytes {
    let mut out = Writer::with_format(FORMAT);
    write_common(message, subscriptions, &mut out);
    out.bytes.extend_from_slice(
        message.queue_body.as_ref().filter(|own| !own.is_empty()).unwrap_or(&message.body),
    );
    out.bytes.into()
}

/// The same for a topic with an archive, whose replays filter the message again. They tell by `revision` whether it had their order.
pub(crate) fn encode_whole(message: &Publication, subscriptions: &[QueueId], revision: u64) -> Bytes {
    let mut out = Writer::default();
    write_whole(message, subscriptions, revision, &mut out);
    out.bytes.into()
}

/// Appends what [`encode_whole`] returns.
pub(crate) fn write_whole(message: &Publication, subscriptions: &[QueueId], revision: u64, out: &mut Writer) {
    write_common(message, subscriptions, out.u8(WHOLE_FORMAT));
    out.int(revision).blob(message.routing_key.as_bytes());
    out.list(&message.tags, |tag, out| _ = out.blob(tag.as_bytes()));
    for own in [&message.queue_body, &message.http_body, &message.https_body] {
        // An empty one stands for the default body.
        out.blob(own.as_deref().filter(|own| **own != *message.body).unwrap_or_default());
    }
    out.bytes.extend_from_slice(&message.body);
}

fn write_common(message: &Publication, subscriptions: &[QueueId], out: &mut Writer) {
    out.list(subscriptions, |id, out| _ = out.int(u64::from(id.0))).text_option(message.subject.as_deref());
    // A publish may have more attributes than one head takes.
    out.list(&Vec::from_iter(message.attributes.chunks(ATTRIBUTES_MAX)), |attributes, out| {
        out.blob(&MessageHead { attributes: attributes.to_vec(), ..MessageHead::default() }.encode());
    });
}

/// Reads the message, the subscriptions and the revision, which is 0 unless the record is whole.
pub(crate) fn decode(head: &[u8], record: &Bytes) -> Result<(Publication, Vec<QueueId>, u64), DecodeError> {
    let MessageHead { group, deduplication_id, trace, .. } = MessageHead::decode(head)?;
    let mut message = Publication { group, deduplication_id, trace, ..Publication::default() };
    let format = if record.first() == Some(&WHOLE_FORMAT) { WHOLE_FORMAT } else { FORMAT };
    let mut from = Reader::with_format(record, format, "a message of a topic")?;
    let subscriptions = from.list(TOPIC_SUBSCRIPTIONS_MAX, |from| from.int32().map(QueueId))?;
    message.subject = from.text_option()?.map(Into::into);
    message.attributes =
        from.list(usize::MAX, |from| Ok(MessageHead::decode(from.blob()?)?.attributes))?.concat();
    let mut revision = 0;
    if format == WHOLE_FORMAT {
        (revision, message.routing_key) = (from.int()?, from.text()?.into());
        message.tags = from.list(TAGS_MAX, |from| from.text().map(Into::into))?;
        for own in [&mut message.queue_body, &mut message.http_body, &mut message.https_body] {
            *own = Some(record.slice_ref(from.blob()?)).filter(|body| !body.is_empty());
        }
    }
    message.body = record.slice_ref(from.rest());
    Ok((message, subscriptions, revision))
}

#[cfg(test)]
mod tests {
    use cmq_engine::head::{Attribute, AttributeValue};

    use super::*;

    #[test]
    fn a_record_keeps_what_queues_get() {
        let attribute = |number: u8| Attribute {
            name: format!("a{number}").into(),
            data_type: "Binary".into(),
            value: AttributeValue::Binary([number].into()),
        };
        let message = Publication {
            body: "body".into(),
            subject: Some("subject".into()),
            attributes: (0..25).map(attribute).collect(),
            group: Some("group".into()),
            deduplication_id: Some("once".into()),
            trace: Some("Root=1".into()),
            ..Publication::default()
        };
        let subscriptions = vec![QueueId(3), QueueId(70_000)];
        let (head, record) = (message.head().encode(), encode(&message, &subscriptions));
        for length in 0..record.len() - message.body.len() {
            assert!(decode(&head, &record.slice(..length)).is_err(), "{length}");
        }
        assert_eq!(decode(&head, &record), Ok((message, subscriptions, 0)));
    }

    #[test]
    fn a_whole_record_has_a_repeated_body_once() {
        let plain = Publication { body: "body".into(), ..Publication::default() };
        let repeated = Publication { queue_body: Some(plain.body.clone()), ..plain.clone() };
        assert_eq!(encode_whole(&repeated, &[], 1), encode_whole(&plain, &[], 1));
    }
}
