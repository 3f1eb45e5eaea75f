//! The lines of a pipe, decoded as they arrive.

use std::io::{BufRead, BufReader, Read};

use anyhow::{Context, Result, ensure};

/// Reads UTF-8 or UTF-16. Line ends, and the byte order marks of concatenated files, belong to no line.
pub(crate) struct Lines<R> {
    reader: BufReader<R>,
    /// How two bytes make a code unit; nothing for UTF-8.
    utf16: Option<fn([u8; 2]) -> u16>,
    line_bytes_max: usize,
    number: u64,
}

impl<R: Read> Lines<R> {
    /// Waits for the first bytes, which tell the encoding.
    pub(crate) fn new(reader: R, line_bytes_max: usize) -> Result<Self> {
        let mut reader = BufReader::new(reader);
        let utf16: Option<fn([u8; 2]) -> u16> = match reader.fill_buf()? {
            [0xff] | [0xff, 0xfe, ..] | [1..0x80, 0, 1..0x80, 0, ..] => Some(u16::from_le_bytes),
            [0xfe] | [0xfe, 0xff, ..] | [0, 1..0x80, 0, 1..0x80, ..] => Some(u16::from_be_bytes),
            _ => None,
        };
        Ok(Self { reader, utf16, line_bytes_max, number: 0 })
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
            let line = line.strip_suffix("\r\n").or(line.strip_suffix('\n')).unwrap_or(&line);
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
        let buffer = self.reader.buffer();
        match self.utf16 {
            Some(unit) => buffer.as_chunks().0.iter().any(|pair| unit(*pair) == u16::from(b'\n')),
            None => buffer.contains(&b'\n'),
        }
    }

    /// A line with its end.
    fn read_line(&mut self) -> Result<String> {
        let mut reader = self.reader.by_ref().take(super::encoded_bytes_max(self.line_bytes_max));
        let line = if let Some(unit) = self.utf16 {
            let (mut units, mut pair) = (Vec::new(), [0; 2]);
            while units.last() != Some(&u16::from(b'\n')) && !reader.fill_buf()?.is_empty() {
                reader.read_exact(&mut pair).context(super::NOT_TEXT)?;
                units.push(unit(pair));
            }
            String::from_utf16(&units).ok()
        } else {
            let mut bytes = Vec::new();
            reader.read_until(b'\n', &mut bytes)?;
            String::from_utf8(bytes).ok()
        };
        ensure!(reader.limit() > 0, "a message has at most {} bytes", self.line_bytes_max);
        line.context(super::NOT_TEXT)
    }
}
