//! Requests of a group that wait for the next log entry, and whose turn it is.
//!
//! Receives and deletes have a share of their own, so that they go on while producers fill the log. Within each share
//! queues take turns by the bytes that their operations move, so that one busy queue does not hold up the others. What a
//! turn of the driver takes is bounded too: a quiet queue waits for one turn of the others, not for all that they have.

mod line;

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::CatalogueCommand;
use cmq_engine::command::Command;
use cmq_engine::limits::ENTRY_BODIES_MAX;

use crate::backup::cut::is_removal;
use crate::requests::forwarder::{CallId, Work};
use crate::requests::share::Share;
use crate::requests::waiters::Waiter;
use line::Line;

/// Bytes of operations in one entry; a single larger operation has an entry of its own.
pub const ENTRY_BYTES_MAX: usize = 1 << 20;
/// Bytes that the sends of one turn bring, and about as many that its receives hand out.
pub const TURN_BYTES_MAX: usize = 4 << 20;
/// Operations of clients that wait in one group at most.
///
/// Beyond it: the caller gets a retryable error. A queue may take half of what the others leave free, so a quiet queue always finds room.
pub const WAITING_OPERATIONS_MAX: usize = 32_768;
/// Bytes that wait in one group at most.
///
/// Beyond it: sends get a retryable error, while receives and deletes go on.
pub const WAITING_BYTES_MAX: usize = 16 << 20;
/// Changes of the catalogue that wait at most.
///
/// Beyond it: the caller gets a retryable error.
pub const WAITING_CHANGES_MAX: usize = 4_096;
/// Changes of the catalogue in one entry.
const CHANGES_PER_ENTRY: usize = 1_024;
/// What an operation costs beside its bodies.
const OPERATION_BYTES: usize = 64;

/// Who is answered when an operation was applied.
#[derive(Debug)]
pub(crate) enum ReplyTo<T> {
    /// A client of this node.
    Client(T),
    /// A receive of a client of this node, which may have to wait on.
    Receive(Waiter<T>),
    /// A client of another node, which finds this in the log.
    Elsewhere(CallId),
    /// A client of this process that was told that its call has timed out, and so never learns the outcome.
    Gone,
    /// Nobody: the leader's own operation.
    Own,
}

impl<T> ReplyTo<T> {
    /// See [`Waiter::speculates_until_ms`].
    pub(crate) fn speculates_until_ms(&self) -> Option<u64> {
        if let Self::Receive(waiter) = self { waiter.speculates_until_ms } else { None }
    }
}

/// An operation that waits for an entry.
#[derive(Debug)]
pub(crate) struct Operation<T> {
    pub(crate) caller: ReplyTo<T>,
    pub(crate) command: Command,
    pub(crate) bodies: Vec<Bytes>,
    /// Monotonic milliseconds from which it is too late for its caller; None: never.
    pub(crate) until_ms: Option<u64>,
    /// Bytes that it moves, about: what the queue pays for it.
    cost: usize,
}

impl<T> Operation<T> {
    /// An operation of a client. `message_bytes` is what a message of the queue has, about.
    pub(crate) fn new(
        caller: ReplyTo<T>,
        command: Command,
        bodies: Vec<Bytes>,
        message_bytes: usize,
    ) -> Self {
        let cost = OPERATION_BYTES
            + match &command {
                Command::Receive { max, max_bytes, .. } => {
                    let max = usize::from(*max);
                    max * OPERATION_BYTES + (max * message_bytes).min(*max_bytes as usize)
                }
                Command::Delete { deliveries, .. } => deliveries.len() * OPERATION_BYTES,
                Command::ChangeVisibility { deliveries, .. } => deliveries.len() * OPERATION_BYTES,
                Command::Take { messages, .. } => {
                    messages.iter().map(|it| OPERATION_BYTES + it.group.as_deref().map_or(0, str::len)).sum()
                }
                _ => bodies.iter().map(Bytes::len).sum(),
            };
        Self { caller, command, bodies, until_ms: None, cost }
    }

    fn own(command: Command) -> Self {
        Self { caller: ReplyTo::Own, command, bodies: Vec::new(), until_ms: None, cost: OPERATION_BYTES }
    }

