//! Sends one message after the other, to brokers that are up, and notes the longest time without an acknowledgement.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::{self, Client};
use cmq_harness::ledger::{Answer, Finding};
use cmq_harness::session::{Book, sent};
use tokio::task::JoinHandle;

use super::fleet::{Door, Health};

/// The queue that is watched, by its place in the book.
const QUEUE: usize = 0;
const BODY_BYTES: usize = 100;
/// Before the next call, when one failed or its broker is not there.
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
            if !is_up || clients[at].connect().await.is_err() || !self.send(&mut clients[at], at).await {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Sends one message; whether it was acknowledged.
    async fn send(&self, client: &mut Client, at: usize) -> bool {
        let queue = &self.book.queues[QUEUE];
        let start = self.book.now();
        let (number, body) = queue.ledger().sending(start, Duration::ZERO, BODY_BYTES);
        let reply = tokio::select! {
            reply = client.call("SendMessage", &queue.name, [("msgBody", &body)]) => reply.ok(),
            () = self.gone(at) => None,
        };
        let (now, mut ledger) = (self.book.now(), queue.ledger());
        let answer = match &reply {
            Some(reply) if reply.code == cmq::OK => Answer::Done(&reply.one.msg_id),
            Some(reply) if reply.code != cmq::SERVER_ERROR => {
                let text = format!("SendMessage: {} {}", reply.code, reply.message);
                ledger.findings.add(Finding::Unexpected, text);
                Answer::Refused
            }
            _ => Answer::InDoubt,
        };
        ledger.sent(number, now, answer);
        self.book.record(&queue.name, start, || sent(&body, Duration::ZERO, answer));
        let is_done = matches!(answer, Answer::Done(_));
        if is_done {
            let gap = self.last.replace(Some(now)).map_or(Duration::ZERO, |last| now - last);
            self.longest.set(self.longest.get().max(gap));
        }
        is_done
    }

    /// Waits until a broker is gone: nobody waits for the answer of one that is known to be.
    async fn gone(&self, at: usize) {
        while self.doors[at].health.get() != Health::Gone {
            tokio::time::sleep(PAUSE).await;
        }
    }
}
