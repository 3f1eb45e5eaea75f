//! The driver in production: one thread that turns, fed by an inbox, with the committer and the readers at its side.
//!
//! While the disk takes no batch, requests gather in the inbox without waking the thread, unless it could forward them meanwhile. So do
//! the calls of other nodes. All else that the disk or a peer says wakes it at once.

pub mod browse;
mod clock;
mod counters;
mod handle;
mod hangs;
mod inbox;
mod large_sends;
mod observer;
mod readers;
mod shares;
#[cfg(feature = "test-support")]
#[doc(hidden)]
pub mod simulated;
mod volume;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use cmq_engine::catalogue::CatalogueEvent;
use cmq_storage::Room;
use cmq_storage::StoreError;
use cmq_storage::committer::{CommitEvent, Committer};
use cmq_storage::disk::DiskStore;
use tokio::sync::watch;

use crate::bodies::ColdRead;
use crate::driver::{Config, Driver};
use crate::requests::forwarder::CALL_WITHIN_MS;
use crate::requests::share::Share;
use crate::{Fatal, Input, NodeId, PeerMessage, World};
use clock::Clock;
use inbox::{Inbox, Query, Urgency, Waiting};
use readers::Readers;
use volume::Volume;

pub use counters::RuntimeFigures;
pub use handle::{
    ADVANCE_WITHIN, ANSWER_MEMORY_WITHIN, AdvanceError, NodeHandle, PEER_BYTES_MAX, QUERIES_MAX, QueryError,
    Token,
};
pub use hangs::{HANG_LOOKS_EVERY, HANGS_AFTER};
pub use large_sends::LARGE_SEND_WAIT;
pub use observer::Observer;

/// Requests in the inbox at most; their bytes are bounded by the memory for what comes in.
///
/// Beyond it: the caller gets a retryable error.
pub const REQUESTS_MAX: usize = 32_768;
/// How long the node may take to answer what it has and to write a last checkpoint, once it was told to end.
///
/// Beyond it: the broker stops anyway. What it acknowledged is on disk.
pub const STOP_WITHIN: Duration = Duration::from_secs(10);
/// How long a node without a leader still counts as ready: calls wait as long for the next one.
const READY_WITHOUT_LEADER: Duration = Duration::from_millis(CALL_WITHIN_MS);

/// Messages for other nodes, each with its receiver.
pub type Outgoing = Vec<(NodeId, PeerMessage)>;

/// Who hears what a node says of itself, on the driver's thread.
pub struct Outlets {
    /// Every change of the catalogue, before whoever asked for the change is answered.
    pub events: Box<dyn FnMut(CatalogueEvent) + Send>,
    /// The messages of a turn for other nodes.
    pub messages: Box<dyn FnMut(Outgoing) + Send>,
}

impl Outlets {
    /// Those of a node without peers.
    pub fn alone(events: impl FnMut(CatalogueEvent) + Send + 'static) -> Self {
        Self { events: Box::new(events), messages: Box::new(drop) }
    }
}

impl std::fmt::Debug for Outlets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Outlets").finish_non_exhaustive()
    }
}

/// A running node.
#[derive(Debug)]
pub struct Node {
    handle: NodeHandle,
    thread: JoinHandle<Result<(), Fatal>>,
}

