//! Who belongs to the cluster that the pods of a Broker form: pure decisions over what they say, and the calls that carry them out.
//!
//! A pod starts first, and is taken in once it says its volume. A member gives up its votes first; then its claim is deleted, and then
//! its pod ends. Until then it goes on serving its clients. The claim stays until the pod has ended, and says so long that nobody needs
//! this pod: no volume that missed something is used again.

use std::collections::BTreeMap;

use cmq_admin::{DOES_NOT_FIT, Resources};
use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;

use super::advance::restart_pods;
use super::observe::{Observed, damaged};
use super::pods::PodView;
use super::quorum::are_fenced;
use super::refusal::Refusal;
use super::render::Model;
use super::volumes::{ClaimView, REPLACING_PODS};
use super::{Error, cluster};
use crate::admin::{CallError, Member, MemberStatus, MembersAnswer, MembersRequest};
use crate::context::Context;
use crate::labels::{ADOPT, REPLACE_VOLUME, is_on};
use crate::pki::IdentityError;
use crate::reason::Reason;
use crate::{apply, names};

/// The code by which a broker refuses to begin a cluster while it is told to be of another.
const CLUSTER_WANTED: &str = "cluster_wanted";

/// What is wanted, and what there is.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen<'a> {
    /// Name of the Broker.
    name: &'a str,
    /// Its namespace.
    namespace: &'a str,
    /// Pods that it wants; none while it is stopped.
    replicas: i32,
    /// Shards that it wants.
    shards: u16,
    /// Pods that should store each message.
    replication_factor: u8,
    /// Whether it has a cluster: then no pod may begin another.
    is_founded: bool,
    /// Whether volumes may have data though it has no cluster: from a former Broker, or where a person takes it for lost, or did
    /// until a moment ago.
    may_have_data: bool,
    /// Whether it is to begin with a backup. A volume that got one has its cluster already.
    awaits_backup: bool,
    /// Pods that the StatefulSet has.
    pods: i32,
    /// Those that exist.
    views: &'a [PodView],
    /// Its claims, in the order of ordinals.
    claims: &'a [ClaimView],
    /// The first pod that has damaged data.
    damaged: Option<i32>,
    /// Whether the first pod has said if it has any. It gets the only vote of one or two pods.
    first_answers: bool,
    /// What each pod that runs says of the cluster.
    said: &'a BTreeMap<i32, MembersAnswer>,
}

/// What to do now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    /// Pods that the StatefulSet should have.
    pub(super) pods: i32,
    /// The next step.
    pub(super) step: Step,
}

/// The next step towards the members that are wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The members are the pods that are wanted.
    Settled,
    /// Give an order. A pod that has no data yet begins a cluster by it.
    Order(Order),
    /// Have fewer pods, and delete the claims of those that have left: names and UIDs.
    Release(Order, Vec<(String, String)>),
    /// End pods that did not join, and whose claims are being deleted: each would wait for the other.
    Renew(Vec<i32>),
    /// Wait for data and votes to move.
    Changing,
    /// Wait for pods, or for messages that they fetch.
    Wait(String),
    /// A person must act.
    Blocked(Refusal),
}

/// Which members there should be, and the pod that is told so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Order {
    pod: i32,
    members: Vec<Member>,
    /// Shards, where the cluster has too few.
    shards: Option<u16>,
    /// The replication factor, where the cluster has another one.
    replication_factor: Option<u8>,
}

impl Step {
    /// Whether the brokers are at work on it.
    pub(super) fn is_under_way(&self) -> bool {
        matches!(self, Self::Order(_) | Self::Release(..) | Self::Renew(_) | Self::Changing)
    }
}

