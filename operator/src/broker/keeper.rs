//! Which installation of the operator looks after a Broker, where the scopes of several overlap by mistake: the first one.
//!
//! It writes its name on the Broker. Another one cannot read its Lease, so it asks now and then whether the first is still there: it
//! takes the name off, and takes over only if that does not come back.

use std::time::Duration;

use cmq_crds::broker::Broker;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::context::Context;
use crate::labels::{self, FIELD_MANAGER, OPERATOR};
use crate::reason::Reason;
use crate::wakes::Key;

/// Time that an operator has to write its name again.
const ANSWER_WITHIN: Duration = Duration::from_secs(120);
/// Wait before it is asked again.
const ASK_EVERY: Duration = Duration::from_secs(900);

/// Takes a Broker if it is free. For one that is another operator's, says when to look again.
pub(super) async fn take(context: &Context, broker: &Broker) -> kube::Result<Option<Duration>> {
    let key = Key::of(broker);
    let (namespace, name) = (&*key.namespace, &*key.name);
    let own = labels::operator(&context.settings.namespace, &context.settings.lease_name);
    let asked = context.contested.since(&key);
    let left = |time: Duration| time.checked_sub(asked?.elapsed());
    match broker.annotations().get(OPERATOR) {
        Some(keeper) if *keeper == own => {}
        Some(_) if left(ASK_EVERY).is_some() => return Ok(left(ASK_EVERY)),
        Some(keeper) => {
            // Before the call, whose answer may be lost.
            context.contested.forget(&key);
            context.contested.waits(&key);
            tracing::warn!(namespace, name, keeper, "a Broker is another operator's");
            let note = format!("operator {own} leaves this Broker to {keeper}, unless that is gone");
            context.events.warning(broker, Reason::OtherOperator, "Reconcile", note).await;
            write(context, broker, None).await?;
            return Ok(Some(ANSWER_WITHIN));
        }
        None if left(ANSWER_WITHIN).is_some() => return Ok(left(ANSWER_WITHIN)),
        None => write(context, broker, Some(&own)).await?,
    }
    context.contested.forget(&key);
    Ok(None)
}

/// Of two that write at once, one gets a conflict.
async fn write(context: &Context, broker: &Broker, keeper: Option<&str>) -> kube::Result<()> {
    let metadata =
        json!({ "resourceVersion": broker.resource_version(), "annotations": { OPERATOR: keeper } });
    let patch = Patch::Merge(json!({ "metadata": metadata }));
    let parameters = PatchParams { field_manager: Some(FIELD_MANAGER.into()), ..PatchParams::default() };
    super::api(broker, context).patch_metadata(&broker.name_any(), &parameters, &patch).await.map(drop)
}
