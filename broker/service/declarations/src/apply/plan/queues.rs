//! The steps of wanted queues.

use std::collections::HashMap;

use cmq_admin::{ApplyAction, DeadLetterPolicy, Shortening};
use cmq_cluster::{grants, moving, view};
use cmq_engine::attributes::QueueAttributes;
use cmq_engine::catalogue::{DeletionPolicy, ObjectRef, Owner, QueueEntry};
use cmq_model::protection::Protection;
use cmq_model::schedule::Schedule;
use cmq_queues::schedules;
use cmq_topics::omission::Guarded;
use serde_json::{Value, json};

use super::{Planner, REALM, StepId, ours, path};
use crate::apply::diff::{changes, source_changes};
use crate::apply::needs_operator;
use crate::declare::{QueueDeclaration, differences, losses_of};

impl Planner<'_> {
    pub(super) fn declare_queues(&mut self) {
        let (present, wanted) = (&self.present.queues, &self.wanted.queues);
        let by_name: HashMap<_, _> = present.iter().map(|queue| (&queue.name, &**queue)).collect();
        let by_id: HashMap<_, _> = present.iter().map(|queue| (queue.id, &**queue)).collect();
        let owners: HashMap<_, _> = wanted.iter().map(|it| (&it.name, &it.owner)).collect();
        let mut differences = differences(REALM, present, wanted);
        for queue in wanted {
            let step = self.add_queue_step(&queue.owner, &queue.name);
            let old = by_name.get(&queue.name).copied();
            if old.is_some_and(|old| blocks_name(old, queue)) {
                let remedy =
                    "receive or purge its messages and let a prune delete it, or choose another name";
                self.refuse(step, format!("the name belongs to the closed queue {}; {remedy}", queue.name));
                continue;
            }
            self.claimed.extend(old.map(|old| old.id));
            let too_new = || self.present.too_new.get(&queue.name).map(ToString::to_string);
            if let Some(problem) = needs_operator(&queue.definition).or_else(too_new) {
                self.refuse(step, problem);
                continue;
            }
            let mut kept = queue.clone();
            match (differences.remove(&queue.owner), old) {
                (None, _) => {}
                (Some(Err(error)), _) => {
                    self.refuse(step, error.to_string());
                    continue;
                }
                (Some(Ok(_)), None) => self.set_action(step, ApplyAction::Create),
                (Some(Ok(policy)), Some(old)) => {
                    let target = old.attributes.dead_letter.and_then(|it| by_id.get(&it.queue).copied());
                    self.compare_queue(step, (old, target), (queue, policy));
                    let target = target.and_then(|it| owners.get(&it.name).copied().or(object(it)));
                    if !self.guard(step, old, target, &mut kept) {
                        continue;
                    }
                }
            }
            self.plan.work.queues.push((step, kept));
        }
    }

    fn compare_queue(
        &mut self,
        step: StepId,
        (old, old_target): (&QueueEntry, Option<&QueueEntry>),
        (new, new_policy): (&QueueDeclaration, Option<DeadLetterPolicy>),
    ) {
        let old_target = old_target.map(|target| target.name.to_string());
        let old_policy = old.attributes.dead_letter.map(|policy| view::dead_letter(policy.rule, old_target));
        let lines = old.labels.schedules().into_iter().flat_map(str::lines);
        let (had, kept) = (Vec::from_iter(lines.filter_map(schedules::decode)), &new.definition.schedules);
        let new_attributes = QueueAttributes::from(&new.definition);
        let mut changes = changes(
            &compared(&old.attributes, old.owner.as_ref(), old_policy, old.labels.is_traced(), &had),
            &compared(&new_attributes, Some(&new.stored_owner()), new_policy, new.definition.trace, kept),
        );
        changes.extend(source_changes(moving::source(old).as_ref(), new.links.source.as_ref()));
        let new_grants = new.grants_label();
        changes.extend(grants::change(old.labels.grants(), new_grants.as_deref()));
        self.set_changes(step, object(old), changes);
        self.list_revoked(step, &grants::revoked(old.labels.grants(), new_grants.as_deref()));
        for gone in had.iter().filter(|old| kept.iter().all(|new| new.name != old.name)) {
            self.list_minor(step, format!("loses its schedule {}", gone.name));
        }
    }

    /// Keeps the protections whose loss is not accepted. False: no declaration can do that, so the whole step waits.
    fn guard(
        &mut self,
        step: StepId,
        old: &QueueEntry,
        dead_letter_owner: Option<&ObjectRef>,
        QueueDeclaration { owner, definition: new, .. }: &mut QueueDeclaration,
    ) -> bool {
        let in_force = self.present.retentions.get(&old.id).copied().unwrap_or_default();
        let counts = view::counts(&self.present.counts.get(&old.id).copied().unwrap_or_default(), 0);
        let (had, mut is_possible) = (&old.attributes.settings, true);
        for protection in losses_of(old, new) {
            let settings = &mut new.settings;
            match protection {
                Protection::Retention => {
                    let change =
                        Shortening::of_retention(had.retention_seconds, settings.retention_seconds, &counts);
                    if change.is_some_and(|it| {
                        !self.may_shorten(step, Guarded::Retention, &it.with_time_in_force(in_force))
                    }) {
                        settings.retention_seconds = had.retention_seconds;
                    }
                }
                Protection::Rewind => {
                    let change = Shortening::of_rewind(had.rewind_seconds, settings.rewind_seconds, &counts);
                    if change.is_some_and(|it| !self.may_shorten(step, Guarded::Rewind, &it)) {
                        // A rewind window must fit into the retention, and excludes limits for message groups.
                        settings.rewind_seconds = had.rewind_seconds;
                        settings.retention_seconds = settings.retention_seconds.max(had.rewind_seconds);
                        settings.groups = had.groups;
                    }
                }
                Protection::DeadLetter => {
                    if !self.may_lose_by(step, Guarded::DeadLetter, "loses its dead-letter queue", 0) {
                        // A definition names only objects beside its own.
                        let target = ours(dead_letter_owner).filter(|it| it.namespace == owner.namespace);
                        let kept = old.attributes.dead_letter.zip(target);
                        new.dead_letter = kept.map(|(policy, target)| policy.rule.with_target(&target.name));
                        is_possible = kept.is_some();
                    }
                }
                // `Delete` is never a default, so writing it is consent.
                Protection::Retain if new.deletion_policy == DeletionPolicy::Delete => {}
                Protection::Retain => {
                    if !self.may_lose(step, "loses deletionPolicy: Retain", 0) {
                        new.deletion_policy = DeletionPolicy::Retain;
                    }
                }
            }
        }
        if let Some(former) = object(old).filter(|former| former.namespace != owner.namespace) {
            let effect =
                format!("takes queue {} and its messages from namespace {}", old.name, former.namespace);
            is_possible &= self.may_lose(step, effect, 0);
        }
        is_possible
    }

    /// A shorter time that somebody wrote is a minor loss while no message is at stake.
    fn may_shorten(&mut self, step: StepId, field: Guarded, change: &Shortening) -> bool {
        if change.messages == 0 && !self.omits(step, field) {
            self.list_minor(step, change.to_string());
            return true;
        }
        self.may_lose_by(step, field, &change.to_string(), change.messages)
    }
}

