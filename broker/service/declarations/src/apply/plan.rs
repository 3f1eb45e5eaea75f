//! Decides what manifests change and remove. No I/O.
//!
//! A loss is *grave* if the old files would not undo its harm: it drops messages, lets a subscriber miss some, or removes a
//! protection. The plan leaves out a grave loss that is not accepted, and keeps what depends on it. A *minor* loss, such as an empty
//! queue or a revoked right, makes calls fail where their callers see it. It is only listed.
//!
//! An *omission* is a loss that only the default of a [`Guarded`] field causes. It counts even while no message is at stake.

mod archives;
mod queue_removals;
mod queues;
mod subscriptions;
mod topic_removals;
mod topics;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use cmq_admin::topics::{DeclaredSubscription, DeclaredTopic, ObjectName, TopicWithdrawal};
use cmq_admin::{AppliedObject, ApplyAction, FieldChange, Loss};
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{ObjectRef, QueueEntry};
use cmq_model::memory::QueueMemory;
use cmq_topics::omission::Guarded;
use cmq_topics::{Subscription, Topic};

use super::{Present, REALM, Wanted};
use crate::declare::QueueDeclaration;

/// The index of a step in its plan.
pub(super) type StepId = usize;

/// The steps from what exists to what is wanted, with their losses.
#[derive(Debug, Default)]
pub struct Plan {
    pub(super) steps: Vec<AppliedObject>,
    pub(super) warnings: Vec<String>,
    pub(super) work: Work,
    queue_names: HashMap<StepId, Box<str>>,
    omissions: Vec<Loss>,
    grave: Vec<Loss>,
    minor: Vec<Loss>,
}

/// A declaration, and the topic or subscription that it replaces.
pub(super) type Put<D, T> = (D, Option<Arc<T>>);

/// What the steps ask of the catalogue.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub(super) queues: Vec<(StepId, QueueDeclaration)>,
    pub(super) topics: Vec<(StepId, Put<DeclaredTopic, Topic>)>,
    pub(super) subscriptions: Vec<(StepId, Put<DeclaredSubscription, Subscription>)>,
    pub(super) removed_queues: Vec<(StepId, Arc<QueueEntry>)>,
    pub(super) removed_topics: Vec<(StepId, Arc<Topic>)>,
    pub(super) removed_subscriptions: Vec<(StepId, TopicWithdrawal)>,
}

impl Plan {
    /// One for each wanted object, and for each that is removed. That of a Queue comes with its name on the wire.
    pub fn steps(&self) -> impl Iterator<Item = (&AppliedObject, Option<&str>)> {
        self.steps.iter().enumerate().map(|(id, step)| (step, self.queue_names.get(&id).map(|name| &**name)))
    }

    /// The losses that nobody wrote down. They happen only if they are accepted.
    pub fn omissions(&self) -> &[Loss] {
        &self.omissions
    }

    /// The other losses that happen only if they are accepted.
    pub fn grave_losses(&self) -> &[Loss] {
        &self.grave
    }

    /// The losses that the old files would undo.
    pub fn minor_losses(&self) -> &[Loss] {
        &self.minor
    }

    /// Refuses every creation, if what the plan leaves would not fit into memory.
    pub(super) fn check_memory(&mut self, present: QueueMemory) {
        let count = |action| self.steps.iter().filter(|step| step.action == action).count() as u64;
        let queues = (present.queues + count(ApplyAction::Create)).saturating_sub(count(ApplyAction::Delete));
        let Err(shortfall) = (QueueMemory { queues, ..present }).check() else { return };
        for step in self.steps.iter_mut().filter(|step| step.action == ApplyAction::Create) {
            step.problem.get_or_insert_with(|| shortfall.to_string());
        }
    }
}

/// Plans the way to what is wanted, as far as it goes with the omissions and grave losses that the caller `accepts`.
pub fn plan(wanted: &Wanted, present: &Present, accepts: &dyn Fn(&Loss) -> bool) -> Plan {
    let mut subscriptions: HashMap<_, Vec<_>> = HashMap::new();
    for subscription in &present.subscriptions {
        subscriptions.entry(&*subscription.topic_name).or_default().push(subscription);
    }
    let mut planner = Planner {
        wanted,
        present,
        accepts,
        subscriptions,
        claimed: HashSet::new(),
        fates: HashMap::new(),
        plan: Plan::default(),
    };
    planner.declare_queues();
    let homes = planner.declare_topics();
    planner.declare_subscriptions(&homes);
    planner.remove_topics_and_subscriptions();
    planner.remove_queues();
    planner.plan
}

struct Planner<'a> {
    wanted: &'a Wanted,
    present: &'a Present,
    accepts: &'a dyn Fn(&Loss) -> bool,
    /// By the name of their topic.
    subscriptions: HashMap<&'a str, Vec<&'a Arc<Subscription>>>,
    /// The entries that a wanted object has or gets. They are not pruned, even if their step cannot be done.
    claimed: HashSet<QueueId>,
    /// A subscription without a fate goes on as it is.
    fates: HashMap<QueueId, Fate>,
    plan: Plan,
}

