//! One batch: receive, store, and then delete. Whatever goes wrong, a message that is not stored returns when its lease ends.

use std::time::Duration;

use cmq_aws::Error;
use cmq_aws::sqs::{BATCH_MAX, Message};
use cmq_queues::source::{Outcome, Pulled, Step};
use tokio::time::Instant;

use super::drain::Drain;
use super::message;
use super::remote::{LEASE, explain};

/// How often the broker looks whether an obstacle has come or gone. A round that moves nothing takes at least so long.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// No store begins in this last part of a lease. It could come after another broker's, when the queue has forgotten that one.
const LEASE_MARGIN: Duration = Duration::from_secs(15);
/// With less room in the queue, rounds run one at a time, so that they do not receive more than fits.
const ROOM_FOR_MANY: u64 = 10_000;

/// How a round has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Round {
    /// Without a hitch.
    Moved { messages: usize, bytes: usize },
    /// The source had nothing, or asks for fewer calls.
    Idle,
    /// The queue takes nothing, or only slowly.
    Hindered,
    /// The source has failed.
    Failed,
}

/// Messages under one lease, each with its receipt handle.
struct Batch {
    messages: Vec<(String, Pulled)>,
    /// The lease began no earlier.
    leased: Instant,
    /// Whether it holds no memory that other sources may wait for.
    is_small: bool,
}

impl Drain {
    pub(super) async fn round(&self, wait: Duration) -> Round {
        let (began, progress) = (Instant::now(), self.intake.progress());
        let room = match (self.hindrance)() {
            Some(obstacle) => Err(obstacle.to_owned()),
            None => self.intake.room().await,
        };
        progress.set_obstacle(room.as_ref().err().cloned());
        let Ok(room) = room else { return self.rest(began, Round::Hindered).await };
        let received = tokio::select! {
            biased;
            received = self.remote.receive(room.min(BATCH_MAX.into()) as u16, wait, &self.share) => received,
            () = self.interruption() => return Round::Hindered,
        };
        let (messages, memory) = match received {
            Ok(received) => received,
            Err(Error::Refused(refusal)) if refusal.is_throttling() => {
                return self.rest(began, Round::Idle).await;
            }
            Err(error) => {
                progress.failed(Step::Receive, explain("ReceiveMessage", &error));
                return Round::Failed;
            }
        };
        progress.succeeded(Step::Receive);
        if messages.is_empty() {
            return self.rest(began, Round::Idle).await;
        }
        if self.intake.has_issued(&messages[0].receipt_handle) {
            drop(memory);
            return self.refuse_loop(messages).await;
        }
        progress.received();
        let (count, bytes) = (messages.len(), messages.iter().map(Message::bytes).sum());
        let messages = messages.into_iter().map(message::read).collect();
        let hitch = self.settle(Batch { messages, leased: began, is_small: memory.is_none() }).await;
        drop(memory);
        match (hitch, self.intake.pace(count)) {
            (Some(round), _) => self.rest(began, round).await,
            (None, Some(pace)) => {
                self.pause(pace.saturating_sub(began.elapsed())).await;
                Round::Hindered
            }
            (None, None) if room < ROOM_FOR_MANY => Round::Hindered,
            (None, None) => Round::Moved { messages: count, bytes },
        }
    }

    /// Hands the queue's own messages back, and receives no more: each receive would count towards its dead-letter rule.
    async fn refuse_loop(&self, messages: Vec<Message>) -> Round {
        let handles: Vec<String> = messages.into_iter().map(|message| message.receipt_handle).collect();
        let handles: Vec<&str> = handles.iter().map(String::as_str).collect();
        self.remote.hide(&handles, Duration::ZERO).await;
        let reason = "the source is this queue itself; change or remove its source.url";
        self.intake.progress().failed(Step::Receive, reason.into());
        self.ended().await;
        Round::Failed
    }

    /// Ends when a long poll must be given up. A receive that is answered at once never is, because its messages would wait out a lease.
    async fn interruption(&self) {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            if self.has_ended() || (self.hindrance)().is_some() || self.intake.open_queue().is_err() {
                return;
            }
        }
    }

    async fn rest(&self, began: Instant, round: Round) -> Round {
        self.pause(LOOK_EVERY.saturating_sub(began.elapsed())).await;
        round
    }

    /// Stores and deletes a batch, and returns how the round ends if there was a hitch.
    ///
    /// What the queue cannot take now is held, because each further receive would count towards the source's dead-letter rule.
    async fn settle(&self, mut batch: Batch) -> Option<Round> {
        let mut hitch = None;
        while self.keep_lease(&mut batch).await {
            let pulled: Vec<&Pulled> = batch.messages.iter().map(|(_, pulled)| pulled).collect();
            let outcomes = self.intake.store(&pulled).await;
            let mut stored = Vec::new();
            for ((handle, pulled), outcome) in std::mem::take(&mut batch.messages).into_iter().zip(outcomes) {
                match outcome {
                    Outcome::Stored => stored.push(handle),
                    Outcome::Refused => {}
                    Outcome::Later(reason) => {
                        self.intake.progress().set_obstacle(Some(reason));
                        batch.messages.push((handle, pulled));
                    }
                }
            }
            if stored.is_empty() || !batch.messages.is_empty() {
                hitch = Some(Round::Hindered);
            }
            if !self.delete(stored, batch.leased).await {
                return Some(Round::Failed);
            }
            if batch.messages.is_empty() || self.has_ended() {
                return hitch;
            }
            self.pause(RETRY_AFTER).await;
        }
        Some(Round::Hindered)
    }

    /// Whether enough of the lease is left for a store, after an extension if need be.
    async fn keep_lease(&self, batch: &mut Batch) -> bool {
        if batch.leased.elapsed() < LEASE - LEASE_MARGIN {
            return true;
        }
        let began = Instant::now();
        let handles: Vec<&str> = batch.messages.iter().map(|(handle, _)| handle.as_str()).collect();
        let is_kept =
            batch.is_small && batch.leased.elapsed() < LEASE && self.remote.hide(&handles, LEASE).await;
        if is_kept {
            batch.leased = began;
        }
        is_kept
    }

    /// Tries until the lease ends, and returns whether it has worked. So a key that cannot delete repeats few messages.
    async fn delete(&self, mut handles: Vec<String>, leased: Instant) -> bool {
        let progress = self.intake.progress();
        while !handles.is_empty() {
            let borrowed: Vec<&str> = handles.iter().map(String::as_str).collect();
            let error = match self.remote.delete(&borrowed).await {
                Ok(outcomes) => {
                    // A stale handle means that the message will come again.
                    let failed = handles.into_iter().zip(outcomes).filter_map(|(handle, outcome)| {
                        outcome.err().filter(|refusal| !refusal.is_stale_handle()).map(|it| (handle, it))
                    });
                    let (rest, mut refusals): (Vec<_>, Vec<_>) = failed.unzip();
                    handles = rest;
                    refusals.pop().map(Error::Refused)
                }
                Err(error) => Some(error),
            };
            let Some(error) = error else {
                progress.succeeded(Step::Delete);
                break;
            };
            progress.failed(Step::Delete, explain("DeleteMessage", &error));
            if self.has_ended() || leased.elapsed() >= LEASE {
                return false;
            }
            self.pause(LOOK_EVERY).await;
        }
        true
    }
}