    /// Whether it is too late for its caller.
    pub(crate) fn is_late(&self, now_ms: u64) -> bool {
        self.until_ms.is_some_and(|until_ms| until_ms <= now_ms)
    }

    /// Bytes of memory and of the entry.
    fn bytes(&self) -> usize {
        OPERATION_BYTES + self.bodies.iter().map(Bytes::len).sum::<usize>()
    }

    fn queue(&self) -> QueueId {
        self.command.queue().unwrap_or(QueueId(0))
    }
}

/// What a turn may still take.
#[derive(Debug)]
pub(crate) struct Allowance {
    sends: usize,
    others: usize,
}

impl Default for Allowance {
    fn default() -> Self {
        Self { sends: TURN_BYTES_MAX, others: TURN_BYTES_MAX }
    }
}

impl Allowance {
    /// For a turn whose sends end with the one that reaches so many bytes, at the latest.
    pub(crate) fn with_sends(bytes: usize) -> Self {
        Self { sends: bytes.min(TURN_BYTES_MAX), ..Self::default() }
    }
}

/// The operations of one group that wait.
#[derive(Debug)]
pub(crate) struct Pending<T> {
    /// Before everything else: what brings the shard to a revision that the others count on.
    own: VecDeque<Operation<T>>,
    others: Line<T>,
    sends: Line<T>,
    /// The barrier of a backup, and the removals that wait behind it. They count toward the limits.
    barrier: Option<QueueId>,
    held: Vec<Operation<T>>,
    catalogue: VecDeque<(ReplyTo<T>, CatalogueCommand)>,
    /// Bytes of the labels in them.
    label_bytes: usize,
    total: Share,
    shares: BTreeMap<QueueId, Share>,
}

impl<T> Default for Pending<T> {
    fn default() -> Self {
        Self {
            own: VecDeque::new(),
            others: Line::default(),
            sends: Line::default(),
            barrier: None,
            held: Vec::new(),
            catalogue: VecDeque::new(),
            label_bytes: 0,
            total: Share::default(),
            shares: BTreeMap::new(),
        }
    }
}

impl<T> Pending<T> {
    /// Whether nothing waits that an entry could take.
    pub(crate) fn is_empty(&self) -> bool {
        self.own.is_empty() && self.others.is_empty() && self.sends.is_empty() && self.catalogue.is_empty()
    }

    /// Whether a turn takes anything more.
    pub(crate) fn has_more(&self, allowance: &Allowance) -> bool {
        !self.own.is_empty()
            || !self.catalogue.is_empty()
            || !self.others.is_empty() && allowance.others > 0
            || !self.sends.is_empty() && allowance.sends > 0
    }

    /// Whether an operation of `queue` with so many bytes of bodies may wait here.
    pub(crate) fn has_room(&self, queue: QueueId, bytes: usize) -> bool {
        const MAX: Share = Share { requests: WAITING_OPERATIONS_MAX, bytes: WAITING_BYTES_MAX };
        let own = self.shares.get(&queue).copied().unwrap_or_default();
        own.may_take(bytes, self.total, MAX)
    }

    /// Bytes that wait.
    pub(crate) fn bytes(&self) -> usize {
        self.total.bytes
    }

    /// The sends that wait and the speculative receives behind them, those of each queue in order.
    pub(crate) fn sends(&self) -> impl Iterator<Item = &Command> {
        self.sends.iter().map(|operation| &operation.command)
    }

    pub(crate) fn push_own(&mut self, command: Command) {
        self.own.push_back(Operation::own(command));
    }

    pub(crate) fn push(&mut self, operation: Operation<T>) {
        let (queue, bytes) = (operation.queue(), operation.bytes());
        self.total.add(bytes);
        self.shares.entry(queue).or_default().add(bytes);
        if self.barrier.is_some() && is_removal(&operation.command) {
            self.held.push(operation);
        } else {
            self.line_up(queue, operation);
        }
    }

    /// Keeps the removals that come from now on out of the log, while this is the barrier. None of them waits for a second one.
    pub(crate) fn hold_removals(&mut self, barrier: Option<QueueId>) {
        if barrier != self.barrier {
            self.barrier = barrier;
            for operation in std::mem::take(&mut self.held) {
                self.line_up(operation.queue(), operation);
            }
        }
    }

