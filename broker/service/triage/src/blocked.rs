//! Why a FIFO queue hands out nothing although it has ready messages.

use std::cmp::Reverse;
use std::collections::HashSet;

use cmq_admin::triage::{BlockedGroup, BlockedGroups};
use cmq_cluster::types::ServiceError;
use cmq_cluster::view;
use cmq_cluster::walk::{BodyPart, CALL_LOOKS_MAX, PAGE_MESSAGES_MAX, SeenMessage};
use cmq_engine::attributes::DeadLetterRule;
use cmq_engine::browse::{Blockage, MessageState};
use cmq_engine::catalogue::QueueEntry;
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::STEP_LOOKS_MAX;

use crate::Triage;

/// A consumer that has a message for longer is probably not just busy.
const STUCK_AFTER_MS: u64 = 60_000;

impl Triage<'_> {
    /// The blocked groups of a queue, of which the worst `limit` are listed.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn blocked_groups(self, queue: &str, limit: usize) -> Result<BlockedGroups, ServiceError> {
        self.cluster().catch_up().await?;
        let (entry, uuids, now_ms) =
            (self.queues().find(queue).await?, self.cluster().uuids()?, self.cluster().clock().0);
        let (mut report, mut worst, mut steps) = (BlockedGroups::default(), Vec::new(), 0);
        for shard in (1..=self.cluster().shards()).map(GroupId) {
            // A group whose oldest message is deleted between two steps comes again.
            let (mut seen, mut next) = (HashSet::new(), Some(Blockage::FIRST));
            while let Some(from) = next {
                let (found, rest) = self.core.cluster.replica.blockages(shard, entry.id, from).await?;
                for blockage in found.into_iter().filter(|it| seen.insert(it.blocker.id.lane)) {
                    report.blocked_groups += 1;
                    report.blocked_messages += blockage.waiting;
                    report.stuck_groups += u64::from(is_stuck(&blockage, now_ms));
                    worst.push((shard, blockage));
                }
                worst.sort_by_key(|(_, it)| Reverse((is_stuck(it, now_ms), it.waiting)));
                worst.truncate(limit.min(PAGE_MESSAGES_MAX));
                steps += usize::from(rest.is_some());
                next = rest.filter(|_| steps < CALL_LOOKS_MAX / STEP_LOOKS_MAX);
                report.partial |= next != rest;
            }
        }
        report.groups.extend(worst.into_iter().map(|(shard, blockage)| {
            let seen = SeenMessage::new(shard, blockage.blocker.clone(), None);
            let blocker = cmq_admin::Message {
                sqs_id: uuids.of(seen.id),
                ..view::message(seen, BodyPart::None, |queue| self.queues().name_of(queue))
            };
            let [cause, explanation, remedy] = diagnose(&blockage, &entry, now_ms);
            BlockedGroup {
                group: blocker.group.clone().unwrap_or_default(),
                waiting: blockage.waiting,
                cause,
                stuck: is_stuck(&blockage, now_ms),
                blocker,
                explanation,
                remedy,
            }
        }));
        Ok(report)
    }
}

/// Whether the first message of a group has failed before, or has been in flight for too long.
pub fn is_stuck(blockage: &Blockage, now_ms: u64) -> bool {
    blockage.failures > 0 || blockage.leased_ms.is_some_and(|since_ms| since_ms + STUCK_AFTER_MS < now_ms)
}

/// Cause, explanation and remedy.
fn diagnose(blockage: &Blockage, queue: &QueueEntry, now_ms: u64) -> [String; 3] {
    let seconds = |until_ms: u64| until_ms.saturating_sub(now_ms).div_ceil(1_000);
    match blockage.blocker.state {
        MessageState::Delayed { due_ms } => [
            "delayed".into(),
            format!("The first message is delayed for another {} s.", seconds(due_ms)),
            "Wait, or return the message to make it ready now.".into(),
        ],
        MessageState::InFlight { until_ms } if blockage.failures == 0 => [
            "in_flight".into(),
            format!("A consumer has the first message, for up to {} s more.", seconds(until_ms)),
            "If that consumer is gone, return the message. To skip the message, delete it.".into(),
        ],
        _ => {
            let times =
                if blockage.failures == 1 { "once".into() } else { format!("{} times", blockage.failures) };
            let otherwise = match queue.attributes.dead_letter.map(|policy| policy.rule) {
                Some(DeadLetterRule::MaxReceiveCount(count)) => {
                    format!("It becomes a dead letter after {count} receives.")
                }
                Some(DeadLetterRule::MaxTimeToLiveSeconds(age)) => {
                    format!("It becomes a dead letter at the age of {age} s.")
                }
                None => "Without a dead-letter queue, it blocks the group until it expires.".into(),
            };
            [
                "failing".into(),
                format!("The first message came back {times}, because no consumer deleted it."),
                format!("Repair the consumer, or delete the message. {otherwise}"),
            ]
        }
    }
}
