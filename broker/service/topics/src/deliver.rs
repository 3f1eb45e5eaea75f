//! Stores copies in their target queue, or in a hidden one. No right of a caller applies: topic and subscriber have agreed to each copy.

use std::sync::Arc;

use bytes::Bytes;
use cmq_cluster::failure;
use cmq_cluster::types::{Outgoing, ServiceError};
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::command::{NewMessage, Origin};
use cmq_engine::transfer::Transfer;
use cmq_queues::send;
use cmq_replication::{GroupId, Reply};

use crate::copy::{MessageCopy, Source};
use crate::faults::Fault;
use crate::traced::{CopyNote, CopyNotes};
use crate::{FailureCause, Subscription, Target, TopicCore};

/// What a publisher gets where a copy has no place. SDKs retry it.
const NO_ROOM: ServiceError = ServiceError::Busy(
    "the backlog of the topic or of a subscription is full (repair that subscriber, or set whenBacklogFull: Suspend on the topic)",
);
/// Bytes of several copies that go in one send.
const SEND_BYTES_MAX: usize = 512 << 10;

/// Why copies are not in their target queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rejection {
    /// The queue does not exist, or may not be used.
    Missing,
    /// The queue has no room.
    Full,
    /// The broker cannot write now, or does not know whether it did.
    Unavailable,
}

/// Stores the copies of publishes and dispatchers; cheap to clone.
#[derive(Clone, Debug)]
pub struct CopySender {
    pub(crate) core: Arc<TopicCore>,
}

/// Copies that one command stores.
#[derive(Default)]
struct Batch {
    home: Option<GroupId>,
    messages: Vec<NewMessage>,
    bodies: Vec<Bytes>,
    bytes: usize,
    /// Empty without a trace.
    noted: Vec<CopyNote>,
}

impl TopicCore {
    /// A sender that holds the core, so that a task can own it.
    pub fn copy_sender(self: &Arc<Self>) -> CopySender {
        CopySender { core: self.clone() }
    }

    /// None: it is missing, or the target is an endpoint.
    pub fn target_queue(&self, subscription: &Subscription) -> Option<Arc<QueueEntry>> {
        let Target::Queue(name) = &subscription.settings.target else { return None };
        self.usable_queue(subscription, name)
    }

    /// None: it is missing, or the subscription names none.
    pub fn dead_letter_queue(&self, subscription: &Subscription) -> Option<Arc<QueueEntry>> {
        self.usable_queue(subscription, subscription.settings.dead_letter_queue.as_ref()?)
    }

    /// The queue of a name, if a subscription may send to it. Owners change, so this is asked for each copy.
    fn usable_queue(&self, subscription: &Subscription, name: &str) -> Option<Arc<QueueEntry>> {
        let found = if Fault::ForeignQueue.is_active() {
            self.queues.any_queue(name)
        } else {
            self.agreed_queue(subscription, name)
        };
        found.filter(|queue| {
            let suits = subscription.is_fifo() || queue.attributes.kind == QueueKind::Standard;
            suits && !queue.attributes.closed
        })
    }
}

impl CopySender {
    /// Stores copies for a subscription of a standard topic. What its queue does not take goes to the outbox, so a subscriber's trouble
    /// never fails the publish.
    pub(crate) async fn deliver(
        &self,
        subscription: &Subscription,
        mut copies: Vec<MessageCopy>,
    ) -> Result<(), ServiceError> {
        if let Some(queue) = self.core.target_queue(subscription).filter(|_| !subscription.settings.is_paused)
        {
            let unfit = Vec::from_iter(copies.extract_if(.., |copy| !copy.suits(subscription, &queue)));
            if self.send_to_target(subscription, &copies).await.is_ok() {
                copies.clear();
            }
            copies.extend(unfit);
        }
        self.store_in_outbox(subscription, &copies).await
    }

    /// Sends copies to the target queue, and notes the outcome. After an error it may have some of them.
    pub(crate) async fn send_to_target(
        &self,
        subscription: &Subscription,
        copies: &[MessageCopy],
    ) -> Result<(), Rejection> {
        let Some(first) = copies.first() else { return Ok(()) };
        let name = subscription.settings.target.endpoint();
        let sent = match self.core.target_queue(subscription) {
            Some(queue) => {
                self.send_copies(subscription, &queue, copies, |copy| copy.for_queue(subscription, &queue))
                    .await
            }
            None => Err(ServiceError::QueueMissing(name.into())),
        };
        let (activity, now_ms) = (&subscription.activity, self.core.cluster.clock().0);
        match sent {
            Ok(()) => {
                activity.delivered(copies.len(), now_ms);
                Ok(())
            }
            Err(ServiceError::QueueMissing(_) | ServiceError::QueueClosed(_)) => {
                activity.failed(FailureCause::QueueMissing, &queue_missing(subscription), now_ms);
                Err(Rejection::Missing)
            }
            Err(
                error @ (ServiceError::HeapFull
                | ServiceError::TooManyInFlightOrDelayed
                | ServiceError::MemoryFull),
            ) => {
                activity.failed(FailureCause::QueueFull, &format!("queue {name}: {error}"), now_ms);
                Err(Rejection::Full)
            }
            // Without a source the publisher hears of it, and no copy waits.
            Err(error @ ServiceError::DiskFull) if first.source.is_some() => {
                activity.failed(FailureCause::QueueFull, &error.to_string(), now_ms);
                Err(Rejection::Unavailable)
            }
            Err(_) => Err(Rejection::Unavailable),
        }
    }

