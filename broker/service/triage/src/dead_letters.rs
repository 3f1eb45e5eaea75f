//! Dead letters by source and cause.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_admin::topics::CopyOrigin;
use cmq_admin::triage::{DeadLetterGroup, DeadLetterGroups};
use cmq_cluster::types::{ServiceError, stored};
use cmq_cluster::view;
use cmq_cluster::walk::page::batches;
use cmq_cluster::walk::{SEARCHED_BYTES_MAX, SeenMessage, StoredMessage, TriageError};
use cmq_engine::browse::{MessageView, Place, Visited};
use cmq_engine::catalogue::QueueEntry;
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::{Filter, LookedUp, STEP_LOOKS_MAX, Walk};

use crate::Triage;

/// Messages and lanes that are counted for the groups of one queue.
///
/// Beyond it: the rest is not counted, and the response has `partial`.
pub const GROUPED_LOOKS_MAX: usize = 262_144;

/// By source and cause.
type Groups = BTreeMap<(Option<String>, String), DeadLetterGroup>;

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
                    epoch: None,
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
        match is_open {
            Some(true) => None,
            Some(false) => Some("Their source takes no messages now: it is being deleted, or is not ready."),
            None => Some("They have no source to go back to. Name a queue for them."),
        }
    }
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
