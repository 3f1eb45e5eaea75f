//! The lines of a pipe, decoded as they arrive.

use std::io::{BufRead, BufReader, Chain, Cursor, Read};

use anyhow::{Context, Result, ensure};

/// How two bytes make a code unit; nothing for UTF-8.
type Utf16 = Option<fn([u8; 2]) -> u16>;

/// Reads UTF-8 or UTF-16. Line ends, and the byte order marks of concatenated files, belong to no line.
pub(crate) struct Lines<R> {
    reader: BufReader<Chain<Cursor<Vec<u8>>, BufReader<R>>>,
    utf16: Utf16,
    /// A line feed, or a carriage return in a text that has none.
    line_end: u8,
    line_bytes_max: usize,
    number: u64,
}

impl<R: Read> Lines<R> {
    /// Waits for the first line, which tells the encoding and the line end.
    pub(crate) fn new(reader: R, line_bytes_max: usize) -> Result<Self> {
        let mut reader = BufReader::new(reader);
        let utf16: Utf16 = match reader.fill_buf()? {
            [0xff] | [0xff, 0xfe, ..] | [1..0x80, 0, 1..0x80, 0, ..] => Some(u16::from_le_bytes),
            [0xfe] | [0xfe, 0xff, ..] | [0, 1..0x80, 0, 1..0x80, ..] => Some(u16::from_be_bytes),
            _ => None,
        };
        let (mut start, mut has_line_feed) = (Vec::new(), false);
        while !has_line_feed && (start.len() as u64) < super::encoded_bytes_max(line_bytes_max) {
            // A code unit may be split between two reads.
            let searched = start.len() - start.len() % 2;
            let arrived = reader.fill_buf()?;
            if arrived.is_empty() {
                break;
            }
            start.extend_from_slice(arrived);
            reader.consume(reader.buffer().len());
            has_line_feed = contains(&start[searched..], utf16, b'\n');
        }
        let line_end = if !has_line_feed && contains(&start, utf16, b'\r') { b'\r' } else { b'\n' };
        let reader = BufReader::new(Cursor::new(start).chain(reader));
        Ok(Self { reader, utf16, line_end, line_bytes_max, number: 0 })
    }

    /// Waits for one line that is not empty, and adds those that have already arrived, so that a slow pipe is not held back. Empty at the end.
    pub(crate) fn next_batch(&mut self, lines_max: usize) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        while lines.is_empty() || (lines.len() < lines_max && self.has_buffered_line()) {
            self.number += 1;
            let line = self.read_line().with_context(|| format!("line {}", self.number))?;
            if line.is_empty() {
                break;
            }
            let line =
                line.strip_suffix("\r\n").or(line.strip_suffix(char::from(self.line_end))).unwrap_or(&line);
            let line = line.trim_start_matches('\u{feff}');
            if !line.is_empty() {
                lines.push(line.to_owned());
            }
        }
        Ok(lines)
    }

    /// The number of the last line that was read, from 1.
    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    fn has_buffered_line(&self) -> bool {
        contains(self.reader.buffer(), self.utf16, self.line_end)
    }

    /// A line with its end.
    fn read_line(&mut self) -> Result<String> {
        let mut reader = self.reader.by_ref().take(super::encoded_bytes_max(self.line_bytes_max));
        let line = if let Some(unit) = self.utf16 {
            let (mut units, mut pair) = (Vec::new(), [0; 2]);
            while units.last() != Some(&u16::from(self.line_end)) && !reader.fill_buf()?.is_empty() {
                reader.read_exact(&mut pair).context(super::NOT_TEXT)?;
                units.push(unit(pair));
            }
            String::from_utf16(&units).ok()
        } else {
            let mut bytes = Vec::new();
            reader.read_until(self.line_end, &mut bytes)?;
            String::from_utf8(bytes).ok()
        };
        ensure!(reader.limit() > 0, "a message has at most {} bytes", self.line_bytes_max);
        line.context(super::NOT_TEXT)
    }
}

fn contains(text: &[u8], utf16: Utf16, character: u8) -> bool {
    match utf16 {
        Some(unit) => text.as_chunks().0.iter().any(|pair| unit(*pair) == u16::from(character)),
        None => text.contains(&character),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Vec<String> {
        let mut lines = Lines::new(bytes, 20_000).unwrap();
        std::iter::from_fn(|| Some(lines.next_batch(16).unwrap()).filter(|it| !it.is_empty()))
            .flatten()
            .collect()
    }

    #[test]
    fn a_carriage_return_ends_lines_only_in_a_text_without_line_feeds() {
        let (long, many) = ("x".repeat(10_000), "ab\r".repeat(20_000));
        for (text, lines) in [
            ("ab\rc\r\rd", vec!["ab", "c", "d"]),
            ("ab\r\nc\n\nd\r\n", vec!["ab", "c", "d"]),
            ("ab\rc\nd\re", vec!["ab\rc", "d\re"]),
            (&format!("{long}\r{long}\r"), vec![long.as_str(); 2]),
            (&many, vec!["ab"; 20_000]),
            ("", vec![]),
        ] {
            assert_eq!(read(text.as_bytes()), lines);
            assert_eq!(read(&Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes))), lines);
        }
    }
}
