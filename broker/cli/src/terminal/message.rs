//! A message as text: a heading, its metadata, and its body.

use cmq_admin::topics::CopyOrigin;
use cmq_admin::triage::Decoded;
use cmq_admin::{Body, ListedMessage, Metadata, Publish, ReceivedMessage};

use super::format::{count, time, word};

/// A message that was looked at. A preview has at most `preview_bytes` of its body, and no envelope.
pub(crate) fn stored(listed: &ListedMessage, preview_bytes: Option<usize>) -> Vec<String> {
    let message = &listed.message;
    let history = history(message.sent_ms, message.receive_count);
    let mut lines = heading(&message.id, &message.sqs_id, &format!("{}, {history}", word(&message.state)));
    lines.extend(field("ready at", message.visible_again_ms.or(message.due_ms).map(time).as_deref()));
    lines.extend(field("removed at", message.removed_ms.map(time).as_deref()));
    if let Some(origin) = &message.given_up {
        let source = origin.by.as_deref().unwrap_or("a deleted queue");
        lines.push(format!(
            "  dead letter: from {source} at {}, by {}",
            time(origin.at_ms),
            word(&origin.reason)
        ));
    }
    lines.extend(listed.origin.iter().flat_map(origin));
    lines.extend(listed.publish.iter().flat_map(publish));
    lines.extend(metadata(message.group.as_deref(), &message.metadata));
    for (name, text) in &listed.decoded_attributes {
        lines.push(format!("  {name} (decoded):"));
        lines.extend(quote("|", text, preview_bytes));
    }
    lines.extend(field("found in", listed.found_in.as_deref()));
    match &listed.decoded {
        Some(content) => lines.extend(decoded(content, preview_bytes)),
        None => {
            lines.extend((!listed.decoded_attributes.is_empty()).then(|| "  body:".into()));
            lines.extend(message.body.iter().flat_map(|content| body(content, preview_bytes)));
        }
    }
    lines
}

/// A message that was received. Its body is never cut, because the message may be deleted next.
pub(crate) fn received(message: &ReceivedMessage) -> Vec<String> {
    let mut lines = heading(&message.id, &message.sqs_id, &history(message.sent_ms, message.receive_count));
    lines.extend(metadata(message.group.as_deref(), &message.metadata));
    lines.extend(body(&message.body, None));
    lines
}

fn heading(cmq_id: &str, sqs_id: &str, summary: &str) -> Vec<String> {
    let mut lines = vec![format!("{sqs_id}  {summary}")];
    lines.extend(field("CMQ id", Some(cmq_id)));
    lines
}

fn origin(origin: &CopyOrigin) -> Vec<String> {
    let CopyOrigin { topic, subscription, alias, publish_id, attempts, reason, last_error, .. } = origin;
    let subscription = alias.as_ref().unwrap_or(subscription);
    let attempts = count((*attempts).into(), "attempt");
    let mut lines = vec![format!("  given up: by {topic}/{subscription} after {attempts}, {}", word(reason))];
    lines.extend(field("last error", (!last_error.is_empty()).then_some(last_error.as_str())));
    lines.extend(field("publish id", Some(publish_id)));
    lines
}

fn publish(Publish { id, subject, routing_key, .. }: &Publish) -> Vec<String> {
    let fields =
        [("publish id", Some(id)), ("subject", subject.as_ref()), ("routing key", routing_key.as_ref())];
    fields.into_iter().filter_map(|(name, value)| field(name, value.map(String::as_str))).collect()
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

fn decoded(decoded: &Decoded, preview_bytes: Option<usize>) -> Vec<String> {
    let payload = decoded.payload.as_ref().filter(|_| preview_bytes.is_some());
    let extent = if decoded.truncated { "partly decoded" } else { "decoded" };
    let hint = if payload.is_some() { "--full shows the envelope" } else { "--raw shows the stored body" };
    let mut lines = vec![format!("  {extent} from: {} ({hint})", decoded.encodings.join(", "))];
    lines.extend(quote("|", payload.unwrap_or(&decoded.text), preview_bytes));
    lines
}

fn body(body: &Body, bytes_max: Option<usize>) -> Vec<String> {
    match body {
        Body::Text(text) => quote("|", text, bytes_max),
        Body::Base64(text) => quote("base64 |", text, bytes_max),
        Body::Damaged(reason) => vec![format!("  the body is corrupt: {reason}")],
    }
}

/// Each line gets a margin, so that a body cannot pose as metadata or as another message.
fn quote(margin: &str, text: &str, bytes_max: Option<usize>) -> Vec<String> {
    let shown = &text[..text.floor_char_boundary(bytes_max.unwrap_or(usize::MAX))];
    let mut lines = Vec::from_iter(shown.split_terminator('\n').map(|line| format!("  {margin} {line}")));
    if shown.len() < text.len() {
        lines.push("  (truncated; --full shows the whole body)".into());
    }
    lines
}
