//! What publishers and subscribers saw, in order.

use std::sync::{Arc, Mutex};

use cmq_cluster::types::MessageId;
use tokio::time::Instant;

use crate::plan::Topic;
use crate::replays::rules::Step;

/// The lowest size limit that a queue can have. Some messages exceed it.
pub(crate) const SMALL_BYTES: u32 = 1_024;

/// A published message. Each group has one publisher, which counts up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Message {
    pub(crate) topic: Topic,
    pub(crate) group: usize,
    pub(crate) number: usize,
}

impl Message {
    pub(crate) fn body(self) -> String {
        let padding = if self.number % 5 == 4 { SMALL_BYTES as usize } else { 0 };
        format!("{} {} {} {}", self.topic as usize, self.group, self.number, "x".repeat(padding))
    }

    pub(crate) fn parse(body: &[u8]) -> Self {
        let mut words = str::from_utf8(body).unwrap().split(' ');
        let mut next = || words.next().unwrap().parse::<usize>().unwrap();
        let message = Self { topic: Topic::ALL[next()], group: next(), number: next() };
        assert_eq!(message.body().as_bytes(), body, "a body has changed on its way");
        message
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Brokers fail, and subscribers get into trouble and out of it.
    #[default]
    Storm,
    /// The brokers are well, and the leases of dead dispatchers run out. Subscribers get into trouble, and stay there.
    Recovery,
    /// Healthy subscribers must get everything promptly.
    Calm,
    /// Nothing is published, and all subscribers are well.
    Drain,
    /// Parked copies and dead letters go back to their subscriptions.
    Redrive,
}

/// The texts name subscribers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Began(Phase),
    /// All groups of all nodes have the newest engine version.
    Raised,
    Published(Message),
    Acknowledged(Message),
    Refused(Message, String),
    /// A consumer got a message from the queue at a depth of its chain.
    Received {
        by: &'static str,
        depth: usize,
        message: Message,
        id: MessageId,
    },
    /// A consumer or an endpoint is done with a message.
    Accepted(&'static str, Message),
    /// The target queue is a new one, which knows nothing of its predecessor's messages.
    Recreated(&'static str),
    /// What the status of the subscription counts at the end.
    Dropped(&'static str, u64),
    /// A subscriber of this topic has taken a step towards a replay, or through it.
    Replayer(&'static str, Topic, Step),
    /// Who did what, for the reader of a replay.
    Note(&'static str, &'static str),
}

/// Events with their virtual milliseconds.
pub(crate) type Events = Vec<(u64, Event)>;

#[derive(Clone)]
pub(crate) struct History {
    started: Instant,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    events: Events,
    phase: Phase,
    is_raised: bool,
}

impl History {
    pub(crate) fn new() -> Self {
        Self { started: Instant::now(), state: Arc::default() }
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    pub(crate) fn add(&self, event: Event) {
        let mut state = self.state.lock().unwrap();
        match event {
            Event::Began(phase) => state.phase = phase,
            Event::Raised => state.is_raised = true,
            _ => {}
        }
        state.events.push((self.now_ms(), event));
    }

    pub(crate) fn note(&self, who: &'static str, what: &'static str) {
        self.add(Event::Note(who, what));
    }

    pub(crate) fn phase(&self) -> Phase {
        self.state.lock().unwrap().phase
    }

    pub(crate) fn is_raised(&self) -> bool {
        self.state.lock().unwrap().is_raised
    }

    /// Whether a subscriber's trouble goes on for another round. It counts rounds, so that it outlasts jumps of the clock.
    pub(crate) fn trouble_lasts(&self, rng: &mut fastrand::Rng) -> bool {
        match self.phase() {
            Phase::Storm => rng.u8(..10) > 0,
            Phase::Recovery | Phase::Calm => true,
            Phase::Drain | Phase::Redrive => false,
        }
    }

    pub(crate) fn take(&self) -> Events {
        std::mem::take(&mut self.state.lock().unwrap().events)
    }
}
