//! Applies a set of manifests once, on request: first a plan, then the changes if the plan is safe.
//!
//! What is applied belongs to [`Realm::Manifests`], so it can never change or remove an object of the operator.

mod diff;

use std::time::Duration;

use cmq_admin::topics::{Declarations, DeclareRequest};
use cmq_admin::{AppliedObject, ApplyAction, ApplyResponse};
use cmq_engine::catalogue::Realm;
use tokio::time::sleep;

use crate::Service;
use crate::declare::{Leaving, WantedQueue};
use crate::topics::TopicError;

pub(crate) use diff::changes;

pub(crate) const REALM: Realm = Realm::Manifests;
/// How often a prune checks whether all shards have learned that an empty queue is closed.
const CLOSING_CHECKS: usize = 100;
const CLOSING_PAUSE: Duration = Duration::from_millis(20);

/// What a set of manifests declares.
#[derive(Debug)]
pub struct Desired {
    /// The queues.
    pub queues: Vec<WantedQueue>,
    /// The topics and subscriptions.
    pub topics: DeclareRequest,
    /// Whether all else that manifests have declared is removed.
    pub prunes: bool,
}

/// Which plans are carried out. One with a problem never is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApplyMode {
    /// None.
    DryRun,
    /// Those that drop no message.
    Lossless,
    /// All.
    AcceptLoss,
}

impl Service {
    /// [`apply_manifests`](Self::apply_manifests) with the types of 0.2.0.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn apply(&self, desired: Desired, mode: ApplyMode) -> Result<ApplyResponse, TopicError> {
        self.apply_manifests(&desired.queues, desired.topics.into(), desired.prunes, mode).await
    }

    /// Plans the way to what is desired, and takes it if `mode` allows. It must not be cancelled, nor may two run at once.
    /// With `prunes`, all else that manifests have declared is removed.
    ///
    /// # Errors
    /// The broker cannot take the call now. A part may be done; repeating the call does the rest.
    pub async fn apply_manifests(
        &self,
        queues: &[WantedQueue],
        mut topics: Declarations,
        prunes: bool,
        mode: ApplyMode,
    ) -> Result<ApplyResponse, TopicError> {
        let mut objects = self.preview_queues(queues, prunes).await?;
        objects.extend(self.preview_topics(&topics).await?);
        if prunes {
            objects.extend(self.add_pruned_topics(&mut topics).await?);
        }
        let is_safe = |object: &AppliedObject| {
            object.problem.is_none() && (object.drops == 0 || mode == ApplyMode::AcceptLoss)
        };
        if mode == ApplyMode::DryRun || !objects.iter().all(is_safe) {
            return Ok(ApplyResponse { applied: false, objects, warnings: Vec::new() });
        }

        let leaving = if prunes { Leaving::Others } else { Leaving::Named(&[]) };
        for problem in self.declare(REALM, queues, leaving).await.problems {
            fail(
                &mut objects,
                ["Queue", &problem.owner.namespace, &problem.owner.name],
                problem.error.to_string(),
            );
        }
        let outcomes = self.declare_topic_objects(REALM, &topics).await?;
        for (kind, object, problem) in outcomes.problems(&topics) {
            let Some(entry) = find(&mut objects, [kind, &object.namespace, &object.name]) else { continue };
            if kind == "Subscription" && outcomes.waiting_for(object).is_some() {
                entry.action = ApplyAction::Close;
            } else {
                entry.problem = Some(problem.message.clone());
            }
        }
        if prunes {
            self.delete_pruned(&mut objects).await?;
        }
        Ok(ApplyResponse { applied: true, objects, warnings: Vec::new() })
    }

    /// Deletes the queues that are closed and empty. One that got a message since the plan was made stays closed.
    async fn delete_pruned(&self, objects: &mut [AppliedObject]) -> Result<(), TopicError> {
        let staying =
            objects.iter().filter(|it| it.kind == "Queue" && it.action == ApplyAction::Close).count();
        for _ in 0..CLOSING_CHECKS {
            if self.delete_closed(REALM).await?.waiting <= staying {
                return Ok(());
            }
            sleep(CLOSING_PAUSE).await;
        }
        for queue in self.queues().iter().filter(|queue| queue.attributes.closed) {
            if let Some(owner) = queue.owner.as_ref().filter(|owner| owner.object.realm == REALM)
                && let Some(object) = find(objects, ["Queue", &owner.object.namespace, &owner.object.name])
                && object.action == ApplyAction::Delete
            {
                object.action = ApplyAction::Close;
            }
        }
        Ok(())
    }
}

/// An entry of a plan, without changes, losses or a problem.
pub(crate) fn planned([kind, namespace, name]: [&str; 3], action: ApplyAction) -> AppliedObject {
    AppliedObject {
        kind: kind.into(),
        namespace: namespace.into(),
        name: name.into(),
        action,
        changes: Vec::new(),
        drops: 0,
        problem: None,
    }
}

/// The entry of a kind, a namespace and a name.
fn find<'a>(objects: &'a mut [AppliedObject], key: [&str; 3]) -> Option<&'a mut AppliedObject> {
    objects.iter_mut().find(|object| [&*object.kind, &*object.namespace, &*object.name] == key)
}

fn fail(objects: &mut [AppliedObject], key: [&str; 3], problem: String) {
    if let Some(object) = find(objects, key) {
        object.problem = Some(problem);
    }
}
