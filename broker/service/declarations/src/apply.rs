//! Makes a set of manifests come true: [`survey`](crate::Declarations::survey) reads what exists, [`plan()`] decides, and
//! [`execute`](crate::Declarations::execute) acts.
//!
//! `cmq apply` and `--manifests` differ only in how a loss is accepted: by the caller, or by the end of a grace period.
//! No time accepts what a [left-out field](Guarded) would drop.
//! What is applied belongs to [`Realm::Manifests`], so it can never change or remove an object of the operator.

mod diff;
pub mod execute;
mod plan;
mod survey;

use std::collections::HashMap;

use cmq_admin::topics::{DeclareTopicsRequest, ObjectName};
use cmq_admin::{ApplyResponse, Loss};
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::Realm;
use cmq_model::QueueDefinition;
use cmq_topics::omission::Guarded;

use crate::Declarations;
use crate::declare::QueueDeclaration;

pub use plan::{Plan, plan};
pub use survey::Present;

pub(crate) const REALM: Realm = Realm::Manifests;

/// What a set of manifests declares.
#[derive(Debug, Default)]
pub struct Wanted {
    queues: Vec<QueueDeclaration>,
    topics: DeclareTopicsRequest,
    prune: Prune,
    /// By kind and object.
    omitted: HashMap<(String, ObjectName), Vec<Guarded>>,
    /// Subscriptions that stay as they are, each with the reason.
    held_back: HashMap<ObjectName, String>,
}

/// What is removed of the objects that manifests declared before, and lack now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Prune {
    /// They all stay.
    #[default]
    Nothing,
    /// Topics and subscriptions stay, because a file is empty: the program that writes it may have failed.
    Queues,
    /// Each follows its deletion policy.
    All,
}

/// Which plans are carried out. One with a problem never is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApplyMode {
    /// None.
    DryRun,
    /// Those that drop no message, and have no [omissions](Plan::omissions).
    Lossless,
    /// All.
    AcceptLoss,
}

impl Wanted {
    /// The objects must be valid as a set.
    pub fn new(queues: Vec<QueueDeclaration>, topics: DeclareTopicsRequest, prune: Prune) -> Self {
        Self { queues, topics, prune, ..Self::default() }
    }

    /// Notes the fields that an object neither writes nor names in [`Guarded::CONSENT`].
    pub fn set_omitted(&mut self, kind: &str, object: ObjectName, fields: Vec<Guarded>) {
        self.omitted.insert((kind.into(), object), fields);
    }

    /// Keeps a wanted Subscription from being created or changed. No subscription is removed meanwhile, because it may be the one that
    /// this was to replace.
    pub fn hold_back(&mut self, subscription: ObjectName, reason: String) {
        self.held_back.insert(subscription, reason);
    }

    /// Gives up all but the declarations of queues, so that a plan removes no object.
    pub fn keep_only_queues(&mut self) {
        (self.topics, self.prune) = Default::default();
    }
}

/// Why manifests cannot declare a queue without the operator, which makes the key between two Queues. None: they can.
pub fn needs_operator(queue: &QueueDefinition) -> Option<String> {
    let has_queue_ref = queue.source.as_ref().is_some_and(|source| source.queue_ref.is_some());
    let field = if has_queue_ref { "source.queueRef" } else { queue.drain_to.as_ref().map(|_| "drainTo")? };
    Some(format!(
        "{field} needs the operator, so cmq apply and --manifests refuse it; without one, give the new Queue a source with \
         the url of the old one and a secretRef"
    ))
}

impl Declarations<'_> {
    /// Makes a plan, and executes it if `mode` allows, and if it has no loss beyond those that were `shown`. It must not be
    /// cancelled, nor may two run at once.
    ///
    /// # Errors
    /// The broker cannot take the call now. A part may be done; repeating the call does the rest.
    pub async fn apply(
        self,
        wanted: &Wanted,
        mode: ApplyMode,
        shown: Option<&[Loss]>,
    ) -> Result<ApplyResponse, ServiceError> {
        let mut plan = plan(wanted, &self.survey(wanted).await?, &|_| true);
        plan.check_memory(self.core.cluster.replica.queue_memory().await?);
        let shown: Option<HashMap<_, _>> =
            shown.map(|losses| losses.iter().map(|loss| (loss.to_string(), loss.messages)).collect());
        let is_accepted = |loss: &Loss, needs_consent: bool| match &shown {
            Some(shown) => shown.get(&loss.to_string()).is_some_and(|most| loss.messages <= *most),
            None => !needs_consent || mode == ApplyMode::AcceptLoss,
        };
        let others = [plan.grave_losses(), plan.minor_losses()].concat();
        let applied = mode != ApplyMode::DryRun
            && plan.steps.iter().all(|step| step.problem.is_none())
            && plan.omissions().iter().all(|loss| is_accepted(loss, true))
            && others.iter().all(|loss| is_accepted(loss, loss.messages > 0));
        let losses = [plan.omissions(), &others].concat();
        if applied {
            self.execute(&mut plan).await?;
        }
        Ok(ApplyResponse { applied, objects: plan.steps, warnings: plan.warnings, losses: Some(losses) })
    }
}
