//! Rare facts about a queue that the catalogue itself keeps, from engine version 2 on.
//!
//! They are stored as labels whose names begin with `engine:`, which no protocol lets a client set. So rows, snapshots and backups carry
//! them, and a queue without any pays nothing.

use super::keys::{self, CREATOR, DECLARER, DETACHED, GRANTS, PINNED, REDRIVE_STARTER, RETAINED_BY, TRACE};
use super::{Creator, Declarer, LabelChange, Labels};
use crate::attributes::DeadLetterRule;
use crate::limits::REDRIVES_MAX;

impl Labels {
    /// The labels that clients have set.
    pub fn of_clients(&self) -> impl Iterator<Item = (&str, &str)> {
        self.iter().filter(|(name, _)| !name.starts_with(keys::PREFIX))
    }

    pub(super) fn without_those_of_clients(&self) -> Self {
        let own = self.iter().filter(|(name, _)| name.starts_with(keys::PREFIX));
        own.map(|(name, text)| (name.into(), text.into())).collect()
    }

    /// Who created the queue or topic for a namespace.
    pub fn creator(&self) -> Option<Creator<'_>> {
        self.get(CREATOR).map(Creator::decode)
    }

    /// The namespace of the [creator](Self::creator).
    pub fn creator_namespace(&self) -> Option<&str> {
        Some(self.creator()?.namespace)
    }

    /// These labels with a creator, or without one. A command may name one from [`CREATORS_SINCE`](crate::version::CREATORS_SINCE) on.
    #[must_use]
    pub fn with_creator(&self, creator: Option<Creator>) -> Self {
        self.with(&[(CREATOR.into(), creator.map(|creator| creator.to_string().into()))])
    }

    /// The object that declares the queue, or did so last.
    pub fn declarer(&self) -> Option<Declarer> {
        self.get(DECLARER)?.split_once('/').map(|(uid, name)| Declarer::new(uid, name))
    }

    /// These labels with a declarer. None keeps the one that they have.
    #[must_use]
    pub fn with_declarer(&self, declarer: Option<&Declarer>) -> Self {
        let Some(Declarer { namespace_uid, name }) = declarer else { return self.clone() };
        self.with(&[(DECLARER.into(), Some(format!("{namespace_uid}/{name}").into()))])
    }

    /// The grants of the declaration or the creator, in the service's encoding.
    pub fn grants(&self) -> Option<&str> {
        self.get(GRANTS)
    }

    /// These labels with other grants, or without any.
    #[must_use]
    pub fn with_grants(&self, grants: Option<&str>) -> Self {
        self.with(&[Self::grants_change(grants)])
    }

    /// The change that replaces the grants.
    pub fn grants_change(grants: Option<&str>) -> LabelChange {
        (GRANTS.into(), grants.map(Into::into))
    }

    /// Whether the queue or topic asks for a [trace](crate::trace).
    pub fn is_traced(&self) -> bool {
        self.get(TRACE).is_some()
    }

    /// These labels with the trace on or off.
    #[must_use]
    pub fn with_trace(&self, is_on: bool) -> Self {
        self.with(&[Self::trace_change(is_on)])
    }

    /// The change that switches the trace.
    pub fn trace_change(is_on: bool) -> LabelChange {
        (TRACE.into(), is_on.then(Box::default))
    }

    /// The dead-letter queue that was deleted, by name, and the rule that applies again when a queue of that name is created.
    pub fn detached_dead_letter(&self) -> Option<(&str, DeadLetterRule)> {
        let mut parts = self.get(DETACHED)?.splitn(3, ' ');
        let rule = match (parts.next()?, parts.next()?.parse().ok()?) {
            ("count", count) => DeadLetterRule::MaxReceiveCount(count),
            ("age", seconds) => DeadLetterRule::MaxTimeToLiveSeconds(seconds),
            _ => return None,
        };
        Some((parts.next()?, rule))
    }

    pub(super) fn with_detached_dead_letter(&self, queue: &str, rule: DeadLetterRule) -> Self {
        let text = match rule {
            DeadLetterRule::MaxReceiveCount(count) => format!("count {count} {queue}"),
            DeadLetterRule::MaxTimeToLiveSeconds(seconds) => format!("age {seconds} {queue}"),
        };
        self.with(&[(DETACHED.into(), Some(text.into()))])
    }

    pub(super) fn without_detached_dead_letter(&self) -> Self {
        self.with(&[(DETACHED.into(), None)])
    }

    /// The namespace that left the queue behind by `Retain`.
    pub(super) fn retained_by(&self) -> Option<&str> {
        self.get(RETAINED_BY)
    }

    pub(super) fn with_retained_by(&self, namespace: Option<&str>) -> Self {
        self.with(&[(RETAINED_BY.into(), namespace.map(Into::into))])
    }

    /// Whether a FIFO queue keeps all message groups on one shard, whatever its deduplication scope.
    pub(super) fn is_pinned(&self) -> bool {
        self.get(PINNED).is_some()
    }

    pub(super) fn pinned(&self) -> Self {
        self.with(&[(PINNED.into(), Some("true".into()))])
    }

    /// The name of the target of a recent redrive, even if that queue is deleted.
    pub fn redrive_target(&self, number: u64) -> Option<&str> {
        self.get(&keys::redrive_target(number))
    }

    /// Notes the target of a new redrive, and forgets that of the redrive which drops out of the history.
    pub(super) fn with_redrive_target(&self, number: u64, target: Option<&str>) -> Self {
        let forgotten = keys::redrive_target(number.saturating_sub(REDRIVES_MAX as u64));
        self.with(&[(forgotten, None), (keys::redrive_target(number), target.map(Into::into))])
    }

    /// Who started the latest redrive, in the service's encoding.
    pub fn redrive_starter(&self) -> Option<&str> {
        self.get(REDRIVE_STARTER)
    }

    /// Notes who starts a new redrive, and forgets the stop of the one which drops out of the history.
    pub(super) fn with_redrive_starter(&self, number: u64, starter: Option<&str>) -> Self {
        let forgotten = keys::redrive_stop(number.saturating_sub(REDRIVES_MAX as u64));
        self.with(&[(forgotten, None), (REDRIVE_STARTER.into(), starter.map(Into::into))])
    }

    /// Why a broker stopped a recent redrive, in the service's encoding.
    pub fn redrive_stop_cause(&self, number: u64) -> Option<&str> {
        self.get(&keys::redrive_stop(number))
    }

    pub(super) fn with_redrive_stop_cause(&self, number: u64, cause: Option<&str>) -> Self {
        self.with(&[(keys::redrive_stop(number), cause.map(Into::into))])
    }
}
