//! Dead letters by source and cause, and the redrive of chosen ones.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_admin::topics::{CopiesDone, CopyOrigin};
use cmq_admin::triage::{DeadLetterGroup, DeadLetterGroups};
use cmq_cluster::trail::Object;
use cmq_cluster::types::{ServiceError, stored};
use cmq_cluster::view;
use cmq_cluster::walk::page::batches;
use cmq_cluster::walk::{BodyPart, SEARCHED_BYTES_MAX, SeenMessage, StoredMessage, TriageError};
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::browse::{MessageView, Place, Visited};
use cmq_engine::catalogue::QueueEntry;
use cmq_replication::runtime::browse::{Filter, LookedUp, STEP_LOOKS_MAX, Walk};
use cmq_replication::{GroupId, Request};
use futures_util::future::join_all;

use crate::{MessageRef, Selection, Triage, TriageCore};

/// Messages and lanes that are counted for the groups of one queue.
///
/// Beyond it: the rest is not counted, and the response has `partial`.
pub const GROUPED_LOOKS_MAX: usize = 262_144;

/// By source and cause.
type Groups = BTreeMap<(Option<String>, String), DeadLetterGroup>;
/// A message, and the queue that it goes to.
type Move = (StoredMessage, QueueId);

impl Triage<'_> {
    /// The messages of a queue, by source and cause.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn dead_letter_groups(self, queue: &str) -> Result<DeadLetterGroups, TriageError> {
        self.cluster().catch_up().await?;
        let queue = self.queues().find(queue).await?;
        let (mut report, mut groups) = (DeadLetterGroups::default(), Groups::new());
        report.partial = !self.count_dead_letters(&queue, &mut groups).await?;
        report.total =
            stored(&self.core.cluster.replica.counts(&[queue.id]).await.map_err(ServiceError::from)?[0]);
        report.counted = groups.values().map(|group| group.count).sum();
        report.groups = groups.into_values().collect();
        report.groups.sort_by_key(|group| Reverse(group.count));
        Ok(report)
    }

    /// Returns whether it reached the end of the queue.
    async fn count_dead_letters(self, queue: &QueueEntry, groups: &mut Groups) -> Result<bool, TriageError> {
        let (_permit, mut looks, mut bytes) = (self.core.cluster.walk_permit()?, 0, 0);
        for shard in (1..=self.cluster().shards()).map(GroupId) {
            let mut next = Some(Place::FIRST);
            while let Some(from) = next {
                if looks >= GROUPED_LOOKS_MAX {
                    return Ok(false);
                }
                let walk = Walk {
                    shard,
                    queue: queue.id,
                    from,
                    visited: Visited::STORED,
                    filter: Filter::default(),
                };
                let mut stretch = self.core.cluster.node.browse(walk, STEP_LOOKS_MAX, STEP_LOOKS_MAX).await?;
                (next, looks) = (stretch.next, looks + stretch.looked_at);
                // The engine knows what a queue gave up. Of the other messages, only the head tells.
                for view in stretch.found.extract_if(.., |view| view.slot.dead_letter.is_some()) {
                    let seen = SeenMessage::new(shard, view, None);
                    self.count_in(groups, queue, &StoredMessage { seen, head: Bytes::new() });
                }
                for batch in batches(&stretch.found) {
                    if bytes >= SEARCHED_BYTES_MAX {
                        return Ok(false);
                    }
                    let bodies = batch.iter().map(|view| view.slot.body).collect();
                    let read = self.core.cluster.node.look_up_with_heads(&stretch, bodies).await?;
                    for (view, (body, head)) in
                        batch.iter().zip(read).filter(|(_, (body, _))| *body != LookedUp::Gone)
                    {
                        bytes += view.slot.bytes as usize;
                        let seen = SeenMessage::new(shard, view.clone(), Some(body));
                        self.count_in(groups, queue, &StoredMessage { seen, head });
                    }
                }
            }
        }
        Ok(true)
    }

    fn count_in(self, groups: &mut Groups, queue: &QueueEntry, message: &StoredMessage) {
        let (view, origin) = (&message.seen.view, message.copy_origin());
        let arrived_ms = view.slot.dead_letter.map_or(view.slot.sent_ms, |moved| moved.moved_ms);
        let group = groups.entry(self.source_and_cause(view, origin.as_ref())).or_insert_with_key(|key| {
            let (source, cause) = key.clone();
            let obstacle =
                self.obstacle(queue, view, origin.as_ref()).or_else(|| self.copy_obstacle(message));
            DeadLetterGroup {
                alias: source.as_deref().and_then(|source| self.source_alias(source)),
                explanation: explain(&cause).into(),
                source,
                cause,
                oldest_ms: arrived_ms,
                obstacle: obstacle.map(Into::into),
                ..DeadLetterGroup::default()
            }
        });
        group.count += 1;
        group.oldest_ms = group.oldest_ms.min(arrived_ms);
        if arrived_ms >= group.newest_ms {
            group.newest_ms = arrived_ms;
            // The error may name the endpoint or queue of a subscription that the caller does not see.
            group.last_error =
                origin.map(|it| it.last_error).filter(|it| !it.is_empty() && group.source.is_some());
        }
    }

    /// Moves one page of chosen messages to `to`, or each to the queue or subscription that gave it up.
    ///
    /// # Errors
    /// A queue missing, a `to` that can take none of them, or as [`Triage::redrive_parked`].
    pub async fn redrive_selected(
        self,
        queue: &str,
        to: Option<&str>,
        selection: Selection,
    ) -> Result<CopiesDone, TriageError> {
        self.cluster().catch_up().await?;
        let queue = self.queues().find(queue).await?;
        let target = match to {
            Some(to) => Some(redrive_target(&queue, &*self.queues().find(to).await?)?),
            None => None,
        };
        let (page, mut progress) = self.ready_page(&queue, selection, BodyPart::Whole, |_| true).await?;
        let is_fifo = queue.attributes.kind != QueueKind::Standard;
        let (mut copies, mut moves) = (Vec::new(), Vec::new());
        for message in page {
            let source = message.seen.view.slot.dead_letter.map(|moved| moved.source);
            let to = target.or(source).filter(|to| !is_fifo || source == Some(*to));
            // The source may belong to another team by now.
            if let Some((to, name)) = to.and_then(|to| Some((to, self.queues().name_of(to)?))) {
                self.caller.add_to_trail(Object::Queue(&name));
                moves.push((message, to));
            } else if target.is_none() && message.copy_origin().is_some() {
                copies.push(message);
            } else {
                progress.kept += 1;
            }
        }
        let runs = Vec::from_iter(moves.chunk_by(|one, next| is_fifo && one.0.lane() == next.0.lane()));
        let runs = Vec::from_iter(runs.into_iter().map(|run| self.core.redrive_in_order(&queue.name, run)));
        for outcome in join_all(runs).await {
            let (done, kept) = outcome?;
            progress.done += done;
            progress.kept += kept.len() as u64;
            if let Some((first, _)) = kept.first().filter(|_| is_fifo) {
                first.skip_group(&mut progress);
            }
        }
        self.redrive_page(&queue, None, copies, progress).await
    }
}

