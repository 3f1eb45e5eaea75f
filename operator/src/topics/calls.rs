//! Declare calls to a Broker, with failover between its pods.

use cmq_admin::topics::{Declarations, Outcome, Outcomes, SubscriptionDeletion, Withdrawal};

use super::blocker::Blocker;
use super::{Declarable, deliveries, object_name};
use crate::context::Context;
use crate::reason::AnyReason;
use crate::wakes::Key;

/// Sends a request about one object to the first pod that can handle it. `select` picks the object's outcome.
pub(super) async fn declare<T>(
    context: &Context,
    broker: &Key,
    request: &Declarations,
    select: fn(Outcomes) -> Vec<Outcome<T>>,
) -> Result<T, Blocker> {
    let mut blocker =
        Blocker::failing(AnyReason::BrokerRefused, format!("Broker {broker} returned no outcome"));
    for pod in context.pods(broker).await? {
        match context
            .connector
            .declare_topic_objects(&pod, request)
            .await
            .map(|response| select(response).pop())
        {
            Ok(Some(Outcome::Done(row))) => return Ok(row),
            Ok(Some(Outcome::Problem(problem))) => return Err(problem.into()),
            Ok(None) => {}
            Err(error) => {
                context.call_failed(broker, &error);
                blocker = error.into();
            }
        }
    }
    Err(blocker)
}

/// Withdraws one object, and returns how many messages that dropped.
pub(super) async fn withdraw<K: Declarable>(
    context: &Context,
    broker: &Key,
    object: &K,
    policy: SubscriptionDeletion,
) -> Result<u64, Blocker> {
    let request = |policy| K::withdrawal(Withdrawal::new(object_name(&Key::of(object)), policy));
    match declare(context, broker, &request(Some(policy)), withdrawn).await {
        // A broker that predates topics has nothing to withdraw.
        Err(blocker) if blocker.reason() == AnyReason::EngineWaits => Ok(0),
        // A broker of 0.2.0 always drops the backlog, so the operator applies the policy.
        Err(blocker) if blocker.reason() == AnyReason::BrokerTooOld => {
            let known =
                object.subscriptions(context).into_iter().map(|found| (Key::of(&*found), found)).collect();
            let rows = deliveries::poll(context, broker, &known).await?;
            if policy != SubscriptionDeletion::Delete
                && let Some(status) = rows.values().find(|status| status.row.backlog > 0)
            {
                return Err(Blocker::draining(status));
            }
            declare(context, broker, &request(None), withdrawn).await??;
            Ok(rows.values().map(|status| status.row.backlog).fold(0, u64::saturating_add))
        }
        result => result?,
    }
}

/// The outcome of a withdrawal: how many messages it dropped, or those that it waits for.
fn withdrawn(response: Outcomes) -> Vec<Outcome<Result<u64, Blocker>>> {
    let waits_for = response.not_empty.iter().find(|status| status.row.backlog > 0 || status.parked > 0);
    let outcome = |outcome| match (outcome, waits_for) {
        (Outcome::Done(()), _) => Outcome::Done(Ok(response.dropped)),
        (Outcome::Problem(_), Some(status)) => Outcome::Done(Err(Blocker::draining(status))),
        (Outcome::Problem(problem), None) => Outcome::Problem(problem),
    };
    response.withdraw_topics.into_iter().chain(response.withdraw_subscriptions).map(outcome).collect()
}
