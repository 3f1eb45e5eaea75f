//! How everybody else talks to the driver.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use cmq_base::answers::AnswerShare;
use cmq_engine::attributes::QueueId;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use super::clock::Clock;
use super::counters::RuntimeFigures;
use super::inbox::{Inbox, Posted, Urgency};
use super::volume::Volume;
use crate::backup::relay::Lines;
use crate::driver::Driver;
use crate::requests::share::Share;
use crate::{GroupId, Input, NodeId, PeerBody, PeerMessage, Receive, Reply, Request};

/// Queries of metrics and of the admin API that wait for the driver.
///
/// Beyond it: `/metrics` omits the metrics of queues. Redrives and autoscalers may use a quarter, and then wait.
pub const QUERIES_MAX: usize = 256;
/// How long a receive waits for memory for its answer, where it does not wait for a message anyway.
///
/// Beyond it: the caller gets a retryable error, and no message is delivered.
pub const ANSWER_MEMORY_WITHIN: Duration = Duration::from_secs(1);

/// How long a clock that was turned forward waits for everything that became due.
pub const ADVANCE_WITHIN: Duration = Duration::from_secs(10);
/// Pause between two looks at what is still due.
const ADVANCE_PAUSE: Duration = Duration::from_millis(1);

/// Bytes of messages of other brokers that wait for the driver, at which no more are read from their connections.
pub const PEER_BYTES_MAX: usize = 32 << 20;

/// Where an answer goes.
#[derive(Debug)]
pub struct Token {
    pub(super) sender: oneshot::Sender<(Reply, Option<AnswerShare>)>,
    /// Of calls that are answered with messages.
    pub(super) share: Option<AnswerShare>,
}

impl Token {
    pub(super) fn answer(self, reply: Reply) {
        // Whoever asked may be gone.
        let _ = self.sender.send((reply, self.share));
    }
}

impl crate::Token for Token {
    fn is_gone(&self) -> bool {
        self.sender.is_closed()
    }

    fn set_aside(&mut self, body_bytes: usize) -> bool {
        self.share.as_mut().is_some_and(|share| share.set_aside(body_bytes))
    }

    fn release(&mut self) {
        if let Some(share) = &mut self.share {
            share.release();
        }
    }

    fn answer_early(self, reply: Reply) -> Option<(Self, Reply)> {
        self.answer(reply);
        None
    }
}

/// Why the driver could not be looked at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// As many queries wait as may.
    #[error("too many look at the broker at once")]
    Busy,
    /// The driver is stuck.
    #[error("the disk does not answer")]
    Hangs,
    /// The node is over.
    #[error("the node is over")]
    Stopping,
}

/// Why the clock of queues was not turned, or not as it should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdvanceError {
    /// Queues go by the time of day.
    #[error(
        "this broker uses the system clock: start the broker with --clock manual, on an empty data directory"
    )]
    NotManual,
    /// More became due than can be done in [`ADVANCE_WITHIN`].
    #[error("the clock has advanced, but the broker is still working on what became due")]
    StillDue,
    /// The driver could not be looked at.
    #[error(transparent)]
    Query(#[from] QueryError),
}

/// Gives up the place of a receive among those that wait, when its caller leaves before the answer.
struct Leaving<'a> {
    inbox: &'a Inbox,
    /// Queue and ticket; None: it is answered.
    waiter: Option<(QueueId, u64)>,
}

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        if let Some((queue, ticket)) = self.waiter {
            self.inbox.put(Urgency::WithTheDisk, |mail| mail.inputs.push(Input::Left(queue, ticket)));
        }
    }
}

/// Handle of a running node; cheap to clone.
#[derive(Clone)]
pub struct NodeHandle {
    pub(super) id: NodeId,
    pub(super) inbox: Arc<Inbox>,
    pub(super) volume: Volume,
    pub(super) clock: Clock,
    pub(super) lines: Lines,
}

