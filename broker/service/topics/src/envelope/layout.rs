//! The white space of SNS documents. Libraries recognise an envelope by text such as `"Type" : "Notification"`.

use std::io::{Result, Write};

use serde::Serialize;
use serde_json::ser::{Formatter, Serializer};

/// Levels of objects that have a member on each line. The value of a message attribute is below them, and compact.
const SPREAD_LEVELS: usize = 2;

/// A document as hosted SNS writes it.
pub(super) fn json(document: &impl Serialize) -> Vec<u8> {
    let mut serializer = Serializer::with_formatter(Vec::new(), Layout { level: 0 });
    document.serialize(&mut serializer).expect("all keys are strings");
    serializer.into_inner()
}

struct Layout {
    level: usize,
}

impl Layout {
    fn is_spread(&self) -> bool {
        self.level <= SPREAD_LEVELS
    }

    fn break_line(&self, writer: &mut (impl Write + ?Sized), indents: usize) -> Result<()> {
        if self.is_spread() { write!(writer, "\n{:1$}", "", 2 * indents) } else { Ok(()) }
    }
}

impl Formatter for Layout {
    fn begin_object<W: Write + ?Sized>(&mut self, writer: &mut W) -> Result<()> {
        self.level += 1;
        writer.write_all(b"{")
    }

    fn begin_object_key<W: Write + ?Sized>(&mut self, writer: &mut W, is_first: bool) -> Result<()> {
        writer.write_all(if is_first { b"" } else { b"," })?;
        self.break_line(writer, self.level)
    }

    fn begin_object_value<W: Write + ?Sized>(&mut self, writer: &mut W) -> Result<()> {
        writer.write_all(if self.is_spread() { b" : " } else { b":" })
    }

    fn end_object<W: Write + ?Sized>(&mut self, writer: &mut W) -> Result<()> {
        self.break_line(writer, self.level - 1)?;
        self.level -= 1;
        writer.write_all(b"}")
    }
}
