//! `status.schedules` of Queues, and the Events for refused and missed ticks.

use std::collections::{HashMap, HashSet};

use cmq_admin::Realm;
use cmq_admin::schedules::{self};
use cmq_crds::bounds::STRING_LENGTH_MAX;
use cmq_crds::queue::Queue;
use cmq_crds::queue::schedule::ScheduleStatus;
use cmq_model::schedule::SCHEDULES_MAX;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::counts::PAGES_MAX;
use super::orphans;
use crate::admin::{CallError, PodAddress};
use crate::context::Context;
use crate::queue_state::{has_schedules, schedule_statuses};
use crate::reason::Reason;
use crate::verdict::told;
use crate::wakes::Key;

/// The schedules in force, by Queue.
pub(super) type Statuses = HashMap<Key, Vec<ScheduleStatus>>;

/// An entry for each of the `known` Queues that has or had schedules, and the owners of schedules that may be [`orphans`].
pub(super) async fn read(
    context: &Context,
    broker: &Key,
    pod: &PodAddress,
    known: &HashSet<Key>,
) -> Result<(Statuses, Vec<Key>), CallError> {
    let scheduled =
        known.iter().filter(|key| context.queues.get(key).is_some_and(|queue| has_schedules(&queue)));
    let mut statuses = Statuses::from_iter(scheduled.map(|key| (key.clone(), Vec::new())));
    let (mut candidates, mut cursor) = (Vec::new(), None);
    for _ in 0..PAGES_MAX {
        let page = context.connector.schedules(pod, cursor.as_deref()).await?;
        for queue in page.queues {
            let Some(owner) = queue.declared_by.filter(|owner| owner.realm == Realm::Cluster) else {
                continue;
            };
            let owner = Key::new(&*owner.namespace, &*owner.name);
            if let Some(entry) = statuses.get_mut(&owner) {
                *entry = queue.schedules.iter().take(SCHEDULES_MAX).map(status).collect();
            }
            if candidates.len() < orphans::CANDIDATES_MAX && orphans::is_candidate(context, broker, &owner) {
                candidates.push(owner);
            }
        }
        cursor = page.cursor;
        if cursor.is_none() {
            break;
        }
    }
    Ok((statuses, candidates))
}

/// A pod may run any image, so its texts are cut to what the API server takes.
fn status(found: &schedules::ScheduleStatus) -> ScheduleStatus {
    let text = |text: &str| {
        String::from_iter(text.chars().filter(|it| !it.is_control()).take(STRING_LENGTH_MAX as usize))
    };
    let time = |ms: u64| Timestamp::from_second((ms / 1_000).cast_signed()).ok().map(Time);
    ScheduleStatus {
        name: text(&found.schedule.name),
        last_tick: found.last_tick_ms.and_then(time),
        next_tick: found.next_tick_ms.and_then(time),
        missed: i64::try_from(found.missed).ok().filter(|missed| *missed > 0),
        problem: found.problem.as_deref().map(text),
    }
}

/// Warns of what the status does not show yet. A schedule that is new to it may bring old misses, as after a rename.
pub(super) async fn warn(context: &Context, queue: &Queue, found: &[ScheduleStatus]) {
    let shown = schedule_statuses(queue);
    let (mut missed, mut refused) = (Vec::new(), Vec::new());
    for new in found {
        let old = shown.iter().find(|old| old.name == new.name);
        if old.is_some_and(|old| new.missed > old.missed) {
            missed.push(format!("schedule {} missed a tick", new.name));
        }
        if old.is_none_or(|old| old.problem.is_none()) {
            refused.extend(new.problem.as_ref().map(|cause| format!("schedule {}: {cause}", new.name)));
        }
    }
    for (reason, details) in [(Reason::TicksMissed, missed), (Reason::TickRefused, refused)] {
        if !details.is_empty() {
            context.events.report(queue, reason, "Schedule", told(reason, &details.join("; "))).await;
        }
    }
}
