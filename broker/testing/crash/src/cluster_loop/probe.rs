//! Sends one message after the other, to brokers that are up, and notes the longest time without an acknowledgement.
//!
//! All are of one message group of a FIFO queue: sends to a standard queue could go around a shard that has no leader.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::Client;
use cmq_harness::error::{Error, Result};
use cmq_harness::ledger::Finding;
use cmq_harness::session::Book;
use cmq_harness::sqs::{self, Refusal};
use serde_json::json;
use tokio::task::JoinHandle;

use super::fleet::{Door, Health};

const QUEUE: &str = "probe.fifo";
/// Between two calls.
const PAUSE: Duration = Duration::from_millis(2);

/// A sender of single messages.
#[derive(Debug)]
pub(super) struct Probe {
    book: Rc<Book>,
    doors: Rc<[Door]>,
    /// When the last send was acknowledged; none yet in this round.
    last: Cell<Option<Duration>>,
    longest: Cell<Duration>,
    is_closing: Cell<bool>,
}

impl Probe {
    /// Makes the queue. Nobody receives from it, so its messages expire soon.
    pub(super) async fn create_queue(door: &Door) -> Result<()> {
        let attributes = json!({ "FifoQueue": "true", "MessageRetentionPeriod": "60" });
        let create = json!({ "QueueName": QUEUE, "Attributes": attributes });
        let created = sqs::call(&mut Client::new(door.address), "CreateQueue", &create).await?;
        created.map(drop).map_err(|refusal| Error::Refused { call: "CreateQueue", answer: refusal.answer })
    }

    /// Starts to send. Must run in a `LocalSet`.
    pub(super) fn start(book: &Rc<Book>, doors: &Rc<[Door]>) -> (Rc<Probe>, JoinHandle<()>) {
        let probe = Rc::new(Probe {
            book: book.clone(),
            doors: doors.clone(),
            last: Cell::default(),
            longest: Cell::default(),
            is_closing: Cell::default(),
        });
        (probe.clone(), tokio::task::spawn_local(async move { probe.run().await }))
    }

    /// The longest time without an acknowledgement since the last call of this, up to now.
    pub(super) fn take_longest(&self) -> Duration {
        let waiting = self.last.get().map_or(Duration::ZERO, |last| self.book.now() - last);
        self.longest.take().max(waiting)
    }

    /// Waits for an acknowledgement later than `since`.
    pub(super) async fn acknowledged(&self, since: Duration) {
        while self.last.get().is_none_or(|last| last <= since) {
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Ends after the current call.
    pub(super) fn close(&self) {
        self.is_closing.set(true);
    }

    async fn run(&self) {
        let mut clients: Vec<Client> = self.doors.iter().map(|door| Client::new(door.address)).collect();
        let mut at = 0;
        while !self.is_closing.get() {
            at = (at + 1) % clients.len();
            let is_up = self.doors[at].health.get() == Health::Up;
            if is_up && clients[at].connect().await.is_ok() {
                self.send(&mut clients[at], at).await;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn send(&self, client: &mut Client, at: usize) {
        let id = self.book.now().as_nanos().to_string();
        let send = json!({ "QueueUrl": QUEUE, "MessageBody": id, "MessageGroupId": "probe", "MessageDeduplicationId": id });
        let answer = tokio::select! {
            answer = sqs::call(client, "SendMessage", &send) => answer,
            () = self.gone(at) => return,
        };
        match answer {
            Ok(Ok(_)) => {
                let now = self.book.now();
                let gap = self.last.replace(Some(now)).map_or(Duration::ZERO, |last| now - last);
                self.longest.set(self.longest.get().max(gap));
            }
            Ok(Err(Refusal { status: ..500, answer })) => {
                let text = format!("SendMessage on {QUEUE}: {answer}");
                self.book.find(Finding::Unexpected, text);
            }
            Ok(Err(_)) | Err(_) => {}
        }
    }

    /// Waits until a broker is gone: nobody waits for the answer of one that is known to be.
    async fn gone(&self, at: usize) {
        while self.doors[at].health.get() != Health::Gone {
            tokio::time::sleep(PAUSE).await;
        }
    }
}