impl std::fmt::Debug for NodeHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeHandle").finish_non_exhaustive()
    }
}

impl NodeHandle {
    /// Asks and waits for the answer. Receives go by [`NodeHandle::receive`].
    pub async fn request(&self, request: Request) -> Reply {
        self.ask(request, None).await.0
    }

    /// Asks for messages and waits for them; `share` has room for the answer then. When the future is dropped, nothing is
    /// handed out any more.
    pub async fn receive(&self, mut receive: Receive, share: &mut AnswerShare) -> Reply {
        let until = Instant::now() + Duration::from_millis(receive.wait_ms);
        let ticket = self.inbox.next_ticket.fetch_add(1, Ordering::Relaxed);
        loop {
            let mut leaving = Leaving { inbox: &self.inbox, waiter: Some((receive.queue, ticket)) };
            let (reply, given) = self.ask(Request::Receive { ticket, receive }, Some(share.take())).await;
            leaving.waiter = None;
            if let Some(given) = given {
                *share = given;
            }
            let Reply::NoMemory(body_bytes) = reply else { return reply };
            let left = until.saturating_duration_since(Instant::now());
            if timeout(left.max(ANSWER_MEMORY_WITHIN), share.wait_for(body_bytes)).await.is_err() {
                let busy = Reply::Busy("the memory for answers is used up");
                self.inbox.counters.answered(&busy);
                return busy;
            }
            receive.wait_ms = until.saturating_duration_since(Instant::now()).as_millis() as u64;
        }
    }

    async fn ask(&self, request: Request, share: Option<AnswerShare>) -> (Reply, Option<AnswerShare>) {
        let (sender, answer) = oneshot::channel();
        if let Some(refusal) = self.post(Token { sender, share }, request) {
            return (refusal, None);
        }
        // The driver had taken it when it ended, and may have begun.
        answer.await.unwrap_or((Reply::Unknown, None))
    }

    fn post(&self, token: Token, request: Request) -> Option<Reply> {
        if self.hangs() && !self.inbox.lock().is_over {
            let busy = Reply::Busy("its disk does not answer");
            self.inbox.counters.answered(&busy);
            return Some(busy);
        }
        let (queue, body_bytes) = (request.queue(), request.bytes());
        if !self.inbox.post(Posted { token, request, queue, body_bytes }) {
            self.inbox.counters.inbox_was_full();
            return Some(Reply::INBOX_FULL);
        }
        None
    }

