//! A move to a queue that a shard cannot reach by itself. The new message is durable before the old one goes, so a failure leaves both.

use std::collections::HashSet;
use std::time::Duration;

use cmq_admin::places::Stepped;
use cmq_cluster::types::{MessageId, Outgoing, QuotaExceeded, ServiceError};
use cmq_cluster::walk::page::batches;
use cmq_cluster::walk::{StoredMessage, TriageError};
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::head::MessageHead;
use cmq_engine::take::Fate;
use cmq_queues::send;

use super::Place;
use super::moves::{DAMAGED, keeps_order};
use super::steps::{keep, tally};
use crate::Triage;
use crate::trash::copy_in;

const NO_GROUP: &str = "It has no message group, which a FIFO queue needs.";
const UNFIT: &str =
    "It is empty, or too large for the target. Raise its maxMessageBytes, or edit the message.";
const BEHIND: &str = "An earlier message of its FIFO group stays.";

/// How often a send is repeated that a rate limit has refused. After that, the step fails as busy.
const THROTTLED_RETRIES_MAX: usize = 20;
const THROTTLED_PAUSE: Duration = Duration::from_millis(100);

impl Triage<'_> {
    /// Sends messages in their order and as the caller, so that the limits and quotas of the target apply.
    pub(super) async fn send_anew(
        self,
        place: &Place,
        target: &QueueEntry,
        messages: &[StoredMessage],
        progress: &mut Stepped,
    ) -> Result<(), TriageError> {
        let (mut sources, mut outgoing, mut held) = (Vec::new(), Vec::new(), HashSet::new());
        for message in messages {
            let (from, group) = (&place.holder.queue, message.seen.view.group.as_deref());
            let is_behind = keeps_order(from) && held.contains(&group);
            match if is_behind { Err(BEHIND) } else { for_queue(from, message, target) } {
                Ok(new) => {
                    sources.push(message.seen.clone());
                    outgoing.push(new);
                }
                Err(obstacle) => {
                    held.insert(group);
                    keep(progress, 1, obstacle);
                    place.hold_back_group(&message.seen, progress);
                }
            }
        }
        let views = Vec::from_iter(sources.iter().map(|seen| seen.view.clone()));
        let mut outcomes = Vec::new();
        for batch in batches(&views) {
            let batch = outgoing.drain(..batch.len()).collect();
            let sent = self.send_paced(target, batch).await;
            outcomes.extend(sent.unwrap_or_else(|error| vec![Err(error)]));
            if outcomes.iter().any(Result::is_err) {
                break;
            }
        }
        let stored = sources.into_iter().zip(&outcomes).filter(|(_, outcome)| outcome.is_ok());
        let stored = Vec::from_iter(stored.map(|(seen, _)| seen));
        let verdicts = self.core.cluster.take(&stored, Fate::Finish).await?;
        tally(
            progress,
            &verdicts,
            "It is in the target, but a consumer keeps receiving the original. Delete that.",
        );
        Ok(outcomes.into_iter().try_for_each(|outcome| outcome.map(drop))?)
    }

    /// Waits out a rate limit, because a step that fails halfway cannot tell what it has moved.
    async fn send_paced(
        self,
        target: &QueueEntry,
        batch: Vec<Outgoing>,
    ) -> Result<Vec<Result<MessageId, ServiceError>>, ServiceError> {
        for _ in 0..THROTTLED_RETRIES_MAX {
            match self.queues().send_each(&target.name, batch.clone()).await {
                Err(ServiceError::QueueRate | ServiceError::Quota(QuotaExceeded::Rate(..))) => {
                    tokio::time::sleep(THROTTLED_PAUSE).await;
                }
                sent => return sent,
            }
        }
        self.queues().send_each(&target.name, batch).await
    }
}

/// A message as the target gets it, or why it cannot.
fn for_queue(
    from: &QueueEntry,
    message: &StoredMessage,
    target: &QueueEntry,
) -> Result<Outgoing, &'static str> {
    let head = match &*message.head {
        _ if from.role != Role::Queue => copy_in(from, message).map(|copy| copy.head),
        [] => Some(MessageHead::default()),
        head => MessageHead::decode(head).ok(),
    };
    let (mut head, body) = head.zip(message.body()).ok_or(DAMAGED)?;
    let is_fifo = target.attributes.kind != QueueKind::Standard;
    if is_fifo && head.group.is_none() {
        return Err(NO_GROUP);
    }
    // The target may know the old id, or the content, from another message. This id drops only a repeated move.
    head.deduplication_id = is_fifo.then(|| format!("move-{}", message.seen.id.0).into());
    let new = Outgoing {
        priority: if is_fifo { 0 } else { message.seen.view.priority() },
        head: (head != MessageHead::default()).then(|| head.into()),
        ..Outgoing::text(body)
    };
    if new.body.is_empty() || send::check(target, &new).is_err() { Err(UNFIT) } else { Ok(new) }
}
