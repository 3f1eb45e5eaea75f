//! Grants follow the spec of a declared Queue or Topic even when the rest of it cannot, so that nothing holds up a revocation.

use cmq_admin::GrantsRequest;

use crate::admin::CallError;
use crate::broker_state::{is_stopped, serves};
use crate::context::Context;
use crate::reason::Reason;
use crate::verdict::{Kind, Verdict};
use crate::wakes::Key;

/// Sets the grants of an object that `verdict` keeps from being declared. If that fails too, the verdict says so. Returns
/// whether the broker has taken the request.
pub(crate) async fn enforce(
    context: &Context,
    broker: &Key,
    request: &GrantsRequest,
    verdict: &mut Verdict,
) -> bool {
    let responds = !matches!(verdict.reason, Reason::BrokerBusy | Reason::BrokerUnreachable)
        && context.brokers.get(broker).is_some_and(|broker| serves(&broker) && !is_stopped(&broker));
    if !responds {
        return false;
    }
    let Err(error) = send(context, broker, request).await else { return true };
    // A user error is retried too seldom for a revocation.
    if verdict.kind == Kind::UserError {
        verdict.kind = Kind::Waiting;
    }
    verdict.detail = format!("{}; changes of grants may not be in force: {error}", verdict.detail);
    false
}

/// Sends a request to the first pod that takes it.
pub(crate) async fn send(context: &Context, broker: &Key, request: &GrantsRequest) -> Result<(), CallError> {
    let mut result = Ok(());
    for pod in context.pods(broker).await? {
        result = context.connector.set_grants(&pod, request).await.map(drop);
        let Err(error) = &result else { break };
        context.call_failed(broker, error);
    }
    result
}