    /// Runs `query` on the driver thread between two turns.
    ///
    /// # Errors
    /// When the node is over or hangs, or too many wait already.
    pub async fn query<R: Send + 'static>(
        &self,
        query: impl FnOnce(&Driver<Token>) -> R + Send + 'static,
    ) -> Result<R, QueryError> {
        self.order(move |driver| query(driver)).await
    }

    /// See [`Driver::limit_iops`]. It holds from the next turn on.
    pub fn limit_iops(&self, iops: NonZeroU32) {
        self.inbox
            .put(Urgency::Now, |mail| mail.queries.push(Box::new(move |driver| driver.limit_iops(iops))));
    }

    /// As [`NodeHandle::query`], for what changes the driver but not its state machines. A turn follows at once.
    ///
    /// # Errors
    /// As there.
    pub(in super::super) async fn order<R: Send + 'static>(
        &self,
        order: impl FnOnce(&mut Driver<Token>) -> R + Send + 'static,
    ) -> Result<R, QueryError> {
        let (sender, answer) = oneshot::channel();
        {
            let mut mail = self.inbox.lock();
            if mail.is_over {
                return Err(QueryError::Stopping);
            }
            if self.inbox.turn.hangs() {
                return Err(QueryError::Hangs);
            }
            if mail.queries.len() >= QUERIES_MAX {
                return Err(QueryError::Busy);
            }
            mail.queries.push(Box::new(move |driver| {
                // Whoever asked may be gone.
                let _ = sender.send(order(driver));
            }));
            self.inbox.wake(mail, Urgency::Now);
        }
        answer.await.map_err(|_| QueryError::Stopping)
    }

    /// Number of the node.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Whether the node is cut off from the others, does not keep up with them, hangs, or is over.
    pub fn sends_clients_away(&self) -> bool {
        self.inbox.sends_clients_away.load(Ordering::Relaxed) || self.hangs()
    }

    /// Whether a commit, a read or a turn has taken longer than [`super::HANGS_AFTER`]; requests are refused from then on, until it ends.
    /// One task must call this, every [`super::HANG_LOOKS_EVERY`].
    pub fn look_for_hang(&self) -> bool {
        self.inbox.commit.look();
        self.inbox.read.look();
        self.inbox.turn.look();
        self.hangs()
    }

    fn hangs(&self) -> bool {
        self.inbox.commit.hangs() || self.inbox.read.hangs() || self.inbox.turn.hangs()
    }

    /// The time of queues, in Unix milliseconds, and whether it only moves when it is turned.
    pub fn clock(&self) -> (u64, bool) {
        (self.clock.now_ms(), self.clock.is_manual())
    }

    /// Turns the clock of queues forward, waits until everything that became due is done, and answers what the clock shows.
    ///
    /// # Errors
    /// When this clock cannot be turned, or too much became due.
    pub async fn advance(&self, by_ms: u64) -> Result<u64, AdvanceError> {
        let now_ms = self.clock.advance(by_ms).ok_or(AdvanceError::NotManual)?;
        let until = Instant::now() + ADVANCE_WITHIN;
        // A turn of the driver follows each look, the first of which comes before it knows the time.
        while !self.query(move |driver| driver.is_level_with(now_ms)).await? {
            if until <= Instant::now() {
                return Err(AdvanceError::StillDue);
            }
            sleep(ADVANCE_PAUSE).await;
        }
        Ok(now_ms)
    }

    /// As [`NodeHandle::order`], without waiting: for what has to be undone in any case.
    pub(in super::super) fn leave_order(&self, order: impl FnOnce(&mut Driver<Token>) + Send + 'static) {
        self.inbox.put(Urgency::Now, |mail| mail.queries.push(Box::new(order)));
    }

    /// One look at the runtime, without the driver's thread.
    pub fn figures(&self) -> RuntimeFigures {
        let mail = self.inbox.lock();
        let Share { requests: inbox_requests, bytes: inbox_bytes } = mail.taken;
        drop(mail);
        RuntimeFigures { inbox_requests, inbox_bytes, ..self.inbox.counters.figures() }
    }

    /// The rows on disk, for reading some that never change beside the driver.
    pub(in super::super) fn volume(&self) -> &Volume {
        &self.volume
    }

    /// The copies that this node borrows and lends.
    pub(in super::super) fn lines(&self) -> &Lines {
        &self.lines
    }

    /// Hands in what another node says; waits while too much of it is there.
    pub async fn deliver(&self, from: NodeId, mut messages: Vec<PeerMessage>) {
        for PeerMessage { group, body } in
            messages.extract_if(.., |message| matches!(message.body, PeerBody::Relay(_)))
        {
            match body {
                PeerBody::Relay(relay) if group == GroupId::CATALOGUE => self.hear_gossip(from, *relay),
                PeerBody::Relay(relay) => self.hear_relay(from, group, *relay),
                _ => {}
            }
        }
        let bytes = messages.iter().map(|message| message.body.bytes()).sum::<usize>();
        loop {
            let emptied = self.inbox.emptied.notified();
            let has_room = {
                let mail = self.inbox.lock();
                mail.is_over || mail.peer_bytes + bytes <= PEER_BYTES_MAX || mail.peer_bytes == 0
            };
            if has_room {
                break;
            }
            emptied.await;
        }
        let urgency = messages.iter().map(Urgency::of).max().unwrap_or(Urgency::WithTheDisk);
        self.inbox.put(urgency, |mail| {
            mail.peer_bytes += bytes;
            mail.inputs.extend(messages.into_iter().map(|message| Input::Peer(from, message)));
        });
    }

    /// Says that the connection of another node broke.
    pub fn lost(&self, peer: NodeId) {
        self.inbox.put(Urgency::Now, |mail| mail.inputs.push(Input::Lost(peer)));
    }

    /// Lets the node answer what it has, sync and end.
    pub fn stop(&self) {
        self.inbox.put(Urgency::Now, |mail| mail.inputs.push(Input::Stop));
    }
}