impl Node {
    /// Starts the driver and the committer on an open volume. `ready` turns true when the node has recovered, and is false
    /// while it cannot serve because it has lost the others.
    ///
    /// # Errors
    /// When what the volume holds does not fit together.
    pub fn start(
        config: Config,
        store: DiskStore,
        inbound_bytes: usize,
        mut outlets: Outlets,
        ready: watch::Sender<bool>,
    ) -> Result<Self, Fatal> {
        let clock = Clock::open(config.is_clock_manual, &store)?;
        let inbox = Arc::new(Inbox::new(Share { requests: REQUESTS_MAX, bytes: inbound_bytes }));
        let world = world(&clock, &store);
        let id = config.node;
        let (mut driver, first) = Driver::open(config, Arc::new(store.clone()), store.last_batch(), world)?;
        first.events.into_iter().for_each(&mut outlets.events);
        driver.read_apart();
        let readers = Readers::start(&store, &inbox)?;
        let committed = inbox.clone();
        let committer = Committer::start(
            store.clone(),
            Box::new(move |event| match event {
                CommitEvent::Committed(last) => {
                    committed.commit.end();
                    committed.put(Urgency::Now, |mail| mail.inputs.push(Input::Persisted(last)));
                }
                CommitEvent::Failed(error) => committed.put(Urgency::Now, |mail| mail.failure = Some(error)),
            }),
        )?;
        let handle = NodeHandle {
            id,
            inbox: inbox.clone(),
            volume: Volume::Disk(store.clone()),
            clock: clock.clone(),
            lines: Default::default(),
        };
        let turning = Turning { driver, store, committer, readers, inbox, clock, ready, outlets };
        let thread = std::thread::Builder::new()
            .name("driver".into())
            .spawn(move || turning.run())
            .map_err(|error| StoreError::Io("start the driver", error.to_string()))?;
        Ok(Self { handle, thread })
    }

    /// The handle for requests.
    pub fn handle(&self) -> NodeHandle {
        self.handle.clone()
    }

