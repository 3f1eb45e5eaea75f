//! What a seed decides before anything happens.

use cmq_sim::plan::Link;
use cmq_topics::{Dialect, Retry};
use fastrand::Rng;

/// The receives after which a queue of a chain gives a message up.
pub(crate) const RECEIVES_MAX: u32 = 2;
/// Queues in a chain of dead-letter queues, the target included.
pub(crate) const CHAIN_LENGTH: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Engine {
    /// The newest version.
    New,
    /// The oldest version that is served.
    Old,
    /// That one, until a rolling upgrade in the storm.
    Raised,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Standard,
    Fifo,
}

impl Topic {
    pub(crate) const ALL: [Self; 2] = [Self::Standard, Self::Fifo];

    pub(crate) fn name(self) -> String {
        format!("events{}", self.suffix())
    }

    fn suffix(self) -> &'static str {
        if self == Self::Fifo { ".fifo" } else { "" }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Queue,
    Endpoint,
    /// A queue with a chain of dead-letter queues, whose consumers refuse some messages.
    Chain,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Subscriber {
    pub(crate) name: &'static str,
    pub(crate) topic: Topic,
    pub(crate) kind: Kind,
    /// Whether it takes every message at once, throughout the run.
    pub(crate) is_healthy: bool,
    pub(crate) dialect: Dialect,
    pub(crate) retry: Option<Retry>,
    pub(crate) has_dead_letter_queue: bool,
}

impl Subscriber {
    /// The target queue at depth 0, and the rest of a chain below it.
    pub(crate) fn queue(&self, depth: usize) -> String {
        format!("{}-{depth}{}", self.name, self.topic.suffix())
    }

    pub(crate) fn queues(&self) -> usize {
        match self.kind {
            Kind::Endpoint => 0,
            Kind::Queue => 1,
            Kind::Chain => CHAIN_LENGTH,
        }
    }

    /// That of the subscription.
    pub(crate) fn dead_letter_queue(&self) -> Option<String> {
        self.has_dead_letter_queue.then(|| format!("{}-dead{}", self.name, self.topic.suffix()))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) nodes: u64,
    pub(crate) shards: u16,
    pub(crate) engine: Engine,
    pub(crate) link: Link,
    /// How far the clocks of two processes differ at most.
    pub(crate) skew_ms: u64,
    /// The longest turn, with its write. Slow turns leave more work half done at a fault, and a run needs fewer of them.
    pub(crate) turn_ms_max: u64,
    /// Bytes of log for followers. With few, a node that was away needs a snapshot.
    pub(crate) log_bytes: u64,
    /// Whether brokers have the low bounds and the quota of [`crate::bounds`].
    pub(crate) has_low_bounds: bool,
    /// Whether purges and deletions can be undone.
    pub(crate) has_trash: bool,
    pub(crate) subscribers: Vec<Subscriber>,
}

impl Plan {
    pub(crate) fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let subscribers = [
            ("healthy-queue", Topic::Standard, Kind::Queue, true),
            ("healthy-endpoint", Topic::Standard, Kind::Endpoint, true),
            ("healthy-fifo", Topic::Fifo, Kind::Queue, true),
            ("queue", Topic::Standard, Kind::Queue, false),
            ("endpoint", Topic::Standard, Kind::Endpoint, false),
            ("fifo", Topic::Fifo, Kind::Queue, false),
            ("chain", rng.choice(Topic::ALL).unwrap(), Kind::Chain, false),
        ];
        let subscribers = subscribers.map(|(name, topic, kind, is_healthy)| Subscriber {
            name,
            topic,
            kind,
            is_healthy,
            dialect: if rng.bool() { Dialect::Sns } else { Dialect::Cmq },
            retry: (kind == Kind::Endpoint && !is_healthy && rng.bool()).then_some(Retry::Backoff),
            has_dead_letter_queue: !is_healthy && kind != Kind::Chain && rng.bool(),
        });
        let loss = rng.choice([0.0, 0.001, 0.02]).unwrap();
        Self {
            // Three nodes take several times as long as one. Any twelve seeds in a row have each size with each engine.
            nodes: if seed % 4 == 3 { 3 } else { 1 },
            engine: [Engine::New, Engine::Old, Engine::Raised][(seed % 3) as usize],
            shards: rng.u16(1..=3),
            link: Link {
                delay_us: (100, rng.u64(500..10_000)),
                loss,
                duplicate: loss,
                keeps_order: rng.bool(),
            },
            skew_ms: 200,
            turn_ms_max: rng.u64(30..60),
            log_bytes: rng.choice([3_000, 1 << 30]).unwrap(),
            has_low_bounds: false,
            has_trash: false,
            subscribers: subscribers.into(),
        }
    }
}
