//! Messages in answers. They are most of what a busy broker writes, so they do not go through serde.

use cmq_cluster::types::ReceivedMessage;

use super::{digits, write_id};
use crate::escape;

/// Appends the fields of a message, without braces.
pub(super) fn write(message: &ReceivedMessage, out: &mut Vec<u8>) {
    write_id(&message.id, out);
    // Handles are letters, digits, `-` and `_`.
    out.extend_from_slice(br#","receiptHandle":""#);
    out.extend_from_slice(message.receipt_handle.as_bytes());
    out.extend_from_slice(br#"","msgBody":""#);
    match simdutf8::basic::from_utf8(&message.body) {
        Ok(_) => escape::json(&message.body, out),
        // Sends take only UTF-8.
        Err(_) => escape::json(String::from_utf8_lossy(&message.body).as_bytes(), out),
    }
    out.push(b'"');
    // The protocol counts whole seconds.
    for (name, number) in [
        ("enqueueTime", message.sent_ms / 1_000),
        ("firstDequeueTime", message.first_received_ms / 1_000),
        ("nextVisibleTime", message.visible_again_ms / 1_000),
        ("dequeueCount", u64::from(message.receive_count)),
    ] {
        out.extend_from_slice(b",\"");
        out.extend_from_slice(name.as_bytes());
        out.extend_from_slice(b"\":");
        digits(number, out);
    }
}
