//! The messages of a backup on their way into a queue.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Instant;

use anyhow::{Context, Result, anyhow};
use cmq_admin::NewMessage;
use cmq_recovery::extract::{Extracted, Messages};

use crate::commands::load::batches::Batches;
use crate::commands::load::entry::{Entry, delay_until};
use crate::destination::Storable;
use crate::terminal::format::count;
use crate::terminal::note;

pub(super) struct Outgoing<'a> {
    messages: &'a Messages,
    /// The positions that are still to come.
    rest: Range<usize>,
    /// Those that a repeat needs beside `--skip`, each with a space behind it.
    flags: String,
    is_fifo: bool,
    /// What the broker's clock showed, and when.
    clock: (u64, Instant),
    /// What the user was warned of.
    left_out: BTreeSet<String>,
}

pub(super) struct Restored {
    position: usize,
    /// In the backup.
    id: u64,
    message: NewMessage,
    bytes: usize,
}

impl<'a> Outgoing<'a> {
    pub(super) fn new(
        messages: &'a Messages,
        skip: usize,
        flags: String,
        is_fifo: bool,
        now_ms: u64,
    ) -> Self {
        let (rest, clock) = (skip..messages.total(), (now_ms, Instant::now()));
        Self { messages, rest, flags, is_fifo, clock, left_out: BTreeSet::new() }
    }

    fn prepare(&mut self, position: usize) -> Result<Restored> {
        let (Extracted { id, due_ms, message, .. }, bytes) =
            self.messages.get(position).context("cannot read the temporary copy")?;
        let now_ms = self.clock.0 + self.clock.1.elapsed().as_millis() as u64;
        let message = NewMessage { delay_seconds: Some(delay_until(due_ms, now_ms)), ..message };
        let mut entry = Entry { message, left_out: Vec::new() };
        entry.fit(None, self.is_fifo)?;
        for what in entry.left_out {
            if self.left_out.insert(what.clone()) {
                note(format_args!("warning: left out, first of message {id}: {what}"));
            }
        }
        Ok(Restored { position, id, message: entry.message, bytes })
    }
}

impl Batches for Outgoing<'_> {
    type Message = Restored;

    fn total(&self) -> u64 {
        self.rest.len() as u64
    }

    fn next_batch(&mut self, messages_max: usize) -> Result<Vec<Restored>> {
        let positions = Vec::from_iter(self.rest.by_ref().take(messages_max));
        positions.into_iter().map(|position| self.prepare(position)).collect()
    }

    fn stopped(&self, next: &Restored, sent: u64, cause: &anyhow::Error) -> anyhow::Error {
        anyhow!(
            "message {}: {cause:#}\nRestored {}, which a plain repeat would send again. For the rest, repeat with {}--skip {}.",
            next.id,
            count(sent, "message"),
            self.flags,
            next.position,
        )
    }
}

impl Storable for Restored {
    fn size(&self) -> usize {
        self.bytes
    }

    fn to_message(&self, _: bool) -> NewMessage {
        self.message.clone()
    }
}
