//! What waits for the driver: requests, messages of other nodes, and queries.
//!
//! Workers post requests to a lock-free queue. Whoever takes the lock first moves them to the mail, so all inputs keep their order. A
//! worker needs the lock only to wake an idle driver, or when the inbox is so full that the shares of queues matter.

use std::collections::HashMap;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, fence};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cmq_engine::attributes::QueueId;
use cmq_storage::StoreError;
use crossbeam_queue::SegQueue;
use foldhash::fast::FixedState;
use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::Notify;

use super::counters::Counters;
use super::handle::Token;
use super::hangs::Step;
use super::large_sends::Windows;
use super::observer::Observer;
use crate::bodies::ColdRead;
use crate::driver::Driver;
use crate::requests::share::Share;
use crate::{Input, PeerBody, PeerMessage, Reply, Request};

/// What a request counts beside its bodies, in bytes.
pub(super) const REQUEST_BYTES: usize = 256;

/// Looks at the driver between two turns, or orders something of it.
pub(super) type Query = Box<dyn FnOnce(&mut Driver<Token>) + Send>;

/// Whether something can wait for the disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// It can: it would only wait in the driver.
    WithTheDisk,
    /// It cannot.
    Now,
}

impl Urgency {
    pub(super) fn of(message: &PeerMessage) -> Self {
        if matches!(message.body, PeerBody::Call(_)) { Self::WithTheDisk } else { Self::Now }
    }
}

/// What the driver thread may be waiting for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Waiting {
    /// It turns.
    No,
    /// Anything.
    Anything,
    /// Only what cannot wait for the disk: requests would.
    Urgent,
}

/// A request with what it counts for.
pub(super) struct Posted {
    pub(super) token: Token,
    pub(super) request: Request,
    pub(super) queue: Option<QueueId>,
    pub(super) body_bytes: usize,
}

/// A [`Share`] that changes without a lock.
#[derive(Default)]
struct AtomicShare {
    requests: AtomicUsize,
    bytes: AtomicUsize,
}

impl AtomicShare {
    /// Returns the share before.
    fn add(&self, Share { requests, bytes }: Share) -> Share {
        Share {
            requests: self.requests.fetch_add(requests, Relaxed),
            bytes: self.bytes.fetch_add(bytes, Relaxed),
        }
    }

    fn remove(&self, Share { requests, bytes }: Share) {
        self.requests.fetch_sub(requests, Relaxed);
        self.bytes.fetch_sub(bytes, Relaxed);
    }
}

pub(super) struct Mail {
    pub(super) inputs: Vec<Input<Token>>,
    pub(super) queries: Vec<Query>,
    /// Those that have run.
    pub(super) reads: Vec<ColdRead>,
    pub(super) taken: Share,
    /// Bytes of what other nodes say.
    pub(super) peer_bytes: usize,
    /// What each queue has in it; changes of the catalogue are of no queue. No client chooses an id, so a quick hash is safe.
    shares: HashMap<Option<QueueId>, Share, FixedState>,
    waiting: Waiting,
    pub(super) failure: Option<StoreError>,
    pub(super) is_over: bool,
}

impl Mail {
    fn add(&mut self, Posted { token, request, queue, body_bytes }: Posted) {
        if self.is_over {
            return token.answer(Reply::Stopping);
        }
        self.shares.entry(queue).or_default().add(REQUEST_BYTES + body_bytes);
        self.taken.add(REQUEST_BYTES + body_bytes);
        self.inputs.push(Input::Request(token, request));
    }
}

pub(super) struct Inbox {
    posted: SegQueue<Posted>,
    /// By the requests in `posted` and in the mail.
    taken: AtomicShare,
    /// Whether the driver will look at `posted` without being woken. A simulated driver never does, nor one that is over.
    is_driver_busy: AtomicBool,
    mail: Mutex<Mail>,
    arrived: Condvar,
    /// A simulated driver is a task, which cannot wait for a condition variable.
    #[cfg(feature = "test-support")]
    pub(super) arrived_in_simulation: Notify,
    max: Share,
    pub(super) windows: Windows,
    pub(super) counters: Counters,
    pub(super) observer: OnceLock<Arc<dyn Observer>>,
    pub(super) next_ticket: AtomicU64,
    /// The driver took what was there.
    pub(super) emptied: Notify,
    /// As the driver said last, for those who ask with every call.
    pub(super) sends_clients_away: AtomicBool,
    /// Whether the broker's settings ask for shares.
    pub(super) has_shares: AtomicBool,
    /// What the driver does between two waits.
    pub(super) turn: Step,
    /// The way of a batch to the disk.
    pub(super) commit: Step,
    /// The wait for the next cold read to end.
    pub(super) read: Step,
}

