//! What the callers of a port hold together. `giving_way` decides who makes room when something is used up.
//!
//! What cannot be refused is taken as an *overdraft*. Only its connection is charged, not the port. A new overdraft closes the slow
//! holders of earlier ones.

mod backpressure;
mod giving_way;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicIsize, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cmq_base::answers::{AnswerMemory, AnswerShare, WaitList};
use parking_lot::{Mutex, MutexGuard};
use prometheus::IntCounter;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::limits::{ANSWERS_MOVE_WITHIN, LARGE_BODY_BYTES, READ_BUFFER_BYTES};
use backpressure::LargeBodies;
pub(super) use backpressure::Turn;
use giving_way::Group;

/// Of what a caller holds, so much must move within [`MOVES_WITHIN`](super::limits::MOVES_WITHIN): one in so many bytes, or calls.
const MOVES_ONE_IN: usize = 8;
/// Of its answers, it is enough to read so much within [`ANSWERS_MOVE_WITHIN`].
const READS_ONE_IN: usize = 32;

/// Something that a port has a bounded amount of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Resource {
    /// Open connections.
    Connections,
    /// Requests in progress.
    Calls,
    /// Memory for heads and bodies of requests, from their first byte until the call is answered.
    RequestBytes,
    /// Memory for answers that are not read yet.
    AnswerBytes,
    /// Memory for the streams of HTTP/2 whose answers are not read yet, with the refusals among them. It is apart from that for
    /// answers, for anybody can fill it with a few bytes.
    StreamBytes,
}

const RESOURCES: usize = 5;
/// What comes back when a client reads.
const UNREAD: [Resource; 2] = [Resource::AnswerBytes, Resource::StreamBytes];

/// How much a port has of each [`Resource`], in their order.
pub type Amounts = [usize; RESOURCES];

/// All of a resource is in use by callers who do not have to give way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UsedUp;

/// The callers of one port; cheap to clone.
#[derive(Clone, Debug)]
pub struct Callers(Arc<Port>);

#[derive(Debug)]
struct Port {
    all: Amounts,
    free: [AtomicIsize; RESOURCES],
    /// Receives that wait for [`Resource::AnswerBytes`].
    receives: WaitList,
    large_bodies: LargeBodies,
    started: Instant,
    closed: IntCounter,
    open: Mutex<Open>,
}

#[derive(Debug, Default)]
struct Open {
    callers: HashMap<u64, Caller>,
    next: u64,
    /// Groups that searched without finding room, and until when they pause, in milliseconds.
    paused: HashMap<(Group, Resource), u64>,
    /// Until when nobody searches for slow holders of overdrafts, in milliseconds.
    overdrafts_paused_ms: u64,
}

impl Callers {
    /// `closed` counts connections that gave way.
    pub fn new(all: Amounts, closed: IntCounter) -> Self {
        let free = all.map(|amount| AtomicIsize::new(isize::try_from(amount).unwrap_or(isize::MAX)));
        let (receives, large_bodies, open) = Default::default();
        Self(Arc::new(Port { all, free, receives, large_bodies, started: Instant::now(), closed, open }))
    }

    /// Takes note of a new connection.
    pub fn enter(&self, peer: IpAddr) -> Result<Entered, UsedUp> {
        let mut open = self.0.open();
        let number = open.next;
        open.next += 1;
        drop(open);
        let caller = Caller(Arc::new(Account {
            port: self.0.clone(),
            peer,
            tenant: OnceLock::new(),
            held: Default::default(),
            receiving: AtomicUsize::new(0),
            head_bytes: AtomicUsize::new(0),
            read_bytes: AtomicUsize::new(0),
            reads_until_ms: AtomicU64::new(0),
            written_off: Default::default(),
            task: OnceLock::new(),
        }));
        let place = caller.take(Resource::Connections, 1)?;
        self.0.open().callers.insert(number, caller.clone());
        Ok(Entered { caller, number, _place: place })
    }
}

