//! The status of a Broker: pure, from everything that was seen and done in one look. No counts that move by themselves, no times
//! but those of certificates and backups: each change of it is a write.

use cmq_admin::byte_size;
use cmq_crds::broker::status::{BrokerStatus, CertificatesStatus, Endpoint, Rollout, StorageStatus};
use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::deadline::Deadline;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::certificates::Standing;
use super::pods::{PodView, Trouble};
use super::refusal::Refusal;
use super::volumes::{ClaimView, Growth, REPLACING_PODS};
use super::{backup, cluster, members, open, roll, shards, topology, upgrade};
use crate::admin::{BrokerInfo, EngineInfo};
use crate::condition::{ConditionType, Finding, State, find, merge};
use crate::labels;
use crate::labels::ROTATE_CERTIFICATES;
use crate::names::{self, ADMIN_PORT, ADMIN_PORT_NAME, CLIENT_PORT_NAME, PEOPLE_PORT, PEOPLE_PORT_NAME};
use crate::reason::Reason;
use crate::verdict::{Verdict, told};

/// Bytes of what a pod said that are shown.
const WORDS_MAX: usize = 600;

/// What one reconcile of a Broker saw and did.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcome<'a> {
    /// Why the newest spec is not in force, if it waits for consent.
    pub(super) pending_consent: Option<Verdict>,
    /// What kept it from going on.
    pub(super) refusal: Option<Refusal>,
    /// What is wrong beside; it went on.
    pub(super) notes: Vec<Refusal>,
    /// The pods.
    pub(super) pods: &'a [PodView],
    /// The claims that the pods use.
    pub(super) claims: &'a [ClaimView],
    /// What pods that serve say.
    pub(super) infos: &'a [(i32, Result<BrokerInfo, String>)],
    /// Whether a new volume does not vote yet in the place of a lost one.
    pub(super) lacks_copies: bool,
    /// The StatefulSet, where there is one.
    pub(super) set: Option<roll::SetView>,
    /// The step towards the wanted members that was taken.
    pub(super) members: Option<members::Step>,
    /// Whether no pod is to run: on order, or for lack of access keys.
    pub(super) wants_no_pods: bool,
    /// The pod that keeps a stop from happening, because messages may go with it.
    pub(super) stop_waits_for: Option<i32>,
    /// The step of a roll that was taken.
    pub(super) roll: Option<roll::Step>,
    /// The response to the call that finishes an upgrade, if it was made.
    pub(super) finished: Option<Result<EngineInfo, String>>,
    /// Why the wanted template was given up.
    pub(super) given_up: Option<String>,
    /// What to say of a pod that the cluster does not create.
    pub(super) absence: Option<Refusal>,
    /// The step of a growth that was taken.
    pub(super) growth: Option<Growth>,
    /// The certificates.
    pub(super) certificates: Standing,
    /// The end of the first former name of the token issuer.
    pub(super) former_issuer: Option<Deadline>,
    /// Whether backups are scheduled as the spec asks.
    pub(super) schedule: Option<backup::Schedule>,
    /// How they went.
    pub(super) backups: backup::Runs,
    /// Queues that refer to the Broker.
    pub(super) queues: usize,
    /// The names of its queues without an object. None: they have not been read yet.
    pub(super) retained: Option<String>,
    /// The namespaces that have self-service.
    pub(super) teams: Vec<String>,
    /// Whether teams may still have the Role of self-service, though the spec has it off.
    pub(super) role_remains: bool,
    /// A field of the spec that takes access away, and that a pause keeps from the pods.
    pub(super) paused_revocation: Option<&'static str>,
    /// Whether pods take any call, though they are to check keys or tokens.
    pub(super) is_open: bool,
    /// See [`open::stays_open`]. None: the pods were not looked at.
    pub(super) stays_open: Option<bool>,
    /// See [`super::served::lacks_policy`].
    pub(super) lacks_policy: bool,
    /// Whether somebody asked for no writes.
    pub(super) paused: bool,
    /// What holds up a deletion, and whether there is one.
    pub(super) leaving: Option<Option<Refusal>>,
}

impl Outcome<'_> {
    /// Whether pods run as the spec says. Until then, a note about a later step would hide why they do not.
    pub(super) fn is_rolled_out(&self) -> bool {
        self.roll == Some(roll::Step::Settled)
            && self.given_up.is_none()
            && !self.infos.is_empty()
            && self.infos.iter().all(|(_, info)| info.is_ok())
    }
}

