//! A caller of the soak: latencies by kind of call, failures counted instead of ending the soak.

use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::{self, Client, Message, Reply, numbered};
use cmq_harness::error::{Error, Result};
use cmq_harness::ledger::{Held, Place};
use cmq_harness::session::Session;

use super::grants::Role;
use super::lanes::{BODY_BYTES, TOPIC};
use super::world::{Kind, World};

/// Wait after a failed call, so that a broker that is gone is not called in a loop.
const PAUSE: Duration = Duration::from_millis(200);

/// One connection for the sends, receives and deletes of lanes, and one for all other calls.
pub(super) struct Caller {
    world: Rc<World>,
    session: Session,
    client: Client,
}

impl Caller {
    pub(super) fn new(world: &Rc<World>) -> Caller {
        Caller::with_role(world, Role::Owner)
    }

    pub(super) fn with_role(world: &Rc<World>, role: Role) -> Caller {
        let session = Session::by(&world.book, role.client(world));
        Caller { world: world.clone(), session, client: role.client(world) }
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
        let sizes = vec![self.world.lanes[lane].body_bytes; count];
        let sent = self.session.send(lane, Duration::from_secs(delay_s), &sizes).await;
        self.end(if count == 1 { Kind::Send } else { Kind::BatchSend }, since, sent).await;
    }

    /// Publishes a message, and enters it in the ledger of every subscriber. After a failure it stays in doubt there.
    pub(super) async fn publish(&mut self, since: Duration) {
        let (world, start) = (self.world.clone(), self.world.now());
        let copies: Vec<(u64, String)> = world
            .subscribers()
            .map(|queue| queue.ledger().sending(start, Duration::ZERO, BODY_BYTES))
            .collect();
        // The ledgers share their seed, so all copies are equal.
        let (number, body) = &copies[0];
        let published = self.client.publish(TOPIC, body).await.and_then(|reply| match reply.code {
            cmq::OK => Ok(()),
            _ => Err(Error::refused("PublishMessage", reply.message.as_bytes())),
        });
        if self.end(Kind::Publish, since, published).await.is_some() {
            for queue in world.subscribers() {
                queue.ledger().published(*number, world.now());
            }
        }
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
