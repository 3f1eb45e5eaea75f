//! Reads the Secrets that a Subscription or a Queue names in its own namespace. No watch shows them, so such objects poll.

use std::time::Duration;

use cmq_crds::reference::SecretKeyRef;
use k8s_openapi::api::core::v1::Secret;

use crate::context::Context;
use crate::reason::Reason;
use crate::verdict::Verdict;

/// Wait, before jitter, until a Queue reads its Secrets again.
pub(crate) const POLL: Duration = Duration::from_secs(30);

/// The text that a reference names.
pub(crate) async fn secret(
    context: &Context,
    namespace: &str,
    reference: Option<&SecretKeyRef>,
) -> Result<Option<String>, Verdict> {
    let Some(SecretKeyRef { name, key }) = reference else { return Ok(None) };
    let secret = context.api::<Secret>(namespace).get_opt(name).await?;
    entry(secret.as_ref(), name, key).map(Some)
}

/// The text under a key of the Secret `name`, without the line break that files end in. Pure.
pub(crate) fn entry(secret: Option<&Secret>, name: &str, key: &str) -> Result<String, Verdict> {
    let Some(value) = secret.and_then(|secret| secret.data.as_ref()?.get(key)) else {
        return Err(Verdict::waiting(
            Reason::SecretMissing,
            format!("Secret {name} with the key {key} does not exist"),
        ));
    };
    match str::from_utf8(&value.0).map(str::trim) {
        Ok(text) if !text.is_empty() => Ok(text.to_owned()),
        _ => Err(Verdict::user_error(
            Reason::SecretInvalid,
            format!("Secret {name}: {key} is empty, or is not UTF-8"),
        )),
    }
}