impl Request {
    fn queue(&self) -> Option<QueueId> {
        match self {
            Self::Catalogue(_) | Self::KeepTrash { .. } | Self::Bodies(..) | Self::Refresh => None,
            Self::Take { queue, .. } => Some(queue.queue),
            Self::Send { queue, .. }
            | Self::CompleteAndSend { queue, .. }
            | Self::Receive { receive: Receive { queue, .. }, .. }
            | Self::Count(queue) => Some(*queue),
            Self::Delete { deliveries, .. } => deliveries.first().map(|delivery| delivery.queue.queue),
            Self::ChangeVisibility { deliveries, .. } => {
                deliveries.first().map(|(delivery, _)| delivery.queue.queue)
            }
            Self::Remove { message, .. } | Self::Return { message, .. } | Self::Redrive { message, .. } => {
                Some(message.queue.queue)
            }
        }
    }

    /// Bytes of the bodies, and of the labels of a queue.
    fn bytes(&self) -> usize {
        match self {
            Self::Catalogue(command) => command.label_bytes(),
            Self::Send { bodies, .. } => bodies.iter().map(Bytes::len).sum(),
            Self::CompleteAndSend { body, .. } => body.len(),
            _ => 0,
        }
    }
}

#[cfg(any(test, feature = "test-support"))]
#[allow(clippy::unwrap_used, reason = "in a test a failure may panic")]
mod testing {
    use cmq_storage::budget::MemoryBudget;
    use cmq_storage::disk::DiskStore;
    use cmq_storage::options::Options;

    use super::*;

    /// A handle of a node whose driver never takes anything.
    pub(super) fn handle(max: Share) -> NodeHandle {
        let dir = tempfile::tempdir().unwrap();
        let options = Options::new(dir.path().join("data"), MemoryBudget::split(64 << 20).unwrap());
        let store = DiskStore::open(&options).unwrap();
        let clock = Clock::open(false, &store).unwrap();
        NodeHandle {
            id: 1,
            inbox: Arc::new(Inbox::new(max)),
            volume: Volume::Disk(store),
            clock,
            lines: Lines::default(),
        }
    }

    impl NodeHandle {
        /// For tests of what hands inputs to a node.
        pub fn without_driver() -> Self {
            handle(Share { requests: 1, bytes: 1 << 20 })
        }

        /// Takes what the driver would get.
        pub fn take_inputs(&self) -> Vec<Input<Token>> {
            std::mem::take(&mut self.inbox.lock().inputs)
        }
    }
}

#[cfg(test)]
mod tests {

    use super::testing::handle;
    use super::*;
    use crate::runtime::inbox::{REQUEST_BYTES, Waiting};

    fn send(queue: u32, bytes: usize) -> Request {
        Request::Send {
            queue: QueueId(queue),
            messages: Vec::new(),
            bodies: vec![vec![0; bytes].into()],
            home: None,
        }
    }

    /// How many requests the inbox takes before it refuses one.
    fn fill(handle: &NodeHandle, request: &Request) -> usize {
        let is_taken = |_: &usize| match handle
            .post(Token { sender: oneshot::channel().0, share: None }, request.clone())
        {
            None => true,
            Some(Reply::Busy(_)) => false,
            other => panic!("{other:?}"),
        };
        (0..).take_while(is_taken).count()
    }

