//! What a declaration would do to queues, by the same plan that carries it out.

use std::collections::{HashMap, HashSet};

use cmq_admin::{AppliedObject, ApplyAction, DeadLetterPolicy};
use cmq_engine::attributes::QueueAttributes;
use cmq_engine::catalogue::{DeletionPolicy, ObjectRef, Owner, QueueEntry};
use cmq_engine::shard::Counts;
use serde::Serialize;

use super::{Change, Leaving, Step, WantedQueue, plan};
use crate::apply::{REALM, changes, planned};
use crate::stats::backlog;
use crate::types::ServiceError;
use crate::{Service, grants, view};

/// What is compared of a queue.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Compared {
    #[serde(flatten)]
    attributes: cmq_admin::QueueAttributes,
    closed: bool,
    dead_letter: Option<DeadLetterPolicy>,
    declared_by: Option<String>,
    deletion_policy: Option<String>,
}

impl Compared {
    fn new(
        attributes: &QueueAttributes,
        owner: Option<&Owner>,
        dead_letter: Option<DeadLetterPolicy>,
    ) -> Self {
        Self {
            attributes: view::attributes(attributes),
            closed: attributes.closed,
            dead_letter,
            declared_by: owner.map(|owner| format!("{}/{}", owner.object.namespace, owner.object.name)),
            deletion_policy: owner.map(|owner| format!("{:?}", owner.deletion)),
        }
    }
}

impl Service {
    /// An entry for each wanted queue and, if it `prunes`, for each other queue that manifests have declared.
    pub(crate) async fn preview_queues(
        &self,
        wanted: &[WantedQueue],
        prunes: bool,
    ) -> Result<Vec<AppliedObject>, ServiceError> {
        let present = self.queues();
        let counts = self.counts_of(&present).await?;
        let existing: HashMap<_, _> =
            present.iter().zip(&counts).map(|(queue, counts)| (&*queue.name, (&**queue, counts))).collect();
        let steps = plan::steps(REALM, &present, wanted, Leaving::Named(&[]));
        let last_steps: HashMap<_, _> =
            steps.stages.iter().flatten().map(|step| (step.queue(), step)).collect();
        let refused: HashMap<_, _> =
            steps.refused.iter().map(|problem| (&problem.owner, &problem.error)).collect();

        let mut objects = Vec::from_iter(wanted.iter().map(|queue| {
            let (name, object) = (&*queue.name, &queue.owner.object);
            let problem = refused.get(object).map(ToString::to_string);
            AppliedObject {
                problem,
                ..self.preview_step(object, last_steps.get(name).copied(), existing.get(name).copied())
            }
        }));
        if prunes {
            let names: HashSet<_> = wanted.iter().map(|queue| &queue.name).collect();
            let others = present.iter().zip(&counts).filter(|(queue, _)| !names.contains(&queue.name));
            objects.extend(others.filter_map(|(queue, counts)| removal(queue, counts)));
        }
        Ok(objects)
    }

    fn preview_step(
        &self,
        object: &ObjectRef,
        step: Option<&Step>,
        old: Option<(&QueueEntry, &Counts)>,
    ) -> AppliedObject {
        let Some(Step::Put { owner, attributes: new, grants, bound, change, .. }) = step else {
            return entry(object, ApplyAction::Unchanged);
        };
        let Some((queue, counts)) = old else { return entry(object, ApplyAction::Create) };
        let old = &queue.attributes;
        let old_policy =
            old.dead_letter.map(|policy| view::dead_letter(policy.rule, self.name_of(policy.queue)));
        let new_policy =
            bound.as_ref().map(|(target, rule)| view::dead_letter(*rule, Some(target.to_string())));
        // The age of the oldest message cannot narrow this, because an old dead letter may be behind a young message.
        let expiring = if new.retention_seconds < old.retention_seconds { backlog(counts) } else { 0 };
        let forgotten = if new.rewind_seconds < old.rewind_seconds { counts.rewindable } else { 0 };
        let mut changes = changes(
            &Compared::new(old, queue.owner.as_ref(), old_policy),
            &Compared::new(new, Some(owner), new_policy),
        );
        changes.extend(grants::change(queue.labels.grants(), grants.as_deref()));
        AppliedObject {
            changes,
            drops: expiring + forgotten,
            ..entry(object, if *change == Change::Adopted { ApplyAction::Adopt } else { ApplyAction::Update })
        }
    }
}

/// What its deletion policy does to a queue; None if no manifest has declared it.
fn removal(queue: &QueueEntry, counts: &Counts) -> Option<AppliedObject> {
    let owner = queue.owner.as_ref().filter(|owner| owner.object.realm == REALM)?;
    let (action, drops) = match owner.deletion {
        DeletionPolicy::Retain => (ApplyAction::Release, 0),
        DeletionPolicy::Delete if !queue.attributes.closed => {
            (ApplyAction::Delete, backlog(counts) + counts.rewindable)
        }
        _ if backlog(counts) > 0 => (ApplyAction::Close, 0),
        _ => (ApplyAction::Delete, counts.rewindable),
    };
    Some(AppliedObject { drops, ..entry(&owner.object, action) })
}

fn entry(object: &ObjectRef, action: ApplyAction) -> AppliedObject {
    planned(["Queue", &object.namespace, &object.name], action)
}
