//! The steps of a Topic or a Subscription in the shared reconcile loop.

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::HandoverKind;
use futures_util::future;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::{PubSubKind, cleanup};
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::Reason;
use crate::reconcile::deletion::Cleanup;
use crate::reconcile::{Declarable, is_deleting, write_status};
use crate::retry::{self, Failures};
use crate::succession::Lineage;
use crate::verdict::{GRACE, Kind, Verdict};
use crate::wakes::{Key, Wakes};
use crate::{labels, namespaces, watch};

/// Interval, before jitter, for what no watch reports: Secrets, labels of namespaces, the state of a broker.
const POLL: Duration = Duration::from_secs(30);

impl<K: PubSubKind> Declarable for K {
    const LABEL: &str = <K as PubSubKind>::LABEL;
    /// Enough to try every pod of a Broker.
    const TIME_MAX: Duration = Duration::from_secs(120);
    /// The status records where to withdraw the object, so a stale copy must not overwrite it.
    const ALWAYS_READS: bool = true;
    type Status = <K as PubSubKind>::Status;

    fn wakes(context: &Context) -> &[Arc<Wakes>] {
        K::tracked(context).wakes()
    }

    fn failures(context: &Context) -> &Failures {
        K::tracked(context).failures()
    }

    fn stored_status(&self) -> Option<&Self::Status> {
        self.status()
    }

    fn conditions(status: &Self::Status) -> &[Condition] {
        <K as PubSubKind>::conditions(status)
    }

    async fn prepare(_: &InForce<K>, context: &Context) -> kube::Result<Option<Duration>> {
        // Before all kinds are listed, a reference would be reported as missing.
        let _ =
            future::join3(context.brokers.filled(), context.queues.filled(), context.pubsub.synced()).await;
        Ok(None)
    }

    async fn declare(
        object: &mut InForce<K>,
        lineage: &Lineage<K>,
        context: &Context,
    ) -> kube::Result<Duration> {
        let outcome = K::put_in_force(object, lineage, context)
            .await
            .and_then(|row| Verdict::pending_consent(object).map_or(Ok(row), Err));
        report(object, context, outcome).await
    }

    async fn pause(object: &InForce<K>, context: &Context) -> kube::Result<Duration> {
        report(object, context, Err(Verdict::paused())).await
    }

    async fn may_be_renamed(&self, context: &Context) -> kube::Result<bool> {
        Ok(self.was_declared() && !namespaces::ends(&context.client, &Key::of(self).namespace).await?)
    }

    async fn withdraw(object: &InForce<K>, lineage: &Lineage<K>, context: &Context) -> kube::Result<Cleanup> {
        Ok(cleanup::withdraw(context, object, lineage)
            .await
            .map_or_else(Cleanup::Blocked, |(reason, note)| Cleanup::Done(reason, note)))
    }

    async fn hold(
        object: &mut InForce<K>,
        lineage: &Lineage<K>,
        context: &Context,
        mut verdict: Verdict,
    ) -> kube::Result<Duration> {
        // An object that is still in use follows its spec, so its owner can revoke access or correct the target meanwhile.
        // In a rename only a declared Topic does: a Subscription would begin to drain.
        if cleanup::is_in_use(&verdict)
            && (!object.renaming() || (K::KIND == HandoverKind::Topic && object.was_declared()))
            && !labels::is_paused(object)
            && let Err(refused) = K::put_in_force(object, lineage, context).await
            && verdict.reason == Reason::Draining
            && refused.kind != Kind::Failing
        {
            let detail = format!("{}; an earlier spec is in force: {}", verdict.detail, refused.detail);
            verdict = Verdict::waiting(Reason::Draining, detail);
        }
        report(object, context, Err(verdict)).await
    }

    fn released(&self, context: &Context) {
        // The Broker's own deletion may have waited for this object.
        let broker = self.bound_broker().and_then(|broker| context.brokers.get(&broker));
        if let Some(broker) = broker.filter(is_deleting) {
            context.wake_broker(Key::of(&broker));
        }
    }

    async fn report_error(stale: &InForce<K>, context: &Context, verdict: Verdict) -> kube::Result<Duration> {
        // The failed reconcile may have recorded a Broker or a Secret in the status, which must not be overwritten.
        let Some(object) = watch::current::<K>(&context.client, stale).await? else { return Ok(POLL) };
        let outcome = Err(verdict);
        let status = object.next_status(context, &outcome, &K::noted_binding(&object));
        write_status(&object, context, &status).await?;
        Ok(next_delay::<K>(&object, context, outcome.err()))
    }
}

/// Keeps the binding Secret, writes the status, and returns when the next reconcile is due.
async fn report<K: PubSubKind>(
    object: &InForce<K>,
    context: &Context,
    outcome: Result<K::Row, Verdict>,
) -> kube::Result<Duration> {
    let binding = K::keep_binding(object, context, outcome.as_ref().ok()).await?;
    write_status(object, context, &object.next_status(context, &outcome, &binding)).await?;
    Ok(binding.sooner(next_delay::<K>(object, context, outcome.err().or(binding.trouble.clone()))))
}

fn next_delay<K: PubSubKind>(object: &K, context: &Context, verdict: Option<Verdict>) -> Duration {
    let verdict = verdict.unwrap_or_else(Verdict::settled);
    match (verdict.kind, verdict.count(K::tracked(context).failures(), &Key::of(object))) {
        (Kind::Failing, Some(failing)) => failing.backoff().min(retry::jittered(POLL)),
        (Kind::Down, Some(down)) if down.since.elapsed() < GRACE => {
            GRACE.saturating_sub(down.since.elapsed())
        }
        (Kind::Settled, _) if !object.reads_secrets() => retry::jittered(retry::SETTLED),
        _ => retry::jittered(POLL),
    }
}
