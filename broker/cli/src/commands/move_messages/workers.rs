//! The loop of a move, in either direction.
//!
//! A worker holds one batch, and receives nothing until the destination has taken it: each receive counts towards the source's
//! dead-letter rule.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::join_all;
use indicatif::ProgressBar;
use tokio::sync::{Mutex, Notify};
use tokio::time::timeout;

use super::batch::{self, Outcomes};
use crate::aws::sqs::{BATCH_MAX, StaleHandle};
use crate::retry::{Failure, Retry};
use crate::signals;
use crate::terminal::format::count;
use crate::terminal::{note, progress};

/// Only a long poll asks all servers of SQS.
const WAIT_SECONDS_MIN: u32 = 1;
const WAIT_SECONDS_MAX: u32 = 20;

/// A source and a destination. Calls to the source retry by themselves, and mark an ended delivery with [`StaleHandle`].
pub(super) trait Direction {
    type Message: Clone;

    /// What the source needs for [`Self::change_visibility`].
    const VISIBILITY_REMEDY: &'static str;

    /// The id of a message at the source.
    fn id(message: &Self::Message) -> &str;

    fn group(message: &Self::Message) -> Option<&str>;

    fn source_retry(&self) -> &Retry;

    fn destination_retry(&self) -> &Retry;

    /// The name of the destination, for people.
    fn destination(&self) -> &str;

    /// Messages at the source, in all states.
    async fn backlog(&self) -> Result<u64>;

    async fn receive(
        &self,
        max: u16,
        wait_seconds: u32,
        visibility_timeout: u32,
    ) -> Result<Vec<Self::Message>>;

    /// Hides messages for so many seconds from now; 0 releases them.
    async fn change_visibility(&self, messages: &[&Self::Message], seconds: u32) -> Result<()>;

    /// Fails if the destination is the queue that has delivered this message.
    async fn refuse_loop(&self, message: &Self::Message) -> Result<(), Failure>;

    /// Sends the first message in one call, with others that fit. The destination stores none ahead of an earlier one of its FIFO group.
    async fn send_once<'a>(
        &self,
        messages: &[&'a Self::Message],
    ) -> Result<Outcomes<'a, Self::Message>, Failure>;

    async fn delete(&self, messages: &[&Self::Message]) -> Result<()>;
}

/// The source queue, as it is at the start of a move.
#[derive(Clone, Copy)]
pub(super) struct Source {
    pub(super) backlog: u64,
    pub(super) is_fifo: bool,
    pub(super) dead_letters: bool,
}

/// How a move ended that met no error.
pub(super) enum End {
    /// The source is empty.
    Drained,
    /// After a signal, each message was moved or released.
    Stopped,
    /// A second signal has left batches in flight.
    Aborted,
}

/// What the workers of a move share.
pub(super) struct Workers<'a, D: Direction> {
    direction: &'a D,
    source: Source,
    visibility_timeout: u32,
    follows: bool,
    /// What each worker had in hand when it stopped.
    unstored: RefCell<Vec<Vec<D::Message>>>,
    progress: ProgressBar,
    /// Set by an error or a signal. Workers finish their batch first, because a cancelled one would be moved twice.
    stopping: Cell<bool>,
    told_of_wait: Cell<bool>,
    last_batch_was_full: Cell<bool>,
    /// Held during a long poll. The admin API limits open calls, so an idle move must not take one for each worker.
    long_poll: Mutex<()>,
}

impl<'a, D: Direction> Workers<'a, D> {
    pub(super) fn new(direction: &'a D, visibility_timeout: u32, follows: bool, source: Source) -> Self {
        let progress = progress(if follows {
            "{human_pos} messages"
        } else {
            "{bar:30} {human_pos} of about {human_len} messages"
        });
        progress.set_length(source.backlog);
        Self {
            direction,
            source,
            visibility_timeout,
            follows,
            unstored: RefCell::default(),
            progress,
            stopping: Cell::new(false),
            told_of_wait: Cell::new(false),
            last_batch_was_full: Cell::new(false),
            long_poll: Mutex::new(()),
        }
    }

    pub(super) async fn run(&self, concurrency: u8) -> Result<End> {
        let workers = (0..concurrency).map(|_| async { self.drain().await.inspect_err(|_| self.stop()) });
        let work = async {
            let results = join_all(workers).await;
            self.release().await;
            results.into_iter().collect::<Result<()>>()?;
            anyhow::Ok(if self.stopping.get() { End::Stopped } else { End::Drained })
        };
        signals::run_until_aborted(work, || self.stop()).await?.unwrap_or(Ok(End::Aborted))
    }

    /// Erases the status line, and returns the number of moved messages.
    pub(super) fn finish(self) -> u64 {
        self.progress.position()
    }

    fn stop(&self) {
        self.stopping.set(true);
        self.direction.source_retry().shorten();
    }