impl<'a> Seen<'a> {
    fn of(broker: &Broker, model: &'a Model<'_>, observed: &'a Observed) -> Self {
        let set = observed.set.as_ref().and_then(|set| set.spec.as_ref());
        let adopts = is_on(broker, ADOPT);
        let order = broker.annotations().get(REPLACE_VOLUME);
        let has_served = broker.status.as_ref().is_some_and(|status| status.cluster_id.is_some());
        Self {
            name: model.name,
            namespace: model.namespace,
            replicas: model.replicas(),
            shards: super::memory::shards_to_order(model.spec, observed),
            replication_factor: u8::try_from(model.spec.effective_replication_factor()).unwrap_or(3),
            is_founded: model.cluster_id.is_some(),
            may_have_data: adopts
                || order.is_some_and(|order| model.replaced_volume.as_ref() != Some(order))
                || has_served
                || observed.claims.iter().any(|claim| claim.adopted),
            awaits_backup: model.spec.restore.is_some() && !has_served,
            pods: set.and_then(|set| set.replicas).unwrap_or(0),
            views: &observed.pods,
            claims: &observed.claims,
            damaged: damaged(&observed.infos).min(),
            first_answers: observed.answers(0),
            said: &observed.said,
        }
    }

    /// As many pods as are wanted, and at least those that are needed. A pod whose old claim still ends would come back with it,
    /// and has to wait.
    fn pods_beside(&self, needed: i32) -> i32 {
        let ending = self.claims.iter().filter(|claim| claim.ending && claim.ordinal >= needed);
        let free = ending.map(|claim| claim.ordinal).min().unwrap_or(i32::MAX);
        needed.max(self.replicas.min(free))
    }

    /// As many pods as there are, or more. Any volume may have what the others lack.
    fn all_pods(&self) -> i32 {
        self.pods_beside(self.pods_with_claims().max(self.pods))
    }

    /// Pods up to the last one whose claim stays.
    fn pods_with_claims(&self) -> i32 {
        let kept = self.claims.iter().filter(|claim| !claim.ending);
        kept.map(|claim| claim.ordinal + 1).max().unwrap_or(0)
    }

    fn member(&self, ordinal: i32, volume: &str, seat: Option<&MemberStatus>) -> Member {
        // A pod that is away, or has no node yet, stays in its zone.
        let zone = self.views.iter().find(|pod| pod.ordinal == ordinal).and_then(|pod| pod.zone.as_ref());
        let host = names::pod_host(self.name, self.namespace, ordinal);
        Member {
            slot: u8::try_from(ordinal + 1).expect("a Broker has at most nine pods"),
            volume: volume.to_owned(),
            address: format!("{host}:{}", names::PEER_PORT),
            zone: zone.or(seat.map(|seat| &seat.zone)).cloned().unwrap_or_default(),
        }
    }
}

/// What to do now.
pub(super) fn plan(seen: &Seen<'_>) -> Plan {
    if seen.replicas == 0 {
        return Plan { pods: 0, step: Step::Settled };
    }
    if let Some(refusal) = misplaced(seen) {
        return Plan { pods: seen.all_pods(), step: Step::Blocked(refusal) };
    }
    // Whoever names members hears from a majority of them.
    match seen.said.iter().find(|(_, said)| !said.members.is_empty()) {
        Some((speaker, cluster)) => split(seen, *speaker, cluster)
            .or_else(|| hold(seen, *speaker, cluster))
            .unwrap_or_else(|| change(seen, *speaker, cluster)),
        None => {
            // Nobody takes in more pods now, and they may be of an old revision, whose brokers run alone.
            let replicas = if seen.is_founded { 1 } else { seen.replicas };
            Plan { pods: Seen { replicas, ..*seen }.all_pods(), step: begin(seen) }
        }
    }
}

