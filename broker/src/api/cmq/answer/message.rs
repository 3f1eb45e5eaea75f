//! Messages in answers. They are most of what a busy broker writes, so they take the short way: no look at each byte where a
//! body has nothing to escape.

use super::{digits, write_id};
use crate::service::types::ReceivedMessage;

/// Bytes that are looked at together.
const BLOCK_BYTES: usize = 32;
/// What JSON writes for a byte at most: `\u001f`.
const ESCAPED_BYTES_MAX: usize = 6;

/// Appends the fields of a message, without braces.
pub(super) fn write(message: &ReceivedMessage, out: &mut Vec<u8>) {
    write_id(&message.id, out);
    // Handles are letters, digits, `-` and `_`.
    out.extend_from_slice(br#","receiptHandle":""#);
    out.extend_from_slice(message.receipt_handle.as_bytes());
    out.extend_from_slice(br#"","msgBody":""#);
    match simdutf8::basic::from_utf8(&message.body) {
        Ok(_) => escape(&message.body, out),
        // Sends take only UTF-8.
        Err(_) => escape(String::from_utf8_lossy(&message.body).as_bytes(), out),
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

/// Appends UTF-8 as it stands between the quotes of a JSON string.
fn escape(text: &[u8], out: &mut Vec<u8>) {
    let is_special = |byte: u8| byte < b' ' || byte == b'"' || byte == b'\\';
    // With a known length, and no way out before the end, compilers make this a few vector instructions.
    let has_special =
        |block: &[u8; BLOCK_BYTES]| block.iter().fold(false, |found, &byte| found | is_special(byte));
    let (mut blocks, rest) = text.as_chunks();
    while let Some(at) = blocks.iter().position(has_special) {
        out.extend_from_slice(blocks[..at].as_flattened());
        escape_block(&blocks[at], out);
        blocks = &blocks[at + 1..];
    }
    out.extend_from_slice(blocks.as_flattened());
    escape_block(rest, out);
}

fn escape_block(block: &[u8], out: &mut Vec<u8>) {
    let (mut escaped, mut length) = ([0; ESCAPED_BYTES_MAX * BLOCK_BYTES], 0);
    for &byte in block {
        let short = match byte {
            b'"' | b'\\' => byte,
            b'\n' => b'n',
            b'\r' => b'r',
            b'\t' => b't',
            0x08 => b'b',
            0x0c => b'f',
            0..b' ' => {
                let hex = [b'0' + (byte >> 4), b"0123456789abcdef"[usize::from(byte & 15)]];
                escaped[length..length + 4].copy_from_slice(b"\\u00");
                escaped[length + 4..length + 6].copy_from_slice(&hex);
                length += 6;
                continue;
            }
            _ => {
                escaped[length] = byte;
                length += 1;
                continue;
            }
        };
        escaped[length..length + 2].copy_from_slice(&[b'\\', short]);
        length += 2;
    }
    out.extend_from_slice(&escaped[..length]);
}
