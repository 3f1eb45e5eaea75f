//! The body of a message in the queue of a FIFO topic. Its group, deduplication id and trace are in the head, as for any message.

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::head::{ATTRIBUTES_MAX, MessageHead};
use cmq_engine::limits::TOPIC_SUBSCRIPTIONS_MAX;

use crate::Publication;

const FORMAT: u8 = 1;

/// A message with the subscriptions that matched it, so a filter that changes later does not apply to it.
pub(crate) fn encode(message: &Publication, subscriptions: &[QueueId]) -> Bytes {
    let mut out = Writer::with_format(FORMAT);
    out.list(subscriptions, |id, out| _ = out.int(u64::from(id.0))).text_option(message.subject.as_deref());
    // A publish may have more attributes than one head takes.
    out.list(&Vec::from_iter(message.attributes.chunks(ATTRIBUTES_MAX)), |attributes, out| {
        out.blob(&MessageHead { attributes: attributes.to_vec(), ..MessageHead::default() }.encode());
    });
    out.bytes.extend_from_slice(
        message.queue_body.as_ref().filter(|own| !own.is_empty()).unwrap_or(&message.body),
    );
    out.bytes.into()
}

pub(crate) fn decode(head: &[u8], record: &Bytes) -> Result<(Publication, Vec<QueueId>), DecodeError> {
    let MessageHead { group, deduplication_id, trace, .. } = MessageHead::decode(head)?;
    let mut from = Reader::with_format(record, FORMAT, "a message of a FIFO topic")?;
    let subscriptions = from.list(TOPIC_SUBSCRIPTIONS_MAX, |from| from.int32().map(QueueId))?;
    let subject = from.text_option()?.map(Into::into);
    let attributes =
        from.list(usize::MAX, |from| Ok(MessageHead::decode(from.blob()?)?.attributes))?.concat();
    let body = record.slice_ref(from.rest());
    let message =
        Publication { body, subject, attributes, group, deduplication_id, trace, ..Publication::default() };
    Ok((message, subscriptions))
}

impl Publication {
    /// The body, the subject and the attributes in a message of a FIFO topic's queue. None: it cannot be read.
    pub fn of_record(record: &Bytes) -> Option<Self> {
        decode(&MessageHead::default().encode(), record).ok().map(|(message, _)| message)
    }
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
        assert_eq!(decode(&head, &record), Ok((message, subscriptions)));
    }
}
