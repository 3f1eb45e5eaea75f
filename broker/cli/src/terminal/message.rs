//! A message as text: a heading, its metadata, and its body.

use cmq_admin::topics::{CopyOrigin, ListedMessage};
use cmq_admin::{Body, Metadata, ReceivedMessage};

use super::format::{count, time, word};

/// A message that was looked at, with at most `body_bytes_max` of its body.
pub(crate) fn stored(listed: &ListedMessage, body_bytes_max: usize) -> Vec<String> {
    let message = &listed.message;
    let history = history(message.sent_ms, message.receive_count);
    let mut lines = vec![format!("{}  {}, {history}", message.id, word(&message.state))];
    lines.extend(field("ready at", message.visible_again_ms.or(message.due_ms).map(time).as_deref()));
    if let Some(origin) = &message.given_up {
        let source = origin.by.as_deref().unwrap_or("a deleted queue");
        lines.push(format!(
            "  dead letter: from {source} at {}, by {}",
            time(origin.at_ms),
            word(&origin.reason)
        ));
    }
    lines.extend(listed.origin.iter().flat_map(origin));
    lines.extend(metadata(message.group.as_deref(), &message.metadata));
    lines.extend(message.body.iter().flat_map(|content| body(content, body_bytes_max)));
    lines
}

/// A message that was received. Its body is never cut, because the message may be deleted next.
pub(crate) fn received(message: &ReceivedMessage) -> Vec<String> {
    let mut lines = vec![format!("{}  {}", message.id, history(message.sent_ms, message.receive_count))];
    lines.extend(metadata(message.group.as_deref(), &message.metadata));
    lines.extend(body(&message.body, usize::MAX));
    lines
}

fn origin(origin: &CopyOrigin) -> Vec<String> {
    let CopyOrigin { topic, subscription, publish_id, attempts, reason, last_error, .. } = origin;
    let attempts = count((*attempts).into(), "attempt");
    let mut lines = vec![format!("  given up: by {topic}/{subscription} after {attempts}, {}", word(reason))];
    lines.extend(field("last error", (!last_error.is_empty()).then_some(last_error.as_str())));
    lines.extend(field("publish id", Some(publish_id)));
    lines
}

fn history(sent_ms: u64, receives: u32) -> String {
    format!("sent {}, received {}", time(sent_ms), count(receives.into(), "time"))
}

fn field(name: &str, value: Option<&str>) -> Option<String> {
    value.map(|value| format!("  {name}: {value}"))
}

fn metadata(group: Option<&str>, metadata: &Metadata) -> Vec<String> {
    let mut lines = Vec::from_iter(field("group", group));
    lines.extend(field("deduplication id", metadata.deduplication_id.as_deref()));
    lines.extend(field("trace header", metadata.trace_header.as_deref()));
    lines.extend(field("sender", metadata.sender.as_deref()));
    lines.extend(metadata.tags.iter().map(|tag| format!("  tag: {tag}")));
    for attribute in &metadata.attributes {
        lines.push(format!("  {} ({}): {}", attribute.name, attribute.data_type, attribute.value));
    }
    lines
}

/// Each line gets a margin, so that a body cannot pose as metadata or as another message.
fn body(body: &Body, bytes_max: usize) -> Vec<String> {
    let (margin, text) = match body {
        Body::Text(text) => ("|", text),
        Body::Base64(text) => ("base64 |", text),
        Body::Damaged(reason) => return vec![format!("  the body is corrupt: {reason}")],
    };
    let shown = &text[..text.floor_char_boundary(bytes_max)];
    let mut lines = Vec::from_iter(shown.split_terminator('\n').map(|line| format!("  {margin} {line}")));
    if shown.len() < text.len() {
        lines.push("  (truncated; --full shows the whole body)".into());
    }
    lines
}
