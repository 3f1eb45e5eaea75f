//! Declare calls to a Broker, with failover between its pods.

use cmq_admin::topics::{
    DeclareTopicsRequest, DeclareTopicsResponse, ObjectName, Outcome, ProblemCode, SubscriptionDeletion,
    SubscriptionStatus, TopicWithdrawal,
};

use super::{PubSubKind, object_name};
use crate::coarse::two_digits;
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;

/// Sends a request about one object to the first pod that can handle it. `select` picks the object's outcome.
pub(super) async fn declare<T>(
    context: &Context,
    broker: &Key,
    request: &DeclareTopicsRequest,
    select: fn(DeclareTopicsResponse) -> Vec<Outcome<T>>,
) -> Result<T, Verdict> {
    let mut verdict = Verdict::failing(Reason::BrokerRefused, format!("Broker {broker} returned no outcome"));
    for pod in context.pods(broker).await? {
        match context.connector.declare_topics(&pod, request).await.map(|response| select(response).pop()) {
            Ok(Some(Outcome::Done(row))) => return Ok(row),
            Ok(Some(Outcome::Problem(problem))) => return Err(problem.into()),
            Ok(None) => {}
            Err(error) => {
                context.call_failed(broker, &error);
                verdict = error.into();
            }
        }
    }
    Err(verdict)
}

/// Withdraws one object, and returns how many messages that dropped.
pub(super) async fn withdraw<K: PubSubKind>(
    context: &Context,
    broker: &Key,
    object: &InForce<K>,
    policy: SubscriptionDeletion,
) -> Result<u64, Verdict> {
    let ObjectName { namespace, name } = object_name(&Key::of(object));
    let request = K::withdrawal(TopicWithdrawal { namespace, name, deletion_policy: Some(policy) });
    declare(context, broker, &request, withdrawn).await?
}

/// The outcome of a withdrawal: how many messages it dropped, or those that it waits for.
fn withdrawn(response: DeclareTopicsResponse) -> Vec<Outcome<Result<u64, Verdict>>> {
    let waits_for = response.not_empty.iter().find(|status| status.backlog > 0 || status.parked > 0);
    let outcome = |outcome| match (outcome, waits_for) {
        (Outcome::Done(()), _) => Outcome::Done(Ok(response.dropped)),
        (Outcome::Problem(_), Some(status)) => Outcome::Done(Err(draining(status))),
        (Outcome::Problem(problem), None) if problem.code == ProblemCode::ConsentRequired => {
            Outcome::Done(Err(Verdict::waiting(Reason::ConsentRequired, problem.message)))
        }
        (Outcome::Problem(problem), None) => Outcome::Problem(problem),
    };
    response.withdraw_topics.into_iter().chain(response.withdraw_subscriptions).map(outcome).collect()
}

/// A withdrawal waits for the messages of this subscription.
fn draining(status: &SubscriptionStatus) -> Verdict {
    let [backlog, parked] = [status.backlog, status.parked].map(two_digits);
    let (topic, name) = (&status.topic, &status.name);
    let detail = format!("undelivered messages: {backlog} waiting, {parked} parked in {topic}/{name}");
    Verdict::waiting(Reason::Draining, detail)
}

#[cfg(test)]
mod tests {
    use cmq_admin::topics::Problem;

    use super::*;

    #[test]
    fn a_withdrawal_waits_for_the_consent_that_the_broker_names() {
        let problem = Problem { code: ProblemCode::ConsentRequired, message: "another cause".into() };
        let response =
            DeclareTopicsResponse { withdraw_topics: vec![Outcome::Problem(problem)], ..Default::default() };
        let expected = Verdict::waiting(Reason::ConsentRequired, "another cause");
        assert_eq!(withdrawn(response), [Outcome::Done(Err(expected))]);
    }
}
