//! The deletion of a Queue, Topic or Subscription: withdraw it from its broker, then remove its finalizer.

use std::time::Duration;

use cmq_crds::current::Broker;

use super::{Declarable, Line};
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::AnyReason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{finalizer, labels, succession};

/// How long a deletion waits for a broker that does not answer, where giving up loses nothing.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// The rules of a deletion in which the kinds differ.
pub(crate) struct Rules {
    pub(crate) patience_starts: PatienceStarts,
    /// Whether a Broker that the operator may not read can count as gone in the object's own namespace too, and not only in others.
    pub(crate) trusts_403_in_own_namespace: bool,
    /// Whether the Event and the log line come before the finalizer is removed. A failed removal then repeats them, but cannot lose them.
    pub(crate) announces_first: bool,
    /// Whether a failed removal of the finalizer is the verdict of the object. Otherwise it is an error of the reconcile.
    pub(crate) shows_failed_release: bool,
}

/// From when [`PATIENCE`] counts.
pub(crate) enum PatienceStarts {
    AtDeletion,
    /// At the first of the withdrawals that have failed in a row, which the kind notes in `Context::silences`.
    AtFirstFailedCall,
}

/// How far a withdrawal has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cleanup {
    /// The finalizer can go. The Event has this reason and note.
    Done(AnyReason, String),
    /// The finalizer stays for now.
    Blocked(Verdict),
}

/// Carries a deletion as far as it goes now, and returns when to try again.
pub(super) async fn finalize<K: Declarable>(
    object: &mut InForce<K>,
    context: &Context,
) -> kube::Result<Option<Duration>> {
    // Both objects of a handover must stay until it is complete, or the garbage collector could take what is passed on.
    if let Some(predecessor) = succession::predecessor::<K>(object, context)
        && object.is_renaming()
        && !labels::is_on(object, labels::FORCE_DELETE)
    {
        let detail = format!("{} {} first completes its handover", K::kind(&()), Key::of(&predecessor));
        return K::hold(object, context, Verdict::waiting(AnyReason::Deleting, detail)).await.map(Some);
    }
    if let Some(rest) = succession::rest_of_sync(object, context.clock.now())
        && succession::successor::<K>(object, context).is_none()
        && object.may_be_renamed(context).await?
    {
        return Ok(Some(rest));
    }
    let verdict = match K::withdraw(object, context).await? {
        Cleanup::Blocked(verdict) => verdict,
        Cleanup::Done(reason, note) => match release::<K>(object, context, reason, &note).await {
            Ok(()) => return Ok(None),
            Err(error) if K::DELETION.shows_failed_release => error.into(),
            Err(error) => return Err(error),
        },
    };
    K::hold(object, context, verdict).await.map(Some)
}

/// Removes the finalizer, and tells why.
async fn release<K: Declarable>(
    object: &K,
    context: &Context,
    reason: AnyReason,
    note: &str,
) -> kube::Result<()> {
    let key = &Key::of(object);
    let announce = || {
        K::log(Line::Released { key, reason, note });
        context.events.report(object, reason, "Delete", note.to_owned())
    };
    if K::DELETION.announces_first {
        announce().await;
    }
    finalizer::take(&context.api::<K>(&key.namespace), object).await?;
    object.released(context);
    K::failures(context).forget(key);
    if !K::DELETION.announces_first {
        announce().await;
    }
    Ok(())
}

/// How much of [`PATIENCE`] an object has used.
pub(crate) fn waited<K: Declarable>(object: &K, context: &Context) -> Duration {
    let waited = match K::DELETION.patience_starts {
        PatienceStarts::AtFirstFailedCall => {
            context.silences.since(&Key::of(object)).map(|since| since.elapsed())
        }
        PatienceStarts::AtDeletion => {
            let deleted = object.meta().deletion_timestamp.as_ref();
            deleted.and_then(|time| context.clock.now().duration_since(time.0).try_into().ok())
        }
    };
    waited.unwrap_or_default()
}

/// Reads the Broker of an object from the API server, because a stale cache must not decide that it is gone.
pub(crate) async fn current_broker<K: Declarable>(
    object: &K,
    context: &Context,
    broker: &Key,
) -> kube::Result<Option<Broker>> {
    let trusts_403 = K::DELETION.trusts_403_in_own_namespace || broker.namespace != Key::of(object).namespace;
    match context.api::<Broker>(&broker.namespace).get_opt(&broker.name).await {
        // The Broker's namespace is not watched, or was deleted with the operator's Role in it. A Broker that the watch knows still exists.
        Err(kube::Error::Api(status))
            if status.is_forbidden() && trusts_403 && context.brokers().get(broker).is_none() =>
        {
            Ok(None)
        }
        result => result,
    }
}
