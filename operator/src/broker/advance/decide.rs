//! The decisions between the API calls of a reconcile. Pure.

use cmq_admin::byte_size;
use cmq_crds::broker::{Broker, BrokerSpec};
use kube::ResourceExt;

use crate::broker::cluster::{self, Known};
use crate::broker::observe::{Observed, damaged};
use crate::broker::render::{Model, policy};
use crate::broker::served::Served;
use crate::broker::status::Outcome;
use crate::broker::volumes::{ClaimView, Template};
use crate::broker::{quorum, set};
use crate::context::Settings;
use crate::labels::REPLACE_VOLUME;
use crate::names;
use crate::reason::Reason;

/// The model that children are built from, and the name and UID of each pod that must restart to read its settings.
pub(super) fn model<'a>(
    broker: &'a Broker,
    settings: &'a Settings,
    observed: &'a Observed,
) -> (Model<'a>, Vec<(String, String)>) {
    let (told, followed) = observed.told(broker);
    let order = broker.annotations().get(REPLACE_VOLUME).map(String::as_str);
    let told = cluster::tell(&Known { told, order, followed }, observed);
    let restart = told.restart.clone();
    let base = Model::unchecked(broker, settings, told);
    let model = Model {
        is_at_risk: observed.irreplaceable().is_some(),
        lacks_copies: observed.lacks_copies(),
        force_new_cluster: quorum::request(broker, observed),
        // Removing the annotation must not restart the pods again.
        restart_at: base.restart_at.or_else(|| set::restart_at(observed.set.as_ref()?)),
        restore: base.restore.filter(|_| !inherits_data(base.uid, &observed.claims)),
        ..base
    };
    (model, restart)
}

/// Bytes of a volume. An existing claim template wins over the spec, whose size may have been refused.
pub(super) fn volume_cap(spec: &BrokerSpec, observed: &Observed) -> Option<u64> {
    let accepted = observed.set.as_ref().and_then(set::claim).map(|claim| Template::asked(claim).bytes);
    accepted.filter(|bytes| *bytes > 0).or_else(|| byte_size(&spec.storage.size))
}

/// Whether a volume has the data of an earlier Broker, which a backup must not replace.
fn inherits_data(uid: &str, claims: &[ClaimView]) -> bool {
    claims.iter().any(|claim| claim.adopted || claim.broker_uid.as_deref() != Some(uid))
}

/// Whether there are pods to maintain while the spec is refused. Those that an earlier Broker left behind do not count.
pub(super) fn maintains_pods(broker: &Broker, observed: &Observed, refusal: Reason) -> bool {
    let has_served = broker.status.as_ref().is_some_and(|status| status.cluster_id.is_some());
    !observed.pods.is_empty() && (has_served || refusal != Reason::VolumesRetained)
}

/// Whether all pods must stop, because they would serve everybody although the spec restricts access.
pub(super) fn must_stop(
    spec: &BrokerSpec,
    served: &Served,
    observed: &Observed,
    outcome: &Outcome<'_>,
) -> bool {
    let has_credentials = outcome.refusal.is_none();
    let is_rolled_back_open = served.is_open && outcome.lacks_policy;
    !spec.is_anonymous() && (is_rolled_back_open || served.must_stop(observed, has_credentials))
}

/// What a refusal says about such a stop.
pub(super) fn stop_note(model: &Model<'_>) -> &'static str {
    if model.is_at_risk {
        "; pods that have no keys keep serving, because stopping them would lose the messages on a claim that is being deleted"
    } else {
        "; pods that have no keys are stopped"
    }
}

/// The volume of a backup may attach to one node only. So one pod runs until the StatefulSet has stopped mounting it.
pub(super) fn pod_count(planned: i32, restores: bool, observed: &Observed) -> i32 {
    if restores || observed.set.as_ref().is_some_and(set::restores) { planned.min(1) } else { planned }
}

/// How far the earlier steps of a reconcile have come.
#[derive(Clone, Copy)]
pub(super) struct Progress {
    /// The number of pods that should run.
    pub(super) pods: i32,
    /// Whether a new pod would find its Secrets.
    pub(super) may_start: bool,
    /// Whether no membership change is under way.
    pub(super) members_settled: bool,
    /// Whether all pods run the wanted template.
    pub(super) in_force: bool,
}

/// Whether a claim can be replaced now without risking messages.
pub(super) fn may_replace(claim: &ClaimView, progress: Progress, observed: &Observed) -> bool {
    if claim.is_new {
        return true;
    }
    if !progress.may_start || !progress.members_settled {
        return false;
    }
    if claim.ending {
        // The rollout waits for this claim, and its own pod may be broken, so it waits for neither.
        return observed.others_serve(progress.pods, Some(claim.ordinal));
    }
    // Another pod with corrupt data may discard it, and rely on this volume.
    let others_are_intact = damaged(&observed.infos).all(|ordinal| ordinal == claim.ordinal);
    progress.in_force && others_are_intact && observed.others_serve(progress.pods, None)
}

/// The operator's Secrets that pods of this spec do not mount.
pub(super) fn unused_secrets(broker: &str, spec: &BrokerSpec) -> Vec<String> {
    let client_tls = spec.tls.client.is_none().then(|| names::client_tls_secret(broker));
    let access = (!policy::needs_secret(spec)).then(|| names::access_secret(broker));
    client_tls.into_iter().chain(access).collect()
}

#[cfg(test)]
mod tests;