/// The status to write.
pub(super) fn status(broker: &Broker, outcome: &Outcome<'_>, now: Timestamp) -> BrokerStatus {
    let before = broker.status.clone().unwrap_or_default();
    let (name, namespace) = (
        broker.metadata.name.as_deref().unwrap_or_default(),
        broker.metadata.namespace.as_deref().unwrap_or_default(),
    );
    let spec = &broker.spec;
    let generation = broker.metadata.generation.unwrap_or(0);
    let wanted = if stops(spec, outcome) { 0 } else { spec.replicas };
    let serving = outcome.pods.iter().filter(|pod| pod.ready);
    let updated = serving.clone().filter(|pod| is_new(pod, outcome)).count();
    let told = outcome.infos.iter().find_map(|(_, info)| info.as_ref().ok());
    let said = |of: fn(&BrokerInfo) -> &String| told.map(of).filter(|text| !text.is_empty()).cloned();
    // The pods may not be as the spec says yet, or never.
    let encrypted = told.map(|info| info.tls.client.is_some());
    let address = match (encrypted, &before.address, spec.tls.external_host()) {
        (None, Some(before), _) => before.clone(),
        (None | Some(true), _, Some(host)) => format!("https://{host}:{}", names::CLIENT_PORT),
        _ => names::client_address(name, namespace, encrypted.unwrap_or(spec.tls.client.is_some())),
    };
    let admin = format!("https://{}.{namespace}.svc:{ADMIN_PORT}", names::pods_service(name));
    let console = spec.sharing.people.as_ref().map(|_| Endpoint {
        name: PEOPLE_PORT_NAME.into(),
        address: format!("http://{}.{namespace}.svc:{PEOPLE_PORT}", names::console_service(name)),
    });
    let smallest = outcome.claims.iter().filter(|claim| claim.bound).min_by_key(|claim| claim.capacity);
    let rolling = matches!(&outcome.roll, Some(step) if *step != roll::Step::Settled);
    BrokerStatus {
        observed_generation: Some(generation),
        conditions: merge(
            &before.conditions,
            with_holds(broker, outcome, findings(name, broker, outcome, now)),
            generation,
            now,
        ),
        replicas: Some(count(outcome.pods.iter().filter(|pod| !pod.ending).count())),
        ready_replicas: Some(count(serving.count())),
        selector: Some(labels::selector_text(name)),
        address: Some(address.clone()),
        endpoints: [
            Endpoint { name: CLIENT_PORT_NAME.into(), address },
            Endpoint { name: ADMIN_PORT_NAME.into(), address: admin },
        ]
        .into_iter()
        .chain(console)
        .collect(),
        version: said(|info| &info.version).or(before.version),
        engine_version: upgrade::engine_version(outcome).or(before.engine_version),
        upgrade: upgrade::status(broker, outcome, now),
        cluster_id: said(|info| &info.cluster_id).or(before.cluster_id),
        shards: told.map(|info| info.shards.into()).or(before.shards),
        queues: Some(count(outcome.queues)),
        rollout: outcome.set.as_ref().filter(|_| rolling && wanted > 0).map(|set| Rollout {
            target_revision: set.update.clone(),
            updated: count(updated),
            total: wanted,
        }),
        storage: Some(StorageStatus {
            requested: spec.storage.size.clone(),
            smallest_capacity: smallest.map(|claim| claim.capacity_text.clone()),
        }),
        certificates: ends(spec, outcome, before.certificates.unwrap_or_default()),
        last_backup_time: outcome.backups.success.clone(),
        stays_open: outcome.stays_open.unwrap_or(before.stays_open),
        deadlines: outcome.certificates.deadlines.iter().chain(&outcome.former_issuer).cloned().collect(),
        accepted: before.accepted,
    }
}

/// When certificates end, as far as it is known.
fn ends(spec: &BrokerSpec, outcome: &Outcome<'_>, before: CertificatesStatus) -> Option<CertificatesStatus> {
    let infos = outcome.infos.iter().filter_map(|(_, info)| info.as_ref().ok());
    let client = infos.filter_map(|info| info.tls.client.as_ref()).map(|leaf| leaf.not_after_ms).min();
    let client = client.and_then(|end| Timestamp::from_millisecond(end).ok()).map(Time);
    let found = CertificatesStatus {
        internal_not_after: outcome.certificates.expire.map(Time).or(before.internal_not_after),
        client_not_after: client.or(before.client_not_after.filter(|_| spec.tls.client.is_some())),
    };
    (found != CertificatesStatus::default()).then_some(found)
}

fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

/// Whether the pods are gone on order, or go.
fn stops(spec: &BrokerSpec, outcome: &Outcome<'_>) -> bool {
    spec.stopped && outcome.stop_waits_for.is_none()
}

/// Whether a pod is of the revision that the StatefulSet's template has.
fn is_new(pod: &PodView, outcome: &Outcome<'_>) -> bool {
    outcome.set.as_ref().is_some_and(|set| set.update.is_empty() || pod.revision == set.update)
}

/// What was wrong with the volumes under this spec, if the API server has ended the look before the steps that would find it again.
fn unchecked_storage(broker: &Broker, outcome: &Outcome<'_>) -> Option<Finding> {
    let is_cut_short = outcome.refusal.as_ref()?.reason == Reason::ApiServerFails && outcome.growth.is_none();
    let old = find(&broker.status.as_ref()?.conditions, ConditionType::StorageReady)?;
    let reason = Reason::named(&old.reason)?;
    let is_seen_anyway = [Reason::DiskFull, Reason::DataDamaged, Reason::VolumeDeleted].contains(&reason);
    let stays =
        reason.needs_a_person() && !is_seen_anyway && old.observed_generation == broker.metadata.generation;
    // The old message may ask to delete a volume, and somebody may have done that since.
    let message = "this was found earlier, and cannot be checked again while the API server fails";
    (is_cut_short && stays).then(|| Finding::new(ConditionType::StorageReady, State::False, reason, message))
}

/// The queues without an object, in place of the `storage` finding if that has nothing else to say.
fn retained(broker: &Broker, outcome: &Outcome<'_>, storage: &Finding) -> Option<Finding> {
    let message = match &outcome.retained {
        _ if storage.reason != Reason::StorageReady => return None,
        Some(names) if names.is_empty() => return None,
        Some(names) => bounded(&format!(
            "retained without a Queue object: {names}. Apply the manifests again, or remove a queue with `kubectl cmq queue delete NAME`"
        )),
        None => {
            let old = find(&broker.status.as_ref()?.conditions, ConditionType::StorageReady)?;
            (old.reason == Reason::Retained.as_str()).then(|| old.message.clone())?
        }
    };
    Some(Finding::new(ConditionType::StorageReady, State::True, Reason::Retained, message))
}

fn findings(name: &str, broker: &Broker, outcome: &Outcome<'_>, now: Timestamp) -> Vec<Finding> {
    let spec = &broker.spec;
    let storage = match storage(name, spec, outcome) {
        found if found.reason.needs_a_person() => found,
        found => {
            unchecked_storage(broker, outcome).or_else(|| retained(broker, outcome, &found)).unwrap_or(found)
        }
    };
    let mut found = vec![ready(name, spec, outcome), replicas(name, spec, outcome), storage];
    found.push(with_deadlines(certificates(outcome, now), outcome, now));
    found.extend(backup::finding(broker, outcome.wants_no_pods, outcome.schedule.as_ref(), &outcome.backups));
    if outcome.paused {
        found.push(Finding::new(
            ConditionType::Paused,
            State::True,
            Reason::Paused,
            format!("Broker {name} is paused: no change reaches its pods"),
        ));
    }
    if let Some(Some(blocked)) = &outcome.leaving {
        let message = blocked.message.clone();
        found.push(Finding::new(ConditionType::DeletionBlocked, State::True, blocked.reason, message));
    }
    let progress = progress(name, spec, outcome);
    // A problem shows where users look first, also while pods serve.
    let failing =
        found[1..].iter().filter(|finding| finding.state == State::False || finding.reason == Reason::Paused);
    let problem = progress.iter().chain(failing).find(|finding| finding.reason.needs_a_person());
    // Of the topology's warnings only a shared node shows in `Ready`: many clusters have one zone, or none, by design.
    let topology = topology::finding(broker, outcome.pods, missing_copy(name, spec, outcome));
    let problem = problem.or(topology.as_ref().filter(|found| found.reason == Reason::MajorityOnOneNode));
    if let Some(problem) = problem.filter(|_| found[0].state == State::True) {
        found[0] = Finding { condition: ConditionType::Ready, state: State::True, ..problem.clone() };
    }
    found.extend(progress);
    found.extend(topology);
    found.extend(shards::finding(broker));
    found
}

