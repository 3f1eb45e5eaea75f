//! The text of a pipe, decoded as it arrives.

use std::io::{BufRead, BufReader, Read};

use anyhow::{Result, ensure};
use encoding_rs::{Decoder, DecoderResult, UTF_8};

/// Reads what [`cmq_base::text::decode`] takes, a few KiB at a time.
pub(crate) struct Pieces<R> {
    reader: BufReader<R>,
    decoder: Decoder,
    rest: Rest,
}

/// What follows the text that has arrived.
#[derive(PartialEq)]
enum Rest {
    Unread,
    Nothing,
    Malformed,
}

impl<R: Read> Pieces<R> {
    pub(crate) fn new(reader: R) -> Self {
        Self { reader: BufReader::new(reader), decoder: UTF_8.new_decoder(), rest: Rest::Unread }
    }

    /// Waits for more text. Empty at the end. All text before an error is returned first, so that the caller can name its line.
    pub(crate) fn next_piece(&mut self) -> Result<String> {
        let mut text = String::new();
        while text.is_empty() && self.rest == Rest::Unread {
            self.decode_into(&mut text)?;
        }
        ensure!(!text.is_empty() || self.rest == Rest::Nothing, super::NOT_TEXT);
        Ok(text)
    }

    fn decode_into(&mut self, text: &mut String) -> Result<()> {
        let bytes = self.reader.fill_buf()?;
        let is_last = bytes.is_empty();
        let room = self.decoder.max_utf8_buffer_length_without_replacement(bytes.len());
        text.reserve(room.expect("a buffer is far smaller than the address space"));
        let (result, read) = self.decoder.decode_to_string_without_replacement(bytes, text, is_last);
        self.reader.consume(read);
        self.rest = match result {
            DecoderResult::Malformed(..) => Rest::Malformed,
            _ if is_last => Rest::Nothing,
            _ => Rest::Unread,
        };
        if let Some(nul) = text.find('\0') {
            text.truncate(nul);
            self.rest = Rest::Malformed;
        }
        Ok(())
    }
}
