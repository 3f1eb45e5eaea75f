//! A node without threads, for a simulator that runs the layers above on tokio's paused clock. The simulator calls the turns, and is
//! the disk and the network.

use std::sync::Arc;
use std::time::Duration;

use cmq_engine::catalogue::CatalogueEvent;
use cmq_storage::{Batch, Store};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::clock::Clock;
use super::inbox::{Inbox, Urgency};
use super::volume::Volume;
use super::{NodeHandle, Outlets, Over, REQUESTS_MAX, Token};
use crate::driver::{Config, Driver};
use crate::requests::share::Share;
use crate::{Fatal, Input, Reply, World};

const INBOUND_BYTES: usize = 32 << 20;

/// A driver with its inbox. Dropping it is a crash: its handles reach nothing any more.
pub struct SimulatedNode {
    driver: Driver<Token>,
    handle: NodeHandle,
    outlets: Outlets,
    started: Instant,
    _over: Over,
}

impl SimulatedNode {
    /// Opens a volume whose newest batch is `last_batch`. The node's clock goes on from `wall_ms`.
    ///
    /// # Errors
    /// When what the volume holds does not fit together.
    pub fn open(
        config: Config,
        store: Arc<dyn Store + Send + Sync>,
        last_batch: u64,
        wall_ms: u64,
        outlets: Outlets,
    ) -> Result<Self, Fatal> {
        let inbox = Arc::new(Inbox::new(Share { requests: REQUESTS_MAX, bytes: INBOUND_BYTES }));
        let handle = NodeHandle {
            id: config.node,
            inbox: inbox.clone(),
            volume: Volume::Simulated(store.clone()),
            clock: Clock::simulated(wall_ms),
            lines: Default::default(),
        };
        let world = World { monotonic_ms: 0, wall_ms, has_room: true, is_on_last_reserve: false };
        let (driver, first) = Driver::open(config, store, last_batch, world)?;
        let over = Over { inbox, ready: watch::channel(false).0 };
        let mut node = Self { driver, handle, outlets, started: Instant::now(), _over: over };
        node.announce(first.events, first.replies);
        Ok(node)
    }

    /// The handle for requests, and for messages of other nodes.
    pub fn handle(&self) -> NodeHandle {
        self.handle.clone()
    }

    /// Waits until the inbox has something, or a timer of the driver is due.
    pub async fn due(&mut self) {
        let arrival = self.handle.inbox.arrived_in_simulation.notified();
        let Some(wake_ms) = self.driver.next_wake_ms() else { return arrival.await };
        // A paused clock only moves while all tasks wait.
        let soonest = Instant::now() + Duration::from_millis(1);
        _ = timeout_at(soonest.max(self.started + Duration::from_millis(wake_ms)), arrival).await;
    }

    /// Empties the inbox into one turn. Returns the batch to write, and whether to sync it.
    ///
    /// # Errors
    /// What makes the node stop.
    pub fn turn(&mut self, has_room: bool) -> Result<Option<(Batch, bool)>, Fatal> {
        let (inbox, mut inputs) = (&self.handle.inbox, Vec::new());
        inbox.take(inbox.lock(), &mut inputs).into_iter().for_each(|query| query(&mut self.driver));
        let monotonic_ms = self.started.elapsed().as_millis() as u64;
        let wall_ms = self.handle.clock.now_ms();
        let world = World { monotonic_ms, wall_ms, has_room, is_on_last_reserve: false };
        let output = inbox.run_turn(&mut self.driver, inputs, world);
        if let Some(fatal) = output.fatal.or(output.damage.map(Fatal::from)) {
            return Err(fatal);
        }
        (self.outlets.messages)(output.messages);
        self.announce(output.events, output.replies);
        Ok(output.batch)
    }

    /// Says that the batch of this number is written.
    pub fn persisted(&self, batch: u64) {
        self.handle.inbox.put(Urgency::Now, |mail| mail.inputs.push(Input::Persisted(batch)));
    }

    /// Says how large the volume is, and how much of it is free.
    pub fn report_space(&mut self, free_bytes: u64, total_bytes: u64) {
        self.driver.report_space(free_bytes, total_bytes);
    }

    fn announce(&mut self, events: Vec<CatalogueEvent>, replies: Vec<(Token, Reply)>) {
        events.into_iter().for_each(&mut self.outlets.events);
        replies.into_iter().for_each(|(token, reply)| token.answer(reply));
    }
}