/// Why the messages are on fewer pods than the spec asks for.
fn missing_copy(name: &str, spec: &BrokerSpec, outcome: &Outcome<'_>) -> Option<(Reason, String)> {
    let serves = |ordinal: &i32| outcome.pods.iter().any(|pod| pod.ordinal == *ordinal && pod.ready);
    let away = Vec::from_iter((0..spec.replicas).filter(|n| !serves(n)).map(|n| names::pod(name, n)));
    if !away.is_empty() {
        let message = format!("copies are missing, because these pods do not serve: {}", away.join(", "));
        return Some((waiting(name, spec, outcome).0, message));
    }
    outcome
        .lacks_copies
        .then(|| (Reason::Scaling, "a copy is missing until a new volume is backfilled".into()))
}

/// Adds what the operator holds back until a person decides. The other findings describe what is in force meanwhile.
fn with_holds(broker: &Broker, outcome: &Outcome<'_>, mut findings: Vec<Finding>) -> Vec<Finding> {
    if let Some(field) = outcome.paused_revocation.filter(|_| findings[0].state == State::True) {
        let reason = Reason::RevocationPaused;
        let message = told(
            reason,
            &format!("the Broker is paused, so its pods still admit callers that {field} shuts out"),
        );
        findings[0] = Finding::new(ConditionType::Ready, State::False, reason, message);
    }
    if let Some(lost) = &outcome.certificates.lost_authority {
        let state = if lost.reason == Reason::AuthorityMissing { State::False } else { State::True };
        findings
            .insert(0, Finding::new(ConditionType::CertificatesReady, state, lost.reason, lost.message()));
        lost.stall(&mut findings);
    }
    if let Some(pending) = &outcome.pending_consent {
        pending.stall(&mut findings);
    }
    if outcome.stays_open == Some(true) {
        open::question(broker, &findings).stall(&mut findings);
    }
    findings
}

/// Whether a pod is down for a cause that outlasts a restart. That says more than the rollout that waits for it.
fn has_stuck_pod(outcome: &Outcome<'_>) -> bool {
    let mut troubles = outcome.pods.iter().filter_map(|pod| pod.trouble.as_ref());
    troubles.any(|trouble| ![Reason::Starting, Reason::BrokerUnreachable].contains(&trouble.reason))
}