impl Port {
    fn open(&self) -> MutexGuard<'_, Open> {
        self.open.lock()
    }

    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn take(&self, resource: Resource, amount: usize) -> bool {
        let Ok(amount) = isize::try_from(amount) else { return false };
        let take = |free: isize| (free >= amount).then(|| free - amount);
        self.free[resource as usize].try_update(Relaxed, Relaxed, take).is_ok()
    }

    fn give_back(&self, resource: Resource, amount: usize) {
        self.free[resource as usize].fetch_add(amount as isize, Relaxed);
    }
}

/// A connection for as long as it is served.
#[derive(Debug)]
pub struct Entered {
    caller: Caller,
    number: u64,
    _place: Taken,
}

impl Entered {
    /// The account of this connection.
    pub fn caller(&self) -> &Caller {
        &self.caller
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        self.caller.head_ended();
        self.caller.0.port.open().callers.remove(&self.number);
    }
}

/// Who calls on one connection; cheap to clone.
#[derive(Clone, Debug)]
pub struct Caller(Arc<Account>);

#[derive(Debug)]
struct Account {
    port: Arc<Port>,
    peer: IpAddr,
    tenant: OnceLock<Arc<str>>,
    /// What may have to give way: not what the broker itself is working on.
    held: [Share; RESOURCES],
    /// Bodies that the client is still sending.
    receiving: AtomicUsize,
    /// Bytes of the head of HTTP/1 that has not come to its end yet.
    head_bytes: AtomicUsize,
    /// Bytes that the socket has taken, since it last earned time by that.
    read_bytes: AtomicUsize,
    /// The end of that time. Only such bytes earn it: to ask for an answer and to reset its stream costs nothing.
    reads_until_ms: AtomicU64,
    /// What others were given before this connection has given it back.
    written_off: [AtomicUsize; RESOURCES],
    task: OnceLock<AbortHandle>,
}

/// An amount, and when enough of it last moved.
#[derive(Debug, Default)]
struct Share {
    amount: AtomicUsize,
    /// What is held on top of the amount, and was not taken from the port.
    overdraft: AtomicUsize,
    moved: AtomicUsize,
    moved_ms: AtomicU64,
}

impl Share {
    fn total(&self) -> usize {
        self.amount.load(Relaxed) + self.overdraft.load(Relaxed)
    }

    /// Takes note that so much came or went.
    fn moved(&self, amount: usize, now_ms: u64) {
        if reaches(&self.moved, amount, self.total().div_ceil(MOVES_ONE_IN)) {
            self.moved_ms.store(now_ms, Relaxed);
        }
    }
}

/// Adds to a count, and says whether it has reached the goal. It then begins anew. Two at once may lose one of them, which does no harm.
fn reaches(count: &AtomicUsize, more: usize, goal: usize) -> bool {
    let sum = count.load(Relaxed) + more;
    count.store(if sum >= goal { 0 } else { sum }, Relaxed);
    sum >= goal
}

impl Caller {
    /// The task that serves the connection: it is ended when the connection gives way.
    pub fn is_served_by(&self, task: AbortHandle) {
        // Set once, by the accept loop.
        let _ = self.0.task.set(task);
    }

    /// The address that the connection comes from.
    pub fn peer(&self) -> IpAddr {
        self.0.peer
    }

    /// Takes some of a resource for this caller. Where it is used up, connections that have to give way are closed.
    pub fn take(&self, resource: Resource, amount: usize) -> Result<Taken, UsedUp> {
        let mut taken = Taken::new(self, resource, 0);
        taken.grow(amount)?;
        Ok(taken)
    }

    /// Memory for a long head of HTTP/2. Its client may have sent it in a few bytes, so its connection counts as slow until
    /// enough bytes of bodies have come.
    pub(super) fn take_for_compressed_head(&self, bytes: usize) -> Result<Taken, UsedUp> {
        let mut taken = self.take(Resource::RequestBytes, bytes)?;
        taken.kind = Kind::CompressedHead;
        let held = &self.0.held[Resource::RequestBytes as usize];
        held.moved.store(0, Relaxed);
        held.moved_ms.store(0, Relaxed);
        Ok(taken)
    }

    /// Memory for a body, none yet. Its call waits for the client until [`Taken::received`].
    pub(super) fn begin_body(&self) -> Taken {
        self.0.receiving.fetch_add(1, Relaxed);
        let mut taken = Taken::new(self, Resource::RequestBytes, 0);
        taken.kind = Kind::Body;
        taken
    }

