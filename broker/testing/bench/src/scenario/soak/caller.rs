//! A caller of the soak: latencies by kind of call, failures counted instead of ending the soak.

use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::{self, Client, Message, Reply, numbered};
use cmq_harness::error::Result;
use cmq_harness::ledger::{Held, Place};
use cmq_harness::session::Session;

use super::world::{Kind, World};

/// Size of a body, in bytes.
const BODY_BYTES: usize = 1024;

/// Wait after a failed call, so that a broker that is gone is not called in a loop.
const PAUSE: Duration = Duration::from_millis(200);

/// One connection for calls that are entered in the ledgers, and one for all others.
pub(super) struct Caller {
    world: Rc<World>,
    session: Session,
    client: Client,
}

impl Caller {
    pub(super) fn new(world: &Rc<World>) -> Caller {
        let session = Session::new(&world.book, world.broker);
        Caller { world: world.clone(), session, client: Client::new(world.broker) }
    }

    /// Counts a call's latency, or its failure. None when it had no answer.
    async fn end<T>(&self, kind: Kind, since: Duration, result: Result<T>) -> Option<T> {
        match result {
            Ok(value) => {
                self.world.time(kind, self.world.now().saturating_sub(since));
                Some(value)
            }
            Err(error) => {
                self.world.fail(format!("{}: {error}", kind.name()));
                tokio::time::sleep(PAUSE).await;
                None
            }
        }
    }

    /// Sends messages to a lane, as a batch if they are several; `since` is when they should have been sent.
    pub(super) async fn send(&mut self, lane: usize, count: usize, delay_s: u64, since: Duration) {
        let sizes = vec![BODY_BYTES; count];
        let sent = self.session.send(lane, Duration::from_secs(delay_s), &sizes).await;
        self.end(if count == 1 { Kind::Send } else { Kind::BatchSend }, since, sent).await;
    }

    /// Receives up to `max` messages. A receive that does not wait is timed.
    pub(super) async fn receive(&mut self, from: (usize, Place), max: usize, poll: u32) -> Vec<Held> {
        let since = self.world.now();
        let received = self.session.receive(from, max, poll).await;
        let kind = match (poll, max) {
            (0, 1) => Kind::Receive,
            (0, _) => Kind::BatchReceive,
            _ => Kind::Poll,
        };
        self.end(kind, since, received).await.unwrap_or_default()
    }

    /// Deletes what was received.
    pub(super) async fn delete(&mut self, from: (usize, Place), held: &[Held]) {
        if held.is_empty() {
            return;
        }
        let since = self.world.now();
        let deleted = self.session.delete(from, held).await;
        self.end(if held.len() == 1 { Kind::Delete } else { Kind::BatchDelete }, since, deleted).await;
    }

    /// A call beside the ledgers, which must succeed or find nothing.
    pub(super) async fn ask<K: AsRef<str>, V: AsRef<str>>(
        &mut self,
        kind: Kind,
        action: &str,
        queue: &str,
        parameters: impl IntoIterator<Item = (K, V)>,
    ) -> Option<Reply> {
        let since = self.world.now();
        let reply = self.client.call(action, queue, parameters).await;
        let reply = self.end(kind, since, reply).await?;
        if [cmq::OK, cmq::NO_MESSAGE].contains(&reply.code) {
            return Some(reply);
        }
        self.world.fail(format!("{action} on {queue}: {} {}", reply.code, reply.message));
        None
    }

    /// Sends, receives up to two and deletes the first, on a queue without a ledger.
    pub(super) async fn use_briefly(&mut self, queue: &str, bodies: &[String]) -> Vec<Message> {
        self.ask(Kind::BatchSend, "BatchSendMessage", queue, numbered("msgBody", bodies)).await;
        let later = [("msgBody", "later"), ("delaySeconds", "600")];
        self.ask(Kind::Send, "SendMessage", queue, later).await;
        let received = self.ask(Kind::BatchReceive, "BatchReceiveMessage", queue, [("numOfMsg", "2")]).await;
        let messages = received.map(Reply::messages).unwrap_or_default();
        if let Some(first) = messages.first() {
            let handle = [("receiptHandle", &first.receipt_handle)];
            self.ask(Kind::Delete, "DeleteMessage", queue, handle).await;
        }
        messages
    }
}