/// The problem that only a person ends, or what is still under way.
fn progress(name: &str, spec: &BrokerSpec, outcome: &Outcome<'_>) -> Option<Finding> {
    let stalled = |refusal: &Refusal| {
        Finding::new(ConditionType::Stalled, State::True, refusal.reason, refusal.message.clone())
    };
    let reconciling = |reason: Reason, message: String| {
        Some(Finding::new(ConditionType::Reconciling, State::True, reason, message))
    };
    if outcome.leaving.is_some() {
        return reconciling(Reason::Deleting, Reason::Deleting.meaning().into());
    }
    let refused = match &outcome.growth {
        Some(Growth::Refused(refusal)) => Some(refusal),
        _ => None,
    };
    let problems = || outcome.refusal.iter().chain(refused).chain(&outcome.notes);
    if let Some(refusal) = problems().find(|refusal| !refusal.recoverable) {
        return Some(stalled(refusal));
    }
    if outcome.paused {
        return None;
    }
    if let Some(ordinal) = outcome.stop_waits_for {
        let (claim, pod) = (names::claim(name, ordinal), names::pod(name, ordinal));
        let help = format!("with 3 pods that serve, its data is copied first; deleting {pod} gives it up");
        return reconciling(
            Reason::VolumeDeleted,
            format!("the stop waits, for {claim} is being deleted: {help}"),
        );
    }
    if let Some(absence) = &outcome.absence {
        return reconciling(absence.reason, absence.message.clone());
    }
    if let Some(refusal) = problems().next() {
        return reconciling(refusal.reason, refusal.message.clone());
    }
    if let Some(why) = &outcome.given_up {
        return Some(stalled(&Refusal::new(Reason::RolloutStuck, taken_back(why))));
    }
    if let Some(roll::Step::GoBack(trouble)) = &outcome.roll {
        // There is no revision to go back to.
        return reconciling(trouble.reason, bounded(&trouble.message));
    }
    if let Some(message) = changing_volumes(spec, outcome) {
        return reconciling(Reason::Resizing, message);
    }
    if let Some(pending) = &outcome.certificates.pending {
        return reconciling(pending.reason, pending.message.clone());
    }
    let silent = outcome.infos.iter().find_map(|(_, info)| info.as_ref().err());
    let silent = silent.and_then(|error| reconciling(Reason::BrokerUnreachable, bounded(error)));
    if let Some(step) = outcome.roll.as_ref().filter(|step| **step != roll::Step::Settled) {
        let changing =
            outcome.set.as_ref().is_some_and(|set| !set.update.is_empty() && set.current != set.update);
        let changing = changing || matches!(step, roll::Step::Begin | roll::Step::Evict(_));
        if changing && !has_stuck_pod(outcome) {
            return silent.or_else(|| reconciling(Reason::RollingOut, Reason::RollingOut.meaning().into()));
        }
        let (reason, message) = waiting(name, spec, outcome);
        return reconciling(reason, message);
    }
    match &outcome.members {
        None | Some(members::Step::Settled) => {}
        Some(members::Step::Blocked(refusal)) => {
            return reconciling(refusal.reason, bounded(&refusal.message));
        }
        Some(members::Step::Wait(why)) => return reconciling(Reason::Scaling, bounded(why)),
        Some(_) => return reconciling(Reason::Scaling, Reason::Scaling.meaning().into()),
    }
    if outcome.certificates.rotating {
        return reconciling(Reason::CertificatesRotating, Reason::CertificatesRotating.meaning().into());
    }
    let problem = silent.or_else(|| match outcome.schedule.as_ref()?.as_ref().err()? {
        refusal if refusal.recoverable => reconciling(refusal.reason, refusal.message.clone()),
        refusal => Some(stalled(refusal)),
    });
    // A file system grows only while a pod has it.
    problem
        .or_else(|| reconciling(Reason::Resizing, growing_volume(spec, outcome).filter(|_| !spec.stopped)?))
}

/// A volume that is smaller than its claim asks for. That the API server took the request does not say that it ever grows.
fn growing_volume(spec: &BrokerSpec, outcome: &Outcome<'_>) -> Option<String> {
    let mut used = outcome.claims.iter().filter(|claim| claim.ordinal < spec.replicas && claim.bound);
    // A request that failed stays after the size is set back.
    let claim =
        used.find(|claim| claim.capacity < claim.request.min(byte_size(&spec.storage.size).unwrap_or(0)))?;
    Some(format!("{} grows from {} to {}", claim.name, claim.capacity_text, spec.storage.size))
}

/// What becomes of volumes that are not as the spec asks.
fn changing_volumes(spec: &BrokerSpec, outcome: &Outcome<'_>) -> Option<String> {
    match outcome.growth.as_ref()? {
        // Only the StatefulSet is left, which waits for the pods.
        Growth::Recreate if spec.stopped => None,
        Growth::Claims(_) | Growth::Recreate => Some(format!("volumes change to {}", spec.storage.size)),
        // Until all pods serve, what keeps them from it says more.
        Growth::Replace(claim) if outcome.pods.iter().all(|pod| pod.ready) => {
            Some(format!("{} is replaced by a new volume, with the data of the other pods", claim.name))
        }
        Growth::Replace(_) => None,
        Growth::Settled | Growth::Refused(_) => None,
    }
}

/// A claim that somebody deletes while a pod uses it, and what helps.
fn deleted_volume(name: &str, spec: &BrokerSpec, outcome: &Outcome<'_>) -> Option<(Reason, String)> {
    let claim = outcome.claims.iter().find(|claim| claim.ordinal < spec.replicas && claim.ending)?;
    let pod = names::pod(name, claim.ordinal);
    let advice = match spec.replicas {
        ..REPLACING_PODS => {
            format!(
                "its data goes when {pod} ends, so do not end it; scale to 3 pods, and the operator does the rest"
            )
        }
        _ => format!("{pod} gets a new volume with the data of the others, once all pods serve"),
    };
    Some((Reason::VolumeDeleted, format!("{} is being deleted: {advice}", claim.name)))
}

