//! What all tasks of the soak share.

use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use cmq_harness::ledger::{Event, Ledger};
use cmq_harness::session::{Book, Queue};

use super::lanes::Lane;
use crate::stats::Latencies;

/// Failed calls that are kept with their text.
const SHOWN_MAX: usize = 5;

/// The seed of all subscribers' ledgers, which must expect the same bodies.
const TOPIC_SEED: u64 = u64::MAX;

/// What is timed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Send,
    BatchSend,
    Publish,
    Receive,
    BatchReceive,
    /// A receive that waits.
    Poll,
    Delete,
    BatchDelete,
    /// From the moment a message is acknowledged and due to its arrival at a waiting long poll.
    Delivery,
    CreateQueue,
    DeleteQueue,
    RewindQueue,
    ClearQueue,
}

impl Kind {
    pub(super) const ALL: [Kind; 13] = [
        Kind::Send,
        Kind::BatchSend,
        Kind::Publish,
        Kind::Receive,
        Kind::BatchReceive,
        Kind::Poll,
        Kind::Delete,
        Kind::BatchDelete,
        Kind::Delivery,
        Kind::CreateQueue,
        Kind::DeleteQueue,
        Kind::RewindQueue,
        Kind::ClearQueue,
    ];

    /// Its name in columns and tables.
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Send => "send",
            Kind::BatchSend => "batch_send",
            Kind::Publish => "publish",
            Kind::Receive => "receive",
            Kind::BatchReceive => "batch_receive",
            Kind::Poll => "poll",
            Kind::Delete => "delete",
            Kind::BatchDelete => "batch_delete",
            Kind::Delivery => "delivery",
            Kind::CreateQueue => "create_queue",
            Kind::DeleteQueue => "delete_queue",
            Kind::RewindQueue => "rewind_queue",
            Kind::ClearQueue => "clear_queue",
        }
    }
}

/// Latencies by [`Kind`].
pub(super) type Timings = [Latencies; Kind::ALL.len()];

/// How far the soak is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// Messages are sent.
    Load,
    /// No more; what is there is taken.
    Drain,
    /// Nobody calls any more.
    Over,
}

/// Shared by all tasks, which run on one thread.
pub(super) struct World {
    pub(super) broker: SocketAddr,
    pub(super) lanes: Vec<Lane>,
    /// With a queue for each lane.
    pub(super) book: Rc<Book>,
    pub(super) phase: Cell<Phase>,
    /// Unix time of the book's start.
    start_unix: Duration,
    timings: RefCell<Timings>,
    failed: Cell<u64>,
    failures: RefCell<Vec<String>>,
}

impl World {
    pub(super) fn new(broker: SocketAddr, lanes: Vec<Lane>) -> World {
        let queue = |(seed, lane): (u64, &Lane)| {
            let seed = if lane.subscribes { TOPIC_SEED } else { seed };
            let mut queue = Queue::new(lane.name, Ledger::new(seed, lane.rules));
            queue.dead_letter_queue = lane.dead_letter_queue.map(str::to_owned);
            queue
        };
        let book = Rc::new(Book::new((0..).zip(&lanes).map(queue).collect()));
        World {
            broker,
            lanes,
            book,
            phase: Cell::new(Phase::Load),
            start_unix: SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default(),
            timings: RefCell::default(),
            failed: Cell::new(0),
            failures: RefCell::default(),
        }
    }

    /// The queues that get a copy of each publish.
    pub(super) fn subscribers(&self) -> impl Iterator<Item = &Queue> {
        self.lanes.iter().zip(&self.book.queues).filter(|(lane, _)| lane.subscribes).map(|(_, queue)| queue)
    }

    /// Duration since the start.
    pub(super) fn now(&self) -> Duration {
        self.book.now()
    }

    /// The Unix second in which `time` lies.
    pub(super) fn unix_seconds(&self, time: Duration) -> u64 {
        (self.start_unix + time).as_secs()
    }

    /// The time of a Unix second.
    pub(super) fn at_unix(&self, seconds: u64) -> Duration {
        Duration::from_secs(seconds).saturating_sub(self.start_unix)
    }

    pub(super) fn time(&self, kind: Kind, latency: Duration) {
        self.timings.borrow_mut()[kind as usize].add(latency);
    }

    /// The latencies since the last look.
    pub(super) fn take_timings(&self) -> Timings {
        self.timings.take()
    }

    /// Counts a call that failed or was refused.
    pub(super) fn fail(&self, text: String) {
        self.failed.set(self.failed.get() + 1);
        let mut failures = self.failures.borrow_mut();
        if failures.len() < SHOWN_MAX {
            eprintln!("soak: {text}");
            failures.push(text);
        }
    }

    /// Calls that had no answer, or one that no load should bring about.
    pub(super) fn failed(&self) -> u64 {
        let totals = self.book.totals();
        let refused = [Event::SendRefused, Event::SendInDoubt, Event::ReceiveInDoubt, Event::DeleteInDoubt];
        self.failed.get() + refused.into_iter().map(|event| totals.get(event)).sum::<u64>()
    }

    pub(super) fn failures(&self) -> Vec<String> {
        self.failures.borrow().clone()
    }
}
