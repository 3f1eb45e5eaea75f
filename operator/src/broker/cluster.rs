//! Which cluster the volumes must be of: pure.
//!
//! The id is learned from the pods that serve. From then on no pod starts on the volume of another cluster, and none begins a
//! cluster on an empty one. When the data of all pods is lost, a person orders them to start on what they have: the id is then left
//! out until they serve, once for each order.

use super::observe::Observed;
use super::pods::PodView;
use super::volumes::ClaimView;
use crate::admin::BrokerInfo;
use crate::names;
use crate::reason::Reason;

/// What is known, and what was ordered.
#[derive(Clone, Debug, Default)]
pub(super) struct Known<'a> {
    /// The id that pods must find on their volumes, as they are told now.
    pub(super) told: Option<&'a str>,
    /// Ordinals of the pods whose data is lost, as the user wrote them.
    pub(super) order: Option<&'a str>,
    /// The last order that was followed.
    pub(super) followed: Option<&'a str>,
}

/// What pods are told.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Told {
    /// The id.
    pub id: Option<String>,
    /// The last order that was followed.
    pub followed: Option<String>,
    /// Pods, with their UIDs, that start anew to be told so.
    pub restart: Vec<(String, String)>,
}

/// What pods are told from now on.
pub(super) fn tell(known: &Known<'_>, observed: &Observed) -> Told {
    let (pods, learned) = (&observed.pods, learned(&observed.infos));
    let told = known.told.map(str::to_owned);
    let settled = |id: Option<String>, followed: Option<&str>| Told {
        id,
        followed: followed.map(str::to_owned),
        restart: Vec::new(),
    };
    let Some(order) = known.order.filter(|order| Some(*order) != known.followed) else {
        return settled(told.or(learned), known.followed.filter(|_| known.order.is_some()));
    };
    let ordered: Vec<i32> = order.split(',').filter_map(|ordinal| ordinal.trim().parse().ok()).collect();
    // An order may name more pods than there are.
    let mut named = pods.iter().filter(|pod| ordered.contains(&pod.ordinal)).peekable();
    let serve = ordered.is_empty() || (named.peek().is_some() && named.all(|pod| pod.ready));
    if told.is_some() && !all_is_lost(observed, &ordered) {
        // An order that stayed would speak for a loss that nobody has seen.
        return settled(told, if serve { Some(order) } else { known.followed });
    }
    if serve && let Some(id) = learned {
        return settled(Some(id), Some(order));
    }
    let restart = pods.iter().filter(|pod| ordered.contains(&pod.ordinal) && is_foreign(pod));
    Told {
        id: None,
        followed: known.followed.map(str::to_owned),
        restart: restart.map(|pod| (pod.name.clone(), pod.uid.clone())).collect(),
    }
}

/// Whether a pod does not start because its volume is of another cluster.
fn is_foreign(pod: &PodView) -> bool {
    pod.trouble.as_ref().is_some_and(|trouble| trouble.reason == Reason::VolumeLost)
}

/// Whether no pod has the data, and the order names them all. As long as one has it, the others get it from there.
fn all_is_lost(observed: &Observed, ordered: &[i32]) -> bool {
    let is_empty = |pod: &PodView| observed.said.get(&pod.ordinal).is_some_and(|said| said.node == 0);
    let lost = observed.pods.iter().filter(|pod| is_foreign(pod) || is_empty(pod));
    let lost: Vec<i32> = lost.map(|pod| pod.ordinal).filter(|ordinal| ordered.contains(ordinal)).collect();
    let mut volumes = observed.claims.iter().filter(|claim| claim.bound);
    !lost.is_empty() && volumes.all(|claim| lost.contains(&claim.ordinal))
}

/// The id that all pods agree on.
fn learned(infos: &[(i32, Result<BrokerInfo, String>)]) -> Option<String> {
    let mut ids = infos.iter().filter_map(|(_, info)| info.as_ref().ok()).map(|info| &info.cluster_id);
    let first = ids.next().filter(|id| !id.is_empty())?;
    ids.all(|id| id == first).then(|| first.clone())
}

/// What helps pods that have lost their volumes, when no other pod has the data.
pub(super) fn remedy(broker: &str, lost: &[i32], claims: &[ClaimView]) -> String {
    let lost: Vec<_> = lost.iter().map(|ordinal| names::claim(broker, *ordinal)).collect();
    let all: Vec<_> = claims.iter().map(|claim| claim.ordinal.to_string()).collect();
    format!(
        "bring back the volume of {}; if no pod has the data any more, set the annotation cmq.dev/replace-volume: \"{}\" \
         (first remove one that is left from an earlier loss)",
        lost.join(", "),
        all.join(",")
    )
}

