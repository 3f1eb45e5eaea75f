//! Declared queues: an owner says what its queues are, many in one call, and the broker makes them so.
//!
//! Whoever reads the declarations, files here or objects of a cluster, only states what is wanted; the difference to
//! what exists is worked out in `plan`, and asked of the catalogue with many commands to an entry of its log.

mod closing;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod in_memory;
mod labels;
mod plan;
mod quota;
mod removal;
mod takeover;

use std::collections::{HashMap, HashSet};
use std::future::Future;
use std::sync::Arc;

use cmq_admin::DeadLetterPolicy;
use cmq_cluster::types::ServiceError;
use cmq_cluster::view;
use cmq_engine::catalogue::{Declarer, DeletionPolicy, ObjectRef, Owner, QueueEntry, Realm};
use cmq_model::QueueDefinition;
use futures_util::{StreamExt, stream};

use crate::Declarations;
use closing::Asked;
use plan::Step;

pub use closing::{Closing, State, Withdrawn};
pub use cmq_cluster::moving::Links;
pub(crate) use takeover::losses_of;
pub use takeover::{Claim, is_of_former_object};

/// Commands that are on their way at once.
const COMMANDS_AT_ONCE: usize = 1_024;

/// All that an object declares of a queue.
#[derive(Clone, Debug, PartialEq)]
pub struct QueueDeclaration {
    /// Name on the wire.
    pub name: Box<str>,
    /// The object.
    pub owner: ObjectRef,
    /// The object, if the UID of its namespace is known. None keeps the one that the queue has.
    pub declarer: Option<Declarer>,
    /// Which queue of this name may become this one.
    pub takeover: Takeover,
    /// It must be valid, and its schedules must have passed [`schedules::check`](cmq_queues::schedules::check).
    pub definition: QueueDefinition,
    /// What its `source` and its `drainTo` refer to.
    pub links: Links,
}

impl QueueDeclaration {
    /// The object that declares the dead-letter queue, now or before.
    pub fn dead_letter_owner(&self) -> Option<ObjectRef> {
        let target = &self.definition.dead_letter.as_ref()?.queue_ref;
        Some(self.owner.realm.object(&self.owner.namespace, &target.name))
    }

    /// The owner as the catalogue stores it.
    pub(crate) fn stored_owner(&self) -> Owner {
        Owner { object: self.owner.clone(), deletion: self.definition.deletion_in_force() }
    }
}

/// Which queue of the wanted name a declaration takes, beside one that its owner declared before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takeover {
    /// None: the name must be free.
    Nothing,
    /// One that nobody declares, made by a call.
    Undeclared,
    /// One that nobody declares, or that another owner of the realm does. A closed one only from the same namespace.
    Realm,
}

/// Which queues of a realm are not declared any more.
#[derive(Clone, Copy, Debug)]
pub enum Leaving<'a> {
    /// All that are not among the wanted.
    Others,
    /// Those of these objects.
    Named(&'a [Withdrawal]),
}

/// An object that declares its queue no more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Withdrawal {
    /// The object.
    pub owner: ObjectRef,
    /// What becomes of the queue; None: what its last declaration said. A drain key makes it `DeleteIfEmpty`.
    pub deletion: Option<DeletionPolicy>,
    /// A queue that was created or changed after this revision is left alone; None: the revision of now.
    pub revision: Option<u64>,
}

/// What became of declarations.
#[derive(Debug, Default)]
pub struct Declared {
    /// Queues that were created or changed, in the order of their names. Not those that were withdrawn.
    pub changes: Vec<Changed>,
    /// Queues that are not what is wanted of them, and why. The same call may help later.
    pub problems: Vec<Problem>,
    /// What became of the queues of [`Leaving::Named`], except those that `problems` names.
    pub withdrawn: Vec<Withdrawn>,
}

impl Declared {
    /// One queue may change, or fail, in two stages; the first reason is the cause.
    fn deduplicated(mut self) -> Self {
        let mut seen = HashSet::new();
        self.problems.retain(|problem| seen.insert((problem.queue.clone(), problem.owner.clone())));
        self.problems.sort_by(|one, other| one.queue.cmp(&other.queue));
        let mut seen = HashSet::new();
        self.changes.retain(|change| seen.insert(change.queue.clone()));
        self.changes.sort_by(|one, other| one.queue.cmp(&other.queue));
        self
    }
}

/// A queue that was made what it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changed {
    /// Name on the wire.
    pub queue: Box<str>,
    /// Who declares it.
    pub owner: ObjectRef,
    /// What was done.
    pub change: Change,
}

/// What was done to a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It is new.
    Created,
    /// It was declared before, and is something else now.
    Updated,
    /// It was there, and nobody declared it.
    Adopted,
}

