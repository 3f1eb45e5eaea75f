//! What exists of a Broker: read from the API server, and asked of its pods.

use std::collections::BTreeMap;

use cmq_crds::broker::Broker;
use futures_util::{StreamExt, future, stream};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;
use kube::api::ListParams;

use super::backup::{self, Runs};
use super::pods::{self, PodView, Trouble};
use super::render::config::CLUSTER_ID;
use super::volumes::{self, ClaimView};
use crate::admin::{BrokerInfo, CallError, LoadedCertificate, MemberStatus, MembersAnswer, PodAddress};
use crate::apply::{ApplyError, owned, owner_reference};
use crate::context::Context;
use crate::labels::REPLACE_VOLUME;
use crate::pki::IdentityError;
use crate::reason::Reason;
use crate::wakes::Key;
use crate::{labels, names};

/// Pods of one Broker that are asked at once.
const ASKED_AT_ONCE: usize = 8;

/// What each pod that serves says of itself, or why it does not.
pub(super) type Infos = Vec<(i32, Result<BrokerInfo, String>)>;

/// The pods that say that they have damaged data.
pub(super) fn damaged(infos: &[(i32, Result<BrokerInfo, String>)]) -> impl Iterator<Item = i32> {
    infos.iter().filter(|(_, info)| info.as_ref().is_ok_and(|info| info.damaged)).map(|(ordinal, _)| *ordinal)
}

/// What exists of a Broker.
#[derive(Default)]
pub(super) struct Observed {
    /// Its StatefulSet.
    pub(super) set: Option<StatefulSet>,
    /// Its pods, in the order of ordinals.
    pub(super) pods: Vec<PodView>,
    /// Its claims, in the order of ordinals.
    pub(super) claims: Vec<ClaimView>,
    /// How its backups went.
    pub(super) backups: Runs,
    /// Its ConfigMap.
    pub(super) config_map: Option<ConfigMap>,
    /// What each pod that serves says of itself.
    pub(super) infos: Infos,
    /// What each pod that runs says of its cluster, by ordinal; nothing of one that does not answer.
    pub(super) said: BTreeMap<i32, MembersAnswer>,
    /// What [`Self::lacks_copies`] was when a pod last told; read only while none does.
    pub(super) lacked_copies: bool,
}

