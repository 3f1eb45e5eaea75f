//! The lines of a pipe, decoded as they arrive.

use std::io::{BufRead, BufReader, Read};

use anyhow::{Context, Result, ensure};
use encoding_rs::{Decoder, DecoderResult, UTF_8};

/// Reads what [`cmq_base::text::decode`] takes. Line ends belong to no line.
pub(crate) struct Lines<R> {
    reader: BufReader<R>,
    decoder: Decoder,
    /// What has arrived of the next lines.
    text: String,
    rest: Rest,
    line_bytes_max: usize,
    number: u64,
}

/// What follows the text that has arrived.
#[derive(PartialEq)]
enum Rest {
    Unread,
    Nothing,
    Malformed,
}

impl<R: Read> Lines<R> {
    pub(crate) fn new(reader: R, line_bytes_max: usize) -> Self {
        let (reader, decoder) = (BufReader::new(reader), UTF_8.new_decoder());
        Self { reader, decoder, text: String::new(), rest: Rest::Unread, line_bytes_max, number: 0 }
    }

    /// Waits for one line that is not empty, and adds those that have already arrived, so that a slow pipe is not held back. Empty at the end.
    pub(crate) fn next_batch(&mut self, lines_max: usize) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        while lines.is_empty() || (lines.len() < lines_max && self.text.contains('\n')) {
            self.number += 1;
            let Some(line) = self.read_line().with_context(|| format!("line {}", self.number))? else {
                break;
            };
            if !line.is_empty() {
                lines.push(line);
            }
        }
        Ok(lines)
    }

    /// The number of the last line that was read, from 1.
    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    fn read_line(&mut self) -> Result<Option<String>> {
        let mut searched = 0;
        while self.rest == Rest::Unread && !self.text[searched..].contains('\n') {
            searched = self.text.len();
            // The last byte may be a carriage return.
            self.check_length(searched.saturating_sub(1))?;
            self.decode_more()?;
        }
        let end = self.text.find('\n').map(|at| at + 1);
        let line = self.text.lines().next().map(String::from);
        self.text.drain(..end.unwrap_or(self.text.len()));
        let has_nul = line.as_ref().is_some_and(|line| line.contains('\0'));
        ensure!(!has_nul && (end.is_some() || self.rest == Rest::Nothing), super::NOT_TEXT);
        self.check_length(line.as_ref().map_or(0, String::len))?;
        Ok(line)
    }

    fn check_length(&self, bytes: usize) -> Result<()> {
        ensure!(bytes <= self.line_bytes_max, "a message has at most {} bytes", self.line_bytes_max);
        Ok(())
    }

    fn decode_more(&mut self) -> Result<()> {
        let bytes = self.reader.fill_buf()?;
        let is_last = bytes.is_empty();
        let room = self.decoder.max_utf8_buffer_length_without_replacement(bytes.len());
        self.text.reserve(room.expect("a buffer is far smaller than the address space"));
        let (result, read) =
            self.decoder.decode_to_string_without_replacement(bytes, &mut self.text, is_last);
        self.reader.consume(read);
        self.rest = match result {
            DecoderResult::Malformed(..) => Rest::Malformed,
            _ if is_last => Rest::Nothing,
            _ => Rest::Unread,
        };
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<Vec<String>> {
        let (mut lines, mut all) = (Lines::new(bytes, 21_000), Vec::new());
        while let Some(line) = lines.next_batch(1)?.pop() {
            all.push(line);
        }
        Ok(all)
    }

    #[test]
    fn lines_end_at_line_feeds() {
        let long = "上".repeat(7_000);
        for (text, lines) in [
            ("ab\r\nc\n\nd\r\n", vec!["ab", "c", "d"]),
            ("ab\rc\nd\re", vec!["ab\rc", "d\re"]),
            (&format!("{long}\r\n{long}"), vec![long.as_str(); 2]),
            ("", vec![]),
        ] {
            let utf16 = Vec::from_iter(format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes));
            assert_eq!(read(text.as_bytes()).unwrap(), lines);
            assert_eq!(read(&utf16).unwrap(), lines);
        }
    }

    #[test]
    fn what_is_no_text_is_refused_with_its_line() {
        for bytes in [&b"a\n\xb6\n"[..], b"a\nb\xe4", b"\n\0a\0", b"\xff\xfe\n\0\0\xd8"] {
            assert_eq!(
                format!("{:#}", read(bytes).unwrap_err()),
                format!("line 2: {}", super::super::NOT_TEXT)
            );
        }
    }
}
