//! The deletion of a Queue, Topic or Subscription: withdraw it from its broker, then remove its finalizer.

use std::time::Duration;

use cmq_crds::broker::Broker;
use kube::ResourceExt;

use super::Declarable;
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::Reason;
use crate::succession::Lineage;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{finalizer, labels, succession};

/// How long a deletion waits for a broker that does not answer, where giving up loses nothing. It counts from the first of
/// the withdrawals that have failed in a row, so that a deletion which has long waited for consumers does not give up at one lost call.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// How far a withdrawal has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cleanup {
    /// The finalizer can go. The Event has this reason and note.
    Done(Reason, String),
    /// The finalizer stays for now.
    Blocked(Verdict),
}

/// Carries a deletion as far as it goes now, and returns when to try again.
pub(super) async fn finalize<K: Declarable>(
    object: &mut InForce<K>,
    lineage: &Lineage<K>,
    context: &Context,
) -> kube::Result<Option<Duration>> {
    // Both objects of a handover must stay until it is complete, or the garbage collector could take what is passed on.
    if let Lineage::Inherits(predecessor) = lineage
        && object.is_renaming()
        && !labels::is_on(object, labels::FORCE_DELETE)
    {
        let detail = format!("{} {} first completes its handover", K::kind(&()), Key::of(predecessor));
        return K::hold(object, lineage, context, Verdict::waiting(Reason::Deleting, detail)).await.map(Some);
    }
    if let Some(rest) = succession::rest_of_sync(object, context.clock.now())
        && !matches!(lineage, Lineage::HandsOver(_))
        && object.may_be_renamed(context).await?
    {
        return Ok(Some(rest));
    }
    let (reason, note) = match K::withdraw(object, lineage, context).await? {
        Cleanup::Blocked(verdict) => return K::hold(object, lineage, context, verdict).await.map(Some),
        Cleanup::Done(reason, note) => (reason, note),
    };
    let key = &Key::of(object);
    // The Event comes first, because a repeated withdrawal finds nothing, and could not say what the first one dropped.
    tracing::info!(kind = K::LABEL, object = %key, %reason, "{note}");
    context.events.report(object, reason, "Delete", note).await;
    if let Err(error) = finalizer::take(&context.api::<K>(&key.namespace), object).await {
        // The loop reports a 403. Any other refusal means that the finalizers have changed since the read.
        if Verdict::of_refusal(&error).is_none() {
            // `hold` would keep up children that a successor may own by now.
            _ = K::report_error(object, context, Verdict::failing(Reason::ApiServerFails, error.to_string()))
                .await;
        }
        return Err(error);
    }
    object.released(context);
    K::failures(context).forget(key);
    Ok(None)
}

/// How much of [`PATIENCE`] an object has used.
pub(crate) fn waited(object: &impl ResourceExt, context: &Context) -> Duration {
    context.silences.since(&by_uid(object)).map(|since| since.elapsed()).unwrap_or_default()
}

/// Notes whether the broker fails to withdraw an object. The first failure in a row starts [`PATIENCE`].
pub(crate) fn note_silence(object: &impl ResourceExt, context: &Context, is_silent: bool) {
    match is_silent {
        true => _ = context.silences.note(&by_uid(object)),
        false => context.silences.forget(&by_uid(object)),
    }
}

/// An object may have the name of one of another kind, or of a former one.
fn by_uid(object: &impl ResourceExt) -> Key {
    Key::new("", object.uid().unwrap_or_default())
}

/// Reads the Broker of an object from the API server, because a stale cache must not decide that it is gone.
pub(crate) async fn current_broker<K: Declarable>(
    object: &K,
    context: &Context,
    broker: &Key,
) -> kube::Result<Option<Broker>> {
    // In the object's own namespace, a 403 means that a right is missing, which the status has to show.
    let is_elsewhere = broker.namespace != Key::of(object).namespace;
    match context.api::<Broker>(&broker.namespace).get_opt(&broker.name).await {
        // The Broker's namespace is not watched, or was deleted with the operator's Role in it. A Broker that the watch knows still exists.
        Err(kube::Error::Api(status))
            if status.is_forbidden() && is_elsewhere && context.brokers.get(broker).is_none() =>
        {
            Ok(None)
        }
        result => result,
    }
}