impl Observed {
    /// What pods are told about their cluster, by the ConfigMap: its id, and the last order that was followed. A ConfigMap that
    /// somebody deleted gets the id back that was seen last.
    pub(super) fn told<'a>(&'a self, broker: &'a Broker) -> (Option<&'a str>, Option<&'a str>) {
        let is_of_former = |map: &ConfigMap| {
            matches!(
                owned(&map.metadata, "ConfigMap", &owner_reference(broker)),
                Err(ApplyError::Leaving { .. })
            )
        };
        let Some(map) = self.config_map.as_ref().filter(|map| !is_of_former(map)) else {
            let id = broker.status.as_ref().and_then(|status| status.cluster_id.as_deref());
            return (id, None);
        };
        let id = map.data.as_ref().and_then(|data| data.get(CLUSTER_ID));
        (id.map(String::as_str), map.annotations().get(REPLACE_VOLUME).map(String::as_str))
    }

    /// Whether a pod that is called ready has answered.
    pub(super) fn answers(&self, ordinal: i32) -> bool {
        self.infos.iter().any(|(of, info)| *of == ordinal && info.is_ok())
    }

    /// Whether the first pods serve with their data, so many, except one. Each has said so itself: the cluster calls a pod ready for a
    /// while after its node died.
    pub(super) fn others_serve(&self, pods: i32, except: Option<i32>) -> bool {
        let serves = |ordinal: i32| {
            let is_ready = |pod: &PodView| pod.ordinal == ordinal && pod.ready && !pod.ending;
            self.pods.iter().any(is_ready)
                && self.answers(ordinal)
                && self.said.get(&ordinal).is_some_and(|said| said.node != 0)
        };
        (0..pods).all(|ordinal| Some(ordinal) == except || serves(ordinal))
    }

    /// Whether the first pods, so many, have volumes that stay.
    pub(super) fn have_volumes(&self, pods: i32) -> bool {
        let stays = |claim: &&ClaimView| claim.bound && !claim.ending;
        (0..pods).all(|ordinal| self.claims.iter().filter(stays).any(|claim| claim.ordinal == ordinal))
    }

    /// Whether the claim of a pod is being deleted.
    pub(super) fn loses_volume(&self, ordinal: i32) -> bool {
        self.claims.iter().any(|claim| claim.ordinal == ordinal && claim.ending)
    }

    /// What a pod says that hears of a cluster that works.
    fn cluster(&self) -> Option<&MembersAnswer> {
        self.said.values().find(|said| !said.members.is_empty())
    }

    /// Whether a new volume does not vote yet in the place of one that was lost. Its pod may be ready before, so being ready does not say
    /// that another one can be spared.
    pub(super) fn lacks_copies(&self) -> bool {
        self.cluster().map_or(self.lacked_copies, |cluster| cluster.degraded)
    }

    /// Whether a pod serves beside another one, and all that answer agree that it has no vote.
    pub(super) fn is_spare(&self, pod: &PodView) -> bool {
        let has_no_vote = |said: &MembersAnswer| {
            let mut seats =
                said.members.iter().filter(|seat| i32::from(seat.slot) - 1 == pod.ordinal).peekable();
            seats.peek().is_some() && seats.all(|seat| seat.votes == 0)
        };
        pod.ready && !self.lacks_copies() && self.said.len() > 1 && self.said.values().all(has_no_vote)
    }

    /// A pod whose end may lose messages: its claim is being deleted, and it is not known that most voters of each shard keep their
    /// volumes. Claims alone do not tell, for new ones are empty.
    pub(super) fn irreplaceable(&self) -> Option<&PodView> {
        let mut losing = self.pods.iter().filter(|pod| !pod.ending && self.loses_volume(pod.ordinal));
        let Some(cluster) = self.cluster() else { return losing.next() };
        let ordinal = |seat: &MemberStatus| i32::from(seat.slot) - 1;
        let voters = || cluster.members.iter().filter(|seat| seat.votes > 0);
        let stays = |seat: &&MemberStatus| {
            self.claims.iter().any(|claim| claim.ordinal == ordinal(seat) && claim.bound && !claim.ending)
                && self.said.get(&ordinal(seat)).is_some_and(|said| said.node == seat.node)
        };
        // All that go may be voters of the same shard.
        let going = voters().count() - voters().filter(stays).count();
        let of_a_shard = voters().count().min(usize::from(cluster.replication_factor));
        // While members change, a voter may lack some shards.
        if cluster.settled && 2 * going < of_a_shard {
            return None;
        }
        losing.find(|pod| voters().any(|seat| ordinal(seat) == pod.ordinal))
    }

    /// The most bytes that are in use on a volume, as pods say; nothing while none does. A volume that is a part of a larger disk tells
    /// nothing of itself.
    pub(super) fn used_bytes(&self) -> Option<u64> {
        let capacity = self.claims.iter().map(|claim| claim.capacity).max().unwrap_or(0);
        let infos = self.infos.iter().filter_map(|(_, info)| info.as_ref().ok());
        let used = |info: &BrokerInfo| {
            let is_own = info.volume_bytes <= capacity;
            if is_own { info.volume_bytes.saturating_sub(info.free_bytes) } else { 0 }
        };
        infos.map(used).max()
    }

    /// What each pod that is there has loaded; nothing for one that does not say.
    pub(super) fn loaded(&self) -> Vec<Option<LoadedCertificate>> {
        let says = |pod: &PodView| {
            let (_, info) = self.infos.iter().find(|(ordinal, _)| *ordinal == pod.ordinal)?;
            info.as_ref().ok()?.tls.admin.clone()
        };
        self.pods.iter().filter(|pod| !pod.ending).map(says).collect()
    }
}

/// Reads all of it.
///
/// # Errors
/// When the API server fails. A pod that does not answer is a part of what is observed.
pub(super) async fn observe(context: &Context, broker: &Broker) -> kube::Result<Observed> {
    let (namespace, name) = (broker.namespace().unwrap_or_default(), broker.name_any());
    let child = names::child(&name);
    let ours = ListParams::default().labels(&labels::selector_text(&name));
    let set = context.api::<StatefulSet>(&namespace).get_opt(&child).await?;
    let config_map = context.api::<ConfigMap>(&namespace).get_opt(&child).await?;
    let pods = context.api::<Pod>(&namespace).list(&ours).await?;
    let mut pods: Vec<_> = pods.iter().filter_map(|pod| pods::view(&name, pod)).collect();
    pods.sort_by_key(|pod| pod.ordinal);
    if pods.len() > 1 {
        super::topology::resolve_zones(&context.client, &mut pods).await?;
    }
    let claims = claims(context, broker).await?;
    let backups = backup::observe(context, broker).await?;
    // Pods that a former Broker of this name has left would tell of its cluster.
    let is_foreign = |set: &StatefulSet| owned(&set.metadata, "", &owner_reference(broker)).is_err();
    let is_new = broker.status.as_ref().is_none_or(|status| status.cluster_id.is_none());
    let asked = if is_new && set.as_ref().is_some_and(is_foreign) { &[] } else { &pods[..] };
    let Answers { infos, said, silent } = ask(context, broker, asked).await?;
    for pod in &mut pods {
        let info = infos.iter().find(|(ordinal, _)| *ordinal == pod.ordinal);
        pod.leads = info.and_then(|(_, info)| Some(info.as_ref().ok()?.leads));
    }
    let lacks_majority = are_most_empty(&said);
    for pod in pods.iter_mut().filter(|pod| !pod.ready) {
        let (reason, message) = match (said.get(&pod.ordinal), silent.get(&pod.ordinal)) {
            (Some(said), _) if said.distrusts_data => {
                let message = "it does not trust its data, and waits for that of the others; if they wait too, delete no claim, and \
                               see docs/cluster.md#damaged-data";
                (Reason::Starting, message.into())
            }
            (Some(_), _) if lacks_majority => {
                let message = "most pods have empty volumes, and the others have no majority; if this lasts, delete no claim, and see \
                               docs/operate.md#replace-a-lost-volume";
                (Reason::Starting, message.into())
            }
            (Some(said), _) if said.node == 0 => {
                (Reason::Starting, "its volume is empty, and it waits until the others take it in".into())
            }
            (Some(_), _) => {
                (Reason::Starting, "it runs, and waits for a majority or for what it lacks".into())
            }
            (None, Some(error)) => {
                let port = names::ADMIN_PORT;
                let check =
                    format!("check that NetworkPolicies and meshes let the operator reach port {port}");
                (Reason::BrokerUnreachable, format!("it runs, but {error}; {check}"))
            }
            (None, None) => continue,
        };
        pod.trouble.get_or_insert(Trouble { reason, message, hard: false });
    }
    let mut observed = Observed { set, pods, claims, backups, config_map, infos, said, lacked_copies: false };
    if observed.cluster().is_none() && observed.pods.len() > 1 {
        let budget = context.api::<PodDisruptionBudget>(&namespace).get_opt(&child).await?;
        observed.lacked_copies = budget.is_some_and(|budget| labels::is_on(&budget, labels::LACKS_COPIES));
    }
    Ok(observed)
}