impl Triage<'_> {
    /// A source that the caller does not see is None, as is a deleted one.
    pub(crate) fn source_and_cause(
        self,
        view: &MessageView,
        origin: Option<&CopyOrigin>,
    ) -> (Option<String>, String) {
        match (view.slot.dead_letter, origin) {
            (Some(moved), _) => {
                (self.queues().name_of(moved.source), view::dead_letter_reason(moved.reason).into())
            }
            (None, Some(CopyOrigin { topic, subscription, reason, .. })) => {
                let source = self.topics().visible_subscription(topic, subscription);
                (source.map(|_| format!("{topic}/{subscription}")), reason.clone())
            }
            (None, None) => (None, "none".into()),
        }
    }

    /// `TOPIC/ALIAS` for a `TOPIC/SUBSCRIPTION`.
    pub(crate) fn source_alias(self, source: &str) -> Option<String> {
        let (topic, subscription) = source.split_once('/')?;
        Some(format!("{topic}/{}", self.topics().alias_by_name(topic, subscription)?))
    }

    fn obstacle(
        self,
        queue: &QueueEntry,
        view: &MessageView,
        origin: Option<&CopyOrigin>,
    ) -> Option<&'static str> {
        let is_open = match (view.slot.dead_letter, origin) {
            (Some(moved), _) => {
                self.caller.directory.find_id(moved.source).map(|source| !source.attributes.closed)
            }
            (None, Some(origin)) => self
                .topics()
                .visible_subscription(&origin.topic, &origin.subscription)
                .map(|it| it.takes_redrive(queue)),
            (None, None) => None,
        };
        match (is_open, queue.attributes.kind) {
            (Some(true), _) => None,
            (Some(false), _) => {
                Some("Their source takes no messages now: it is being deleted, or is not ready.")
            }
            (None, QueueKind::Standard) => Some("They have no source to go back to. Name a queue for them."),
            (None, _) => Some("They have no source to go back to. Export them, and load them into a queue."),
        }
    }
}

impl TriageCore {
    /// Returns how many went, and those that stay. Each waits for the one before, so that none overtakes one that failed.
    async fn redrive_in_order<'a>(
        &self,
        queue: &str,
        run: &'a [Move],
    ) -> Result<(u64, &'a [Move]), TriageError> {
        let mut done = 0;
        for (at, (StoredMessage { seen, .. }, to)) in run.iter().enumerate() {
            let MessageRef { shard, delivery: message } = seen.reference;
            match self.operate(queue, Request::Redrive { shard, message, target: Some(*to) }, |_| ()).await {
                Ok(()) => done += 1,
                Err(TriageError::WrongState) => return Ok((done, &run[at..])),
                Err(TriageError::MessageMissing) => {}
                Err(error) => return Err(error),
            }
        }
        Ok((done, &[]))
    }
}

/// Refuses a queue to which the engine would move nothing. FIFO messages go only to their source.
fn redrive_target(from: &QueueEntry, to: &QueueEntry) -> Result<QueueId, TriageError> {
    let suits = match from.attributes.kind {
        QueueKind::Standard => to.attributes.kind == QueueKind::Standard,
        _ => to.attributes.dead_letter.is_some_and(|policy| policy.queue == from.id),
    };
    (suits && to.id != from.id && !to.attributes.closed).then_some(to.id).ok_or(TriageError::CannotGo)
}

fn explain(cause: &str) -> &'static str {
    match cause {
        "receive_count" => "Received too often without being deleted.",
        "time_to_live" => "Not deleted within the time to live.",
        "retries_exhausted" => "The endpoint failed at every retry.",
        "expired" => "Not delivered in time.",
        "queue_missing" => "The target queue did not exist.",
        "queue_full" => "The target queue was full.",
        "backlog_full" => "The backlog of the subscription was full.",
        "unfit" => "Empty, too large for the target queue, or too many attributes.",
        "none" => "Sent directly to this queue.",
        _ => "Given up by a subscription.",
    }
}
