//! Escaping of text for JSON and XML.
//!
//! Bodies are most of what a busy broker writes. Some have nothing to escape, but most are JSON, with a quote every few bytes. So the
//! bytes to escape are found for a whole block at once, and the text between them is moved by copies of a fixed size, which need no call.

use wide::u8x16;

/// Bytes of text that are looked at together, one for each bit of a mask.
const BLOCK_BYTES: usize = u64::BITS as usize;
/// Room for what a byte becomes.
const ESCAPE_BYTES: usize = 8;

/// Appends UTF-8 as it stands between the quotes of a JSON string.
pub(super) fn json(text: &[u8], out: &mut Vec<u8>) {
    static TABLE: Table = Table::UNCHANGED
        .with_json_controls()
        .with(b'"', br#"\""#)
        .with(b'\\', br"\\")
        .with(b'\n', br"\n")
        .with(b'\r', br"\r")
        .with(b'\t', br"\t")
        .with(0x08, br"\b")
        .with(0x0c, br"\f");
    TABLE.write(text, special_in_json, out);
}

/// Sets all bits of the bytes that a JSON string cannot hold as they are.
#[inline]
pub(super) fn special_in_json(bytes: u8x16) -> u8x16 {
    let all = u8x16::splat;
    bytes.simd_eq(all(b'"')) | bytes.simd_eq(all(b'\\')) | bytes.min(all(b' ' - 1)).simd_eq(bytes)
}

/// Appends UTF-8 as it stands between two tags. It must have only characters that XML allows.
pub(super) fn xml(text: &[u8], out: &mut Vec<u8>) {
    static TABLE: Table = Table::UNCHANGED
        .with(b'&', b"&amp;")
        .with(b'<', b"&lt;")
        .with(b'>', b"&gt;")
        .with(b'"', b"&quot;")
        // A parser makes a line feed of a carriage return that is not escaped. Some JavaScript SDKs decode only this spelling.
        .with(b'\r', b"&#xD;");
    let changes = |bytes: u8x16| {
        b"&<>\"\r"
            .iter()
            .fold(u8x16::splat(0), |found, special| found | bytes.simd_eq(u8x16::splat(*special)))
    };
    TABLE.write(text, changes, out);
}

/// What each byte becomes.
struct Table {
    escapes: [[u8; ESCAPE_BYTES]; 256],
    lengths: [u8; 256],
}

impl Table {
    const UNCHANGED: Self = {
        let mut table = Self { escapes: [[0; ESCAPE_BYTES]; 256], lengths: [1; 256] };
        let mut byte = 0;
        while byte < 256 {
            table.escapes[byte][0] = byte as u8;
            byte += 1;
        }
        table
    };

    const fn with(mut self, byte: u8, escape: &[u8]) -> Self {
        self.escapes[byte as usize].split_at_mut(escape.len()).0.copy_from_slice(escape);
        self.lengths[byte as usize] = escape.len() as u8;
        self
    }

    const fn with_json_controls(mut self) -> Self {
        let mut byte = 0;
        while byte < b' ' {
            let (high, low) = (b'0' + byte / 16, b"0123456789abcdef"[byte as usize % 16]);
            self = self.with(byte, &[b'\\', b'u', b'0', b'0', high, low]);
            byte += 1;
        }
        self
    }

    /// `changes` sets all bits of each byte that has an escape. A space has none.
    fn write(&self, text: &[u8], changes: impl Fn(u8x16) -> u8x16, out: &mut Vec<u8>) {
        // Both have room for a copy that begins at their last byte.
        let (mut padded, mut escaped) = ([b' '; 2 * BLOCK_BYTES], [0; (ESCAPE_BYTES + 1) * BLOCK_BYTES]);
        for block in text.chunks(BLOCK_BYTES) {
            if block.len() == BLOCK_BYTES {
                padded[..BLOCK_BYTES].copy_from_slice(block);
            } else {
                padded[..block.len()].copy_from_slice(block);
                padded[block.len()..].fill(b' ');
            }
            let masks = padded[..BLOCK_BYTES].as_chunks().0.iter().map(|part| changes(u8x16::from(*part)));
            let mut mask = masks.rev().fold(0, |mask, part| mask << 16 | u64::from(part.to_bitmask() as u16));
            if mask == 0 {
                out.extend_from_slice(block);
                continue;
            }
            let (mut read, mut written) = (0, 0);
            loop {
                let at = block.len().min(mask.trailing_zeros() as usize);
                escaped[written..written + BLOCK_BYTES].copy_from_slice(&padded[read..read + BLOCK_BYTES]);
                written += at - read;
                let Some(byte) = block.get(at).map(|byte| usize::from(*byte)) else { break };
                escaped[written..written + ESCAPE_BYTES].copy_from_slice(&self.escapes[byte]);
                written += usize::from(self.lengths[byte]);
                (read, mask) = (at + 1, mask & (mask - 1));
            }
            out.extend_from_slice(&escaped[..written]);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn check(text: &str) {
        let escaped = |escape: fn(&[u8], &mut Vec<u8>)| {
            let mut out = Vec::new();
            escape(text.as_bytes(), &mut out);
            String::from_utf8(out).unwrap()
        };
        assert_eq!(format!("\"{}\"", escaped(json)), serde_json::to_string(text).unwrap());
        let entities = [("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ("\"", "&quot;"), ("\r", "&#xD;")];
        let expected = entities.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
        assert_eq!(escaped(xml), expected);
    }

    #[test]
    fn each_character_alone_in_a_block_and_filling_several() {
        for character in '\0'..='\u{ff}' {
            check(&format!("{}{character}", "a".repeat(2 * BLOCK_BYTES - 1)));
            check(&character.to_string().repeat(2 * BLOCK_BYTES + 1));
        }
    }

    proptest! {
        #[test]
        fn any_text(text in "([a-z]{0,100}[\\x00-\\x7f茶]){0,10}") {
            check(&text);
        }
    }
}
