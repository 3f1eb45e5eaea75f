//! The extracted messages. They wait in a temporary file without a name, and only their order is in memory.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;

use cmq_admin::NewMessage;
use cmq_cluster::types::MessageId;
use serde::{Deserialize, Serialize};

use super::Error;

/// A message of a backup.
#[derive(Debug, Serialize, Deserialize)]
pub struct Extracted {
    /// The CMQ id that it had.
    pub id: u64,
    /// When it was sent, in Unix milliseconds.
    pub sent_ms: u64,
    /// When its delay ends, if it was delayed.
    pub due_ms: Option<u64>,
    /// What its sender gave it, except for delay and deduplication id.
    pub message: NewMessage,
}

/// What the extracted messages are like.
#[derive(Clone, Copy, Debug, Default)]
pub struct Summary {
    /// When the oldest and the newest were sent, in Unix milliseconds.
    pub sent_ms: Option<(u64, u64)>,
    /// Those that were delayed.
    pub delayed: u64,
    /// Those without a message group.
    pub ungrouped: u64,
    /// Those that a queue or subscription had given up.
    pub dead_letters: u64,
    /// Other messages, which may match unnoticed because the search decoded only a part of them.
    pub partly_searched: u64,
}

/// Orders the messages of all lanes and shards by their send, but never changes the order within a lane.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    /// Time and id of the newest message of the lane so far. An undo can put older ones behind it.
    newest: (u64, u64),
    in_lane: u64,
}

impl Rank {
    /// The rank of the next message of the same lane.
    pub(super) fn next(self, id: MessageId, sent_ms: u64) -> Self {
        Self { newest: self.newest.max((sent_ms, id.0)), in_lane: self.in_lane + 1 }
    }
}

/// Where a message is in the file.
struct Span {
    rank: Rank,
    offset: u64,
    bytes: usize,
}

/// Takes messages in any order.
pub(super) struct Spool {
    file: BufWriter<File>,
    spans: Vec<Span>,
    pub(super) summary: Summary,
}

impl Spool {
    pub(super) fn new() -> Result<Self, Error> {
        let file = BufWriter::new(tempfile::tempfile().map_err(Error::Scratch)?);
        Ok(Self { file, spans: Vec::new(), summary: Summary::default() })
    }

    pub(super) fn add(&mut self, rank: Rank, extracted: &Extracted) -> Result<(), Error> {
        let json = serde_json::to_vec(extracted).expect("a message has only texts and numbers");
        self.file.write_all(&json).map_err(Error::Scratch)?;
        let offset = self.spans.last().map_or(0, |last| last.offset + last.bytes as u64);
        self.spans.push(Span { rank, offset, bytes: json.len() });

        let (summary, sent_ms) = (&mut self.summary, extracted.sent_ms);
        let (oldest_ms, newest_ms) = summary.sent_ms.unwrap_or((sent_ms, sent_ms));
        summary.sent_ms = Some((oldest_ms.min(sent_ms), newest_ms.max(sent_ms)));
        summary.delayed += u64::from(extracted.due_ms.is_some());
        summary.ungrouped += u64::from(extracted.message.group.is_none());
        Ok(())
    }

    pub(super) fn into_messages(mut self) -> Result<Messages, Error> {
        let file = self.file.into_inner().map_err(|error| Error::Scratch(error.into_error()))?;
        self.spans.sort_unstable_by_key(|span| span.rank);
        Ok(Messages { file, spans: self.spans, summary: self.summary })
    }
}

/// Messages in the order in which to send them. It is the same each time for one backup and selection.
pub struct Messages {
    file: File,
    spans: Vec<Span>,
    summary: Summary,
}

impl Messages {
    /// How many there are.
    pub fn total(&self) -> usize {
        self.spans.len()
    }

    /// What they are like.
    pub fn summary(&self) -> Summary {
        self.summary
    }

    /// The message at a position below [`Self::total`], and the bytes that it has as JSON.
    ///
    /// # Errors
    /// When the temporary file cannot be read.
    pub fn get(&self, position: usize) -> io::Result<(Extracted, usize)> {
        let Span { offset, bytes, .. } = self.spans[position];
        let mut json = vec![0; bytes];
        self.file.read_exact_at(&mut json, offset)?;
        Ok((serde_json::from_slice(&json)?, bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lanes_are_merged_by_time_and_keep_their_order() {
        let mut spool = Spool::new().unwrap();
        // Ids with their times. An undo has put 1 behind 3.
        for lane in [&[(3, 30), (1, 10), (5, 50)][..], &[(2, 20), (4, 40)]] {
            let mut rank = Rank::default();
            for &(id, sent_ms) in lane {
                rank = rank.next(MessageId(id), sent_ms);
                spool
                    .add(rank, &Extracted { id, sent_ms, due_ms: None, message: NewMessage::default() })
                    .unwrap();
            }
        }
        let messages = spool.into_messages().unwrap();
        let ids = Vec::from_iter((0..messages.total()).map(|at| messages.get(at).unwrap().0.id));
        assert_eq!((ids, messages.summary().sent_ms), (vec![2, 3, 1, 4, 5], Some((10, 50))));
    }
}