/// The pods that serve with damaged data, and what helps. While a claim is being deleted, that is the greater news.
fn damaged_volumes(name: &str, spec: &BrokerSpec, outcome: &Outcome<'_>) -> Option<String> {
    let damaged = Vec::from_iter(super::observe::damaged(outcome.infos));
    if damaged.is_empty() || deleted_volume(name, spec, outcome).is_some() {
        return None;
    }
    let others_have_all = spec.replicas >= REPLACING_PODS
        && outcome.members == Some(members::Step::Settled)
        && count(outcome.infos.iter().filter(|(_, info)| info.is_ok()).count()) == spec.replicas;
    let advice = match damaged[..] {
        [only] if others_have_all => {
            format!("delete the claim {}, and the pod gets the data of the others", names::claim(name, only))
        }
        _ => "delete no claim yet, and see docs/recover.md#the-scrub".into(),
    };
    let pods = Vec::from_iter(damaged.iter().map(|ordinal| names::pod(name, *ordinal)));
    Some(format!("damaged data on the volume of {}: {advice}", pods.join(", ")))
}

/// What helps when pods are back at the last revision.
fn taken_back(why: &str) -> String {
    bounded(&format!(
        "the last change was taken back: {why}; correct the spec, or set cmq.dev/restart-at to try again"
    ))
}

fn ready(name: &str, spec: &BrokerSpec, outcome: &Outcome<'_>) -> Finding {
    let finding = |state, reason, message: String| Finding::new(ConditionType::Ready, state, reason, message);
    let serving = outcome.pods.iter().filter(|pod| pod.ready).count();
    if stops(spec, outcome) && serving == 0 {
        return finding(State::False, Reason::Stopped, Reason::Stopped.meaning().into());
    }
    if serving > 0 && outcome.is_open {
        return finding(State::False, Reason::CallsNotChecked, Reason::CallsNotChecked.meaning().into());
    }
    if outcome.lacks_policy {
        let message = outcome
            .given_up
            .as_deref()
            .map_or_else(|| Reason::PolicyNotEnforced.meaning().into(), taken_back);
        return finding(State::False, Reason::PolicyNotEnforced, message);
    }
    // A pod is ready only while it reaches most of the others.
    if serving > 0 {
        let all = spec.replicas.max(count(outcome.pods.len()));
        let shared = shared_node(outcome.pods).map(|shared| format!("; {shared}")).unwrap_or_default();
        return finding(State::True, Reason::Serving, format!("{serving} of {all} pods serve{shared}"));
    }
    if let Some(refusal) = &outcome.refusal {
        return finding(State::False, refusal.reason, refusal.message.clone());
    }
    let (reason, message) = waiting(name, spec, outcome);
    finding(State::False, reason, message)
}

/// The first two pods that would be lost with one node.
fn shared_node(pods: &[PodView]) -> Option<String> {
    pods.iter().enumerate().find_map(|(at, pod)| {
        let node = pod.node.as_ref()?;
        let other = pods[at + 1..].iter().find(|other| other.node == pod.node)?;
        Some(format!("{} and {} share the node {node}", pod.name, other.name))
    })
}

/// What the pods that do not serve wait for: the worst that is known.
fn waiting(name: &str, spec: &BrokerSpec, outcome: &Outcome<'_>) -> (Reason, String) {
    if let Some(members::Step::Blocked(refusal)) = &outcome.members {
        return (refusal.reason, bounded(&refusal.message));
    }
    if let Some(absence) = &outcome.absence {
        return (absence.reason, absence.message.clone());
    }
    let troubled = outcome.pods.iter().filter_map(|pod| Some((pod, pod.trouble.as_ref()?)));
    let weight = |trouble: &Trouble| (trouble.hard, trouble.reason != Reason::Starting);
    if let Some((pod, trouble)) = troubled.max_by_key(|(_, trouble)| weight(trouble)) {
        let message = match trouble.reason {
            Reason::VolumeLost => remedy(name, pod, outcome),
            _ => format!("{}: {}", pod.name, trouble.message),
        };
        return (trouble.reason, bounded(&message));
    }
    if let Some(pending) = &outcome.certificates.pending {
        return (pending.reason, pending.message.clone());
    }
    if let Some(claim) = outcome.claims.iter().find(|claim| claim.ordinal < spec.replicas && !claim.bound) {
        return (Reason::VolumePending, format!("{} has no volume yet", claim.name));
    }
    (Reason::Starting, Reason::Starting.meaning().into())
}