/// A queue that could not be made what it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Name on the wire.
    pub queue: Box<str>,
    /// Who declares it, or did.
    pub owner: ObjectRef,
    /// Why not.
    pub error: ServiceError,
}

impl Declarations<'_> {
    /// Makes the queues of a realm what is wanted: creates and changes, and carries out the deletion policy of those that
    /// leave. What cannot be done is reported and does not stop the rest. Doing it again does only what is left.
    ///
    /// Calls of one realm must come one after the other: each goes by what it found when it began.
    pub async fn declare_queues(
        self,
        realm: Realm,
        wanted: &[QueueDeclaration],
        leaving: Leaving<'_>,
    ) -> Declared {
        let mut declared = Declared::default();
        let mut present = self.queues().all();
        if realm != Realm::Manifests && !self.core.cluster.rules.has_manifests {
            // A member of a cluster can never read those files again, so nobody could change these queues.
            for entry in &mut present {
                if entry.owner.as_ref().is_some_and(|owner| owner.object.realm == Realm::Manifests) {
                    Arc::make_mut(entry).owner = None;
                }
            }
        }
        let mut steps = plan::steps(realm, &present, wanted, leaving);
        if wanted.iter().any(|queue| !queue.definition.schedules.is_empty()) {
            let now_ms = self.core.queues.time_of_day_ms().await;
            for step in steps.stages.iter_mut().flatten() {
                if let Step::Put { start_ms, .. } = step {
                    *start_ms = Some(now_ms);
                }
            }
        }
        declared.problems.extend(steps.refused);
        let mut failed: HashMap<Box<str>, ServiceError> = HashMap::new();
        let mut asked: HashMap<ObjectRef, Asked> = HashMap::new();
        if steps.stages.iter().any(|stage| !stage.is_empty()) {
            self.core.topics.note_queue_owners().await;
        }
        for stage in steps.stages {
            let (hopeless, mut tried): (Vec<_>, Vec<_>) =
                stage.into_iter().partition(|step| step.lacks(&failed).is_some());
            for step in hopeless {
                if let Some(error) = step.lacks(&failed) {
                    failed.insert(step.queue().into(), error.clone());
                    declared.problems.push(step.problem(error));
                }
            }
            let refused = self.refuse_beyond_quota(&mut tried);
            let done = in_parallel(tried, |step: Step| async move {
                let result = self.carry_out(&step).await;
                (step, result)
            });
            for (step, result) in done.await.into_iter().chain(refused) {
                if result.is_ok() {
                    step.log();
                    declared.changes.extend(step.changed());
                }
                match (step, result, leaving) {
                    (Step::Withdraw { entry: queue, owner, .. }, result, Leaving::Named(_)) => {
                        asked.insert(owner.object, Asked { queue, deletion: owner.deletion, result });
                    }
                    (_, Ok(()), _) => {}
                    (step, Err(error), _) => {
                        failed.insert(step.queue().into(), error.clone());
                        declared.problems.push(step.problem(error));
                    }
                }
            }
        }
        // A queue that was just declared may inherit the subscriptions of a client's deleted one.
        self.core.topics.note_queue_owners().await;
        if let Leaving::Named(withdrawals) = leaving {
            let (withdrawn, problems) = self.settle(withdrawals, asked).await;
            declared.withdrawn = withdrawn;
            declared.problems.extend(problems);
        }
        declared.deduplicated()
    }

    async fn carry_out(self, step: &Step) -> Result<(), ServiceError> {
        let command = step.command(self.core.cluster.rules.waits.recreate.as_millis() as u64);
        self.change_declared_queue(command, &step.rights()).await
    }
}

/// The objects whose queues are not as wanted, each with the dead-letter policy that it gets, or with why it is refused.
pub(crate) fn differences(
    realm: Realm,
    present: &[Arc<QueueEntry>],
    wanted: &[QueueDeclaration],
) -> HashMap<ObjectRef, Result<Option<DeadLetterPolicy>, ServiceError>> {
    let steps = plan::steps(realm, present, wanted, Leaving::Named(&[]));
    let puts = steps.stages.into_iter().flatten().filter_map(|step| {
        let Step::Put { queue, bound, .. } = step else { return None };
        Some((queue.owner, Ok(bound.map(|(target, rule)| view::dead_letter(rule, Some(target.into()))))))
    });
    puts.chain(steps.refused.into_iter().map(|problem| (problem.owner, Err(problem.error)))).collect()
}

/// Works on many at once, so that their commands share entries of the log; in any order.
fn in_parallel<T, F: Future>(
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> F,
) -> impl Future<Output = Vec<F::Output>> {
    stream::iter(Vec::from_iter(items.into_iter().map(work))).buffer_unordered(COMMANDS_AT_ONCE).collect()
}
