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
use cmq_engine::attributes::{DEAD_LETTER_SOURCES_MAX, QueueId};
use cmq_engine::catalogue::{ObjectRef, Owner, QueueEntry, Realm};

use super::{Change, DeclaredLabels, Leaving, Problem, QueueDeclaration, Takeover, WantedQueue};
use crate::types::ServiceError;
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
    fn refusal(&self, realm: Realm, queue: &WantedQueue) -> Option<ServiceError> {
        let declared = |entry: &QueueEntry, by: &Owner| {
            Some(ServiceError::Declared(entry.name.to_string(), by.object.to_string()))
        };
        let exists = |entry: &QueueEntry| Some(ServiceError::QueueExists(entry.name.to_string()));
        let Some(entry) = self.by_name.get(&*queue.name) else {
            // On a shared broker, a name that differs from somebody else's only in case is more likely a typo than another queue.
            let variant = self.folded.get(&queue.name.to_lowercase());
            let is_foreign = |entry: &QueueEntry| entry.namespace() != Some(&queue.owner.object.namespace);
            let variant = variant.filter(|entry| queue.takeover != Takeover::Realm && is_foreign(entry))?;
            return variant.owner.as_ref().map_or_else(|| exists(variant), |by| declared(variant, by));
        };
        match &entry.owner {
            Some(owner) if owner.object == queue.owner.object => None,
            // Another team's consumers are draining it.
            Some(owner)
                if entry.attributes.closed && owner.object.namespace != queue.owner.object.namespace =>
            {
                declared(entry, owner)
            }
            Some(owner) if owner.object.realm == realm && queue.takeover == Takeover::Realm => None,
            Some(owner) => declared(entry, owner),
            None => match entry.namespace().filter(|own| *own != &*queue.owner.object.namespace) {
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
    declarations: &[QueueDeclaration],
    leaving: Leaving<'_>,
) -> Steps {
    let mut steps = Steps::default();
    let present = Present::new(present);
    let wanted = Vec::from_iter(declarations.iter().map(|it| &it.base));
    let (mut early, mut without) = (Vec::new(), Vec::new());
    // Both by the length of the chain behind the queue.
    let (mut with, mut late) = (BTreeMap::<_, Vec<Step>>::new(), BTreeMap::<_, Vec<Step>>::new());
    let links =
        present.by_id.iter().filter_map(|(id, entry)| Some((*id, entry.attributes.dead_letter?.queue)));
    let present_lengths = chains::lengths(&links.collect());
    let links = wanted.iter().filter_map(|queue| Some((&queue.owner.object, &queue.dead_letter.as_ref()?.0)));
    let wanted_lengths = chains::lengths(&links.collect());

    for (entry, owner, revision) in leaving_queues(realm, &present, &wanted, leaving) {
        let stage = if present.sources.contains_key(&entry.id) {
            late.entry(present_lengths.get(&entry.id)).or_default()
        } else {
            &mut early
        };
        stage.push(Step::Withdraw { entry: entry.clone(), owner, revision });
    }

    let has_its_queue = |queue: &WantedQueue| {
        let owner = present.by_name.get(&*queue.name).and_then(|entry| entry.owner.as_ref());
        owner.is_some_and(|owner| owner.object == queue.owner.object)
    };
    // Of two that want one name, the one that has it keeps it; else the first one gets it.
    let mut in_turn = Vec::from_iter(declarations);
    in_turn.sort_by_key(|it| !has_its_queue(&it.base));
    let mut taken: HashMap<&str, &WantedQueue> = HashMap::new();
    let mut by_owner: HashMap<&ObjectRef, &WantedQueue> = HashMap::new();
    let mut refuse = |queue: &WantedQueue, error| {
        let (name, owner) = (queue.name.clone(), queue.owner.object.clone());
        steps.refused.push(Problem { queue: name, owner, error });
    };
    for queue in in_turn.iter().map(|it| &it.base) {
        let first = taken.get(&*queue.name);
        let first = first.map(|it| ServiceError::Declared(it.name.to_string(), it.owner.object.to_string()));
        if let Some(error) = first.or_else(|| present.refusal(realm, queue)) {
            refuse(queue, error);
        } else {
            taken.insert(&queue.name, queue);
            by_owner.insert(&queue.owner.object, queue);
        }
    }

    for declaration in in_turn.iter().filter(|it| by_owner.contains_key(&it.base.owner.object)) {
        let (queue, labels) = (&declaration.base, DeclaredLabels::of(declaration));
        let bound = match &queue.dead_letter {
            None => None,
            Some((owner, rule)) => {
                let wanted = by_owner.get(owner).map(|target| &target.name);
                let target = wanted.or_else(|| present.by_owner.get(owner).map(|entry| &entry.name));
                let Some(target) = target else {
                    refuse(queue, ServiceError::DeadLetterQueueMissing(owner.to_string()));
                    continue;
                };
                Some((target.clone(), *rule))
            }
        };
        let entry = present.by_name.get(&*queue.name);
        let had = entry.and_then(|entry| present.bound(entry));
        if let Some(entry) = entry
            && is_as_wanted(entry, queue, &had, &bound)
            && labels.has_settings_of(&entry.labels)
        {
            if labels.changes_declarer(&entry.labels) {
                let (owner, attributes) = (queue.owner.clone(), queue.attributes.clone());
                early.push(Step::Put {
                    queue: queue.name.clone(),
                    owner,
                    attributes,
                    labels,
                    bound,
                    change: None,
                });
            }
            continue;
        }
        let change = match entry {
            None => Change::Created,
            Some(entry) if entry.owner.is_none() => Change::Adopted,
            Some(_) => Change::Updated,
        };
        let put = |bound: Option<Bound>| Step::Put {
            queue: queue.name.clone(),
            owner: queue.owner.clone(),
            attributes: queue.attributes.clone(),
            labels: labels.clone(),
            bound,
            change: Some(change),
        };
        let target = bound.as_ref().map(|(target, _)| target);
        // Otherwise it keeps the old one until it has the new one, which may be refused.
        let is_in_the_way = |had: &str| {
            let is_full = present.sources[&present.by_name[had].id] >= DEAD_LETTER_SOURCES_MAX;
            is_full || taken.get(had).is_some_and(|old| old.dead_letter.is_some())
        };
        if target.is_none() || had.as_ref().is_some_and(|(had, _)| target != Some(had) && is_in_the_way(had))
        {
            without.push(put(None));
        }
        if bound.is_some() {
            with.entry(wanted_lengths[&queue.owner.object]).or_default().push(put(bound));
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
    wanted: &[&WantedQueue],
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
                let deletion = withdrawal.deletion.unwrap_or(owner.deletion);
                let revision = withdrawal.revision.map_or(revision, |seen| seen.min(revision));
                Some((entry, Owner { deletion, ..owner }, revision))
            };
            withdrawals.iter().filter_map(queue).collect()
        }
    }
}

/// Whether nothing is to be done.
fn is_as_wanted(entry: &QueueEntry, queue: &WantedQueue, had: &Option<Bound>, bound: &Option<Bound>) -> bool {
    let mut attributes = queue.attributes.clone();
    attributes.dead_letter = entry.attributes.dead_letter;
    entry.attributes == attributes && entry.owner.as_ref() == Some(&queue.owner) && had == bound
}

#[cfg(test)]
mod tests;
