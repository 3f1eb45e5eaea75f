//! What `cmq status` checks by itself at a broker that has no list of problems, so that `--strict` stays strict during an upgrade.

use anyhow::Result;
use cmq_admin::QueueList;
use cmq_admin::problems::{ListedProblem, ProblemKind, Subject};

use crate::client::{Client, Path, UnknownCall};
use crate::commands::{blocked, schedules};
use crate::subscription;

/// For how long a missed tick is a problem.
const MISS_SHOWN_MS: u64 = 24 * 3_600_000;

/// The problems of subscriptions, schedules and FIFO groups, and how many messages wait behind another of their group.
pub(super) async fn problems(client: &Client, now_ms: u64) -> Result<(Vec<ListedProblem>, u64)> {
    let mut found = Vec::new();
    for status in subscription::list(client, Path::new(["subscriptions"])).await? {
        let (topic, name) = (&status.topic, &status.name);
        let states = [
            (status.suspended_since_ms.is_some(), ProblemKind::SubscriptionSuspended, "is suspended"),
            (status.failure.is_some(), ProblemKind::SubscriptionFailing, "is failing"),
            (status.parked > 0, ProblemKind::Parked, "has parked messages"),
        ];
        found.extend(states.into_iter().filter(|(applies, ..)| *applies).map(|(_, kind, state)| {
            let subject = Subject::topic(None, topic, Some(name));
            ListedProblem::new(
                kind,
                subject,
                format!("{topic}/{name} {state}."),
                format!("See `cmq topics {topic}`."),
            )
        }));
    }

    let scheduled = match schedules::list(client).await {
        Err(error) if error.is::<UnknownCall>() => Vec::new(),
        scheduled => scheduled?,
    };
    for (queue, status) in schedules::each(&scheduled) {
        let has_missed =
            status.last_miss_ms.is_some_and(|miss_ms| now_ms.saturating_sub(miss_ms) < MISS_SHOWN_MS);
        let (kind, state) = match status.problem {
            Some(_) => (ProblemKind::ScheduleFailing, "cannot send its tick"),
            None if has_missed => (ProblemKind::ScheduleMissed, "missed a tick"),
            None => continue,
        };
        let summary = format!("Schedule {} of {queue} {state}.", status.schedule.name);
        found.push(ListedProblem::new(kind, Subject::queue(None, queue), summary, "See `cmq schedules`."));
    }

    let queues = client.list(Path::new(["queues"]), |page: QueueList| (page.queues, page.cursor)).await?;
    let surveyed = blocked::survey(client, &queues).await?;
    for (queue, groups) in surveyed.iter().filter(|(_, groups)| groups.stuck_groups > 0) {
        let (summary, remedy) =
            (format!("{queue} has {}.", blocked::summary(groups)), format!("See `cmq blocked {queue}`."));
        found.push(ListedProblem::new(
            ProblemKind::StuckGroups,
            Subject::queue(None, queue),
            summary,
            remedy,
        ));
    }
    found.sort_by_key(|problem| problem.kind);
    Ok((found, surveyed.values().map(|groups| groups.blocked_messages).sum()))
}