/// What helps a pod whose volume is of another cluster.
fn remedy(name: &str, pod: &PodView, outcome: &Outcome<'_>) -> String {
    if outcome.pods.iter().any(|pod| pod.ready) {
        cluster::renewal(name, pod.ordinal)
    } else {
        cluster::remedy(name, &[pod.ordinal], outcome.claims)
    }
}

fn replicas(name: &str, spec: &BrokerSpec, outcome: &Outcome<'_>) -> Finding {
    let finding = |state, reason, message: String| {
        Finding::new(ConditionType::AllReplicasReady, state, reason, message)
    };
    let wanted = if stops(spec, outcome) { 0 } else { spec.replicas };
    let serves =
        |ordinal: &i32| outcome.pods.iter().any(|p| p.ordinal == *ordinal && p.ready && is_new(p, outcome));
    let missing: Vec<_> = (0..wanted).filter(|n| !serves(n)).map(|n| names::pod(name, n)).collect();
    if stops(spec, outcome) {
        return finding(State::False, Reason::Stopped, Reason::Stopped.meaning().into());
    }
    if missing.is_empty() {
        // Pods may all serve, and still as an older spec says.
        return match (outcome.refusal.as_ref().or(outcome.certificates.pending.as_ref()), &outcome.given_up) {
            (Some(refusal), _) => finding(State::False, refusal.reason, refusal.message.clone()),
            (None, Some(why)) => finding(State::False, Reason::RolloutStuck, taken_back(why)),
            (None, None) if outcome.roll == Some(roll::Step::Begin) => {
                finding(State::False, Reason::RollingOut, Reason::RollingOut.meaning().into())
            }
            (None, None) => {
                finding(State::True, Reason::Serving, "Every pod serves what the spec asks for.".into())
            }
        };
    }
    let old = outcome.pods.iter().any(|pod| pod.ready && !is_new(pod, outcome));
    let reason =
        if old && !has_stuck_pod(outcome) { Reason::RollingOut } else { waiting(name, spec, outcome).0 };
    finding(
        State::False,
        reason,
        format!("do not serve, or not yet as the spec says: {}", missing.join(", ")),
    )
}

fn storage(name: &str, spec: &BrokerSpec, outcome: &Outcome<'_>) -> Finding {
    let finding =
        |state, reason, message: String| Finding::new(ConditionType::StorageReady, state, reason, message);
    if let Some(refusal) =
        outcome.refusal.as_ref().filter(|refusal| refusal.reason == Reason::VolumesRetained)
    {
        return finding(State::False, refusal.reason, refusal.message.clone());
    }
    let lost =
        |pod: &&PodView| pod.trouble.as_ref().is_some_and(|trouble| trouble.reason == Reason::VolumeLost);
    if let Some(pod) = outcome.pods.iter().find(lost) {
        return finding(State::False, Reason::VolumeLost, bounded(&remedy(name, pod, outcome)));
    }
    if let Some(members::Step::Blocked(refusal)) = &outcome.members {
        return finding(State::False, refusal.reason, bounded(&refusal.message));
    }
    // Nothing must hide that the only copy goes with its pod.
    if spec.replicas < REPLACING_PODS
        && !matches!(outcome.growth, Some(Growth::Replace(_)))
        && let Some((reason, message)) = deleted_volume(name, spec, outcome)
    {
        return finding(State::False, reason, message);
    }
    if let Some((ordinal, _)) =
        outcome.infos.iter().find(|(_, info)| info.as_ref().is_ok_and(|info| info.ready && !info.takes_sends))
    {
        let message = format!("{} refuses sends until its volume has room again", names::pod(name, *ordinal));
        return finding(State::False, Reason::DiskFull, message);
    }
    if let Some(message) = damaged_volumes(name, spec, outcome) {
        return finding(State::False, Reason::DataDamaged, message);
    }
    if let Some(Growth::Refused(refusal)) = &outcome.growth {
        return finding(State::False, refusal.reason, refusal.message.clone());
    }
    let changing = changing_volumes(spec, outcome);
    if let Some(message) = changing.as_ref().filter(|_| matches!(outcome.growth, Some(Growth::Replace(_)))) {
        return finding(State::False, Reason::Resizing, message.clone());
    }
    if let Some((reason, message)) = deleted_volume(name, spec, outcome) {
        return finding(State::False, reason, message);
    }
    let used = || outcome.claims.iter().filter(|claim| claim.ordinal < spec.replicas);
    if let Some(claim) = used().find(|claim| !claim.bound) {
        return finding(State::False, Reason::VolumePending, format!("{} has no volume yet", claim.name));
    }
    if let Some(message) = growing_volume(spec, outcome).or(changing) {
        return finding(State::False, Reason::Resizing, message);
    }
    if let Some(Growth::Replace(claim)) = &outcome.growth {
        let mut message = format!("{} gets replaced by a new volume, once all pods serve", claim.name);
        let is_away = |ordinal: &i32| !outcome.pods.iter().any(|pod| pod.ordinal == *ordinal && pod.ready);
        if (0..spec.replicas).filter(is_away).eq([claim.ordinal]) {
            message += &format!("; if {} cannot use it, delete this claim", names::pod(name, claim.ordinal));
        }
        return finding(State::False, Reason::Resizing, message);
    }
    if used().next().is_none() {
        return finding(State::False, Reason::VolumePending, "there are no claims yet".into());
    }
    let is_missing = |ordinal: &i32| !spec.stopped && used().all(|claim| claim.ordinal != *ordinal);
    if let Some(ordinal) = (0..spec.replicas).find(is_missing) {
        let message = format!("{} does not exist yet", names::claim(name, ordinal));
        return finding(State::False, Reason::VolumePending, message);
    }
    finding(State::True, Reason::StorageReady, Reason::StorageReady.meaning().into())
}

