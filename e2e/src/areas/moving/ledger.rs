//! The producer and the consumer of a FIFO queue that moves, and what they have seen.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use crate::failure::{Failure, Result};
use crate::kubectl::text;
use crate::sdk::Sdk;
use crate::{check, wait};

const GROUPS: usize = 10;
const PAUSE_BETWEEN_ROUNDS: Duration = Duration::from_millis(300);
const LEASE_SECONDS: u32 = 15;
const WAIT_SECONDS: u64 = 180;

/// Messages in rounds. A round is one batch, with the round's number for each group.
pub(super) struct Ledger {
    /// What the names of its groups begin with.
    series: &'static str,
    rounds: AtomicUsize,
    /// Deliveries that were the first of their message.
    received: AtomicUsize,
}

impl Ledger {
    pub(super) fn new(series: &'static str) -> Self {
        Self { series, rounds: AtomicUsize::new(0), received: AtomicUsize::new(0) }
    }

    pub(super) fn sent(&self) -> usize {
        self.rounds.load(Ordering::Relaxed) * GROUPS
    }

    /// Repeats the round until all of it is acknowledged. The queue deduplicates.
    pub(super) fn send_round(&self, producer: &mut Sdk) -> Result<()> {
        let (series, round) = (self.series, self.rounds.load(Ordering::Relaxed));
        let entries = Value::from_iter((0..GROUPS).map(|group| {
            json!({
                "Id": group.to_string(),
                "MessageBody": round.to_string(),
                "MessageGroupId": format!("{series}-{group}"),
                "MessageDeduplicationId": format!("{series}-{group}-{round}"),
            })
        }));
        let send = || producer.call("sqs", "send_message_batch", json!({ "Entries": entries }));
        wait::until("a round is acknowledged", WAIT_SECONDS, send, |outcome| {
            outcome.response["Successful"].as_array().is_some_and(|stored| stored.len() == GROUPS)
        })?;
        self.rounds.store(round + 1, Ordering::Relaxed);
        Ok(())
    }

    /// Sends for as long as `steps` take.
    pub(super) fn while_sending(&self, producer: &mut Sdk, steps: impl FnOnce() -> Result<()>) -> Result<()> {
        beside(steps, || self.send_round(producer).map(|()| thread::sleep(PAUSE_BETWEEN_ROUNDS)))
    }

    /// Receives and deletes for as long as `steps` take, and then until all that was sent has come. A message may come again,
    /// but none before its predecessor.
    pub(super) fn while_receiving(
        &self,
        consumer: &mut Sdk,
        steps: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let mut next_rounds = BTreeMap::new();
        beside(
            || steps().and_then(|()| self.wait_for(self.sent())),
            || self.receive(consumer, &mut next_rounds),
        )?;
        check::same("the messages that came", &self.sent(), &self.received.load(Ordering::Relaxed))
    }

    /// Waits until so many messages have come.
    pub(super) fn wait_for(&self, messages: usize) -> Result<()> {
        let look = || Ok(self.received.load(Ordering::Relaxed));
        wait::until(&format!("{messages} messages come"), WAIT_SECONDS, look, |seen| *seen >= messages)
            .map(drop)
    }

    /// Calls may fail, because pods are killed.
    fn receive(&self, consumer: &mut Sdk, next_rounds: &mut BTreeMap<String, usize>) -> Result<()> {
        let request = json!({
            "MaxNumberOfMessages": 10,
            "WaitTimeSeconds": 1,
            "VisibilityTimeout": LEASE_SECONDS,
            "MessageSystemAttributeNames": ["MessageGroupId"],
        });
        let response = consumer.call("sqs", "receive_message", request)?.response;
        let mut entries = Vec::new();
        for (at, message) in response["Messages"].as_array().into_iter().flatten().enumerate() {
            let group = text(message, "/Attributes/MessageGroupId");
            let round: usize = serde_json::from_str(text(message, "/Body"))?;
            let next = next_rounds.entry(group.to_owned()).or_default();
            if round > *next {
                return Err(Failure::new(format!("message {round} of group {group} came before {next}")));
            }
            if round == *next {
                *next += 1;
                self.received.fetch_add(1, Ordering::Relaxed);
            }
            entries.push(json!({ "Id": at.to_string(), "ReceiptHandle": message["ReceiptHandle"] }));
        }
        if !entries.is_empty() {
            consumer.call("sqs", "delete_message_batch", json!({ "Entries": entries }))?;
        }
        Ok(())
    }
}

/// Repeats `work` in another thread for as long as `steps` take. A failure of the work comes first, because it is the cause.
fn beside(steps: impl FnOnce() -> Result<()>, mut work: impl FnMut() -> Result<()> + Send) -> Result<()> {
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let worker = scope.spawn(|| -> Result<()> {
            while !is_over.load(Ordering::Relaxed) {
                work()?;
            }
            Ok(())
        });
        let outcome = steps();
        is_over.store(true, Ordering::Relaxed);
        worker.join().unwrap_or_else(|panic| resume_unwind(panic)).and(outcome)
    })
}