/// A pod with the volume of another one, as after volumes were bound by hand. All other steps take the claim of an ordinal for the
/// data of its member, and would delete the wrong one.
fn misplaced(seen: &Seen<'_>) -> Option<Refusal> {
    // The lowest byte of a node is its slot.
    let mut owners = seen
        .said
        .iter()
        .filter(|(_, said)| said.node != 0)
        .map(|(ordinal, said)| (*ordinal, i32::from(said.node as u8) - 1));
    let (ordinal, owner) = owners.find(|(ordinal, owner)| ordinal != owner)?;
    let message = format!(
        "{} has the volume of {}: stop the Broker, set the reclaim policy of its volumes to Retain, and bind that one to the claim \
         {}. Only if it is a copy that you do not need, delete its claim, and then its pod",
        names::pod(seen.name, ordinal),
        names::pod(seen.name, owner),
        names::claim(seen.name, owner)
    );
    Some(Refusal::waiting(Reason::VolumeLost, message))
}

/// What to do while no pod hears of a cluster that works.
fn begin(seen: &Seen<'_>) -> Step {
    if seen.said.values().any(|said| said.node != 0) {
        return Step::Wait(
            "most of the members must be there, with their volumes, under the names that they had".into(),
        );
    }
    // If one volume had data, two clusters would share the name. A claim that is not bound yet may get data from a snapshot.
    let is_new = !seen.is_founded && !seen.may_have_data;
    let mut claims = seen.claims.iter().filter(|claim| !claim.ending);
    let all_are_empty = is_new || claims.all(|claim| seen.said.contains_key(&claim.ordinal));
    match seen.said.get(&0).filter(|_| all_are_empty) {
        None => Step::Wait("not every pod that is needed answers yet".into()),
        Some(_) if seen.is_founded => {
            let empty: Vec<i32> = seen.said.keys().copied().collect();
            let message = cluster::remedy(seen.name, &empty, seen.claims);
            Step::Blocked(Refusal::waiting(Reason::VolumeLost, message))
        }
        Some(_) if seen.awaits_backup => {
            let pod = names::pod(seen.name, 0);
            let claims: Vec<_> = seen.claims.iter().map(|claim| claim.name.as_str()).collect();
            let message = format!(
                "{pod} started empty, without the backup: stop the Broker, delete {}, see that spec.podTemplate removes no \
                 init container, and start it again; or remove spec.restore to begin without messages",
                claims.join(", ")
            );
            Step::Blocked(Refusal::waiting(Reason::RestoreFailed, message))
        }
        Some(first) => {
            let members = vec![seen.member(0, &first.volume, None)];
            Step::Order(Order { pod: 0, members, shards: None, replication_factor: None })
        }
    }
}

/// The members that the pods would be, as far as they are known.
#[derive(Default)]
struct Wanted {
    members: Vec<Member>,
    /// Pods whose volume nobody knows yet.
    unknown: Vec<String>,
    /// Pods that have no vote, and whose claims are being deleted.
    losing: Vec<i32>,
    /// A pod with a volume whose place was given to another one meanwhile.
    outdated: Option<i32>,
}

/// The members that the pods would be, by what they say of themselves, and what a cluster that works says of those that are silent.
fn wanted(seen: &Seen<'_>, cluster: &MembersAnswer) -> Wanted {
    let mut wanted = Wanted::default();
    for ordinal in 0..seen.replicas {
        let seat = cluster.members.iter().find(|seat| i32::from(seat.slot) == ordinal + 1);
        // Who leaves goes with its volume before it may come again.
        let goes = seat.is_none_or(|seat| !seat.wanted)
            && seen.claims.iter().any(|claim| claim.ordinal == ordinal && claim.ending);
        if goes && seat.is_none_or(|seat| seat.votes == 0) {
            wanted.losing.push(ordinal);
        }
        let (said, seat) = if goes { (None, None) } else { (seen.said.get(&ordinal), seat) };
        let volume = match (said, seat) {
            (Some(said), Some(seat))
                if said.node != 0 && said.node != seat.node || are_fenced(said, cluster) =>
            {
                wanted.outdated = Some(ordinal);
                &seat.volume
            }
            (Some(said), None) if are_fenced(said, cluster) => {
                wanted.outdated = Some(ordinal);
                continue;
            }
            (Some(said), _) => &said.volume,
            (None, Some(seat)) => &seat.volume,
            (None, None) => {
                wanted.unknown.push(names::pod(seen.name, ordinal));
                continue;
            }
        };
        wanted.members.push(seen.member(ordinal, volume, seat));
    }
    wanted
}

