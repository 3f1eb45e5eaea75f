//! Writes JSON responses. Message bodies are escaped by [`escape::json`], which is faster than serde_json where quotes are frequent.

use std::io::{self, Write};

use bytes::Bytes;
use serde::{Serialize, Serializer};
use serde_json::ser::Formatter;

use super::Form;
use crate::escape;

/// Enough for the response to a send.
const FIRST_CAPACITY: usize = 256;

pub(super) fn json(value: &impl Serialize) -> Vec<u8> {
    let mut out = Vec::with_capacity(FIRST_CAPACITY);
    let mut serializer = serde_json::Serializer::with_formatter(&mut out, BytesAsText::default());
    value.serialize(&mut serializer).expect("memory takes every write, and every key is text");
    out
}

/// The body of a message in a response of this form.
#[derive(Debug)]
pub(super) struct Body(pub(super) Bytes, pub(super) Form);

impl Serialize for Body {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Self(body, form) = self;
        match simdutf8::basic::from_utf8(body) {
            // The other forms go through a `Value`, where bytes would become an array.
            Ok(_) if *form == Form::Json => to.serialize_bytes(body),
            Ok(text) => to.serialize_str(text),
            Err(_) => to.serialize_str(&String::from_utf8_lossy(body)),
        }
    }
}

/// Writes bytes, which must be UTF-8, as a string.
#[derive(Default)]
struct BytesAsText {
    escaped: Vec<u8>,
}

impl Formatter for BytesAsText {
    fn write_byte_array<W: Write + ?Sized>(&mut self, out: &mut W, text: &[u8]) -> io::Result<()> {
        self.escaped.clear();
        self.escaped.reserve(text.len() + text.len() / 4);
        self.escaped.push(b'"');
        escape::json(text, &mut self.escaped);
        self.escaped.push(b'"');
        out.write_all(&self.escaped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_written_as_serde_json_writes_strings() {
        let ascii = Vec::from_iter(0..128);
        let bodies = [&ascii[..], r#"{"名":"\"a\""}"#.as_bytes(), b"", b"half \xe5\x90"];
        let expected = serde_json::to_vec(&bodies.map(String::from_utf8_lossy)).unwrap();
        assert_eq!(json(&bodies.map(|body| Body(body.to_vec().into(), Form::Json))), expected);
    }
}
