//! A shorter retention or rewind window that would drop messages waits for a grace period, as it does in a broker with `--manifests`.
//! One that nobody wrote waits for consent.
//!
//! The deadlines are in memory. A restart of the operator begins them anew, so its downtime never uses up a grace period.

use std::collections::HashMap;
use std::time::Duration;

use cmq_admin::Shortening;
use cmq_crds::annotation::ALLOW_REMOVAL;
use cmq_crds::queue::Queue;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::admin::QueueDetails;
use crate::consent::{self, InForce};
use crate::context::Context;
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;

/// How long such a change waits.
const PERIOD: Duration = Duration::from_secs(600);

/// The change that waits for each Queue, and when its grace period ends. Bounded by the number of Queues.
#[derive(Debug, Default)]
pub(crate) struct Deadlines(Mutex<HashMap<Key, (String, Instant)>>);

impl Deadlines {
    /// Whether a change has waited long enough. Another change of the same Queue begins anew.
    fn is_over(&self, queue: &Key, change: &str) -> bool {
        let mut all = self.0.lock();
        let known = all.get(queue).filter(|(known, _)| known == change).map(|(_, end)| *end);
        let end = known.unwrap_or_else(|| Instant::now() + PERIOD);
        all.insert(queue.clone(), (change.to_owned(), end));
        end <= Instant::now()
    }

    pub(super) fn forget(&self, queue: &Key) {
        self.0.lock().remove(queue);
    }
}

/// Keeps the broker's times in the spec in force while shorter ones have to wait, and returns the verdict that announces them.
pub(super) async fn hold(
    context: &Context,
    queue: &mut InForce<Queue>,
    stock: Option<&QueueDetails>,
) -> Option<Verdict> {
    let key = Key::of(queue);
    let mut losses = stock.map(|stock| shortenings(queue, stock)).unwrap_or_default();
    // A consent that was used up before the broker took the change still leaves it the grace period.
    let is_slip =
        |loss: &&Shortening| queue.leaves_out(loss.field) && !consent::is_named(&*queue, loss.field);
    let slips = Vec::from_iter(losses.iter().filter(is_slip).copied());
    if !slips.is_empty() {
        context.deadlines.forget(&key);
        losses.iter().for_each(|loss| undo(queue, loss));
        let (change, fields) = describe(&slips);
        let detail = format!(
            "a default {change}, which can drop messages. To consent, set the annotation {ALLOW_REMOVAL}=\"{fields}\""
        );
        return Some(Verdict { reachable: Some(true), ..Verdict::waiting(Reason::ConsentRequired, detail) });
    }
    let oldest_age_ms = stock.and_then(|stock| stock.counts.oldest_age_ms);
    losses.retain(|loss| {
        loss.messages > 0 && !is_harmless(loss, oldest_age_ms) && !queue.consents_to(loss.field)
    });
    let Some(messages) = losses.iter().map(|loss| loss.messages).reduce(u64::saturating_add) else {
        context.deadlines.forget(&key);
        return None;
    };
    let (change, fields) = describe(&losses);
    let effect = format!("the spec {change}, which drops up to {messages} messages");
    if context.deadlines.is_over(&key, &change) {
        let note = format!("the grace period is over: {effect}");
        context.events.report(&*queue, Reason::MessagesDropped, "Declare", note).await;
        return None;
    }
    losses.iter().for_each(|loss| undo(queue, loss));
    let detail = format!(
        "after a grace period of {} s, {effect}. To skip the wait, set the annotation {ALLOW_REMOVAL}=\"{fields}\" anew",
        PERIOD.as_secs()
    );
    Some(Verdict { reachable: Some(true), ..Verdict::waiting(Reason::ConsentRequired, detail) })
}

/// The changes in words, and their fields as the annotation names them.
fn describe(changes: &[Shortening]) -> (String, String) {
    let words = Vec::from_iter(changes.iter().map(Shortening::to_string));
    (words.join(" and "), Vec::from_iter(changes.iter().map(|change| change.field)).join(","))
}

/// Whether the broker may have the queue with longer times. A new Queue can meet one by taking it back, by adoption, a handover or a restore.
pub(super) fn may_shorten(queue: &Queue) -> bool {
    let new = &queue.spec.definition.settings;
    queue.status.as_ref().and_then(|status| status.attributes.as_ref()).is_none_or(|old| {
        new.retention_seconds < old.retention_seconds.cast_unsigned()
            || new.rewind_seconds < old.rewind_seconds.cast_unsigned()
    })
}

/// The times that the spec shortens.
fn shortenings(queue: &Queue, QueueDetails { attributes, counts, .. }: &QueueDetails) -> Vec<Shortening> {
    let (old, new) = (&attributes.settings, &queue.spec.definition.settings);
    let retention = Shortening::of_retention(old.retention_seconds, new.retention_seconds, counts);
    let rewind = Shortening::of_rewind(old.rewind_seconds, new.rewind_seconds, counts);
    retention.into_iter().chain(rewind).collect()
}

/// Whether a shorter retention would drop nothing, even after the grace period. The age in sight is sure only of a single message,
/// because an old dead letter or an undone one may be behind a young one.
fn is_harmless(change: &Shortening, oldest_age_ms: Option<u64>) -> bool {
    let is_young = |age_ms| Duration::from_millis(age_ms) + PERIOD < Duration::from_secs(change.to.into());
    change.field == "retentionSeconds" && change.messages == 1 && oldest_age_ms.is_some_and(is_young)
}

/// Puts the old time back into the spec. A rewind window must fit into the retention, and excludes limits for message groups.
fn undo(queue: &mut Queue, loss: &Shortening) {
    let (spec, seconds) = (&mut queue.spec.definition.settings, loss.from);
    spec.retention_seconds = spec.retention_seconds.max(seconds);
    if loss.field == "rewindSeconds" {
        (spec.rewind_seconds, spec.groups) = (seconds, None);
    }
}

#[cfg(test)]
mod tests {
    use cmq_admin::{MessageCounts, Shortening};

    #[test]
    fn only_a_message_that_is_surely_young_waits_for_nothing() {
        const WEEK: u32 = 604_800;
        for (ready, age_seconds, is_harmless) in
            [(1, Some(3), true), (1, Some(WEEK - 300), false), (1, None, false), (5, Some(3), false)]
        {
            let change = Shortening::of_retention(
                2 * WEEK,
                WEEK,
                &MessageCounts { ready, ..MessageCounts::default() },
            )
            .unwrap();
            let age_ms = age_seconds.map(|seconds| u64::from(seconds) * 1_000);
            assert_eq!(super::is_harmless(&change, age_ms), is_harmless, "{ready} {age_seconds:?}");
        }
    }

    #[test]
    fn the_period_is_that_of_a_broker_with_manifests() {
        assert_eq!(super::PERIOD, cmq_broker::declare::GRACE_DEFAULT);
    }
}