/// Pods that a cluster needs: those of the members that are to stay, and of others that still vote.
fn needed(cluster: &MembersAnswer) -> i32 {
    let needed = cluster.members.iter().filter(|seat| seat.wanted || seat.votes > 0);
    needed.map(|seat| i32::from(seat.slot)).max().unwrap_or(0)
}

/// Changes nothing while a pod votes in a cluster that works, and the speaker's cluster does not want it. An order could let an old
/// copy of a volume replace the data of the others, and a release would delete them.
fn split(seen: &Seen<'_>, speaker: i32, cluster: &MembersAnswer) -> Option<Plan> {
    let (other, _) = seen.said.iter().find(|(_, said)| {
        let is_wanted = |seat: &MemberStatus| seat.wanted && seat.node == said.node;
        said.members.iter().any(|seat| is_wanted(seat) && seat.votes > 0)
            && (!cluster.members.iter().any(is_wanted) || are_fenced(said, cluster))
    })?;
    let [one, other] = [speaker, *other].map(|ordinal| names::pod(seen.name, ordinal));
    let message = format!(
        "{one} and {other} serve as separate clusters, so one of them has an old or a restored volume: delete the claim of the \
         one whose messages are not wanted, and then its pod"
    );
    Some(Plan { pods: seen.all_pods(), step: Step::Blocked(Refusal::waiting(Reason::VolumeLost, message)) })
}

/// Keeps all members where the few that are to stay could lose data: with a claim that is being deleted, or by damage.
fn hold(seen: &Seen<'_>, speaker: i32, cluster: &MembersAnswer) -> Option<Plan> {
    let ending = seen.claims.iter().find(|claim| claim.ending && claim.ordinal < seen.replicas);
    // A newcomer that a damaged pod could not fill votes in the catalogue alone.
    let takes_copy_along =
        |seat: &MemberStatus| seat.wanted && i32::from(seat.slot) > seen.replicas && seat.votes > 1;
    let blocked = |reason, trouble: String| {
        let message = format!("{trouble}, so no pod leaves: scale to 3 pods until it is replaced");
        Step::Blocked(Refusal::waiting(reason, message))
    };
    let held = match (ending, seen.damaged.filter(|ordinal| *ordinal < seen.replicas)) {
        (Some(ending), _) => blocked(Reason::VolumeDeleted, format!("{} is being deleted", ending.name)),
        _ if !cluster.members.iter().any(takes_copy_along) => return None,
        (_, Some(damaged)) => {
            blocked(Reason::DataDamaged, format!("{} has damaged data", names::claim(seen.name, damaged)))
        }
        _ if seen.first_answers => return None,
        _ => Step::Wait(format!("no pod leaves until {} serves and answers", names::pod(seen.name, 0))),
    };
    // The claims of those that have yet to be told to leave may be deleted too.
    let staying = cluster.members.iter().filter(|seat| seat.wanted).map(|seat| i32::from(seat.slot));
    // Silence is no reason to call back those that leave already.
    let called_back = if matches!(held, Step::Wait(_)) { 0 } else { seen.pods_with_claims() };
    let replicas = staying.fold(called_back, i32::max);
    if seen.replicas >= replicas.min(REPLACING_PODS) {
        return None;
    }
    let mut plan = change(&Seen { replicas, ..*seen }, speaker, cluster);
    if plan.step == Step::Settled {
        plan.step = held;
    }
    Some(plan)
}