/// Whether some pods have data, no cluster works, and more pods have none. It is so for a moment too if the only pod restarts while
/// others are added.
fn are_most_empty(said: &BTreeMap<i32, MembersAnswer>) -> bool {
    let with_data = said.values().filter(|said| said.node != 0).count();
    with_data > 0 && 2 * with_data < said.len() && said.values().all(|said| said.members.is_empty())
}

/// The claims with our labels, and those that bear the names of ours without them.
pub(super) async fn claims(context: &Context, broker: &Broker) -> kube::Result<Vec<ClaimView>> {
    let name = broker.name_any();
    let api = context.api::<PersistentVolumeClaim>(&broker.namespace().unwrap_or_default());
    let listed = api.list(&ListParams::default().labels(&labels::selector_text(&name))).await?;
    let mut claims: Vec<_> = listed.iter().filter_map(|claim| volumes::view(&name, claim)).collect();
    for ordinal in 0..broker.spec.replicas {
        if !claims.iter().any(|claim| claim.ordinal == ordinal)
            && let Some(claim) = api.get_opt(&names::claim(&name, ordinal)).await?
        {
            claims.extend(volumes::view(&name, &claim));
        }
    }
    claims.sort_by_key(|claim| claim.ordinal);
    Ok(claims)
}

/// What pods say, by ordinal.
#[derive(Default)]
struct Answers {
    /// Those that serve, of themselves.
    infos: Infos,
    /// Those that run, of their cluster.
    said: BTreeMap<i32, MembersAnswer>,
    /// Why those that run cannot be reached.
    silent: BTreeMap<i32, String>,
}

/// Asks every pod that runs.
async fn ask(context: &Context, broker: &Broker, pods: &[PodView]) -> kube::Result<Answers> {
    let running: Vec<_> = pods.iter().filter(|pod| pod.runs).collect();
    let Some(first) = running.first() else { return Ok(Default::default()) };
    let address = match context.pod(broker, first.ordinal).await {
        Ok(address) => address,
        Err(IdentityError::Api(error)) => return Err(error),
        Err(error) => {
            let silent = running.iter().filter(|pod| pod.ready);
            let infos = silent.map(|pod| (pod.ordinal, Err(error.to_string()))).collect();
            return Ok(Answers { infos, ..Answers::default() });
        }
    };
    let key = Key::of(broker);
    let failed = |error: CallError| {
        context.call_failed(&key, &error);
        error.to_string()
    };
    let call = |pod: &PodView| {
        let (ready, address) = (pod.ready, PodAddress { ordinal: pod.ordinal, ..address.clone() });
        async move {
            let info = async { if ready { Some(context.connector.info(&address).await) } else { None } };
            let (info, said) = future::join(info, context.connector.members(&address)).await;
            (address.ordinal, info, said)
        }
    };
    let answers: Vec<_> = stream::iter(running).map(call).buffered(ASKED_AT_ONCE).collect().await;
    let mut all = Answers::default();
    for (ordinal, info, said) in answers {
        all.infos.extend(info.map(|info| (ordinal, info.map_err(failed))));
        match said {
            Ok(said) => _ = all.said.insert(ordinal, said),
            Err(error @ CallError::Unreachable { .. }) => _ = all.silent.insert(ordinal, failed(error)),
            Err(error) => _ = failed(error),
        }
    }
    if all.infos.iter().any(|(_, info)| info.is_ok()) {
        context.broker_answered(&key);
    }
    Ok(all)
}

#[cfg(test)]
mod tests;
