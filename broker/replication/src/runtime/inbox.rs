//! What waits for the driver: requests, messages of other nodes, and queries.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};

use cmq_engine::attributes::QueueId;
use cmq_storage::StoreError;
use foldhash::fast::FixedState;
use tokio::sync::Notify;

use super::counters::Counters;
use super::handle::Token;
use super::hangs::Step;
use super::large_sends::Windows;
use super::observer::Observer;
use crate::bodies::ColdRead;
use crate::driver::Driver;
use crate::requests::share::Share;
use crate::{Input, PeerBody, PeerMessage};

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

pub(super) struct Mail {
    pub(super) inputs: Vec<Input<Token>>,
    pub(super) queries: Vec<Query>,
    /// Those that have run.
    pub(super) reads: Vec<ColdRead>,
    pub(super) taken: Share,
    /// Bytes of what other nodes say.
    pub(super) peer_bytes: usize,
    /// What each queue has in it; changes of the catalogue are of no queue. No client chooses an id, so a quick hash is safe.
    pub(super) shares: HashMap<Option<QueueId>, Share, FixedState>,
    pub(super) waiting: Waiting,
    pub(super) failure: Option<StoreError>,
    pub(super) is_over: bool,
}

pub(super) struct Inbox {
    mail: Mutex<Mail>,
    pub(super) arrived: Condvar,
    /// A simulated driver is a task, which cannot wait for a condition variable.
    #[cfg(feature = "test-support")]
    pub(super) arrived_in_simulation: Notify,
    pub(super) max: Share,
    pub(super) windows: Windows,
    pub(super) counters: Counters,
    pub(super) observer: OnceLock<Arc<dyn Observer>>,
    pub(super) next_ticket: AtomicU64,
    /// The driver took what was there.
    pub(super) emptied: Notify,
    /// As the driver said last, for those who ask with every call.
    pub(super) sends_clients_away: AtomicBool,
    /// The catalogue's engine version after the last turn.
    pub(super) engine: AtomicU32,
    /// Whether the broker's settings ask for shares.
    pub(super) wants_shares: AtomicBool,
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
            engine: AtomicU32::new(0),
            wants_shares: AtomicBool::new(false),
            turn: Step::default(),
            commit: Step::default(),
            read: Step::default(),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Mail> {
        // A panic of another thread while it held the lock left the mail as it was: a list of whole inputs.
        self.mail.lock().unwrap_or_else(PoisonError::into_inner)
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
        mail.waiting = Waiting::No;
        mail.taken = Share::default();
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
            drop(mail);
            self.arrived.notify_one();
        }
    }
}