/// What to do about a cluster that works, as one of its members describes it.
fn change(seen: &Seen<'_>, speaker: i32, cluster: &MembersAnswer) -> Plan {
    let Wanted { mut members, unknown, mut losing, outdated } = wanted(seen, cluster);
    let member = |seat: &MemberStatus| Member {
        slot: seat.slot,
        volume: seat.volume.clone(),
        address: seat.address.clone(),
        zone: seat.zone.clone(),
    };
    let present: Vec<Member> = cluster.members.iter().filter(|seat| seat.wanted).map(member).collect();
    let is_present = |member: &Member| {
        present.iter().any(|there| (there.slot, &there.volume) == (member.slot, &member.volume))
    };
    if !members.iter().any(is_present) {
        // All that should stay are new, and get the data from those that should leave: these leave by a later order.
        let taken: Vec<u8> = members.iter().map(|member| member.slot).collect();
        let others: Vec<_> = present.iter().filter(|there| !taken.contains(&there.slot)).cloned().collect();
        if others.is_empty() {
            // They were told to leave already. An order must name one that is wanted, so all are wanted again first.
            members = cluster.members.iter().map(member).collect();
        } else {
            members.extend(others);
            members.sort_by_key(|member| member.slot);
        }
    }
    let has_another_factor = cluster.replication_factor != seen.replication_factor;
    let order = Order {
        pod: speaker,
        members,
        shards: (cluster.shards < seen.shards).then_some(seen.shards),
        replication_factor: has_another_factor.then_some(seen.replication_factor),
    };
    if order.members != present || order.shards.is_some() || has_another_factor {
        return Plan { pods: seen.all_pods(), step: Step::Order(order) };
    }

    let last = needed(cluster);
    let pods = seen.pods_beside(last);
    // The last one first: who is wanted again between two deletions must have nobody above that is to go.
    let left =
        seen.claims.iter().rev().filter(|claim| !claim.ending && claim.ordinal >= last.max(seen.replicas));
    let left: Vec<_> = left.map(|claim| (claim.name.clone(), claim.uid.clone())).collect();
    if pods < seen.pods || !left.is_empty() {
        return Plan { pods, step: Step::Release(order, left) };
    }
    // Beyond the pods that stay, the StatefulSet ends them.
    losing.retain(|ordinal| *ordinal < pods);
    let step = if !losing.is_empty() {
        Step::Renew(losing)
    } else if let Some(ordinal) = outdated {
        Step::Blocked(Refusal::waiting(Reason::VolumeLost, cluster::renewal(seen.name, ordinal)))
    } else if !unknown.is_empty() {
        Step::Wait(format!("not there yet: {}", unknown.join(", ")))
    } else if !cluster.settled {
        unsettled(seen, cluster)
    } else {
        Step::Settled
    };
    Plan { pods, step }
}

/// What a cluster with the right members is busy with. Votes move within seconds; messages may take hours.
fn unsettled(seen: &Seen<'_>, cluster: &MembersAnswer) -> Step {
    let filling = cluster.members.iter().filter(|seat| seat.fills > 0);
    let pods: Vec<_> = filling.map(|seat| names::pod(seen.name, i32::from(seat.slot) - 1)).collect();
    if pods.is_empty() {
        return Step::Changing;
    }
    Step::Wait(format!(
        "messages are copied to pods. If these lack the room, raise spec.storage.size, or undo the change of the spec: {}",
        pods.join(", ")
    ))
}

/// Takes the next step. What a broker does not take now, the next look orders again.
///
/// # Errors
/// As the API server says.
pub(super) async fn ensure(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    observed: &Observed,
) -> Result<Plan, Error> {
    let seen = Seen::of(broker, model, observed);
    let plan = plan(&seen);
    let otherwise = match &plan.step {
        Step::Order(order) => give(context, broker, model, observed, order).await?.err().map(Step::Wait),
        // An earlier order may have been late, and take in again who is to go: the answer to the last one counts.
        Step::Release(order, claims) => match give(context, broker, model, observed, order).await? {
            // Without members it is no answer of a cluster that works.
            Ok(answer) if !answer.members.is_empty() && needed(&answer) <= plan.pods => {
                release(context, broker, model, claims).await?;
                None
            }
            Ok(_) => Some(Step::Changing),
            Err(problem) => Some(Step::Wait(problem)),
        },
        Step::Renew(ordinals) => {
            let pods = observed.pods.iter().filter(|pod| ordinals.contains(&pod.ordinal) && !pod.ending);
            let pods: Vec<_> = pods.map(|pod| (pod.name.clone(), pod.uid.clone())).collect();
            restart_pods(context, model, &pods).await?;
            None
        }
        Step::Settled | Step::Changing | Step::Wait(_) | Step::Blocked(_) => None,
    };
    Ok(otherwise.map_or(plan, |step| Plan { pods: seen.all_pods(), step }))
}

