//! The Secret `NAME-cmq-drain` of a Queue with `drainTo`. It has the secret of the key by which the other Queue's broker receives.

use std::collections::BTreeMap;

use cmq_admin::moving::is_drain_secret;
use cmq_admin::topics::Secret as DrainSecret;
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, ResourceExt};

use crate::apply::{self, ApplyError};
use crate::broker::keys::random_hex;
use crate::context::Context;
use crate::pki::identity::text;
use crate::pki::store::{self, Wanted};
use crate::queue_state::drain_target;
use crate::reason::Reason;
use crate::verdict::Verdict;

/// The entry with the secret.
const SECRET: &str = "secret";
/// The entry with the Queue that the secret was generated for, as `NAMESPACE/NAME`.
const TARGET: &str = "drainTo";
/// Random bytes in a secret.
const SECRET_BYTES: usize = 32;

/// The secret for the Queue that `drainTo` names. Another Queue gets another one, and so does a Secret that somebody has deleted.
pub(super) async fn keep(context: &Context, queue: &Queue, broker: &Broker) -> Result<DrainSecret, Verdict> {
    let existing = get(context, queue).await?;
    let kept = existing.as_ref().and_then(|existing| secret_in(existing, queue));
    let secret = kept.clone().unwrap_or_else(|| DrainSecret(random_hex(SECRET_BYTES)));
    let target = drain_target(queue);
    let named = target.as_ref().map(ToString::to_string).unwrap_or_default();
    let data = BTreeMap::from([(SECRET.to_owned(), secret.0.clone()), (TARGET.to_owned(), named)]);
    let wanted = Wanted { name: name(queue), kind: "Opaque", data, annotations: BTreeMap::new() };
    match store::write(&secrets(context, queue), queue, broker, existing.as_ref(), wanted).await {
        // A label that cannot be written is no reason to revoke the key.
        Err(error) if kept.is_none() => return Err(error.into()),
        _ => {}
    }
    if let Some(target) = target.filter(|_| kept.is_none()) {
        context.wake_queue(target);
    }
    Ok(secret)
}

/// What [`keep`] has written for the present `drainTo`.
pub(super) async fn read(context: &Context, queue: &Queue) -> Result<Option<DrainSecret>, Verdict> {
    let existing = get(context, queue).await?;
    Ok(existing.and_then(|existing| secret_in(&existing, queue)))
}

pub(super) async fn remove(context: &Context, queue: &Queue) -> kube::Result<()> {
    apply::remove(&secrets(context, queue), queue, &name(queue)).await
}

async fn get(context: &Context, queue: &Queue) -> Result<Option<Secret>, Verdict> {
    store::get(&secrets(context, queue), queue, &name(queue)).await.map_err(|error| match error {
        ApplyError::Api(error) => error.into(),
        ApplyError::Leaving { .. } => Verdict::waiting(Reason::Changing, error.to_string()),
        ApplyError::NotOurs { .. } => Verdict::user_error(Reason::NameConflict, error.to_string()),
    })
}

/// The secret, if it is for the present `drainTo` and a broker would take it. Pure.
fn secret_in(existing: &Secret, queue: &Queue) -> Option<DrainSecret> {
    let (secret, target) = (DrainSecret(text(existing, SECRET).ok()?), text(existing, TARGET).ok()?);
    (is_drain_secret(&secret) && target == drain_target(queue)?.to_string()).then_some(secret)
}

fn name(queue: &Queue) -> String {
    format!("{}-cmq-drain", queue.name_any())
}

fn secrets(context: &Context, queue: &Queue) -> Api<Secret> {
    context.api(&queue.namespace().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;
    use serde_json::json;

    use super::*;
    use crate::fixtures::queue;

    #[test]
    fn a_secret_serves_only_the_queue_that_it_was_generated_for() {
        let old = queue("old", 0, json!({ "drainTo": { "name": "new" } }));
        let good = random_hex(SECRET_BYTES);
        for (secret, target, is_kept) in [
            (good.clone(), "shop/new", true),
            (good.clone(), "bank/new", false),
            (format!("{good}\n"), "shop/new", false),
            ("short".to_owned(), "shop/new", false),
        ] {
            let data = [(SECRET, secret.as_str()), (TARGET, target)]
                .map(|(key, text)| (key.to_owned(), ByteString(text.as_bytes().to_vec())));
            let existing = Secret { data: Some(data.into()), ..Secret::default() };
            assert_eq!(secret_in(&existing, &old).is_some(), is_kept, "{secret:?} for {target}");
        }
    }
}
