//! Checks new messages, so that the consumers of every protocol can read them. An error is a text for the caller.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cmq_admin::{Body, NewMessage, PublishRequest};
use cmq_cluster::types::{Outgoing, PublishId};
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::{Attribute, AttributeValue, MessageHead};
use cmq_engine::limits::PRIORITY_MAX;
use cmq_queues::send;
use cmq_topics::{FilterType, Publication, TopicSettings, filter};

use crate::sqs::{self, TRACE_BYTES_MAX};

/// The limit of SNS.
const SUBJECT_CHARS_MAX: usize = 100;

pub(super) fn outgoing(message: NewMessage, queue: &QueueEntry) -> Result<Outgoing, String> {
    let priority = message.priority.unwrap_or(0);
    let (body, is_fifo) = (body(message.body)?, queue.attributes.kind != QueueKind::Standard);
    let mut head = head(message.attributes, message.group, message.deduplication_id, is_fifo)?;
    if is_fifo && queue.attributes.content_based_deduplication {
        head.deduplication_id.get_or_insert_with(|| send::content_id(&body).into());
    }
    head.trace = line("traceHeader", message.trace_header, TRACE_BYTES_MAX)?;
    if is_fifo && message.delay_seconds.is_some_and(|seconds| seconds > 0) {
        return Err("a FIFO queue has one delay for all messages: leave delaySeconds out".into());
    }
    if priority > PRIORITY_MAX {
        return Err(format!("priority must be 0 to {PRIORITY_MAX}"));
    }
    if priority > 0 && head.group.is_some() {
        return Err("a message has either a priority or a group: leave one out".into());
    }
    filter::check_tags(&message.tags).map_err(|error| error.to_string())?;
    head.tags = message.tags.into_iter().map(Into::into).collect();
    let outgoing = Outgoing {
        priority,
        delay: message.delay_seconds.filter(|_| !is_fifo).map(|seconds| Duration::from_secs(seconds.into())),
        head: (head != MessageHead::default()).then(|| Box::new(head)),
        ..Outgoing::text(body)
    };
    send::check(queue, &outgoing).map_err(|error| error.to_string())?;
    Ok(outgoing)
}

pub(super) fn publication(message: PublishRequest, topic: &TopicSettings) -> Result<Publication, String> {
    let mut head = head(message.attributes, message.group, message.deduplication_id, topic.fifo.is_some())?;
    if topic.fifo.is_some() && !topic.content_based_deduplication {
        head.deduplication_id.get_or_insert_with(|| PublishId::random().to_string().into());
    }
    if topic.filter_type == FilterType::RoutingKey && message.routing_key.is_none() {
        return Err("this topic filters by routing key, so a message needs one".into());
    }
    let checked_key = message.routing_key.as_deref().map_or(Ok(()), filter::check_key);
    filter::check_tags(&message.tags).and(checked_key).map_err(|error| error.to_string())?;
    Ok(Publication {
        body: body(message.body)?,
        subject: line("subject", message.subject, SUBJECT_CHARS_MAX)?,
        attributes: head.attributes,
        tags: message.tags.into_iter().map(Into::into).collect(),
        routing_key: message.routing_key.unwrap_or_default().into(),
        group: head.group,
        deduplication_id: head.deduplication_id,
        ..Publication::default()
    })
}

/// A message with only what filters see. It may lack what a publish needs.
pub(in crate::admin) fn sample(message: PublishRequest) -> Result<Publication, String> {
    let checked_key = message.routing_key.as_deref().map_or(Ok(()), filter::check_key);
    filter::check_tags(&message.tags).and(checked_key).map_err(|error| error.to_string())?;
    Ok(Publication {
        body: if message.body == Body::default() { Bytes::new() } else { body(message.body)? },
        attributes: attributes(message.attributes)?,
        tags: message.tags.into_iter().map(Into::into).collect(),
        routing_key: message.routing_key.unwrap_or_default().into(),
        ..Publication::default()
    })
}

pub(in crate::admin) fn body(body: Body) -> Result<Bytes, String> {
    let text = match body {
        Body::Text(text) => text,
        Body::Base64(encoded) => String::from_utf8(decode("the body", &encoded)?).map_err(
            |_| "the body is not UTF-8, and consumers can only receive text: send its Base64 as text",
        )?,
        Body::Damaged(_) => return Err("the body must be text or base64".into()),
    };
    if text.is_empty() { Err("the body is empty".into()) } else { Ok(text.into()) }
}

fn head(
    attributes: Vec<cmq_admin::Attribute>,
    group: Option<String>,
    deduplication_id: Option<String>,
    is_fifo: bool,
) -> Result<MessageHead, String> {
    if is_fifo && group.is_none() {
        return Err("a FIFO queue or topic needs a message group".into());
    }
    if !is_fifo && deduplication_id.is_some() {
        return Err("only FIFO queues and topics deduplicate: leave the deduplication id out".into());
    }
    let id = |name, id: Option<String>| {
        id.map(|id| sqs::send::checked_id(name, id)).transpose().map_err(|error| error.text)
    };
    Ok(MessageHead {
        attributes: self::attributes(attributes)?,
        group: id("group", group)?,
        deduplication_id: id("deduplicationId", deduplication_id)?,
        ..MessageHead::default()
    })
}

pub(in crate::admin) fn attributes(given: Vec<cmq_admin::Attribute>) -> Result<Vec<Attribute>, String> {
    sqs::message::checked(given.into_iter().map(attribute).collect::<Result<_, _>>()?)
        .map_err(|error| error.text.into())
}

fn attribute(given: cmq_admin::Attribute) -> Result<Attribute, String> {
    let value = if given.data_type.starts_with("Binary") {
        AttributeValue::Binary(decode("the value of a Binary attribute", &given.value)?.into())
    } else {
        AttributeValue::Text(given.value.into())
    };
    Ok(Attribute { name: given.name.into(), data_type: given.data_type.into(), value })
}

fn decode(name: &str, encoded: &str) -> Result<Vec<u8>, String> {
    STANDARD.decode(encoded).map_err(|error| format!("{name} is not Base64: {error}"))
}

fn line(name: &str, text: Option<String>, chars_max: usize) -> Result<Option<Box<str>>, String> {
    match text {
        Some(text) if !(1..=chars_max).contains(&text.chars().count()) || text.contains(char::is_control) => {
            Err(format!("{name} must be one line of 1 to {chars_max} characters"))
        }
        text => Ok(text.map(Into::into)),
    }
}
