//! Finds the messages in a stream of JSON, however it is laid out, with only one of them in memory.

use std::cell::Cell;
use std::fmt;
use std::io::{self, Read};

use anyhow::{Result, anyhow, ensure};
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use crate::input::Pieces;

/// The limit of the request that carries a message.
const MESSAGE_BYTES_MAX: usize = 16 << 20;
/// Where `receive-message`, a Lambda event and `send-message-batch` have their messages.
const LISTS: [&str; 3] = ["Messages", "Records", "Entries"];
/// What boto3 adds to a response. That of an empty receive has nothing else.
const RESPONSE_METADATA: &str = "ResponseMetadata";
pub(super) const FORM: &str = r#"A message is a JSON object like {"body":{"text":"…"}} or {"Body":"…"}, as `cmq export`, `aws sqs receive-message` and `jq -c` write it. For plain bodies, use `cmq send --lines`."#;

pub(super) type Fields = Map<String, Value>;

pub(super) enum Object {
    Message(Fields),
    /// The unknown fields beside a list of messages.
    Wrapper(Fields),
}

/// Gives `take` each object with the line in which it begins, until that fails. Other errors name their line.
pub(super) fn read(file: impl Read, mut take: impl FnMut(u64, Object) -> Result<()>) -> Result<()> {
    let progress = Progress::default();
    let mut text = Text { pieces: Pieces::new(file), piece: String::new(), at: 0, progress: &progress };
    let mut walk = Walk { progress: &progress, take: &mut take, open_line: None, refusal: None };
    let Err(error) = walk.all(&mut text) else { return Ok(()) };
    if let Some(refusal) = walk.refusal {
        return Err(refusal);
    }
    let (line, column) = match (error.line() as u64, error.column()) {
        _ if error.is_io() => (progress.line(), String::new()),
        // The parser has just read a line feed.
        (line, 0) => (line.saturating_sub(1), String::new()),
        (line, column) => (line, format!(", column {column}")),
    };
    let mut place = format!("line {line}{column}");
    if let Some(open_line) = walk.open_line.filter(|open_line| *open_line != line) {
        place += &format!(", in the object that begins in line {open_line}");
    }
    let cause =
        error.to_string().replace(&format!(" at line {} column {}", error.line(), error.column()), "");
    Err(if error.is_io() {
        anyhow!("{place}: {cause}")
    } else if text.has_stopped_at('\u{feff}') {
        anyhow!("{place}: a byte order mark is within the file; remove it, or load the joined files singly")
    } else {
        anyhow!("{place}: {cause:.200}\n{FORM}")
    })
}

/// How far the parser has read. serde tells a visitor no position, but takes its input byte by byte.
#[derive(Default)]
struct Progress {
    /// Before the last byte.
    line_feeds: Cell<u64>,
    last_byte: Cell<u8>,
    /// Since the end of the last object.
    bytes: Cell<usize>,
}

impl Progress {
    fn line(&self) -> u64 {
        self.line_feeds.get() + 1
    }

    fn advance(&self, byte: u8) {
        if self.last_byte.replace(byte) == b'\n' {
            self.line_feeds.update(|count| count + 1);
        }
        self.bytes.update(|count| count + 1);
    }
}

/// The input of the parser.
struct Text<'a, R> {
    pieces: Pieces<R>,
    piece: String,
    at: usize,
    progress: &'a Progress,
}

impl<R: Read> Text<'_, R> {
    fn next_byte(&mut self) -> Result<Option<u8>> {
        if self.at == self.piece.len() {
            // What is no text counts as a byte, because it may begin a line.
            self.piece = self.pieces.next_piece().inspect_err(|_| self.progress.advance(0))?;
            self.at = 0;
        }
        let Some(&byte) = self.piece.as_bytes().get(self.at) else { return Ok(None) };
        self.at += 1;
        self.progress.advance(byte);
        ensure!(
            self.progress.bytes.get() <= MESSAGE_BYTES_MAX,
            "a message has at most {MESSAGE_BYTES_MAX} bytes of JSON"
        );
        Ok(Some(byte))
    }

    fn has_stopped_at(&self, character: char) -> bool {
        self.piece.get(self.at.saturating_sub(1)..).is_some_and(|rest| rest.starts_with(character))
    }
}

impl<R: Read> Read for Text<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(first) = buffer.first_mut() else { return Ok(0) };
        let Some(byte) = self.next_byte().map_err(io::Error::other)? else { return Ok(0) };
        *first = byte;
        Ok(1)
    }
}

/// Descends through arrays and [`LISTS`].
struct Walk<'a> {
    progress: &'a Progress,
    take: &'a mut dyn FnMut(u64, Object) -> Result<()>,
    /// Where the innermost unfinished object begins. The parser notices a missing brace only later.
    open_line: Option<u64>,
    /// The error of `take`, which that of serde cannot carry.
    refusal: Option<anyhow::Error>,
}

impl Walk<'_> {
    fn all(&mut self, text: impl Read) -> serde_json::Result<()> {
        let mut parser = serde_json::Deserializer::from_reader(text);
        loop {
            match parser.end() {
                // Another value follows.
                Err(error) if error.is_syntax() => parser.deserialize_any(&mut *self)?,
                end => return end,
            }
        }
    }
}

impl<'de> DeserializeSeed<'de> for &mut Walk<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, value: D) -> Result<(), D::Error> {
        value.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Walk<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a message or a list of messages")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(&mut *self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        let line = self.progress.line();
        let outer_line = self.open_line.replace(line);
        let (mut fields, mut is_wrapper) = (Fields::new(), false);
        while let Some(name) = object.next_key::<String>()? {
            if LISTS.contains(&name.as_str()) {
                is_wrapper = true;
                object.next_value_seed(&mut *self)?;
            } else if fields.contains_key(&name) {
                return Err(de::Error::custom(format_args!("duplicate field `{name}`")));
            } else {
                fields.insert(name, object.next_value()?);
            }
        }
        self.open_line = outer_line;
        self.progress.bytes.set(0);
        // `cmq load` names the queue itself.
        fields.remove("QueueUrl");
        is_wrapper |= fields.remove(RESPONSE_METADATA).is_some() && fields.is_empty();
        let object = if is_wrapper { Object::Wrapper(fields) } else { Object::Message(fields) };
        (self.take)(line, object).map_err(|refusal| {
            self.refusal = Some(refusal);
            de::Error::custom("refused")
        })
    }
}
