//! Where a message is now. That needs no trace: it is a walk over queues, the shortest first, in steps between which the driver goes on.
//!
//! An id names the shard and the body, so a finished message is told at once. Copies have other ids than their publish; without a trace
//! only their heads and envelopes tell.

use std::collections::{BTreeSet, HashMap};

use cmq_admin::trace::Location;
use cmq_cluster::origin::take_origin;
use cmq_cluster::recording::record::{Kind, delivery_key};
use cmq_cluster::recording::{caller, consumers};
use cmq_cluster::types::{MessageId, ServiceError, stored};
use cmq_cluster::view;
use cmq_cluster::walk::{BodyPart, CALL_LOOKS_MAX, SeenMessage, TriageError};
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::browse::{MessageState, MessageView, Place, Visited};
use cmq_engine::catalogue::Role;
use cmq_engine::head::MessageHead;
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::{Filter, LookedUp, Stretch, Walk};
use cmq_topics::{Format, Target};
use serde::Deserialize;

use super::AnyId;
use super::timeline::Timeline;
use super::view::View;
use crate::Monitor;

/// Messages that a search looks at.
const LOOKS_MAX: usize = 4 << 20;
/// What a step of a walk counts at least.
const STEP_LOOKS_MIN: usize = 256;
/// Bytes that a search reads to find copies. A message counts at least one KiB.
const READ_BYTES_MAX: usize = 128 << 20;
/// Bytes that are read at a time; one message may be larger.
const READ_AT_ONCE_BYTES: usize = 1 << 20;
/// Copies that are located.
const LOCATIONS_MAX: usize = 100;
/// Messages in flight that a list of consumers attributes.
const IN_FLIGHT_MAX: usize = 4_096;

