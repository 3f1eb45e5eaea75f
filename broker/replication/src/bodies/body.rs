//! Rows of message bodies, which are also the bodies inside of a log entry.
//!
//! ```text
//! 1 | crc32c of all the rest u32 | text
//! 2 | crc32c of all the rest u32 | bytes of the head u32 | head | text
//! ```
//! Most messages are nothing but text: for them the first byte is all that the second form costs.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use cmq_base::checksum;
use cmq_engine::head::MessageHead;
use cmq_storage::StoreError;

const PLAIN: u8 = 1;
const WITH_HEAD: u8 = 2;
/// Bytes of a row before what the sender gave.
pub const PREFIX: usize = 5;

/// A message as it was sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// The encoded [`MessageHead`]; empty where there is none.
    pub head: Bytes,
    /// The bytes of the message.
    pub text: Bytes,
}

impl Message {
    /// Head and text as one body of a send, whose message has
    /// [`has_head`](cmq_engine::command::NewMessage::has_head).
    pub fn with_head(head: &MessageHead, text: &[u8]) -> Bytes {
        let head = head.encode();
        let mut body = BytesMut::with_capacity(4 + head.len() + text.len());
        body.put_u32(head.len() as u32);
        body.put_slice(&head);
        body.put_slice(text);
        body.freeze()
    }
}

/// Appends a row.
pub(crate) fn put(data: &mut Vec<u8>, has_head: bool, body: &[u8]) {
    let format = if has_head { WITH_HEAD } else { PLAIN };
    data.put_u8(format);
    data.put_u32(checksum::append(checksum::of(&[format]), body));
    data.put_slice(body);
}

/// Whether a row is of the form with a head.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn has_head(row: &Bytes) -> bool {
    row.first() == Some(&WITH_HEAD)
}

/// Checks a row before it goes to another node, which would store it unread. The row of a finished message is empty.
///
/// The checksums of the disk and of the connection do not cover a bit that flipped in memory before they were made. Damage must be
/// found by the node that has it: otherwise it spreads, and sound nodes give up their data.
pub(crate) fn check(row: &Bytes, place: &dyn Fn() -> String) -> Result<(), StoreError> {
    if row.is_empty() { Ok(()) } else { read(row.clone(), place).map(drop) }
}

/// Reads a row.
///
/// # Errors
/// When the row is damaged or of a newer format.
pub fn read(row: Bytes, place: &dyn Fn() -> String) -> Result<Message, StoreError> {
    let damaged = |detail: &str| StoreError::Damaged { place: place(), detail: detail.into() };
    if row.len() < PREFIX || !matches!(row[0], PLAIN | WITH_HEAD) {
        return Err(damaged("unknown body format"));
    }
    // A slice of the row would allocate a count of its owners.
    let mut text = row;
    let (format, crc) = (text.get_u8(), text.get_u32());
    if checksum::append(checksum::of(&[format]), &text) != crc {
        return Err(damaged("checksum mismatch in a message body"));
    }
    if format == PLAIN {
        return Ok(Message { head: Bytes::new(), text });
    }
    let head_bytes = text.try_get_u32().map_or(usize::MAX, |bytes| bytes as usize);
    if head_bytes > text.len() {
        return Err(damaged("the head of a message is cut off"));
    }
    let head = text.split_to(head_bytes);
    Ok(Message { head, text })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heads_and_texts_come_apart() {
        let head = MessageHead { group: Some("a".into()), ..MessageHead::default() };
        for text in [&b""[..], b"text"] {
            let mut row = Vec::new();
            put(&mut row, true, &Message::with_head(&head, text));
            let message = read(row.into(), &String::new).unwrap();
            assert_eq!(
                (MessageHead::decode(&message.head).unwrap(), &message.text[..]),
                (head.clone(), text)
            );
            let mut row = Vec::new();
            put(&mut row, false, text);
            assert_eq!(row.len(), PREFIX + text.len());
            let message = read(row.into(), &String::new).unwrap();
            assert_eq!((&message.head[..], &message.text[..]), (&b""[..], text));
        }
        // Whole rows whose head would be longer than they are.
        for body in [&[0_u8, 0][..], &[0, 0, 0, 9, 1]] {
            let mut row = Vec::new();
            put(&mut row, true, body);
            assert!(matches!(read(row.into(), &String::new), Err(StoreError::Damaged { .. })));
        }
    }
}