    /// As [`Self::take`], but where no room can be made, it is an overdraft.
    pub(super) fn take_anyway(&self, resource: Resource, amount: usize) -> Taken {
        let mut taken = Taken::new(self, resource, 0);
        if taken.grow(amount).is_err() {
            let (held, now_ms) = (&self.0.held[resource as usize], self.0.port.now_ms());
            self.0.port.close_overdrawn(resource, &self.0, now_ms);
            held.overdraft.fetch_add(amount, Relaxed);
            held.moved(amount, now_ms);
            taken.overdraft = amount;
        }
        taken
    }

    /// For an answer with messages, which takes its memory before they are handed out.
    pub fn answer_share(&self) -> AnswerShare {
        AnswerShare::new(self.0.clone())
    }

    /// Counts an answer until the client has read it. The memory that was set aside for it does; without any it is taken now.
    pub fn hold_answer(&self, share: AnswerShare, answer: Bytes) -> Result<Bytes, UsedUp> {
        let set_aside = share.hand_over();
        if set_aside == 0 {
            return Ok(self.take(Resource::AnswerBytes, answer.len())?.hold(answer));
        }
        let amount = answer.len().min(set_aside);
        self.0.port.give_back(Resource::AnswerBytes, set_aside - amount);
        self.0.hold(Resource::AnswerBytes, amount);
        Ok(Taken::new(self, Resource::AnswerBytes, amount).hold(answer))
    }

    /// Takes note of bytes that came on HTTP/1. Those of a long head take memory until it is complete.
    pub(super) fn received(&self, bytes: usize) -> Result<(), UsedUp> {
        if self.0.held(Resource::Calls) > 0 {
            return Ok(());
        }
        let before = self.0.head_bytes.load(Relaxed);
        let more = counted_of_head(before + bytes) - counted_of_head(before);
        if more > 0 {
            self.0.take(Resource::RequestBytes, more)?;
        }
        self.0.head_bytes.store(before + bytes, Relaxed);
        Ok(())
    }

    /// Takes note of bytes that the client has taken of its answers.
    pub(super) fn sent(&self, bytes: usize) {
        for unread in UNREAD.map(|resource| &self.0.held[resource as usize]) {
            if unread.total() > 0 {
                unread.moved(bytes, self.0.port.now_ms());
            }
        }
        self.0.has_read(bytes);
    }

    /// The head has become a call, or there will be none.
    pub(super) fn head_ended(&self) {
        let counted = counted_of_head(self.0.head_bytes.swap(0, Relaxed));
        if counted > 0 {
            self.0.forget(Resource::RequestBytes, counted);
            self.0.port.give_back(Resource::RequestBytes, counted);
        }
    }
}

/// What a head takes of the memory for requests: nothing as long as it fits into the buffer that every connection has.
fn counted_of_head(bytes: usize) -> usize {
    if bytes > READ_BUFFER_BYTES { bytes } else { 0 }
}

impl Account {
    fn held(&self, resource: Resource) -> usize {
        self.held[resource as usize].amount.load(Relaxed)
    }

    /// Earns time by bytes of answers that the socket has taken.
    fn has_read(&self, bytes: usize) {
        let unread = self.held(Resource::AnswerBytes);
        if unread > 0 && reaches(&self.read_bytes, bytes, unread.div_ceil(READS_ONE_IN)) {
            self.reads_until_ms.store(self.port.now_ms() + ANSWERS_MOVE_WITHIN.as_millis() as u64, Relaxed);
        }
    }

    fn take(&self, resource: Resource, amount: usize) -> Result<(), UsedUp> {
        if !self.take_of_port(resource, amount) {
            return Err(UsedUp);
        }
        self.hold(resource, amount);
        Ok(())
    }

    fn take_of_port(&self, resource: Resource, amount: usize) -> bool {
        let port = &self.port;
        port.take(resource, amount)
            || port.make_room(resource, amount, self, port.now_ms()) && port.take(resource, amount)
    }

    fn hold(&self, resource: Resource, amount: usize) {
        let held = &self.held[resource as usize];
        held.amount.fetch_add(amount, Relaxed);
        held.moved(amount, self.port.now_ms());
    }

