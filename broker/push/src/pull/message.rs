//! What a message of SQS becomes here. A source is not trusted, so nothing passes that consumers could not be given.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_aws::resource_name;
use cmq_aws::sqs::{Message, MessageAttribute};
use cmq_cluster::types::Outgoing;
use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, AttributeValue, MessageHead};
use cmq_queues::source::Pulled;

/// Characters of a message id or a group.
const ID_CHARS_MAX: usize = 128;
/// Bytes of the name or the type of an attribute.
const NAME_BYTES_MAX: usize = 1 << 10;

/// Returns the receipt handle, and what is to be stored. The sender does not cross: consumers may trust it, and nobody here checked it.
pub(super) fn read(message: Message) -> (String, Pulled) {
    let attributes: Option<Vec<_>> = message.message_attributes.iter().map(attribute).collect();
    let attributes = attributes.filter(|all| all.len() <= ATTRIBUTES_MAX);
    let has_id = is_id(&message.message_id);
    let flaw = [
        (!has_id, "its id is not one of SQS"),
        (message.body.is_empty(), "its body is empty"),
        (attributes.is_none(), "it has more than ten attributes, or one that SQS does not allow"),
        (message.group().is_some_and(|group| !is_id(group)), "its message group is not one of SQS"),
    ];
    let head = MessageHead {
        attributes: attributes.unwrap_or_default(),
        group: message.group().map(Into::into),
        trace: message.trace_header().map(Into::into),
        first_sent_ms: message.attributes.number("SentTimestamp").ok().flatten(),
        ..MessageHead::default()
    };
    let pulled = Pulled {
        origin: message.attributes.get("DeadLetterQueueSourceArn").map(|arn| resource_name(arn).to_owned()),
        id: if has_id { message.message_id } else { "without an id".into() },
        message: Outgoing { head: Some(Box::new(head)), ..Outgoing::text(message.body) },
        flaw: flaw.into_iter().find_map(|(has_it, flaw)| has_it.then_some(flaw)),
    };
    (message.receipt_handle, pulled)
}

fn attribute((name, given): (&String, &MessageAttribute)) -> Option<Attribute> {
    let value = match given.data_type.split('.').next()? {
        "Binary" => AttributeValue::Binary(STANDARD.decode(given.value()).ok()?.into()),
        "String" | "Number" => AttributeValue::Text(given.value().into()),
        _ => return None,
    };
    let is_name = |text: &str| (1..=NAME_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control);
    (is_name(name) && is_name(&given.data_type)).then(|| Attribute {
        name: name.as_str().into(),
        data_type: given.data_type.as_str().into(),
        value,
    })
}

fn is_id(text: &str) -> bool {
    (1..=ID_CHARS_MAX).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}
