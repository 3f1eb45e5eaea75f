//! A place is some lanes of one epoch: the messages of a queue, topic or subscription that are at the same stage of their life.
//!
//! The broker keeps no job for a selection. A client lists the places, and walks each in bounded steps.

mod archives;
mod by_time;
mod list;
mod moves;
mod send;
mod steps;

use std::fmt;
use std::sync::Arc;

use cmq_admin::places::PlaceKind;
use cmq_cluster::replica::{Holdings, TrashUsage};
use cmq_cluster::trail::Object;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::MessageQuery;
use cmq_engine::attributes::QueueId;
use cmq_engine::browse::Visited;
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::message::QueueEpoch;
use cmq_topics::{Subscription, Topic};

use crate::Triage;

pub use list::PlaceFilter;
pub use steps::Action;

pub(crate) use moves::DAMAGED;
pub(crate) use steps::keep;

const KINDS: [PlaceKind; 9] = {
    use PlaceKind::{Archive, Backlog, Discarded, Expired, History, Parked, Queue, Topic, Trash};
    [Topic, Archive, Backlog, Parked, Queue, History, Trash, Expired, Discarded]
};

/// Names a place. It is shown as `expired-12-0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlaceId {
    kind: PlaceKind,
    epoch: QueueEpoch,
}

impl PlaceId {
    /// Reads what it is shown as.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, rest) = text.split_once('-')?;
        let (queue, epoch) = rest.split_once('-')?;
        Some(Self {
            kind: KINDS.into_iter().find(|known| known.as_str() == kind)?,
            epoch: QueueEpoch { queue: QueueId(queue.parse().ok()?), epoch: epoch.parse().ok()? },
        })
    }

    /// Whether its messages are in the rewind history or the trash, where a delete erases them.
    pub fn is_removed(self) -> bool {
        self.kind > PlaceKind::Queue
    }
}

impl fmt::Display for PlaceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.kind.as_str(), self.epoch.queue.0, self.epoch.epoch)
    }
}

/// One epoch of a queue, hidden or not.
#[derive(Clone, Debug)]
pub(crate) struct Holder {
    pub(crate) queue: Arc<QueueEntry>,
    /// Of a live outbox, or of live parked copies.
    subscription: Option<Arc<Subscription>>,
    /// Of an archive, which belongs to whoever has its topic.
    topic: Option<Arc<Topic>>,
    /// None: it is live.
    trashed: Option<TrashUsage>,
}

impl Holder {
    fn live(queue: Arc<QueueEntry>) -> Self {
        Self { queue, subscription: None, topic: None, trashed: None }
    }

    fn of_copies(queue: &Arc<QueueEntry>, subscription: &Arc<Subscription>) -> Self {
        Self { subscription: Some(subscription.clone()), ..Self::live(queue.clone()) }
    }

    fn of_archive(topic: &Arc<Topic>) -> Option<Self> {
        Some(Self { topic: Some(topic.clone()), ..Self::live(topic.archive_queue()?.clone()) })
    }

    pub(crate) fn in_trash(held: TrashUsage) -> Self {
        Self { queue: held.entry.queue.clone(), subscription: None, topic: None, trashed: Some(held) }
    }

    pub(crate) fn epoch(&self) -> QueueEpoch {
        QueueEpoch { queue: self.queue.id, epoch: self.queue.epoch }
    }

    /// Of the queue or topic, or `TOPIC/SUBSCRIPTION`. A hidden queue has a prefix, and colons between the parts.
    pub(crate) fn name(&self) -> String {
        let hidden = self.queue.name.split_once(':').filter(|_| self.queue.role != Role::Queue);
        hidden.map_or_else(|| self.queue.name.to_string(), |(_, name)| name.replacen(':', "/", 1))
    }

    fn namespace(&self) -> Option<&str> {
        match (&self.trashed, &self.subscription) {
            (Some(held), _) => held.tenant(),
            (None, Some(subscription)) => subscription.tenant(),
            (None, None) => self.topic.as_ref().map_or(&self.queue, |topic| &topic.entry).tenant(),
        }
    }