impl Inbox {
    /// An empty one that takes at most so much.
    pub(super) fn new(max: Share) -> Self {
        let mail = Mail {
            inputs: Vec::new(),
            queries: Vec::new(),
            reads: Vec::new(),
            taken: Share::default(),
            peer_bytes: 0,
            shares: HashMap::default(),
            waiting: Waiting::No,
            failure: None,
            is_over: false,
        };
        Self {
            posted: SegQueue::new(),
            taken: AtomicShare::default(),
            is_driver_busy: AtomicBool::new(false),
            mail: Mutex::new(mail),
            arrived: Condvar::new(),
            #[cfg(feature = "test-support")]
            arrived_in_simulation: Notify::new(),
            max,
            windows: Windows::new(),
            counters: Counters::new(),
            observer: OnceLock::new(),
            next_ticket: AtomicU64::new(0),
            emptied: Notify::new(),
            sends_clients_away: AtomicBool::new(false),
            has_shares: AtomicBool::new(false),
            turn: Step::default(),
            commit: Step::default(),
            read: Step::default(),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Mail> {
        self.collect(self.mail.lock())
    }

    fn collect<'a>(&self, mut mail: MutexGuard<'a, Mail>) -> MutexGuard<'a, Mail> {
        while let Some(posted) = self.posted.pop() {
            mail.add(posted);
        }
        mail
    }

    /// Puts a request in. False: its queue has no room.
    pub(super) fn post(&self, posted: Posted) -> bool {
        let own = Share { requests: 1, bytes: REQUEST_BYTES + posted.body_bytes };
        let total = self.taken.add(own);
        // No queue has more than the total, so its own share need not be known.
        if total.may_take(posted.body_bytes, total, self.max) {
            self.posted.push(posted);
            // With the fence in `set_busy`: either the driver sees the request, or this sees that it waits.
            fence(SeqCst);
            if !self.is_driver_busy.load(Relaxed) {
                self.wake(self.lock(), Urgency::WithTheDisk);
            }
            return true;
        }
        let mut mail = self.lock();
        let share = mail.shares.get(&posted.queue).copied().unwrap_or_default();
        if !mail.is_over && !share.may_take(posted.body_bytes, mail.taken, self.max) {
            self.taken.remove(own);
            return false;
        }
        mail.add(posted);
        self.wake(mail, Urgency::WithTheDisk);
        true
    }

    fn set_busy(&self, is_busy: bool) {
        self.is_driver_busy.store(is_busy, Relaxed);
        fence(SeqCst);
    }

    /// Blocks the driver until what it `wants` may have arrived, at most for `timeout`.
    pub(super) fn wait<'a>(
        &self,
        mut mail: MutexGuard<'a, Mail>,
        wants: Waiting,
        timeout: Option<Duration>,
    ) -> MutexGuard<'a, Mail> {
        mail.waiting = wants;
        self.set_busy(wants == Waiting::Urgent);
        if wants == Waiting::Urgent || self.posted.is_empty() {
            match timeout {
                Some(timeout) => _ = self.arrived.wait_for(&mut mail, timeout),
                None => self.arrived.wait(&mut mail),
            }
        }
        mail.waiting = Waiting::No;
        self.set_busy(true);
        self.collect(mail)
    }

    /// Ends the inbox. The driver never saw the requests in it, or later ones, so they were surely not done.
    pub(super) fn close(&self) {
        self.set_busy(false);
        let mut mail = self.lock();
        mail.is_over = true;
        for input in mail.inputs.drain(..) {
            if let Input::Request(token, _) = input {
                token.answer(Reply::Stopping);
            }
        }
        mail.queries.clear();
        drop(mail);
        self.emptied.notify_waiters();
    }

    /// Puts something in, unless the node is over.
    pub(super) fn put(&self, urgency: Urgency, put: impl FnOnce(&mut Mail)) {
        let mut mail = self.lock();
        if !mail.is_over {
            put(&mut mail);
            self.wake(mail, urgency);
        }
    }

    /// Hands all mail to the driver: the inputs go to `inputs`, which is empty.
    pub(super) fn take(&self, mut mail: MutexGuard<'_, Mail>, inputs: &mut Vec<Input<Token>>) -> Vec<Query> {
        self.taken.remove(std::mem::take(&mut mail.taken));
        mail.shares.clear();
        if std::mem::take(&mut mail.peer_bytes) > 0 {
            self.emptied.notify_waiters();
        }
        std::mem::swap(&mut mail.inputs, inputs);
        std::mem::take(&mut mail.queries)
    }

    /// Wakes the driver for what was put in, unless it waits for the disk and that can wait too.
    pub(super) fn wake(&self, mut mail: MutexGuard<'_, Mail>, urgency: Urgency) {
        #[cfg(feature = "test-support")]
        self.arrived_in_simulation.notify_one();
        if mail.waiting == Waiting::Anything || mail.waiting == Waiting::Urgent && urgency == Urgency::Now {
            mail.waiting = Waiting::No;
            self.is_driver_busy.store(true, Relaxed);
            drop(mail);
            self.arrived.notify_one();
        }
    }
}