    /// Waits for the end, which [`NodeHandle::stop`] or a failure brings.
    ///
    /// # Errors
    /// What made the node stop, if nobody asked for it.
    pub fn join(self) -> Result<(), Fatal> {
        match self.thread.join() {
            Ok(result) => result,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

fn world(clock: &Clock, store: &DiskStore) -> World {
    World {
        monotonic_ms: clock.started.elapsed().as_millis() as u64,
        wall_ms: clock.now_ms(),
        has_room: store.room() == Room::AboveReserve,
        is_on_last_reserve: store.is_on_last_reserve(),
    }
}

/// Closes the inbox when the driver ends, in whatever way: by order, by a failure, or by a panic.
struct Over {
    inbox: Arc<Inbox>,
    ready: watch::Sender<bool>,
}

impl Drop for Over {
    fn drop(&mut self) {
        self.inbox.sends_clients_away.store(true, Ordering::Relaxed);
        self.inbox.close();
        self.ready.send_replace(false);
    }
}

struct Turning {
    driver: Driver<Token>,
    store: DiskStore,
    committer: Committer,
    readers: Readers,
    inbox: Arc<Inbox>,
    clock: Clock,
    ready: watch::Sender<bool>,
    outlets: Outlets,
}

impl Turning {
    fn run(mut self) -> Result<(), Fatal> {
        let over = Over { inbox: self.inbox.clone(), ready: self.ready.clone() };
        self.turn_until_over()?;
        drop(over);
        Ok(self.committer.close()?)
    }

    fn turn_until_over(&mut self) -> Result<(), Fatal> {
        let mut inputs = Vec::new();
        let (mut stops_at, mut ready_until) = (None, Instant::now());
        loop {
            let started = Instant::now();
            self.driver.report_clock((started - self.clock.started).as_micros() as u64);
            self.driver.report_space(self.store.free_bytes(), self.store.total_bytes());
            self.committer.set_overlap(self.driver.report_syncs(self.committer.sync_speed()));
            let output =
                self.inbox.run_turn(&mut self.driver, inputs.drain(..), world(&self.clock, &self.store));
            self.inbox.counters.turned(started.elapsed());
            if let Some(fatal) = output.fatal {
                return Err(fatal);
            }
            if let Some(damage) = &output.damage {
                self.store.note_failure(damage);
            }
            // Also without a new batch: the end of one commit leaves those that overlap it.
            self.inbox.commit.set_running(self.driver.is_writing());
            if let Some((batch, _)) = output.batch {
                self.committer.submit(batch);
            }
            self.driver.begin_reads().into_iter().for_each(|read| self.readers.submit(read));
            self.inbox.read.set_running(self.readers.is_busy());
            self.inbox.sends_clients_away.store(self.driver.sends_clients_away(), Ordering::Relaxed);
            (self.outlets.messages)(output.messages);
            output.events.into_iter().for_each(&mut self.outlets.events);
            for (token, reply) in output.replies {
                self.inbox.counters.answered(&reply);
                token.answer(reply);
            }
            if stops_at.is_none() {
                if self.driver.is_ready() {
                    ready_until = started + READY_WITHOUT_LEADER;
                }
                let is_ready = started < ready_until && !self.driver.is_held_up();
                self.ready.send_if_modified(|ready| std::mem::replace(ready, is_ready) != is_ready);
            }
            if let Some(stops_at) = stops_at {
                if self.driver.may_end() {
                    return Ok(());
                }
                if stops_at <= Instant::now() {
                    tracing::warn!("stopped before everything was settled; what was acknowledged is on disk");
                    return Ok(());
                }
            }
            self.inbox.turn.end();
            let (queries, reads) = self.wait(&mut inputs, stops_at)?;
            self.inbox.turn.begin();
            queries.into_iter().for_each(|query| query(&mut self.driver));
            for read in reads {
                self.readers.returned();
                self.driver.end_read(read, world(&self.clock, &self.store))?;
            }
            if stops_at.is_none() && inputs.iter().any(|input| matches!(input, Input::Stop)) {
                stops_at = Some(Instant::now() + STOP_WITHIN);
                self.ready.send_replace(false);
            }
        }
    }

    /// Blocks until there is something to do, at most until `end`; `inputs` gets what arrived.
    fn wait(
        &mut self,
        inputs: &mut Vec<Input<Token>>,
        end: Option<Instant>,
    ) -> Result<(Vec<Query>, Vec<ColdRead>), Fatal> {
        let due = self.driver.next_wake_us().map(Duration::from_micros);
        let wake = due.into_iter().chain(end.map(|end| end - self.clock.started)).min();
        let wants = if self.driver.defers_requests() { Waiting::Urgent } else { Waiting::Anything };
        let mut mail = self.inbox.lock();
        loop {
            if let Some(error) = mail.failure.take() {
                return Err(error.into());
            }
            let is_urgent = |input: &Input<Token>| match input {
                Input::Request(..) | Input::Left(..) => false,
                Input::Peer(_, message) => Urgency::of(message) == Urgency::Now,
                _ => true,
            };
            let is_enough = match wants {
                Waiting::Urgent => mail.inputs.iter().rev().any(is_urgent),
                Waiting::No | Waiting::Anything => !mail.inputs.is_empty(),
            };
            if is_enough || !mail.queries.is_empty() || !mail.reads.is_empty() {
                break;
            }
            let now = self.clock.started.elapsed();
            let timeout = wake.map(|wake| wake.saturating_sub(now));
            if timeout == Some(Duration::ZERO) {
                break;
            }
            mail = self.inbox.wait(mail, wants, timeout);
        }
        let reads = std::mem::take(&mut mail.reads);
        Ok((self.inbox.take(mail, inputs), reads))
    }
}

#[cfg(test)]
mod tests {
    use cmq_engine::attributes::QueueId;
    use cmq_storage::budget::MemoryBudget;
    use cmq_storage::options::Options;
    use tokio::sync::oneshot;

    use super::*;
    use crate::{Reply, Request};

    #[test]
    fn what_came_while_the_disk_failed_was_surely_not_done() {
        let dir = tempfile::tempdir().unwrap();
        let options = Options::new(dir.path(), MemoryBudget::split(64 << 20).unwrap());
        let store = DiskStore::open(&options).unwrap();
        let config = Config::standalone(1, (7, [7; 32]));
        let node =
            Node::start(config, store, 1 << 20, Outlets::alone(|_| ()), watch::channel(false).0).unwrap();
        let request = Request::Count(QueueId(1));
        let (sender, answer) = oneshot::channel();
        node.handle.inbox.put(Urgency::Now, |mail| {
            mail.inputs.push(Input::Request(Token { sender, share: None }, request));
            mail.failure = Some(StoreError::Io("sync", "made by the test".to_owned()));
        });
        assert!(matches!(answer.blocking_recv(), Ok((Reply::Stopping, None))));
        assert!(node.join().unwrap_err().to_string().contains("made by the test"));
    }
}