    fn forget(&self, resource: Resource, amount: usize) {
        let held = &self.held[resource as usize];
        held.amount.fetch_sub(amount, Relaxed);
        held.moved(amount, self.port.now_ms());
    }

    /// Ends the connection. What it holds may be taken at once, though it comes back a moment later.
    fn close(&self) {
        for (held, (free, written_off)) in self.held.iter().zip(self.port.free.iter().zip(&self.written_off))
        {
            let amount = held.amount.load(Relaxed);
            written_off.store(amount, Relaxed);
            free.fetch_add(amount as isize, Relaxed);
        }
        self.port.closed.inc();
        if let Some(task) = self.task.get() {
            task.abort();
        }
    }
}

/// What is set aside here is the broker's until the answer is written: no connection gives way for it.
impl AnswerMemory for Account {
    fn take(&self, bytes: usize) -> bool {
        self.port.take(Resource::AnswerBytes, bytes)
    }

    fn take_from_others(&self, bytes: usize) -> bool {
        self.take_of_port(Resource::AnswerBytes, bytes)
    }

    fn give_back(&self, bytes: usize) {
        self.port.give_back(Resource::AnswerBytes, bytes);
    }

    fn wait_list(&self) -> &WaitList {
        &self.port.receives
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        // Everything has come back by now: each share holds on to its account.
        for (free, written_off) in self.port.free.iter().zip(&self.written_off) {
            free.fetch_sub(written_off.load(Relaxed) as isize, Relaxed);
        }
    }
}

/// Some of a resource; given back when dropped.
#[derive(Debug)]
pub struct Taken {
    caller: Caller,
    resource: Resource,
    amount: usize,
    overdraft: usize,
    /// Whether it waits for the client. What the broker is working on does not give way.
    is_clients: bool,
    kind: Kind,
}

/// What something was taken for, where that makes a difference.
#[derive(Clone, Copy, Debug)]
enum Kind {
    Body,
    /// A large body that has arrived, with its bytes.
    LargeBody(usize),
    CompressedHead,
    Other,
}

impl Taken {
    /// For an amount that the caller holds already.
    fn new(caller: &Caller, resource: Resource, amount: usize) -> Self {
        Self { caller: caller.clone(), resource, amount, overdraft: 0, is_clients: true, kind: Kind::Other }
    }

    /// Takes more of the same.
    pub fn grow(&mut self, amount: usize) -> Result<(), UsedUp> {
        self.caller.0.take(self.resource, amount)?;
        self.amount += amount;
        Ok(())
    }

    /// The same bytes, with the memory until the last of them is dropped.
    pub fn hold(self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(AccountedBytes { bytes, _memory: self })
    }

    /// The client has sent all of it, and it is the broker's turn.
    pub fn received(&mut self) {
        if !std::mem::take(&mut self.is_clients) {
            return;
        }
        let account = &self.caller.0;
        match self.kind {
            Kind::Body => {
                account.receiving.fetch_sub(1, Relaxed);
                account.forget(self.resource, self.amount);
                if self.amount >= LARGE_BODY_BYTES {
                    account.port.large_bodies.arrived(self.amount);
                    self.kind = Kind::LargeBody(self.amount);
                }
            }
            // Its end is no progress either: a reset is as cheap.
            Kind::CompressedHead => {
                _ = account.held[self.resource as usize].amount.fetch_sub(self.amount, Relaxed)
            }
            Kind::LargeBody(_) | Kind::Other => account.forget(self.resource, self.amount),
        }
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.received();
        if let Kind::LargeBody(bytes) = self.kind {
            self.caller.0.port.large_bodies.answered(bytes);
        }
        self.caller.0.port.give_back(self.resource, self.amount);
        if self.overdraft > 0 {
            let held = &self.caller.0.held[self.resource as usize];
            held.overdraft.fetch_sub(self.overdraft, Relaxed);
            held.moved(self.overdraft, self.caller.0.port.now_ms());
        }
    }
}

struct AccountedBytes {
    bytes: Bytes,
    _memory: Taken,
}

impl AsRef<[u8]> for AccountedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests;