fn certificates(outcome: &Outcome<'_>, now: Timestamp) -> Finding {
    let finding = |state, reason, message: String| {
        Finding::new(ConditionType::CertificatesReady, state, reason, message)
    };
    if let Some(pending) = &outcome.certificates.pending {
        return finding(State::False, pending.reason, pending.message.clone());
    }
    let certificates = &outcome.certificates;
    match certificates.expire.into_iter().chain(certificates.client_expires).min() {
        None => {
            finding(State::Unknown, Reason::CertificatesPending, Reason::CertificatesPending.meaning().into())
        }
        Some(end) if end < now => {
            let message = format!("a certificate expired at {end}, and was not renewed");
            finding(State::False, Reason::CertificateExpired, message)
        }
        Some(_) if certificates.rotating => {
            let silent = outcome.infos.iter().find_map(|(_, info)| info.as_ref().err().cloned());
            let away = outcome.pods.iter().find(|pod| !pod.ready && !pod.ending);
            let away = away.map(|pod| format!("It waits until {} is ready.", pod.name));
            let message =
                format!("{} {}", Reason::CertificatesRotating.meaning(), away.or(silent).unwrap_or_default());
            finding(State::True, Reason::CertificatesRotating, bounded(message.trim_end()))
        }
        // After a rotation, which may be of the clients' authority: its reason wakes the Queues.
        Some(_) if certificates.ignores_order => {
            let message = format!(
                "{ROTATE_CERTIFICATES} does not replace the certificates of spec.tls.internalIssuerRef: to replace them, give the \
                 issuer a new CA; then remove the annotation"
            );
            finding(State::True, Reason::CertificatesNotRotated, message)
        }
        Some(_) => {
            finding(State::True, Reason::CertificatesValid, Reason::CertificatesValid.meaning().into())
        }
    }
}

/// The deadlines that need a person, in place of the finding about `certificates` if that has nothing else to say.
fn with_deadlines(certificates: Finding, outcome: &Outcome<'_>, now: Timestamp) -> Finding {
    match outcome.certificates.deadlines.warning(now) {
        Some(warning) if certificates.reason == Reason::CertificatesValid => {
            let reason = Reason::DeadlineNear;
            Finding::new(ConditionType::CertificatesReady, State::True, reason, told(reason, &warning))
        }
        _ => certificates,
    }
}

pub(super) fn bounded(text: &str) -> String {
    text[..text.floor_char_boundary(WORDS_MAX)].to_owned()
}

#[cfg(test)]
mod tests;
