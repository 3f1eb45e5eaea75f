//! Resolves `spec.source` to the one kind of source that a broker knows: a URL with a key.

use cmq_admin::moving::{Source, SourceKey};
use cmq_admin::topics::Secret;
use cmq_crds::queue::{Queue, QueueSource};
use cmq_model::moving::{KEY_ID, SECRET_KEY, SESSION_TOKEN};
use k8s_openapi::api::core::v1::Secret as KubeSecret;

use super::{drain_key, status};
use crate::context::Context;
use crate::queue_state::{broker_of, drain_target, is_drainable, source_queue};
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{binding, secret_refs};

/// # Errors
/// Why the queue can have no source now.
pub(super) async fn resolve(
    context: &Context,
    queue: &Queue,
    wanted: &QueueSource,
) -> Result<Source, Verdict> {
    if let Some(old) = source_queue(queue) {
        return agreed(context, queue, &old).await;
    }
    let (Some(url), Some(reference)) = (&wanted.url, &wanted.secret_ref) else {
        return Err(Verdict::user_error(Reason::Invalid, "spec.source needs queueRef, or url and secretRef"));
    };
    let namespace = Key::of(queue).namespace;
    // One read, so that a rotation cannot pair the old id with the new secret.
    let secret = context.api::<KubeSecret>(&namespace).get_opt(&reference.name).await?;
    let entry = |key: &str| secret_refs::entry(secret.as_ref(), &reference.name, key);
    let key = SourceKey {
        id: entry(KEY_ID)?,
        secret: Secret(entry(SECRET_KEY)?),
        session_token: entry(SESSION_TOKEN).ok().map(Secret),
    };
    Ok(Source {
        url: url.clone(),
        region: wanted.region.clone(),
        ca: secret_refs::secret(context, &namespace, wanted.ca_ref.as_ref()).await?,
        key: Some(key),
        agreed_namespace: None,
    })
}

/// What stands in for a `source.url` whose Secrets cannot be read. The broker pulls nothing without a key, but it raises an alert, and a
/// FIFO queue lets no send overtake the messages at the source. Pure.
pub(super) fn without_key(queue: &Queue) -> Option<Source> {
    let url = queue.spec.definition.source.as_ref()?.url.clone()?;
    Some(Source { url, ..Source::default() })
}

/// Nothing of the address comes from the spec of `queue`.
async fn agreed(context: &Context, queue: &Queue, key: &Key) -> Result<Source, Verdict> {
    let old = context.queues.get(key);
    let old = check(queue, key, old.as_deref())?;
    let at = broker_of(old);
    let broker = context.brokers.get(&at).ok_or_else(|| pending(key))?;
    let ca = binding::authorities(context, &broker).await?;
    Ok(Source {
        url: binding::queue_url(&broker, &at, status::stored_name(old)),
        region: None,
        ca,
        // While the key is replaced the source stays, so that no send overtakes it.
        key: drain_key::read(context, old).await?.map(SourceKey::of_drain),
        agreed_namespace: Some(at.namespace.to_string()),
    })
}

/// The Queue `key`, if `queue` may drain it. Without consent, the error does not depend on it, nor on whether it exists. Pure.
fn check<'a>(queue: &Queue, key: &Key, old: Option<&'a Queue>) -> Result<&'a Queue, Verdict> {
    let Some(old) = old.filter(|old| drain_target(old) == Some(Key::of(queue))) else {
        let detail = format!("there is no Queue {key} that names this one in spec.drainTo");
        return Err(Verdict::waiting(Reason::SourceNotAgreed, detail));
    };
    let is_fifo = queue.spec.definition.fifo.is_some();
    if old.spec.definition.fifo.is_some() != is_fifo {
        let kind = |fifo| if fifo { "FIFO" } else { "a standard queue" };
        let detail = format!("spec.source: Queue {key} is {}, this one is {}", kind(!is_fifo), kind(is_fifo));
        return Err(Verdict::user_error(Reason::Invalid, detail));
    }
    // Anybody can write a Queue that names some Broker. Only the status shows that the Broker has taken it.
    if is_drainable(old) { Ok(old) } else { Err(pending(key)) }
}

fn pending(key: &Key) -> Verdict {
    let detail = format!("Queue {key} agrees, but its key is not in force: see its condition Drainable");
    Verdict::waiting(Reason::SourceNotAgreed, detail)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::fixtures::{drainable, queue};

    fn checked(old: Option<&Queue>) -> Result<(), Verdict> {
        let new = queue("new", 1, json!({ "source": { "queueRef": { "name": "old" } } }));
        check(&new, &Key::new("shop", "old"), old).map(drop)
    }

    fn old(spec: Value) -> Queue {
        drainable(queue("old", 0, spec))
    }

    #[test]
    fn without_consent_nothing_tells_whether_the_queue_exists() {
        assert_eq!(checked(None).unwrap_err().reason, Reason::SourceNotAgreed);
        for spec in [
            json!({}),
            json!({ "fifo": {} }),
            json!({ "drainTo": { "name": "other" } }),
            json!({ "drainTo": { "name": "new", "namespace": "bank" } }),
        ] {
            assert_eq!(checked(Some(&old(spec.clone()))), checked(None), "{spec}");
        }
    }

    #[test]
    fn consent_counts_once_the_broker_of_the_same_kind_of_queue_has_the_key() {
        let agrees = json!({ "drainTo": { "name": "new" } });
        assert_eq!(checked(Some(&old(agrees.clone()))), Ok(()));
        assert_eq!(checked(Some(&queue("old", 0, agrees))), Err(pending(&Key::new("shop", "old"))));
        let fifo = old(json!({ "drainTo": { "name": "new" }, "fifo": {} }));
        assert_eq!(checked(Some(&fifo)).unwrap_err().reason, Reason::Invalid);
    }
}
