//! The lines of a pipe, decoded as they arrive.

use std::io::Read;

use anyhow::{Context, Result, ensure};

use super::Pieces;

/// Line ends belong to no line.
pub(crate) struct Lines<R> {
    pieces: Pieces<R>,
    /// What has arrived of the next lines.
    text: String,
    line_bytes_max: usize,
    number: u64,
}

impl<R: Read> Lines<R> {
    pub(crate) fn new(reader: R, line_bytes_max: usize) -> Self {
        Self { pieces: Pieces::new(reader), text: String::new(), line_bytes_max, number: 0 }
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

    fn read_line(&mut self) -> Result<Option<String>> {
        let mut searched = 0;
        while !self.text[searched..].contains('\n') {
            searched = self.text.len();
            // The last byte may be a carriage return.
            self.check_length(searched.saturating_sub(1))?;
            self.text += &self.pieces.next_piece()?;
            if self.text.len() == searched {
                break;
            }
        }
        let end = self.text.find('\n').map(|at| at + 1);
        let line = self.text.lines().next().map(String::from);
        self.text.drain(..end.unwrap_or(self.text.len()));
        self.check_length(line.as_ref().map_or(0, String::len))?;
        Ok(line)
    }

    fn check_length(&self, bytes: usize) -> Result<()> {
        ensure!(bytes <= self.line_bytes_max, "a message has at most {} bytes", self.line_bytes_max);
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
