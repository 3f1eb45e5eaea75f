//! Declarations on a bare catalogue, for tests that need many brokers, copies of them, or simulated time.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use cmq_cluster::Waits;
use cmq_cluster::types::ServiceError;
use cmq_cluster::types::refusal::catalogue_error;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{Catalogue, CatalogueCommand, DeletionPolicy, QueueEntry, Realm};
use cmq_engine::version::{ENGINE_VERSIONS, EngineVersion};

use super::{Change, Declared, Leaving, QueueDeclaration, Step, Withdrawal, Withdrawn, plan};
use crate::declare::closing::State;

/// The real catalogue and planner. A count of messages stands for the shards.
#[derive(Clone, Debug)]
pub struct InMemory {
    /// The state that the declarations change.
    pub catalogue: Catalogue,
    /// The messages of each queue; one that is not listed is empty.
    pub messages: HashMap<QueueId, u64>,
    /// A lower limit than the catalogue's own.
    pub queues_max: Option<usize>,
}

impl Default for InMemory {
    fn default() -> Self {
        let mut catalogue = Catalogue::default();
        let newest = EngineVersion { number: *ENGINE_VERSIONS.end(), program: "test".into() };
        catalogue.apply(&CatalogueCommand::Raise(newest), 0).0.expect("a raise is never refused");
        Self { catalogue, messages: HashMap::new(), queues_max: None }
    }
}

impl InMemory {
    /// The queue with this name on the wire.
    pub fn find(&self, name: &str) -> Option<&Arc<QueueEntry>> {
        self.catalogue.queues().find(|queue| &*queue.name == name)
    }

    /// The messages that a queue is said to have.
    pub fn count(&self, queue: &QueueEntry) -> u64 {
        self.messages.get(&queue.id).copied().unwrap_or_default()
    }

    /// Applies a command at time 0, and returns a refusal as the service would.
    pub fn apply(&mut self, command: &CatalogueCommand) -> Result<(), ServiceError> {
        let [name, target] =
            [command.queue(), command.target()].map(|name| name.unwrap_or_default().to_owned());
        let (outcome, _) = self.catalogue.apply(command, 0);
        outcome.map(drop).map_err(|refusal| catalogue_error(refusal, name, target, Waits::default()))
    }

    /// The synchronous counterpart of [`crate::Declarations::declare_queues`].
    pub fn declare_queues(
        &mut self,
        realm: Realm,
        wanted: &[QueueDeclaration],
        withdrawals: &[Withdrawal],
    ) -> Declared {
        let present = Vec::from_iter(self.catalogue.queues().cloned());
        let steps = plan::steps(realm, &present, wanted, Leaving::Named(withdrawals));
        let mut declared = Declared { problems: steps.refused, ..Declared::default() };
        let (mut failed, mut leaving) = (HashMap::new(), HashMap::new());
        for step in steps.stages.iter().flatten() {
            match (step, step.lacks(&failed).map_or_else(|| self.carry_out(step), Err)) {
                (
                    Step::Withdraw { entry, owner, .. },
                    Ok(()) | Err(ServiceError::InUseAsDeadLetterQueue(_)),
                ) => {
                    leaving.insert(&owner.object, (entry.name.clone(), owner.deletion));
                }
                (_, Ok(())) => declared.changes.extend(step.changed()),
                (_, Err(error)) => {
                    if matches!(step, Step::Put { .. }) {
                        failed.insert(step.queue().into(), error.clone());
                    }
                    declared.problems.push(step.problem(error));
                }
            }
        }
        let refused: HashSet<_> = declared.problems.iter().map(|problem| &problem.owner).collect();
        for Withdrawal { owner, .. } in withdrawals.iter().filter(|it| !refused.contains(&it.owner)) {
            let queue = leaving.remove(owner);
            let state = queue.as_ref().map_or(State::Gone, |(name, policy)| self.state(name, *policy));
            declared.withdrawn.push(Withdrawn {
                owner: owner.clone(),
                queue: queue.map(|(name, _)| name),
                state,
            });
        }
        let gone = declared.withdrawn.iter().filter(|it| it.state == State::Gone);
        let drained =
            Vec::from_iter(gone.filter_map(|it| {
                self.find(it.queue.as_ref()?).filter(|queue| queue.attributes.closed).cloned()
            }));
        for queue in drained {
            let delete =
                CatalogueCommand::DeleteClosed { name: queue.name.clone(), revision: queue.revision };
            self.apply(&delete).expect("the queue is closed and unused");
        }
        declared.deduplicated()
    }

    fn carry_out(&mut self, step: &Step) -> Result<(), ServiceError> {
        match (step, self.queues_max) {
            (Step::Put { change: Some(Change::Created), .. }, Some(max))
                if self.catalogue.queues().count() >= max =>
            {
                Err(ServiceError::TooManyQueues(max))
            }
            _ => self.apply(&step.command(0)),
        }
    }

    fn state(&self, name: &str, policy: DeletionPolicy) -> State {
        let Some(queue) = self.find(name) else { return State::Gone };
        match self.count(queue) {
            _ if policy == DeletionPolicy::Retain => State::Kept,
            messages if self.catalogue.closing_revision(queue.id).is_none() => State::InUse { messages },
            0 => State::Gone,
            messages => State::NotEmpty { messages },
        }
    }
}
