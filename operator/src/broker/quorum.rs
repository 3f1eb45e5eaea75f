//! A lost quorum: how it is recognized, and the annotation that founds a new cluster on a survivor.
//!
//! The annotation names a volume, and reaches the pods through their ConfigMap. The pod with that volume is restarted, and gives the volume
//! a new id before it responds again. So a pod that still reports the id has yet to be restarted, and the operator keeps no state.

use cmq_admin::{ForceNewCluster, long_id};
use cmq_crds::broker::Broker;
use kube::ResourceExt;

use super::Error;
use super::advance::restart_pods;
use super::observe::Observed;
use super::refusal::Refusal;
use super::render::Model;
use super::render::config::FORCED_VOLUME;
use crate::admin::MembersAnswer;
use crate::context::Context;
use crate::labels::FORCE_NEW_CLUSTER;
use crate::names;
use crate::reason::Reason;

/// Survivors that a message names.
const NAMED_MAX: usize = 3;

/// Whether two pods refuse each other, as an old member and a forced cluster do. Empty pods name no founder.
pub(super) fn are_fenced(one: &MembersAnswer, other: &MembersAnswer) -> bool {
    !one.founder.is_empty() && !other.founder.is_empty() && one.founder != other.founder
}

/// Whether some pod hears a majority, or is about to serve without one.
fn has_quorum(observed: &Observed) -> bool {
    observed.said.values().any(|said| !said.members.is_empty() || said.sole_founder)
}

/// The pods with data, by ordinal, if the quorum is lost; else none. Only empty volumes count as lost: a silent pod may come back.
fn survivors<'a>(broker: &Broker, observed: &'a Observed) -> Vec<(i32, &'a MembersAnswer)> {
    let tolerated = match observed.pods.len() {
        ..3 => 0,
        5.. if broker.spec.effective_replication_factor() >= 5 => 2,
        _ => 1,
    };
    let empty = observed.said.values().filter(|said| said.node == 0 && !said.distrusts_data).count();
    if empty <= tolerated || has_quorum(observed) {
        return Vec::new();
    }
    observed.said.iter().filter(|(_, said)| said.node != 0).map(|(ordinal, said)| (*ordinal, said)).collect()
}

fn volume_of(request: &str) -> Option<u128> {
    request.parse::<ForceNewCluster>().ok().map(|request| request.volume)
}

/// The ordinal of the survivor that a request names, or why it cannot be restarted.
fn chosen(request: &str, broker: &Broker, observed: &Observed) -> Result<i32, &'static str> {
    let is_named =
        |said: &MembersAnswer| volume_of(request).is_some_and(|id| long_id(&said.volume) == Some(id));
    match survivors(broker, observed).into_iter().find(|(_, said)| is_named(said)) {
        None => Err("it names no surviving volume"),
        Some((ordinal, _)) if observed.loses_volume(ordinal) => {
            Err("that claim is being deleted, and would go with a restart")
        }
        Some((ordinal, _)) => Ok(ordinal),
    }
}

/// The annotation's value while pods are to get it: from when it names a survivor until there is a quorum again.
pub(super) fn request<'a>(broker: &'a Broker, observed: &Observed) -> Option<&'a str> {
    let request = broker.annotations().get(FORCE_NEW_CLUSTER)?;
    let volume = volume_of(request)?;
    let passed_on =
        observed.config_map.as_ref().and_then(|map| volume_of(map.data.as_ref()?.get(FORCED_VOLUME)?));
    let is_under_way = passed_on == Some(volume) && !has_quorum(observed);
    (is_under_way || chosen(request, broker, observed).is_ok()).then_some(request.as_str())
}

/// Restarts the chosen survivor; the ConfigMap must have the request by now. Returns what the status says of a lost quorum.
///
/// # Errors
/// As the API server says.
pub(super) async fn recover(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    observed: &Observed,
) -> Result<Option<Refusal>, Error> {
    let survivors = survivors(broker, observed);
    if survivors.is_empty() {
        return Ok(None);
    }
    let request = broker.annotations().get(FORCE_NEW_CLUSTER);
    let ignored = match request.map(|request| chosen(request, broker, observed)) {
        Some(Ok(ordinal)) => {
            let pods = observed.pods.iter().filter(|pod| pod.ordinal == ordinal);
            let pods = Vec::from_iter(pods.map(|pod| (pod.name.clone(), pod.uid.clone())));
            restart_pods(context, model, &pods).await?;
            let note =
                format!("{} restarts as the first member of a new cluster", names::pod(model.name, ordinal));
            context.events.warning(broker, Reason::NewClusterForced, "ForceNewCluster", note.clone()).await;
            return Ok(Some(Refusal::waiting(Reason::NewClusterForced, note)));
        }
        // The chosen pod is restarting. If it fails, the status has its last words.
        Some(Err(_)) if model.force_new_cluster.is_some() => return Ok(None),
        Some(Err(why)) => format!("the annotation is ignored: {why}; "),
        None => String::new(),
    };
    let choice = |(ordinal, said): &(i32, &MembersAnswer)| format!("{} (pod {ordinal})", said.volume);
    let choices = Vec::from_iter(survivors.iter().take(NAMED_MAX).map(choice)).join(" or ");
    let message = format!(
        "{ignored}too many pods have empty volumes, and the others have no majority. If the old volumes are gone for good, go on \
         with a survivor: set the annotation {FORCE_NEW_CLUSTER}={choices}. It may lack the latest sends and deletes: see \
         docs/recover.md#lost-quorum"
    );
    Ok(Some(Refusal::waiting(Reason::QuorumLost, message)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::admin::MemberStatus;
    use crate::broker::pods;
    use crate::broker::volumes::ClaimView;

    /// A letter for each pod. With data: `d`, or `q` with a quorum, `f` as sole founder, `x` with a claim that is
    /// being deleted. Without: `e` empty, `c` corrupt, `-` silent.
    fn observed(letters: &str) -> Observed {
        let mut observed = Observed::default();
        for (ordinal, letter) in (0..).zip(letters.chars()) {
            let pod = json!({ "metadata": { "name": names::pod("bus", ordinal) } });
            observed.pods.extend(pods::view("bus", &serde_json::from_value(pod).unwrap()));
            observed.claims.push(ClaimView { ordinal, ending: letter == 'x', ..ClaimView::default() });
            let said = MembersAnswer {
                volume: format!("{ordinal:032x}"),
                node: (!"ec".contains(letter)).into(),
                distrusts_data: letter == 'c',
                founder: "7".into(),
                sole_founder: letter == 'f',
                members: Vec::from_iter((letter == 'q').then(MemberStatus::default)),
                ..MembersAnswer::default()
            };
            observed.said.extend((letter != '-').then_some((ordinal, said)));
        }
        observed
    }

    #[test]
    fn a_request_reaches_the_pods_only_for_a_survivor_of_a_lost_quorum() {
        let mut broker = Broker::new("bus", serde_json::from_str("{}").unwrap());
        broker.annotations_mut().insert(FORCE_NEW_CLUSTER.into(), format!("{:032x},accept-loss", 0));
        for pods in ["dee", "de", "dddee"] {
            assert!(request(&broker, &observed(pods)).is_some(), "{pods}");
        }
        for pods in ["ddd", "dde", "de-", "dec", "qee", "fee", "xee", "ede", "eee"] {
            assert_eq!(request(&broker, &observed(pods)), None, "{pods}");
        }
        broker.spec.replication_factor = 5;
        assert_eq!(request(&broker, &observed("dddee")), None);
    }
}