pub(super) struct Search<'a> {
    monitor: Monitor<'a>,
    view: &'a View,
    within: Option<QueueId>,
    found: Vec<SeenMessage>,
    looks: usize,
    read_bytes: usize,
    is_partial: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(monitor: Monitor<'a>, view: &'a View, within: Option<QueueId>) -> Self {
        Self { monitor, view, within, found: Vec::new(), looks: 0, read_bytes: 0, is_partial: false }
    }

    pub(super) fn is_partial(&self) -> bool {
        self.is_partial
    }

    pub(super) async fn run(&mut self, id: AnyId, timeline: &Timeline) -> Result<(), TriageError> {
        match self.find_all(id, timeline).await {
            // The events are worth showing while the brokers that store the bodies are away.
            Err(TriageError::Service(ServiceError::Busy(_))) => self.is_partial = true,
            other => other?,
        }
        Ok(())
    }

    /// The id of the message that holds up the only one that was found, in a FIFO queue.
    pub(super) async fn blocker(&self) -> Result<Option<String>, TriageError> {
        let [SeenMessage { reference, view: found, .. }] = &self.found[..] else { return Ok(None) };
        let (shard, queue) = (reference.shard, found.id.queue.queue);
        let is_fifo = self.view.entry(queue).is_some_and(|it| it.attributes.kind != QueueKind::Standard);
        if !is_fifo || found.state != MessageState::Ready {
            return Ok(None);
        }
        let mut walk = walk(shard, queue, Visited { ready: false, ..Visited::STORED });
        walk.from.lane = found.id.lane;
        let hidden = self.monitor.core.cluster.node.browse(walk, 1, STEP_LOOKS_MIN).await?.found.pop();
        let blocker = hidden.filter(|it| {
            it.id.lane == found.id.lane
                && (it.id.sequence < found.id.sequence || matches!(it.state, MessageState::InFlight { .. }))
        });
        Ok(blocker.map(|it| self.view.uuids.of(MessageId::of(shard, it.slot.body))))
    }

    async fn find_all(&mut self, id: AnyId, timeline: &Timeline) -> Result<(), TriageError> {
        for (copy, queue) in timeline.messages.iter().filter(|(it, _)| Some(MessageId(**it)) != id.message) {
            self.find(MessageId(*copy), self.view.chain(*queue).collect()).await?;
        }
        let mut is_message = false;
        if let Some(message) = id.message {
            let (shard, body) = message.place();
            let applied =
                self.monitor.core.cluster.replica.applied_index(shard).await.map_err(ServiceError::from)?;
            is_message = shard != GroupId::CATALOGUE && applied.is_some_and(|index| body.index <= index);
            let last_seen = timeline.messages.get(&message.0).copied();
            if is_message && !self.find(message, last_seen.into_iter().collect()).await? {
                self.find(message, self.reach()).await?;
            }
        }
        let is_known = |id: MessageId| timeline.messages.contains_key(&id.0) || self.has(id);
        let is_traced = timeline.events.first().is_some_and(|first| first.kind == Kind::Published.name());
        if !is_traced && !id.message.is_some_and(is_known) {
            // Only the publish id of a FIFO topic looks like that of a message.
            self.find_copies(id.publish, is_message).await?;
        }
        Ok(())
    }

    /// The queues of what was found, and the sources of dead letters.
    pub(super) fn places(&self) -> impl Iterator<Item = QueueId> {
        let views = self.found.iter().map(|seen| &seen.view);
        let places = views.flat_map(|it| [Some(it.id.queue.queue), it.slot.dead_letter.map(|it| it.source)]);
        places.flatten().filter(|id| self.view.entry(*id).is_some())
    }

    pub(super) fn into_locations(self, timeline: &Timeline) -> impl Iterator<Item = Location> {
        let (monitor, now_ms) = (self.monitor, self.monitor.cluster().clock().0);
        self.found.into_iter().map(move |seen| {
            let (queue, key) = (seen.view.id.queue.queue, delivery_key(seen.reference.shard, &seen.view.id));
            let (is_in_flight, sqs_id) =
                (matches!(seen.view.state, MessageState::InFlight { .. }), self.view.uuids.of(seen.id));
            let mut location = Location {
                place: self.view.place(queue),
                parked: self.view.entry(queue).is_some_and(|entry| entry.parks_for().is_some()),
                message: view::message(seen, BodyPart::None, |id| monitor.queues().name_of(id)),
                holder: None,
            };
            if is_in_flight {
                let rows = monitor.core.cluster.recorder.consumers().rows(queue);
                let row = rows.iter().find(|(_, row)| row.held(now_ms).any(|held| held == key));
                let row = row.filter(|(caller, _)| *caller != consumers::others());
                let leases = [Kind::Received, Kind::VisibilityChanged].map(Kind::name);
                let last = timeline.events.iter().rfind(|event| event.sqs_id.as_ref() == Some(&sqs_id));
                let last = last.filter(|event| {
                    leases.contains(&&*event.kind) && monitor.core.cluster.recorder.is_traced(queue)
                });
                location.holder =
                    last.and_then(|event| event.caller.clone()).or_else(|| caller::shown(row?.0.bytes()));
            }
            location.message.sqs_id = sqs_id;
            location
        })
    }

    fn has(&self, id: MessageId) -> bool {
        self.found.iter().any(|seen| seen.id == id)
    }

    /// The queues that the caller wants searched.
    fn reach(&self) -> BTreeSet<QueueId> {
        let Some(within) = self.within else { return self.view.ids().collect() };
        let own = self.view.ids().filter(|id| self.view.root(*id) == within);
        own.flat_map(|id| self.view.chain(id).chain(self.destinations(id, true))).collect()
    }

    /// The queues to which a subscription sends, with their dead-letter queues.
    fn destinations(&self, subscription: QueueId, with_raw: bool) -> Vec<QueueId> {
        let Some(subscription) = self.monitor.core.topics.index.subscription(subscription) else {
            return Vec::new();
        };
        let settings = &subscription.settings;
        let target = match &settings.target {
            Target::Queue(name) if with_raw || settings.format != Format::Raw && self.view.shows_bodies => {
                Some(name)
            }
            _ => None,
        };
        let queues = target
            .into_iter()
            .chain(&settings.dead_letter_queue)
            .filter_map(|name| self.monitor.caller.directory.find(name));
        queues.flat_map(|queue| self.view.chain(queue.id)).collect()
    }

    /// Returns whether the message was found, or is finished.
    async fn find(&mut self, id: MessageId, queues: BTreeSet<QueueId>) -> Result<bool, TriageError> {
        let (shard, body) = id.place();
        let mut has_body = false;
        // The message may move to a queue that the first round has passed.
        for _ in 0..2 {
            for mut walk in self.walks(&queues).await?.into_iter().filter(|walk| walk.shard == shard) {
                walk.filter.body = Some(body);
                let mut walk = Some(walk);
                while let Some(mut stretch) = self.step(&mut walk, 1).await? {
                    if let Some(found) = stretch.found.pop() {
                        self.found.push(SeenMessage::new(shard, found, None));
                        return Ok(true);
                    }
                    if !has_body
                        && self
                            .monitor
                            .core
                            .cluster
                            .node
                            .look_up(&stretch, vec![body])
                            .await?
                            .contains(&LookedUp::Gone)
                    {
                        return Ok(true);
                    }
                    has_body = true;
                }
            }
        }
        Ok(false)
    }

    async fn find_copies(&mut self, publish: u64, only_fifo: bool) -> Result<(), TriageError> {
        let hidden = self.view.ids().filter(|id| {
            let outbox = self.view.entry(*id).and_then(|it| self.view.entry(it.parks_for().unwrap_or(it.id)));
            outbox.is_some_and(|it| it.role.topic().is_some() && (!only_fifo || self.is_of_fifo_topic(it.id)))
        });
        let queues =
            BTreeSet::from_iter(hidden.flat_map(|id| self.destinations(id, false).into_iter().chain([id])));
        for walk in self.walks(&(&queues & &self.reach())).await? {
            let (shard, mut walk) = (walk.shard, Some(walk));
            while let Some(stretch) = self.step(&mut walk, 128).await? {
                let largest = stretch.found.iter().map(|it| it.slot.bytes as usize).max().unwrap_or_default();
                for batch in stretch.found.chunks(READ_AT_ONCE_BYTES.div_ceil(largest.max(1))) {
                    let bodies = batch.iter().map(|it| it.slot.body).collect();
                    let read = self.monitor.core.cluster.node.look_up_with_heads(&stretch, bodies).await?;
                    for (message, (body, head)) in batch.iter().zip(read) {
                        self.read_bytes += (message.slot.bytes as usize).max(1 << 10);
                        if self.publish_of(message, &head, &body).is_some_and(|id| id.publish == publish)
                            && !self.has(MessageId::of(shard, message.slot.body))
                        {
                            self.found.push(SeenMessage::new(shard, message.clone(), None));
                        }
                    }
                }
            }
        }
        Ok(())
    }

    fn is_of_fifo_topic(&self, subscription: QueueId) -> bool {
        let topics = &self.monitor.core.topics.index;
        let topic = topics.subscription(subscription).and_then(|it| topics.topic_of(&it));
        topic.is_some_and(|topic| topic.entry().attributes.kind != QueueKind::Standard)
    }

    fn publish_of(&self, message: &MessageView, head: &[u8], body: &LookedUp) -> Option<AnyId> {
        #[derive(Deserialize)]
        struct Envelope<'a> {
            #[serde(rename = "MessageId", alias = "msgId")]
            id: &'a str,
        }
        let mut head = MessageHead::decode(head).unwrap_or_default();
        match (take_origin(&mut head), &self.view.entry(message.id.queue.queue)?.role, body) {
            (Some(origin), ..) => AnyId::parse(&origin.publish_id),
            (_, Role::Subscription { .. }, _) => AnyId::parse(head.deduplication_id?.split(' ').next()?),
            (.., LookedUp::Found(body)) if self.view.shows_bodies => {
                AnyId::parse(serde_json::from_slice::<Envelope<'_>>(body).ok()?.id)
            }
            _ => None,
        }
    }

    /// A walk for each part of the visible `queues` that has messages, the shortest first.
    async fn walks(&self, queues: &BTreeSet<QueueId>) -> Result<Vec<Walk>, ServiceError> {
        let queues = Vec::from_iter(queues.iter().copied().filter(|id| self.view.entry(*id).is_some()));
        let mut parts = BTreeSet::new();
        for (queue, shards) in
            queues.iter().zip(self.monitor.core.cluster.replica.counts_by_shard(&queues).await?)
        {
            let sizes = shards.iter().map(|(shard, counts)| (stored(counts), *queue, *shard));
            parts.extend(sizes.filter(|(messages, ..)| *messages > 0));
        }
        Ok(parts.into_iter().map(|(_, queue, shard)| walk(shard, queue, Visited::STORED)).collect())
    }

    /// The next stretch of a walk. None: the walk is over, or the search is at a limit.
    async fn step(
        &mut self,
        walk: &mut Option<Walk>,
        found_max: usize,
    ) -> Result<Option<Stretch>, TriageError> {
        let Some(current) = walk.take() else { return Ok(None) };
        self.is_partial =
            self.looks >= LOOKS_MAX || self.read_bytes >= READ_BYTES_MAX || self.found.len() >= LOCATIONS_MAX;
        if self.is_partial {
            return Ok(None);
        }
        let stretch =
            self.monitor.core.cluster.node.browse(current.clone(), found_max, CALL_LOOKS_MAX / 16).await?;
        self.looks += stretch.looked_at.max(STEP_LOOKS_MIN);
        *walk = stretch.next.map(|from| Walk { from, ..current });
        Ok(Some(stretch))
    }
}

/// The first messages in flight, by their delivery keys.
pub(super) async fn in_flight(
    monitor: Monitor<'_>,
    queue: QueueId,
) -> Result<HashMap<u64, MessageId>, TriageError> {
    let (mut found, shards) = (HashMap::new(), usize::from(monitor.cluster().shards()));
    for shard in (1..=shards as u16).map(GroupId) {
        let walk = walk(shard, queue, Visited { ready: false, delayed: false, ..Visited::STORED });
        let stretch =
            monitor.core.cluster.node.browse(walk, IN_FLIGHT_MAX / shards, CALL_LOOKS_MAX / shards).await?;
        found.extend(
            stretch.found.iter().map(|it| (delivery_key(shard, &it.id), MessageId::of(shard, it.slot.body))),
        );
    }
    Ok(found)
}

fn walk(shard: GroupId, queue: QueueId, visited: Visited) -> Walk {
    Walk { shard, queue, epoch: None, from: Place::FIRST, visited, filter: Filter::default() }
}