    /// The place of the messages that are ready, in flight or delayed.
    fn stored_kind(&self) -> PlaceKind {
        match self.queue.role {
            _ if self.trashed.is_some() => PlaceKind::Trash,
            Role::Queue => PlaceKind::Queue,
            Role::Topic(_) => PlaceKind::Topic,
            Role::Archive { .. } => PlaceKind::Archive,
            Role::Subscription { .. } if self.queue.parks_for().is_some() => PlaceKind::Parked,
            Role::Subscription { .. } => PlaceKind::Backlog,
        }
    }

    /// Each of its places, with the number of its messages.
    fn places(&self, held: Holdings) -> [(PlaceId, u64); 4] {
        let counts = [
            (self.stored_kind(), held.stored),
            (PlaceKind::History, held.history),
            (PlaceKind::Expired, held.expired),
            (PlaceKind::Discarded, held.discarded),
        ];
        counts.map(|(kind, messages)| (PlaceId { kind, epoch: self.epoch() }, messages))
    }
}

/// A place that the caller may see.
#[derive(Debug)]
pub(crate) struct Place {
    id: PlaceId,
    holder: Holder,
}

impl Place {
    /// The stored messages of a queue.
    pub(crate) fn of_queue(queue: Arc<QueueEntry>) -> Self {
        Self::stored_in(Holder::live(queue))
    }

    fn stored_in(holder: Holder) -> Self {
        Self { id: PlaceId { kind: holder.stored_kind(), epoch: holder.epoch() }, holder }
    }

    /// Narrows a query to its lanes.
    fn confine(&self, query: &mut MessageQuery) {
        let (asked, none) = (query.visited, Visited::NONE);
        query.epoch = self.holder.trashed.is_some().then_some(self.id.epoch.epoch);
        query.visited = match self.id.kind {
            PlaceKind::History => Visited { deleted: asked.deleted, ..none },
            PlaceKind::Expired => Visited { expired: asked.expired, ..none },
            PlaceKind::Discarded => Visited { discarded: asked.discarded, ..none },
            _ => Visited { deleted: false, expired: false, discarded: false, ..asked },
        };
    }
}

impl Triage<'_> {
    /// None: it has ended, or is another team's. Either is as good as empty, because a place may end at any step of a walk.
    async fn place(self, id: PlaceId) -> Result<Option<Place>, ServiceError> {
        self.cluster().catch_up().await?;
        let mut holder = self.live_holders().into_iter().find(|holder| holder.epoch() == id.epoch);
        if holder.is_none() {
            let held = self.core.cluster.replica.trash(|entry| entry.epoch() == id.epoch).await?.pop();
            holder = held.filter(|held| self.sees_trash(held)).map(Holder::in_trash);
        }
        let has_place =
            |holder: &Holder| holder.places(Holdings::default()).iter().any(|(own, _)| *own == id);
        let Some(holder) = holder.filter(has_place) else { return Ok(None) };
        match holder.queue.role {
            Role::Queue => self.caller.add_to_trail(Object::Queue(&holder.name())),
            Role::Topic(_) | Role::Archive { .. } => self.caller.add_to_trail(Object::Topic(&holder.name())),
            Role::Subscription { .. } => {
                self.caller.add_to_trail(format_args!("subscription/{}", holder.name()))
            }
        }
        Ok(Some(Place { id, holder }))
    }

    /// The queues, topics, archives and subscriptions that are the caller's own. To see a topic is not enough to read its messages.
    pub(crate) fn live_holders(self) -> Vec<Holder> {
        let index = &self.core.topics.index;
        let queues = self.caller.directory.all().into_iter();
        let topics = index.topics();
        let mut holders =
            Vec::from_iter(queues.chain(topics.iter().map(|it| it.entry.clone())).map(Holder::live));
        holders.extend(topics.iter().filter_map(Holder::of_archive));
        for subscription in index.subscriptions() {
            let queues = [&subscription.entry].into_iter().chain(subscription.parked_queue());
            holders.extend(queues.map(|queue| Holder::of_copies(queue, &subscription)));
        }
        holders.retain(|holder| self.has_namespace(holder.namespace()));
        holders
    }

    /// No grant reaches a place or the trash, so an identity has no namespace here.
    pub(crate) fn has_namespace(self, namespace: Option<&str>) -> bool {
        let scope = self.caller.directory.scope();
        scope.is_none_or(|scope| scope.namespaces().iter().any(|own| Some(own.as_str()) == namespace))
    }
}
