//! Archives and replays in declarations. No declaration drops archived messages unasked, and none repeats a replay.

use cmq_admin::topics::{
    DeclaredSubscription, DeclaredTopic, ObjectName, Problem, ProblemCode, ReplaySpan, shortens_archive,
};
use cmq_engine::catalogue::Labels;

use super::Declaration;
use crate::labels::DECLARED_REPLAY;
use crate::omission::Guarded;
use crate::{Subscription, Topic, with_replay};

impl Subscription {
    /// The span that a declaration may name without ordering a replay. For one that a client made, that of its latest replay.
    pub fn declared_replay(&self) -> Option<ReplaySpan> {
        if self.owner.is_some() { DECLARED_REPLAY.read(&self.labels) } else { self.replay_span() }
    }
}

/// The replay that a declaration orders for `old`, or for a new subscription.
pub fn new_replay(wanted: &DeclaredSubscription, old: Option<&Subscription>) -> Option<ReplaySpan> {
    let declared = old.and_then(Subscription::declared_replay);
    wanted.replay.filter(|span| !wanted.draining && Some(*span) != declared)
}

/// Adds the order of a new replay to the labels of a subscription. One write stores both the order and its span, so no retry repeats it.
pub(super) fn with_declared_replay(
    labels: &Labels,
    wanted: &DeclaredSubscription,
    old: Option<&Subscription>,
    topic: &Topic,
) -> Result<Labels, Problem> {
    match new_replay(wanted, old) {
        None => Ok(DECLARED_REPLAY.with(labels, old.and_then(Subscription::declared_replay))),
        Some(_) if topic.settings.archive.is_none() => Err(archive_missing(&wanted.topic)),
        Some(span) => Ok(with_replay(&DECLARED_REPLAY.with(labels, Some(span)), span)),
    }
}

/// The problem of a subscription that asks for a replay from a Topic object, given here, that has no archive.
pub fn archive_missing(ObjectName { namespace, name }: &ObjectName) -> Problem {
    let message = format!("Topic {namespace}/{name} has no archive, which spec.replay needs");
    Problem { code: ProblemCode::ArchiveMissing, message }
}

/// Refuses a declaration that would let the archive of `old` keep less, unless it consents.
pub(super) fn check_keeps_archive(old: &Topic, wanted: &DeclaredTopic) -> Result<(), Problem> {
    let shortens = shortens_archive(old.settings.archive, wanted.archive) && !wanted.may_shorten_archive;
    let Some(archive) = old.settings.archive.filter(|_| shortens) else { return Ok(()) };
    let message = format!(
        "the archive of topic {} would keep less; declare archive: {}, or consent by the annotation {}=\"{}\"",
        old.name,
        serde_json::json!(archive),
        Guarded::CONSENT,
        Guarded::Archive.name()
    );
    Err(Problem { code: ProblemCode::ConsentRequired, message })
}

impl Declaration<'_> {
    /// Keeps a topic whose archive has messages from being withdrawn.
    pub(super) async fn check_archive_is_empty(&self, topic: &Topic) -> Result<(), Problem> {
        if !self.topics.core.has_archived(topic).await? {
            return Ok(());
        }
        let message = format!(
            "the archive of topic {} has messages; to drop them, set deletionPolicy to Delete",
            topic.name
        );
        Err(Problem { code: ProblemCode::ConsentRequired, message })
    }
}