/// What the plan does to a subscription that exists.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Declared,
    Draining,
    Deleted,
}

impl<'a> Planner<'a> {
    fn add_step(&mut self, kind: &str, object: &ObjectRef) -> StepId {
        self.plan.steps.push(AppliedObject {
            kind: kind.into(),
            namespace: object.namespace.to_string(),
            name: object.name.to_string(),
            action: ApplyAction::Unchanged,
            changes: Vec::new(),
            drops: 0,
            problem: None,
            keeps: 0,
            waits: None,
        });
        self.plan.steps.len() - 1
    }

    fn add_queue_step(&mut self, object: &ObjectRef, name: &str) -> StepId {
        let step = self.add_step("Queue", object);
        self.plan.queue_names.insert(step, name.into());
        step
    }

    fn set_action(&mut self, step: StepId, action: ApplyAction) {
        self.plan.steps[step].action = action;
    }

    fn set_changes(&mut self, step: StepId, old_owner: Option<&ObjectRef>, changes: Vec<FieldChange>) {
        if !changes.is_empty() {
            self.set_action(step, old_owner.map_or(ApplyAction::Adopt, |_| ApplyAction::Update));
        }
        self.plan.steps[step].changes = changes;
    }

    fn refuse(&mut self, step: StepId, problem: impl Into<String>) {
        self.plan.steps[step].problem = Some(problem.into());
    }

    /// Lists a grave loss, and says whether it may happen.
    fn may_lose(&mut self, step: StepId, effect: impl Into<String>, messages: u64) -> bool {
        let (loss, is_accepted) = self.ask(step, effect.into(), messages);
        self.plan.grave.push(loss);
        is_accepted
    }

    /// As [`Self::may_lose`], for a loss that the value of `field` causes.
    fn may_lose_by(&mut self, step: StepId, field: Guarded, effect: &str, messages: u64) -> bool {
        if !self.omits(step, field) {
            return self.may_lose(step, effect, messages);
        }
        let name = field.name();
        let (loss, is_accepted) = self.ask(step, format!("{effect}, because {name} is left out"), messages);
        self.plan.omissions.push(loss);
        if !is_accepted {
            let consent = Guarded::CONSENT;
            let reason = format!(
                "without {name} it {effect}, which waits for consent; write that field, or name it in the annotation {consent}"
            );
            self.plan.steps[step].waits.get_or_insert(reason);
        }
        is_accepted
    }

    fn omits(&self, step: StepId, field: Guarded) -> bool {
        let AppliedObject { kind, namespace, name, .. } = &self.plan.steps[step];
        let object = (kind.clone(), ObjectName { namespace: namespace.clone(), name: name.clone() });
        self.wanted.omitted.get(&object).is_some_and(|fields| fields.contains(&field))
    }

    /// A loss, and whether the caller accepts it.
    fn ask(&mut self, step: StepId, effect: String, messages: u64) -> (Loss, bool) {
        let loss = self.plan.steps[step].loss(effect, messages);
        let is_accepted = (self.accepts)(&loss);
        self.plan.steps[step].drops += if is_accepted { messages } else { 0 };
        (loss, is_accepted)
    }

    /// As [`Self::may_lose`], for a loss that is minor without messages.
    fn may_drop(&mut self, step: StepId, effect: impl Into<String>, messages: u64) -> bool {
        if messages > 0 {
            return self.may_lose(step, effect, messages);
        }
        self.list_minor(step, effect);
        true
    }

    fn list_minor(&mut self, step: StepId, effect: impl Into<String>) {
        self.plan.minor.push(self.plan.steps[step].loss(effect.into(), 0));
    }

    /// A revocation is minor, because a grace period would keep access open.
    fn list_revoked(&mut self, step: StepId, subjects: &[&str]) {
        if !subjects.is_empty() {
            self.list_minor(step, format!("revokes rights of {}", subjects.join(", ")));
        }
    }

    fn subscriptions_of(&self, topic: &Topic) -> Vec<&'a Arc<Subscription>> {
        self.subscriptions.get(&*topic.name).cloned().unwrap_or_default()
    }
}

fn owner_of(object: &ObjectName) -> ObjectRef {
    REALM.object(&object.namespace, &object.name)
}

/// The owner, if it is a manifest.
fn ours(owner: Option<&ObjectRef>) -> Option<&ObjectRef> {
    owner.filter(|owner| owner.realm == REALM)
}

fn path(object: &ObjectRef) -> String {
    format!("{}/{}", object.namespace, object.name)
}

/// What `cmq` calls a subscription.
fn address(subscription: &Subscription) -> String {
    format!("{}/{}", subscription.topic_name, subscription.name)
}
