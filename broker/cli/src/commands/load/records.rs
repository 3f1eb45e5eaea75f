//! Reads a whole file before anything is sent, so that a truncated or foreign one loads nothing.

use std::fmt::{self, Display};
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Read, Seek, Write};

use anyhow::{Context, Result, anyhow};
use cmq_admin::NewMessage;
use serde::{Deserialize, Serialize};

use super::Load;
use super::batches::Batches;
use super::entry::{Entry, unknown};
use super::objects::{self, Object};
use crate::destination::Storable;
use crate::terminal::format::count;

/// Fields that get a warning of their own. One more warning stands for all others.
const WARNINGS_MAX: usize = 20;
const NO_SPOOL: &str = "cannot write a temporary copy (set TMPDIR to a directory with room for the file)";

/// Where a message begins in its file.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Place {
    line: u64,
    /// Messages that begin before it in the same line.
    earlier: u64,
}

impl Place {
    /// Those that make a load begin here.
    pub(super) fn flags(self) -> String {
        match self {
            Self { line, earlier: 0 } => format!("--from-line {line}"),
            Self { line, earlier } => format!("--from-line {line} --skip {earlier}"),
        }
    }
}

impl Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self { line, earlier: 0 } => write!(formatter, "line {line}"),
            Self { line, earlier } => write!(formatter, "line {line}, message {}", earlier + 1),
        }
    }
}

/// A message with its place in the file.
#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) place: Place,
    message: NewMessage,
    #[serde(skip)]
    bytes: usize,
}

impl Storable for Record {
    fn size(&self) -> usize {
        self.bytes
    }

    fn to_message(&self, _: bool) -> NewMessage {
        self.message.clone()
    }
}

/// The messages of a file. They wait in a temporary file, because a pipe can be read only once, and may not fit in memory.
pub(super) struct Records {
    spool: BufReader<File>,
    total: u64,
    left_out: LeftOut,
}

impl Records {
    pub(super) fn read(file: impl Read, load: &Load, is_fifo: bool, now_ms: u64) -> Result<Self> {
        let mut spool = BufWriter::new(tempfile::tempfile().context(NO_SPOOL)?);
        let (mut total, mut left_out) = (0, LeftOut::default());
        let (mut place, mut to_skip) = (Place::default(), load.skip);
        objects::read(file, |line, object| {
            let fields = match object {
                Object::Message(fields) => fields,
                Object::Wrapper(others) => {
                    left_out.add(line, unknown(others, &[]));
                    return Ok(());
                }
            };
            place = Place { line, earlier: if line == place.line { place.earlier + 1 } else { 0 } };
            if line < load.from_line {
                return Ok(());
            }
            if to_skip > 0 {
                to_skip -= 1;
                return Ok(());
            }
            let mut entry = Entry::parse(fields, now_ms).context(place)?;
            entry.fit(load.group.as_deref(), is_fifo).context(place)?;
            left_out.add(line, entry.left_out);
            let record = serde_json::to_string(&Record { place, message: entry.message, bytes: 0 })?;
            total += 1;
            writeln!(spool, "{record}").context(NO_SPOOL)
        })?;
        let mut spool = spool.into_inner().context(NO_SPOOL)?;
        spool.rewind()?;
        Ok(Self { spool: BufReader::new(spool), total, left_out })
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.left_out.0.iter().map(|(what, line)| format!("warning: left out, first in line {line}: {what}"))
    }
}

impl Batches for Records {
    type Message = Record;

    fn total(&self) -> u64 {
        self.total
    }

    fn next_batch(&mut self, records_max: usize) -> Result<Vec<Record>> {
        let parse = |line: String| Ok(Record { bytes: line.len(), ..serde_json::from_str(&line)? });
        (&mut self.spool).lines().take(records_max).map(|line| parse(line?)).collect()
    }

    fn stopped(&self, Record { place, .. }: &Record, sent: u64, cause: &anyhow::Error) -> anyhow::Error {
        let loaded = count(sent, "message");
        anyhow!("{place}: {cause:#}\nLoaded {loaded}. For the rest, repeat with {}.", place.flags())
    }
}

/// What the file has and the loaded messages lack, each with its first line.
#[derive(Default)]
struct LeftOut(Vec<(String, u64)>);

impl LeftOut {
    fn add(&mut self, line: u64, all: impl IntoIterator<Item = String>) {
        for what in all {
            if self.0.len() <= WARNINGS_MAX && self.0.iter().all(|(known, _)| *known != what) {
                self.0.push((if self.0.len() < WARNINGS_MAX { what } else { "further fields".into() }, line));
            }
        }
    }
}