pub(super) fn object(queue: &QueueEntry) -> Option<&ObjectRef> {
    queue.owner.as_ref().map(|owner| &owner.object)
}

/// Whether a removed queue cannot open again as the wanted one, which then waits until it is gone.
fn blocks_name(old: &QueueEntry, new: &QueueDeclaration) -> bool {
    let is_other = |owner: &ObjectRef| {
        owner.namespace != new.owner.namespace
            || old.attributes.kind != QueueAttributes::from(&new.definition).kind
    };
    old.attributes.closed && ours(object(old)).is_some_and(is_other)
}

fn compared(
    attributes: &QueueAttributes,
    owner: Option<&Owner>,
    policy: Option<DeadLetterPolicy>,
    trace: bool,
    schedules: &[Schedule],
) -> Value {
    let mut fields = json!(view::attributes(attributes));
    fields["closed"] = json!(attributes.closed);
    fields["trace"] = json!(trace);
    fields["schedules"] = schedules.iter().map(|it| (it.name.clone(), json!(it))).collect();
    fields["deadLetter"] = json!(policy);
    fields["declaredBy"] = json!(owner.map(|owner| path(&owner.object)));
    fields["deletionPolicy"] = json!(owner.map(|owner| format!("{:?}", owner.deletion)));
    fields
}
