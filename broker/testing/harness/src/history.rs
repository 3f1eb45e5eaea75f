//! Everything that clients asked and were answered, in a file with a line of JSON for each call. The simulator's checker judges it.

use std::fs::File;
use std::hash::{DefaultHasher, Hasher};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};

/// One call, or one message of a batch of sends or deletes. Lines are in any order.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Line {
    /// Before the call, Unix microseconds.
    pub asked_us: u64,
    /// After its answer, or after it was given up.
    pub answered_us: u64,
    /// Name of the queue; empty for what concerns all.
    pub queue: String,
    /// What happened.
    pub call: Call,
}

/// What was asked, with the answer.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub enum Call {
    /// The queue was made. It is a FIFO queue if its name ends in `.fifo`.
    Create {
        /// Its visibility timeout, seconds.
        visibility_s: u64,
    },
    /// A message was sent. No other has its body; in a FIFO queue that is its deduplication id too.
    Send {
        /// [`digest`] of the body.
        body: u64,
        /// Its message group.
        group: Option<usize>,
        /// Its delay, seconds.
        delay_s: u64,
        /// The number that it got; None: in doubt.
        id: Option<u64>,
    },
    /// Messages were received; None: in doubt.
    Receive(Option<Vec<Delivered>>),
    /// A message was to be deleted, by the [`digest`] of a receipt handle; None: in doubt.
    Delete(u64, Option<Deletion>),
    /// A broker ended in order. Meanwhile it says *empty* without asking the others.
    Stop,
    /// All queues were emptied, and the run is over.
    Drained,
}

/// A message in the answer to a receive.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Delivered {
    /// Its number.
    pub id: u64,
    /// [`digest`] of the body.
    pub body: u64,
    /// [`digest`] of the receipt handle.
    pub handle: u64,
    /// Receives so far, with this one.
    pub receive_count: u64,
    /// When it was sent, Unix milliseconds, perhaps rounded down.
    pub sent_ms: u64,
    /// The same of its first receive.
    pub first_received_ms: u64,
    /// When the lease ends at the earliest and at the latest, if the answer tells.
    pub visible_again_ms: Option<(u64, u64)>,
}

/// The answer to a delete.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub enum Deletion {
    /// This call deleted the message.
    Done,
    /// This call deleted it, or another one before: SQS says the same to both.
    DoneOrGone,
    /// The handle was refused.
    Refused,
}

/// What stands for a text within one history.
#[must_use]
pub fn digest(text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(text.as_bytes());
    hasher.finish()
}

/// Writes a history; after an error it keeps that for the end.
#[derive(Debug)]
pub struct Recorder(io::Result<BufWriter<File>>);

impl Recorder {
    /// Begins a file anew.
    ///
    /// # Errors
    /// It cannot be made.
    pub fn create(path: &Path) -> io::Result<Recorder> {
        Ok(Recorder(Ok(BufWriter::new(File::create(path)?))))
    }

    /// Appends a line.
    pub fn write(&mut self, line: &Line) {
        let Ok(file) = &mut self.0 else { return };
        let written = serde_json::to_writer(&mut *file, line).map_err(io::Error::from);
        if let Err(error) = written.and_then(|()| writeln!(file)) {
            self.0 = Err(error);
        }
    }

    /// Ends the file.
    ///
    /// # Errors
    /// A line could not be written.
    pub fn close(self) -> io::Result<()> {
        self.0?.flush()
    }
}

/// Reads what a [`Recorder`] wrote.
///
/// # Errors
/// The file cannot be read, or holds something else.
pub fn read(path: &Path) -> io::Result<Vec<Line>> {
    BufReader::new(File::open(path)?).lines().map(|line| Ok(serde_json::from_str(&line?)?)).collect()
}
