//! When a new Queue or Topic may take its name on a Broker that namespaces share.

use cmq_crds::broker::Broker;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::Resource;

use crate::broker::render::policy;
use crate::broker::served;
use crate::broker_state::{is_per_namespace, lags_behind_spec};
use crate::context::Context;
use crate::labels::{self, ADOPT};
use crate::reason::Reason;
use crate::remembered::Remembered;
use crate::verdict::Verdict;
use crate::wakes::Key;

/// The name that an undeclared object wants.
pub(crate) struct Claim<'a> {
    pub(crate) name: &'a str,
    pub(crate) broker: &'a Key,
    /// Whether an object of another namespace has declared it.
    pub(crate) is_taken: bool,
    /// The object's conditions, which remember a refusal.
    pub(crate) conditions: &'a [Condition],
    /// What the object's kind calls a refusal.
    pub(crate) reason: Reason,
}

impl Claim<'_> {
    /// Refuses the name of another namespace, also after it has become free: that team's programs may still call it, or its object may
    /// be about to come back. This goes before the checks of the Broker's health, whose verdicts would replace the remembered one.
    pub(crate) fn check(&self, context: &Context, object: &impl Resource) -> Result<(), Verdict> {
        let Self { name, broker, is_taken, conditions, reason } = *self;
        let refusal = Remembered::NameRefused { name, broker };
        let has_own_names = context.brokers.get(broker).is_some_and(|broker| is_per_namespace(&broker));
        if has_own_names || labels::is_on(object, ADOPT) || !(is_taken || refusal.is_among(conditions)) {
            return Ok(());
        }
        let ways = format!(
            "the annotation {ADOPT}=\"true\" takes it once it is free, and spec.naming: PerNamespace of the Broker lets both have it"
        );
        Err(Verdict::user_error(reason, format!("{refusal}; {ways}")))
    }
}

/// What a new queue or topic waits for while pods would give it a shared name, which it would keep.
pub(crate) async fn pending_rollout(context: &Context, broker: &Broker) -> kube::Result<Option<Verdict>> {
    if is_per_namespace(broker)
        && lags_behind_spec(broker)
        && !served::last_pod(context, broker).await?.as_ref().is_some_and(policy::qualifies_names)
    {
        let detail =
            format!("it is created when all pods of Broker {} run with spec.naming", Key::of(broker));
        return Ok(Some(Verdict::waiting(Reason::RollingOut, detail)));
    }
    Ok(None)
}