    async fn drain(&self) -> Result<()> {
        while let Some(batch) = self.receive().await? {
            if !batch.is_empty() {
                self.move_batch(&Vec::from_iter(&batch)).await?;
            } else if !self.follows && self.is_source_empty().await? {
                break;
            }
        }
        Ok(())
    }

    /// The next batch, or none after a stop. With `--follow`, workers poll in parallel only while batches are full.
    async fn receive(&self) -> Result<Option<Vec<D::Message>>> {
        let turn = self.long_poll.lock().await;
        if self.stopping.get() {
            return Ok(None);
        }
        let wait_seconds = if self.follows && !self.last_batch_was_full.get() {
            // The batch of a worker that has stopped must stay hidden until this poll has ended.
            (self.visibility_timeout / 3).clamp(WAIT_SECONDS_MIN, WAIT_SECONDS_MAX)
        } else {
            drop(turn);
            WAIT_SECONDS_MIN
        };
        let batch = self.direction.receive(self.batch_size(), wait_seconds, self.visibility_timeout).await?;
        self.last_batch_was_full.set(batch.len() >= usize::from(BATCH_MAX));
        Ok(Some(batch))
    }

    /// A refused message holds back the rest of its FIFO group, and ends the run. The next run finds it among the oldest messages, and
    /// receives these singly, so that the source does not dead-letter the group with it.
    fn batch_size(&self) -> u16 {
        let is_starting = self.progress.position() < u64::from(BATCH_MAX);
        if self.source.is_fifo && self.source.dead_letters && is_starting { 1 } else { BATCH_MAX }
    }

    /// An empty receive is not enough: messages may be delayed, or still in flight from a run that was killed.
    async fn is_source_empty(&self) -> Result<bool> {
        let hidden = self.direction.backlog().await?;
        if hidden > 0 && !self.told_of_wait.replace(true) {
            let messages = count(hidden, "message");
            note(format_args!("Waiting for {messages} delayed or in flight at the source."));
        }
        Ok(hidden == 0)
    }

    async fn move_batch(&self, batch: &[&D::Message]) -> Result<()> {
        let mut pending = batch.to_vec();
        let result = self.move_hidden(batch, &mut pending).await;
        // An outage of the source can outlast the visibility timeout.
        if self.follows && result.as_ref().is_err_and(|error| error.is::<StaleHandle>()) {
            note("warning: the visibility timeout of a batch has ended; the source will deliver it again");
            return Ok(());
        }
        if !pending.is_empty() {
            self.unstored.borrow_mut().push(pending.into_iter().cloned().collect());
        }
        result
    }

    /// Keeps the batch hidden at the source for as long as its move takes. Otherwise another worker would move it too.
    async fn move_hidden(&self, batch: &[&D::Message], pending: &mut Vec<&D::Message>) -> Result<()> {
        let (finished, is_hidden) = (Notify::new(), Cell::new(true));
        let heartbeat = async {
            let interval = Duration::from_secs(self.visibility_timeout.into()) / 3;
            while timeout(interval, finished.notified()).await.is_err() {
                let extended = self.direction.change_visibility(batch, self.visibility_timeout).await;
                extended.inspect_err(|_| is_hidden.set(false))?;
            }
            anyhow::Ok(())
        };
        let work = async {
            let moved = self.store_and_delete(pending, || is_hidden.get() && !self.stopping.get()).await;
            finished.notify_one();
            moved
        };
        let (moved, extended) = tokio::join!(work, heartbeat);
        moved?;
        if pending.is_empty() {
            return Ok(());
        }
        extended.with_context(|| {
            format!(
                "cannot keep messages hidden at the source until the destination takes them; {}, or raise --visibility-timeout",
                D::VISIBILITY_REMEDY
            )
        })
    }

    /// Leaves in `pending` what is not stored.
    async fn store_and_delete(
        &self,
        pending: &mut Vec<&D::Message>,
        may_wait: impl Fn() -> bool,
    ) -> Result<()> {
        let mut stored = pending.clone();
        let result = batch::store(self.direction, self.source.is_fifo, pending, may_wait).await;
        stored.retain(|&message| !pending.iter().any(|&left| std::ptr::eq(left, message)));
        if !stored.is_empty() {
            let deleted = self.direction.delete(&stored).await;
            deleted.context("messages were stored, but cannot be deleted at the source")?;
            self.progress.inc(stored.len() as u64);
        }
        result.with_context(|| {
            format!("cannot store messages in {}; they stay at the source", self.direction.destination())
        })
    }

    /// Makes unstored messages visible again. No worker may poll any more: each receive brings them closer to a dead-letter queue.
    async fn release(&self) {
        for batch in self.unstored.take() {
            if let Err(error) = self.direction.change_visibility(&Vec::from_iter(&batch), 0).await {
                let (messages, seconds) = (count(batch.len() as u64, "message"), self.visibility_timeout);
                note(format_args!(
                    "warning: the source hides {messages} for up to {seconds}s more: {error:#}"
                ));
            }
        }
    }
}