    /// Copies that [lack their envelope](MessageCopy::oversize) are parked at once: the subscriber must decide whether it can read them.
    pub(crate) async fn store_in_outbox(
        &self,
        subscription: &Subscription,
        copies: &[MessageCopy],
    ) -> Result<(), ServiceError> {
        for run in copies.chunk_by(|one, next| one.oversize == next.oversize) {
            let stored = if let Some(error) = run[0].oversize {
                self.park_without_envelope(subscription, run, error).await
            } else {
                let form = |copy: &MessageCopy| copy.for_outbox(subscription.is_fifo());
                self.send_copies(subscription, &subscription.entry, run, form).await
            };
            match stored {
                Err(ServiceError::QueueMissing(_)) if !self.core.index.has(subscription.id) => break,
                other => other.map_err(retryable)?,
            }
        }
        Ok(())
    }

    /// Stores copies in a `form`, those for one shard in order. It stops at the first error, so no watermark passes a missing copy.
    pub async fn send_copies(
        &self,
        subscription: &Subscription,
        queue: &QueueEntry,
        copies: &[MessageCopy],
        form: impl Fn(&MessageCopy) -> Outgoing,
    ) -> Result<(), ServiceError> {
        let mut batches: Vec<Batch> = Vec::new();
        let mut crosses_shards = false;
        let notes = CopyNotes::begin(&self.core, subscription, queue);
        for copy in copies {
            let outgoing = form(copy);
            let note = notes.as_ref().map(|notes| notes.prepare(copy, &outgoing));
            let own_home = if queue.role == Role::Queue { send::home(queue, &outgoing) } else { None };
            // Each shard recognises repetitions by itself, so a repeated copy must go where the first one went.
            let home = own_home.or(copy.source.map(|source| source.shard()));
            crosses_shards |= copy.source.is_some_and(|source| home != Some(source.shard()));
            let (mut message, body) = send::parts(queue, outgoing);
            mark(&mut message, copy.source, subscription, queue);
            let open = batches.iter().rposition(|batch| batch.home == home);
            let at =
                open.filter(|at| batches[*at].bytes + body.len() <= SEND_BYTES_MAX).unwrap_or_else(|| {
                    batches.push(Batch { home, ..Batch::default() });
                    batches.len() - 1
                });
            batches[at].bytes += body.len();
            batches[at].messages.push(message);
            batches[at].bodies.push(body);
            batches[at].noted.extend(note);
        }
        for Batch { home, messages, bodies, noted, .. } in batches {
            match self.core.cluster.node.send(queue.id, messages, bodies, home).await {
                Reply::Sent(shard, bodies) => {
                    notes.iter().for_each(|notes| notes.stored(&noted, shard, &bodies))
                }
                Reply::Refused(refusal) => {
                    return Err(self.core.queues.refused(&self.core.cluster.directory, refusal, queue).await);
                }
                other => return Err(failure(other)),
            }
        }
        if crosses_shards { self.core.pass_barrier().await } else { Ok(()) }
    }
}

/// Tells the engine where a copy comes from, and how to recognise a repetition: on a FIFO topic, in a replay, and in a redrive. Two
/// redrives can read the same copy before either deletes it, and the outbox then takes it once.
fn mark(message: &mut NewMessage, source: Option<Source>, subscription: &Subscription, to: &QueueEntry) {
    let Some(source) = source else { return message.set_deduplication(None) };
    let is_replayed = source.replayed.is_some();
    let once = (subscription.is_fifo() || is_replayed || to.id == subscription.id).then_some(source);
    let deduplication =
        once.filter(|_| !Fault::CopyWithoutHash.is_active()).map(|source| source.hash(subscription));
    let keeps_source = is_replayed || Some(source.queue) == subscription.fifo_topic();
    let kind = if keeps_source { Transfer::FanOut } else { Transfer::Move };
    message.origin =
        match once.and_then(Source::sequence).filter(|_| !Fault::TransferWithoutWatermark.is_active()) {
            Some(sequence) => Origin::SequencedTransfer { kind, sequence },
            None => Origin::Transfer { kind, deduplication },
        };
}

/// Why a subscription's target queue is not usable, for its status.
pub(crate) fn queue_missing(subscription: &Subscription) -> String {
    let name = subscription.settings.target.endpoint();
    match subscription.namespace() {
        Some(namespace) => {
            format!("queue {name} is not declared in namespace {namespace}, or is being deleted")
        }
        None => format!(
            "queue {name} does not exist, or is being deleted; if it has a new owner, subscribe it again"
        ),
    }
}

/// Turns the refusal of a queue that the publisher does not know into an error that SDKs retry.
pub fn retryable(error: ServiceError) -> ServiceError {
    match error {
        ServiceError::HeapFull | ServiceError::TooManyInFlightOrDelayed => NO_ROOM,
        ServiceError::QueueMissing(_) | ServiceError::QueueClosed(_) | ServiceError::DelayTooLong(_) => {
            ServiceError::Busy("the topic or one of its queues changed a moment ago")
        }
        other => other,
    }
}