    #[test]
    fn the_inbox_is_bounded_and_shared_by_queues() {
        let receive = |queue| {
            let receive =
                Receive { queue: QueueId(queue), max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
            Request::Receive { ticket: 0, receive }
        };
        for request in [send(1, 0), receive(1), Request::Count(QueueId(1))] {
            let handle = handle(Share { requests: 100, bytes: 1 << 20 });
            assert_eq!(fill(&handle, &request), 50);
            assert_eq!(fill(&handle, &receive(2)), 25);
            assert_eq!(fill(&handle, &send(3, 10)), 13);
        }
        let handle = handle(Share { requests: 1_000, bytes: 100 * (REQUEST_BYTES + 1_000) });
        assert_eq!(fill(&handle, &send(1, 1_000)), 50);
        assert_eq!(fill(&handle, &send(2, 1_000)), 25);
    }

    #[test]
    fn the_driver_is_woken_for_each_request_and_a_cancellation_follows_its_receive() {
        const WORKERS: u64 = 4;
        const ROUNDS: u64 = 5_000;
        let handle = handle(Share { requests: 2 * WORKERS as usize, bytes: 1 << 20 });
        let work = |worker: u64| {
            for ticket in (0..ROUNDS).map(|round| round * WORKERS + worker) {
                let (sender, answer) = oneshot::channel();
                let queue = QueueId(worker as u32);
                let receive = Receive { queue, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
                let request = Request::Receive { ticket, receive };
                assert_eq!(handle.post(Token { sender, share: None }, request), None);
                let leaving =
                    (worker == 0).then(|| Leaving { inbox: &handle.inbox, waiter: Some((queue, ticket)) });
                drop(leaving);
                answer.blocking_recv().unwrap();
            }
        };
        std::thread::scope(|scope| {
            (0..WORKERS).for_each(|worker| _ = scope.spawn(move || work(worker)));
            let (mut seen, mut inputs) = (std::collections::HashSet::new(), Vec::new());
            while seen.len() < (WORKERS * ROUNDS) as usize {
                let mut mail = handle.inbox.lock();
                while mail.inputs.is_empty() {
                    mail = handle.inbox.wait(mail, Waiting::Anything, None);
                }
                handle.inbox.take(mail, &mut inputs);
                for input in inputs.drain(..) {
                    match input {
                        Input::Request(token, Request::Receive { ticket, .. }) => {
                            assert!(seen.insert(ticket));
                            token.answer(Reply::Received(Vec::new()));
                        }
                        Input::Left(_, ticket) => assert!(seen.contains(&ticket)),
                        _ => unreachable!(),
                    }
                }
            }
        });
    }

    #[test]
    fn a_request_for_a_busy_driver_needs_no_lock_and_is_refused_if_the_driver_ends() {
        let handle = handle(Share { requests: 100, bytes: 1 << 20 });
        let post = || {
            let (sender, answer) = oneshot::channel();
            assert_eq!(handle.post(Token { sender, share: None }, send(1, 10)), None);
            answer
        };
        let mail = handle.inbox.wait(handle.inbox.lock(), Waiting::Anything, Some(Duration::ZERO));
        let before = post();
        drop(mail);
        handle.inbox.close();
        for mut answer in std::iter::once(before).chain(std::iter::repeat_with(post).take(200)) {
            assert!(matches!(answer.try_recv(), Ok((Reply::Stopping, None))));
        }
    }

    #[tokio::test]
    async fn queries_are_bounded() {
        let handle = handle(Share { requests: 1, bytes: 1 << 20 });
        let queries: Vec<_> = (0..QUERIES_MAX)
            .map(|_| {
                let handle = handle.clone();
                tokio::spawn(async move { handle.query(|_| ()).await })
            })
            .collect();
        while handle.inbox.lock().queries.len() < QUERIES_MAX {
            tokio::task::yield_now().await;
        }
        assert_eq!(handle.query(|_| ()).await, Err(QueryError::Busy));
        queries.into_iter().for_each(|query| query.abort());
    }
}
