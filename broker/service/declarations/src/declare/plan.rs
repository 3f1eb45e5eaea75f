//! From what exists to what is wanted: which commands, in which order. No I/O.
//!
//! The catalogue refuses a dead-letter queue that is missing or closes a cycle, and deleting one in use. So queues
//! that go and serve nobody come first, then what lets go of a dead-letter queue or needs none, then what takes one,
//! and at last the queues that go and served others. That is right also when a relation is turned round. A chain is
//! built from its end, and taken down from its start.

mod step;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use cmq_base::chains;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::{DEAD_LETTER_SOURCES_MAX, DeadLetterRule, QueueAttributes, QueueId};
use cmq_engine::catalogue::{DeletionPolicy, ObjectRef, Owner, QueueEntry, Realm};

use super::{Change, Leaving, Problem, QueueDeclaration, Takeover};
use step::Bound;

pub(super) use step::Step;

/// The way to what is wanted.
#[derive(Debug, Default)]
pub(super) struct Steps {
    /// One after the other; inside each, in any order.
    pub(super) stages: Vec<Vec<Step>>,
    /// What is not tried.
    pub(super) refused: Vec<Problem>,
}

/// What exists.
struct Present<'a> {
    by_name: HashMap<&'a str, &'a Arc<QueueEntry>>,
    by_owner: HashMap<&'a ObjectRef, &'a Arc<QueueEntry>>,
    by_id: HashMap<QueueId, &'a Arc<QueueEntry>>,
    /// Names in lower case.
    folded: HashMap<String, &'a Arc<QueueEntry>>,
    /// Dead-letter queues, each with the number of its sources.
    sources: HashMap<QueueId, u16>,
}

impl<'a> Present<'a> {
    fn new(entries: &'a [Arc<QueueEntry>]) -> Self {
        let owner = |entry: &'a Arc<QueueEntry>| Some((&entry.owner.as_ref()?.object, entry));
        let mut sources = HashMap::new();
        for policy in entries.iter().filter_map(|entry| entry.attributes.dead_letter) {
            *sources.entry(policy.queue).or_default() += 1;
        }
        Self {
            by_name: entries.iter().map(|entry| (&*entry.name, entry)).collect(),
            by_owner: entries.iter().filter_map(owner).collect(),
            by_id: entries.iter().map(|entry| (entry.id, entry)).collect(),
            folded: entries.iter().map(|entry| (entry.name.to_lowercase(), entry)).collect(),
            sources,
        }
    }

    /// The dead-letter queue that a queue has.
    fn bound(&self, entry: &QueueEntry) -> Option<Bound> {
        let policy = entry.attributes.dead_letter?;
        Some((self.by_id.get(&policy.queue)?.name.clone(), policy.rule))
    }

    /// Why a queue cannot become the wanted one.
    fn refusal(&self, realm: Realm, queue: &QueueDeclaration) -> Option<ServiceError> {
        let declared = |entry: &QueueEntry, by: &Owner| {
            Some(ServiceError::Declared(entry.name.to_string(), by.object.to_string()))
        };
        let exists = |entry: &QueueEntry| Some(ServiceError::QueueExists(entry.name.to_string()));
        let Some(entry) = self.by_name.get(&*queue.name) else {
            // On a shared broker, a name that differs from somebody else's only in case is more likely a typo than another queue.
            let variant = self.folded.get(&queue.name.to_lowercase());
            let is_foreign = |entry: &QueueEntry| entry.namespace() != Some(&queue.owner.namespace);
            let variant = variant.filter(|entry| queue.takeover != Takeover::Realm && is_foreign(entry))?;
            return variant.owner.as_ref().map_or_else(|| exists(variant), |by| declared(variant, by));
        };
        match &entry.owner {
            Some(owner) if owner.object == queue.owner => None,
            // Another team's consumers are draining it.
            Some(owner) if entry.attributes.closed && owner.object.namespace != queue.owner.namespace => {
                declared(entry, owner)
            }
            Some(owner) if owner.object.realm == realm && queue.takeover == Takeover::Realm => None,
            Some(owner) => declared(entry, owner),
            None => match entry.namespace().filter(|own| *own != &*queue.owner.namespace) {
                Some(other) => Some(ServiceError::Declared(
                    entry.name.to_string(),
                    format!("a program of namespace {other}"),
                )),
                None if queue.takeover == Takeover::Nothing => exists(entry),
                None => None,
            },
        }
    }
}