    pub(crate) fn has_held(&self) -> bool {
        !self.held.is_empty()
    }

    fn line_up(&mut self, queue: QueueId, operation: Operation<T>) {
        let is_send = matches!(operation.command, Command::Send { .. } | Command::CompleteAndSend { .. });
        let follows_send = operation.caller.speculates_until_ms().is_some();
        let line = if is_send || follows_send { &mut self.sends } else { &mut self.others };
        line.push(queue, operation);
    }

    /// Whether one more change of the catalogue may wait here.
    pub(crate) fn has_room_for_change(&self) -> bool {
        self.catalogue.len() < WAITING_CHANGES_MAX && self.label_bytes < WAITING_BYTES_MAX
    }

    pub(crate) fn push_catalogue(&mut self, caller: ReplyTo<T>, command: CatalogueCommand) {
        self.label_bytes += command.label_bytes();
        self.catalogue.push_back((caller, command));
    }

    /// The catalogue commands of the next entry.
    pub(crate) fn take_catalogue(&mut self) -> Vec<(ReplyTo<T>, CatalogueCommand)> {
        let mut bytes = 0;
        let fits = |(_, command): &&(ReplyTo<T>, CatalogueCommand)| {
            bytes += command.label_bytes();
            bytes <= ENTRY_BYTES_MAX
        };
        let count = self.catalogue.iter().take(CHANGES_PER_ENTRY).take_while(fits).count();
        let taken: Vec<_> = self.catalogue.drain(..count.max(1).min(self.catalogue.len())).collect();
        self.label_bytes -= taken.iter().map(|(_, command)| command.label_bytes()).sum::<usize>();
        taken
    }

    /// The operations of the next entry, and the late ones among them. Those cost nothing, or a long line would refuse all for ever.
    pub(crate) fn take(&mut self, allowance: &mut Allowance, now_ms: u64) -> Vec<Operation<T>> {
        let mut taken: Vec<Operation<T>> = self.own.drain(..).collect();
        let own = taken.len();
        self.others.take(&mut taken, |next| {
            let fits = allowance.others > 0;
            if !next.is_late(now_ms) {
                allowance.others = allowance.others.saturating_sub(next.cost);
            }
            fits
        });
        let mut is_empty = taken.is_empty();
        let (mut bytes, mut bodies) = (taken.iter().map(Operation::bytes).sum::<usize>(), 0);
        self.sends.take(&mut taken, |next| {
            let fits = (is_empty || bytes + next.bytes() <= ENTRY_BYTES_MAX)
                && bodies + next.bodies.len() <= ENTRY_BODIES_MAX
                && allowance.sends > 0;
            if fits {
                is_empty = false;
                bytes += next.bytes();
                bodies += next.bodies.len();
                allowance.sends = allowance.sends.saturating_sub(next.cost);
            }
            fits
        });
        self.forget(&taken[own..]);
        taken
    }

    /// Takes the sends that are too late, wherever they stand.
    pub(crate) fn take_late_sends(&mut self, now_ms: u64) -> Vec<Operation<T>> {
        let late = self.sends.take_late(now_ms);
        self.forget(&late);
        late
    }

    fn forget(&mut self, taken: &[Operation<T>]) {
        for operation in taken {
            self.total.remove(operation.bytes());
            if let Some(share) = self.shares.get_mut(&operation.queue()) {
                share.remove(operation.bytes());
                if share.is_empty() {
                    self.shares.remove(&operation.queue());
                }
            }
        }
    }

    /// Takes everything, for when the lead is lost.
    pub(crate) fn drain(&mut self) -> Vec<(ReplyTo<T>, Work)> {
        (self.total, self.label_bytes) = (Share::default(), 0);
        self.shares.clear();
        let operations = self.own.drain(..).chain(self.others.drain()).chain(self.sends.drain());
        let of_shard = operations.chain(self.held.drain(..)).map(|operation| {
            let Operation { caller, command, bodies, .. } = operation;
            (caller, Work::Shard(command, bodies))
        });
        let of_catalogue =
            self.catalogue.drain(..).map(|(caller, command)| (caller, Work::Catalogue(command)));
        of_shard.chain(of_catalogue).collect()
    }
}

#[cfg(test)]
mod tests;
