//! Reads a whole export before anything is sent, so that a truncated or foreign file loads nothing.

use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Read, Seek, Write};

use anyhow::{Context, Result, anyhow, bail, ensure};
use cmq_admin::{Attribute, Body, NewMessage};
use serde::{Deserialize, Serialize};

use super::Load;
use crate::commands::send::announced_stdin;
use crate::destination::Storable;
use crate::input::Lines;

/// The limit of the request that carries a message.
const LINE_BYTES_MAX: usize = 16 << 20;
const FORM: &str = r#"Each line must be one object like {"body":{"text":"…"}}, as `cmq export` and `jq -c` write it. For plain bodies, use `cmq send --lines`."#;
const NO_SPOOL: &str = "cannot write a temporary copy (set TMPDIR to a directory with room for the file)";

/// The fields of a listed message that a load uses.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object")]
struct Exported {
    body: Option<Body>,
    attributes: Option<Vec<Attribute>>,
    group: Option<String>,
    trace_header: Option<String>,
    priority: Option<u8>,
    tags: Option<Vec<String>>,
    due_ms: Option<u64>,
}

impl Exported {
    fn parse(line: &str) -> Result<Self> {
        ensure!(!line.trim_start().starts_with('['), "it is a JSON array; convert it with `jq -c '.[]'`");
        serde_json::from_str(line).map_err(|error| {
            anyhow!("{}\n{FORM}", error.to_string().replace(" at line 1 column ", " at column "))
        })
    }

    fn into_message(self, default_group: Option<&String>, is_fifo: bool, now_ms: u64) -> Result<NewMessage> {
        let body = match self.body {
            None => bail!("it has no body, like the export of a broker that hides them\n{FORM}"),
            Some(Body::Damaged(_)) => bail!("its body was corrupt at the export; remove the line"),
            Some(body) => body,
        };
        let group = self.group.or_else(|| default_group.cloned());
        ensure!(group.is_some() || !is_fifo, "a FIFO queue needs a message group; name one with --group");
        let priority = self.priority.filter(|_| group.is_none());
        let delay_seconds = self.due_ms.unwrap_or(0).saturating_sub(now_ms).div_ceil(1_000);
        Ok(NewMessage {
            body,
            attributes: self.attributes.unwrap_or_default(),
            group,
            // With the exported id or with none, the queue could drop the message as a duplicate of another.
            deduplication_id: is_fifo.then(|| format!("{:032x}", fastrand::u128(..))),
            // FIFO messages cannot override the delay of their queue.
            delay_seconds: (!is_fifo).then(|| delay_seconds.try_into().unwrap_or(u32::MAX)),
            trace_header: self.trace_header,
            priority,
            tags: self.tags.unwrap_or_default(),
        })
    }
}

/// A message with its place in the file.
#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    line: u64,
    bytes: usize,
    message: NewMessage,
}

impl Record {
    pub(super) fn line(&self) -> u64 {
        self.line
    }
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
}

impl Records {
    pub(super) fn read(load: &Load, is_fifo: bool, now_ms: u64) -> Result<Self> {
        let reader: Box<dyn Read> =
            if load.file == *"-" { Box::new(announced_stdin()) } else { Box::new(File::open(&load.file)?) };
        let mut lines = Lines::new(reader, LINE_BYTES_MAX);
        let mut spool = BufWriter::new(tempfile::tempfile().context(NO_SPOOL)?);
        let mut total = 0;
        while let Some(text) = lines.next_batch(1)?.pop() {
            let line = lines.number();
            if line < load.from_line || text.trim().is_empty() {
                continue;
            }
            let place = || format!("line {line}");
            let exported = Exported::parse(&text).with_context(place)?;
            let message = exported.into_message(load.group.as_ref(), is_fifo, now_ms).with_context(place)?;
            let record = serde_json::to_string(&Record { line, bytes: text.len(), message })?;
            writeln!(spool, "{record}").context(NO_SPOOL)?;
            total += 1;
        }
        let mut spool = spool.into_inner().context(NO_SPOOL)?;
        spool.rewind()?;
        Ok(Self { spool: BufReader::new(spool), total })
    }

    pub(super) fn total(&self) -> u64 {
        self.total
    }

    /// Empty at the end.
    pub(super) fn next_batch(&mut self, records_max: usize) -> Result<Vec<Record>> {
        (&mut self.spool).lines().take(records_max).map(|line| Ok(serde_json::from_str(&line?)?)).collect()
    }
}