/// Works out the steps.
pub(super) fn steps(
    realm: Realm,
    present: &[Arc<QueueEntry>],
    wanted: &[QueueDeclaration],
    leaving: Leaving<'_>,
) -> Steps {
    let mut steps = Steps::default();
    let present = Present::new(present);
    let (mut early, mut without) = (Vec::new(), Vec::new());
    // Both by the length of the chain behind the queue.
    let (mut with, mut late) = (BTreeMap::<_, Vec<Step>>::new(), BTreeMap::<_, Vec<Step>>::new());
    let links =
        present.by_id.iter().filter_map(|(id, entry)| Some((*id, entry.attributes.dead_letter?.queue)));
    let present_lengths = chains::lengths(&links.collect());
    let links =
        Vec::from_iter(wanted.iter().filter_map(|queue| Some((&queue.owner, queue.dead_letter_owner()?))));
    let wanted_lengths = chains::lengths(&links.iter().map(|(source, target)| (*source, target)).collect());

    for (entry, owner, revision) in leaving_queues(realm, &present, wanted, leaving) {
        let stage = if present.sources.contains_key(&entry.id) {
            late.entry(present_lengths.get(&entry.id)).or_default()
        } else {
            &mut early
        };
        stage.push(Step::Withdraw { entry: entry.clone(), owner, revision });
    }

    let has_its_queue = |queue: &QueueDeclaration| {
        let owner = present.by_name.get(&*queue.name).and_then(|entry| entry.owner.as_ref());
        owner.is_some_and(|owner| owner.object == queue.owner)
    };
    // Of two that want one name, the one that has it keeps it; else the first one gets it.
    let mut in_turn = Vec::from_iter(wanted);
    in_turn.sort_by_key(|queue| !has_its_queue(queue));
    let mut taken: HashMap<&str, &QueueDeclaration> = HashMap::new();
    let mut by_owner: HashMap<&ObjectRef, &QueueDeclaration> = HashMap::new();
    let mut refuse = |queue: &QueueDeclaration, error| {
        let (name, owner) = (queue.name.clone(), queue.owner.clone());
        steps.refused.push(Problem { queue: name, owner, error });
    };
    for &queue in &in_turn {
        let first = taken.get(&*queue.name);
        let first = first.map(|it| ServiceError::Declared(it.name.to_string(), it.owner.to_string()));
        if let Some(error) = first.or_else(|| present.refusal(realm, queue)) {
            refuse(queue, error);
        } else {
            taken.insert(&queue.name, queue);
            by_owner.insert(&queue.owner, queue);
        }
    }

    for queue in in_turn.into_iter().filter(|queue| by_owner.contains_key(&queue.owner)) {
        let bound = match queue.dead_letter_owner().zip(queue.definition.dead_letter.as_ref()) {
            None => None,
            Some((owner, policy)) => {
                let wanted = by_owner.get(&owner).map(|target| &target.name);
                let target = wanted.or_else(|| present.by_owner.get(&owner).map(|entry| &entry.name));
                let Some(target) = target else {
                    refuse(queue, ServiceError::DeadLetterQueueMissing(owner.to_string()));
                    continue;
                };
                Some((target.clone(), DeadLetterRule::of(policy)))
            }
        };
        let put = |bound, change| Step::Put { queue: Box::new(queue.clone()), bound, change, start_ms: None };
        let entry = present.by_name.get(&*queue.name);
        let had = entry.and_then(|entry| present.bound(entry));
        if let Some(entry) = entry.filter(|entry| had == bound && is_as_wanted(entry, queue)) {
            if queue.changes_declarer(&entry.labels) {
                early.push(put(bound, None));
            }
            continue;
        }
        let change = match entry {
            None => Change::Created,
            Some(entry) if entry.owner.is_none() => Change::Adopted,
            Some(_) => Change::Updated,
        };
        let target = bound.as_ref().map(|(target, _)| target);
        // Otherwise it keeps the old one until it has the new one, which may be refused.
        let is_in_the_way = |had: &str| {
            let is_full = present.sources[&present.by_name[had].id] >= DEAD_LETTER_SOURCES_MAX;
            is_full || taken.get(had).is_some_and(|old| old.definition.dead_letter.is_some())
        };
        if target.is_none() || had.as_ref().is_some_and(|(had, _)| target != Some(had) && is_in_the_way(had))
        {
            without.push(put(None, Some(change)));
        }
        if bound.is_some() {
            with.entry(wanted_lengths[&queue.owner]).or_default().push(put(bound, Some(change)));
        }
    }
    steps.stages =
        [early, without].into_iter().chain(with.into_values()).chain(late.into_values().rev()).collect();
    steps
}

/// The queues that are not declared any more, each with the owner that it has, the policy that holds, and the revision
/// after which it must not have changed.
fn leaving_queues<'a>(
    realm: Realm,
    present: &Present<'a>,
    wanted: &[QueueDeclaration],
    leaving: Leaving<'_>,
) -> Vec<(&'a Arc<QueueEntry>, Owner, u64)> {
    let owned = |entry: &'a Arc<QueueEntry>| {
        let owner = entry.owner.as_ref().filter(|owner| owner.object.realm == realm)?;
        Some((entry, owner.clone(), entry.revision))
    };
    match leaving {
        Leaving::Others => {
            let wanted: HashSet<&str> = wanted.iter().map(|queue| &*queue.name).collect();
            let others = present.by_name.values().filter(|entry| !wanted.contains(&*entry.name));
            others.filter(|entry| !entry.attributes.closed).filter_map(|entry| owned(entry)).collect()
        }
        Leaving::Named(withdrawals) => {
            let queue = |withdrawal: &super::Withdrawal| {
                let (entry, owner, revision) = owned(present.by_owner.get(&withdrawal.owner)?)?;
                let drained = entry.labels.drain_key().map(|_| DeletionPolicy::DeleteIfEmpty);
                let deletion = drained.or(withdrawal.deletion).unwrap_or(owner.deletion);
                let revision = withdrawal.revision.map_or(revision, |seen| seen.min(revision));
                Some((entry, Owner { deletion, ..owner }, revision))
            };
            withdrawals.iter().filter_map(queue).collect()
        }
    }
}

/// Whether nothing is to be done, except perhaps about the dead-letter queue.
fn is_as_wanted(entry: &QueueEntry, queue: &QueueDeclaration) -> bool {
    let wanted = QueueAttributes { dead_letter: entry.attributes.dead_letter, ..(&queue.definition).into() };
    entry.attributes == wanted && entry.owner == Some(queue.stored_owner()) && queue.is_in(&entry.labels)
}

#[cfg(test)]
mod tests;