/// What helps a pod that has the wrong volume, while others have the data.
pub(super) fn renewal(broker: &str, ordinal: i32) -> String {
    let (claim, pod) = (names::claim(broker, ordinal), names::pod(broker, ordinal));
    format!(
        "{pod} has the wrong volume, and the others have its messages. If another Broker may need that volume, set its \
         reclaim policy to Retain. Then delete {claim}, and then the pod"
    )
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;
    use crate::admin::MembersAnswer;
    use crate::broker::observe::Infos;
    use crate::broker::pods::Trouble;

    fn starting_pod() -> PodView {
        PodView {
            ordinal: 0,
            name: "orders-cmq-0".into(),
            uid: "u".into(),
            revision: String::new(),
            is_held_back: false,
            is_for_teams: false,
            startup: std::time::Duration::ZERO,
            node: None,
            zone: None,
            leads: None,
            runs: false,
            ready: false,
            ending: false,
            created: Timestamp::UNIX_EPOCH,
            since: Timestamp::UNIX_EPOCH,
            trouble: None,
        }
    }

    /// A single pod with its volume.
    fn observed(pod: &PodView, infos: Infos) -> Observed {
        let claims = vec![ClaimView { bound: true, ..ClaimView::default() }];
        Observed { pods: vec![pod.clone()], claims, infos, ..Observed::default() }
    }

    fn info(id: &str) -> Infos {
        vec![(0, Ok(BrokerInfo { cluster_id: id.into(), ..BrokerInfo::default() }))]
    }

    #[test]
    fn an_order_holds_for_one_loss() {
        let known = |told, order, followed| Known { told, order, followed };
        let starts = starting_pod();
        let serves = PodView { runs: true, ready: true, ..starting_pod() };
        let trouble = Trouble { reason: Reason::VolumeLost, message: String::new(), hard: true };
        let lost = PodView { trouble: Some(trouble), ..starting_pod() };
        let restart = vec![("orders-cmq-0".to_owned(), "u".to_owned())];
        for (what, known, pod, infos, id, followed, restarted) in [
            ("unknown", known(None, None, None), &starts, vec![], None, None, false),
            ("learned", known(None, None, None), &serves, info("7"), Some("7"), None, false),
            ("known", known(Some("7"), None, None), &serves, info("8"), Some("7"), None, false),
            ("lost", known(Some("7"), None, None), &lost, vec![], Some("7"), None, false),
            ("ordered", known(Some("7"), Some("0"), None), &lost, vec![], None, None, true),
            ("starts", known(None, Some("0"), None), &starts, vec![], None, None, false),
            ("serves, unasked", known(None, Some("0"), None), &serves, vec![], None, None, false),
            ("serves", known(None, Some("0"), None), &serves, info("8"), Some("8"), Some("0"), false),
            (
                "again, not ordered anew",
                known(Some("8"), Some("0"), Some("0")),
                &lost,
                vec![],
                Some("8"),
                Some("0"),
                false,
            ),
            ("order gone", known(Some("8"), None, Some("0")), &serves, vec![], Some("8"), None, false),
            ("nothing lost", known(Some("7"), Some("0"), None), &serves, vec![], Some("7"), Some("0"), false),
            (
                "serves, with one more named",
                known(None, Some("0,1"), None),
                &serves,
                info("8"),
                Some("8"),
                Some("0,1"),
                false,
            ),
            ("another pod", known(Some("7"), Some("1"), None), &lost, vec![], Some("7"), None, false),
            ("no ordinal", known(Some("7"), Some("all"), None), &lost, vec![], Some("7"), Some("all"), false),
        ] {
            let told = tell(&known, &observed(pod, infos));
            assert_eq!(told.id.as_deref(), id, "{what}: id");
            assert_eq!(told.followed.as_deref(), followed, "{what}: followed");
            assert_eq!(told.restart, if restarted { restart.clone() } else { Vec::new() }, "{what}: restart");
        }
    }

    #[test]
    fn data_is_given_up_when_no_pod_has_it() {
        for (what, order, nodes, is_given_up) in [
            ("one is empty", "0", &[Some(0)][..], true),
            ("all are empty", "0,1,2", &[Some(0), Some(0), Some(0)], true),
            ("not all are named", "0", &[Some(0), Some(0), Some(0)], false),
            ("one has the data", "0,1,2", &[Some(0), Some(0), Some(3)], false),
            ("one does not say", "0,1,2", &[Some(0), Some(0), None], false),
        ] {
            let mut observed = Observed::default();
            for (ordinal, node) in (0..).zip(nodes) {
                observed.pods.push(PodView { ordinal, ..starting_pod() });
                observed.claims.push(ClaimView { ordinal, bound: true, ..ClaimView::default() });
                let said = node.map(|node| MembersAnswer { node, ..MembersAnswer::default() });
                observed.said.extend(said.map(|said| (ordinal, said)));
            }
            let known = Known { told: Some("7"), order: Some(order), followed: None };
            assert_eq!(tell(&known, &observed).id.is_none(), is_given_up, "{what}");
        }
    }

    #[test]
    fn pods_that_disagree_teach_nothing() {
        let learned = |infos| tell(&Known::default(), &Observed { infos, ..Observed::default() }).id;
        let mut infos = info("7");
        infos.extend(info("8"));
        assert_eq!(learned(infos.clone()), None);
        infos.truncate(1);
        infos.push((1, Err("no answer".into())));
        assert_eq!(learned(infos).as_deref(), Some("7"));
    }
}