/// Gives an order; says what the pod answers, or why it does not.
async fn give(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    observed: &Observed,
    order: &Order,
) -> Result<Result<MembersAnswer, String>, Error> {
    let pod = match context.pod(broker, order.pod).await {
        Ok(pod) => pod,
        Err(IdentityError::Api(error)) => return Err(error.into()),
        Err(error) => return Ok(Err(error.to_string())),
    };
    if let Some(shards) = order.shards {
        super::shards::warn_before_adding(&context.events, broker, shards.into()).await;
    }
    let request = MembersRequest {
        members: order.members.clone(),
        shards: order.shards,
        replication_factor: order.replication_factor,
        newcomers: newcomers(order, &observed.said),
    };
    match context.connector.set_members(&pod, &request).await {
        Ok(answer) => {
            let (namespace, broker, members) = (model.namespace, model.name, order.members.len());
            let MembersAnswer { shards, replication_factor, settled, .. } = answer;
            tracing::info!(
                namespace,
                broker,
                members,
                shards,
                replication_factor,
                settled,
                "ordered the members"
            );
            Ok(Ok(answer))
        }
        Err(CallError::Refused { code, message, .. }) if code == CLUSTER_WANTED => {
            // The pods are older than the order to give up their data, and still ask for it. The first, which was asked, ends last:
            // as long as it refuses, whoever is left is told again.
            let pods = observed.pods.iter().rev();
            let pods: Vec<_> = pods.map(|pod| (pod.name.clone(), pod.uid.clone())).collect();
            restart_pods(context, model, &pods).await?;
            Ok(Err(message))
        }
        Err(CallError::Refused { code, message, .. }) if code == DOES_NOT_FIT => Ok(Err(format!(
            "the pods stay as they are, because {message}. Member 1 is {}. Raise spec.storage.size or the memory limit, or undo \
             the change of the spec",
            names::pod(model.name, 0)
        ))),
        Err(error) => {
            context.call_failed(&model.key(), &error);
            Ok(Err(error.to_string()))
        }
    }
}

/// What the pods that an order takes in have, for the broker to check. An order that replaces a lost volume is not checked: while it
/// is in force, another member can stand in for one that is too small.
fn newcomers(order: &Order, said: &BTreeMap<i32, MembersAnswer>) -> BTreeMap<String, Resources> {
    let replaces = |seat: &MemberStatus| {
        seat.wanted && order.members.iter().any(|new| new.slot == seat.slot && new.volume != seat.volume)
    };
    let checks =
        |cluster: &MembersAnswer| cluster.resources.is_some() && !cluster.members.iter().any(replaces);
    if !said.get(&order.pod).is_some_and(checks) {
        return BTreeMap::new();
    }
    let empty = said.values().filter(|said| said.node == 0);
    empty.filter_map(|said| Some((said.volume.clone(), said.resources?))).collect()
}

/// Deletes the claims of pods that have left. The volumes go when the pods have ended.
async fn release(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    claims: &[(String, String)],
) -> Result<(), Error> {
    let api = context.api::<PersistentVolumeClaim>(model.namespace);
    for (name, uid) in claims {
        apply::delete(&api, name, uid).await?;
        let note = format!("{name} is deleted: its pod leaves, and the others have its messages");
        context.events.normal(broker, Reason::Scaling, "Scale", note).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
