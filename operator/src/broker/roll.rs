//! Changes of the pods, one at a time, by the partition of the StatefulSet: pure decisions. If the operator is away, a roll waits.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PodTemplateSpec;
use kube::ResourceExt;

use super::build::pod;
use super::pods::{PodView, Trouble};
use crate::names;
use crate::reason::Reason;

/// Time that a pod of a new revision has to serve.
pub(super) const PATIENCE: Duration = Duration::from_secs(300);

/// On the StatefulSet: hash of the wanted template that it has.
const TEMPLATE: &str = "cmq.dev/template-hash";
/// On the StatefulSet: hash of a template whose pods did not serve.
const REFUSED: &str = "cmq.dev/refused-template";
/// On the StatefulSet: what its pods said.
const REFUSED_WHY: &str = "cmq.dev/refused-because";
/// On the StatefulSet: generation of the Broker that it was last made to fit.
const GENERATION: &str = "cmq.dev/broker-generation";
/// On the StatefulSet: its pods change because the operator did, and do not serve yet.
pub(super) const UPGRADE: &str = "cmq.dev/upgrade";

/// What is seen of a StatefulSet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SetView {
    /// Whether its controller has seen its last change.
    pub(super) observed: bool,
    /// Pods from this ordinal on are of the new revision.
    pub(super) partition: i32,
    /// The last revision that all pods were of.
    pub(super) current: String,
    /// The revision of the template.
    pub(super) update: String,
    /// What is remembered of the change.
    pub(super) memory: Memory,
}

/// What the StatefulSet's annotations remember.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Memory {
    /// Hash of the wanted template that the StatefulSet has.
    pub(super) template: Option<String>,
    /// Hash of a wanted template whose pods did not serve, or of an image that nobody could pull, and why.
    pub(super) refused: Option<(String, String)>,
    /// Generation of the Broker that the StatefulSet was last made to fit.
    pub(super) generation: Option<String>,
    /// Whether pods change because the operator did.
    pub(super) upgrade: bool,
}

impl Memory {
    /// The annotations.
    pub(super) fn annotations(&self) -> BTreeMap<String, String> {
        let template = self.template.clone().map(|hash| (TEMPLATE.to_owned(), hash));
        let refused = self.refused.clone().into_iter();
        let refused =
            refused.flat_map(|(hash, why)| [(REFUSED.to_owned(), hash), (REFUSED_WHY.to_owned(), why)]);
        let generation = self.generation.clone().map(|generation| (GENERATION.to_owned(), generation));
        let upgrade = self.upgrade.then(|| (UPGRADE.to_owned(), "true".to_owned()));
        template.into_iter().chain(refused).chain(generation).chain(upgrade).collect()
    }
}

impl SetView {
    /// Whether no change of the pods is under way, or was taken back.
    pub(super) fn is_at_rest(&self) -> bool {
        self.observed && self.current == self.update && self.memory.refused.is_none() && !self.memory.upgrade
    }

    /// What is seen of a StatefulSet.
    pub(super) fn of(set: &StatefulSet) -> Self {
        let note = |key: &str| set.annotations().get(key).cloned();
        let status = set.status.clone().unwrap_or_default();
        let strategy = set.spec.as_ref().and_then(|spec| spec.update_strategy.as_ref());
        let rolling = strategy.and_then(|strategy| strategy.rolling_update.as_ref());
        let update = status.update_revision.unwrap_or_default();
        Self {
            observed: status.observed_generation.is_some()
                && status.observed_generation == set.metadata.generation,
            partition: rolling.and_then(|rolling| rolling.partition).unwrap_or(0),
            current: status.current_revision.unwrap_or_else(|| update.clone()),
            update,
            memory: Memory {
                template: note(TEMPLATE),
                refused: note(REFUSED).map(|hash| (hash, note(REFUSED_WHY).unwrap_or_default())),
                generation: note(GENERATION),
                upgrade: note(UPGRADE).is_some(),
            },
        }
    }
}

/// The next step of a roll.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Every pod is of the wanted revision, or the wanted one was refused and pods are back: nothing to do.
    Settled,
    /// Take the wanted template, with no pod of it yet.
    Begin,
    /// Let pods from this ordinal on be of the new revision.
    Lower(i32),
    /// Wait for pods.
    Wait,
    /// The new revision does not serve: take the template of the current one again.
    GoBack(Trouble),
    /// Delete a pod that does not serve and is not of the wanted revision; the StatefulSet's controller would wait for it.
    Replace {
        /// Its name.
        pod: String,
        /// Its UID.
        uid: String,
    },
}

/// The first wanted pod that is not there. The cluster creates pods at once, unless a quota or a policy is against it.
pub(super) fn absent(pods: &[PodView], replicas: i32) -> Option<i32> {
    (0..replicas).find(|ordinal| !pods.iter().any(|pod| pod.ordinal == *ordinal))
}

/// What to say of a pod that the cluster does not create.
pub(super) fn not_created(broker: &str, ordinal: i32) -> String {
    let (pod, set) = (names::pod(broker, ordinal), names::child(broker));
    format!("the cluster does not create {pod}; `kubectl describe statefulset {set}` says why")
}

/// What to do next, for so many wanted pods and the wanted template's hash. `absence` is what to say of a pod that was not created for
/// longer than it has to serve.
pub(super) fn step(
    set: &SetView,
    pods: &[PodView],
    replicas: i32,
    wanted: &str,
    absence: Option<&str>,
    now: Timestamp,
) -> Step {
    let refused = set.memory.refused.as_ref().is_some_and(|(hash, _)| hash == wanted);
    if set.memory.template.as_deref() != Some(wanted) && !refused {
        return Step::Begin;
    }
    if !set.observed {
        return Step::Wait;
    }
    let new = |pod: &PodView| pod.revision == set.update;
    // On the way back, any pod that is created again is of the revision that served: the one that fails comes first, so that no
    // second one is down beside it.
    let created_new = |pod: &PodView| pod.ordinal >= set.partition || set.current == set.update;
    let stuck = pods.iter().find(|pod| created_new(pod) && !pod.ready && !pod.ending && !new(pod));
    // While another one changes, this one may only have missed a probe, and two less could leave no majority.
    let changes = |pod: &PodView| {
        let lost = pod.trouble.as_ref().is_some_and(|trouble| trouble.reason == Reason::MemberUnreachable);
        !lost && (pod.ending || (new(pod) && !pod.ready && given_up(pod, now).is_none()))
    };
    let is_changing = pods.iter().any(changes) || (absence.is_none() && absent(pods, replicas).is_some());
    if let Some(pod) = stuck.filter(|_| !is_changing || !pods.iter().any(|pod| pod.ready)) {
        return Step::Replace { pod: pod.name.clone(), uid: pod.uid.clone() };
    }
    // A pod of the new revision that does not serve, though an old one would.
    let failing =
        pods.iter().filter(|pod| new(pod) && !pod.ready && !pod.ending && set.current != set.update);
    if let Some(trouble) = failing.filter_map(|pod| given_up(pod, now)).next() {
        return Step::GoBack(trouble);
    }
    // The StatefulSet's controller changes no pod while it cannot create one.
    if let Some(ordinal) = absent(pods, replicas).filter(|_| absence.is_some() || pods.is_empty()) {
        if ordinal < set.partition {
            return Step::Lower(ordinal);
        }
        if let Some(message) = absence.filter(|_| set.current != set.update) {
            return Step::GoBack(Trouble {
                reason: Reason::PodsNotReady,
                message: message.into(),
                hard: true,
            });
        }
    }
    if set.partition > 0 {
        let in_order = (0..replicas).all(|ordinal| pods.iter().any(|pod| pod.ordinal == ordinal && new(pod)));
        if in_order || replicas == 0 {
            return Step::Lower(0);
        }
        let next = set.partition.min(replicas) - 1;
        let none_serves = !pods.iter().any(|pod| pod.ready);
        // Waiting for an old pod that cannot serve would hold up the change that may mend it. If none serves, those that run may only
        // wait for the others.
        let may_be_left = |pod: &PodView| {
            // It has no node, or lacks a Secret, a ConfigMap or a key.
            let never_began = !pod.began && now > pod.created + PATIENCE;
            let is_hopeless = never_began || pod.trouble.as_ref().is_some_and(|trouble| trouble.hard);
            pod.ready || (none_serves && pod.runs) || (!new(pod) && is_hopeless)
        };
        let open = (0..replicas)
            .filter(|ordinal| *ordinal != next)
            .all(|ordinal| pods.iter().any(|pod| pod.ordinal == ordinal && may_be_left(pod)));
        return if open { Step::Lower(next) } else { Step::Wait };
    }
    let settled = (0..replicas).all(|ordinal| pods.iter().any(|p| p.ordinal == ordinal && p.ready && new(p)));
    if settled { Step::Settled } else { Step::Wait }
}

/// Why a pod of the new revision is waited for no longer. A lost node says nothing of the revision, nor does a pod that waits for
/// the others.
fn given_up(pod: &PodView, now: Timestamp) -> Option<Trouble> {
    let patience = match pod.trouble.as_ref().map(|trouble| trouble.reason) {
        Some(Reason::MemberUnreachable) => return None,
        Some(Reason::Starting) if pod.runs => return None,
        // It may have a long log to read. After that time it is started anew, again and again.
        Some(Reason::Starting) => PATIENCE + pod.startup,
        _ => PATIENCE,
    };
    let hard = pod.trouble.clone().filter(|trouble| trouble.hard);
    let late = || {
        let message = format!("{} did not serve within {} s", pod.name, patience.as_secs());
        let detail =
            pod.trouble.as_ref().map_or(message.clone(), |trouble| format!("{message}: {}", trouble.message));
        Trouble { reason: Reason::PodsNotReady, message: detail, hard: true }
    };
    hard.or_else(|| (now > pod.created + patience).then(late))
}

/// Whether pods may go back to a template. A volume that was used with `CMQ_JOIN` needs it at every start; without an image no
/// broker used it. Nobody goes back to a backup.
pub(super) fn can_go_back(to: &PodTemplateSpec, why: &Trouble) -> bool {
    if pod::restores(to) {
        return false;
    }
    let containers = to.spec.iter().flat_map(|spec| &spec.containers);
    let mut variables = containers.flat_map(|container| container.env.iter().flatten());
    why.reason == Reason::ImagePullFailed || variables.any(|variable| variable.name == "CMQ_JOIN")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn now() -> Timestamp {
        "2030-01-01T01:00:00Z".parse().unwrap()
    }

    fn set(partition: i32, current: &str, update: &str) -> SetView {
        let memory = Memory { template: Some("new".into()), ..Memory::default() };
        SetView { observed: true, partition, current: current.into(), update: update.into(), memory }
    }

    /// Pods as `ordinal revision state`: `+` serves, `=` only runs, `-` does not, `!` cannot, `x` is ending, `~` does not and is old,
    /// `?` too, on a lost node, `%` is starting for so long, `.` without a node, and `,` without what it needs to begin.
    fn pods(text: &str) -> Vec<PodView> {
        text.split_whitespace()
            .map(|word| {
                let (ordinal, rest) = word.split_once(':').unwrap();
                let (revision, state) = rest.split_at(1);
                let trouble = match state {
                    "!" => Some((Reason::CrashLooping, true)),
                    "?" => Some((Reason::MemberUnreachable, false)),
                    "%" => Some((Reason::Starting, false)),
                    "." => Some((Reason::Unschedulable, false)),
                    _ => None,
                };
                let old = matches!(state, "~" | "?" | "%" | "." | ",");
                PodView {
                    ordinal: ordinal.parse().unwrap(),
                    name: format!("orders-cmq-{ordinal}"),
                    uid: ordinal.to_owned(),
                    revision: revision.to_owned(),
                    began: !matches!(state, "." | ","),
                    runs: matches!(state, "+" | "="),
                    ready: state == "+",
                    ending: state == "x",
                    startup: PATIENCE / 2,
                    created: now() - if old { PATIENCE * 2 } else { Duration::from_secs(10) },
                    trouble: trouble.map(|(reason, hard)| Trouble { reason, message: "broken".into(), hard }),
                }
            })
            .collect()
    }

    #[test]
    fn one_pod_at_a_time() {
        let replace =
            |ordinal: i32| Step::Replace { pod: format!("orders-cmq-{ordinal}"), uid: ordinal.to_string() };
        for (what, set, text, replicas, expected) in [
            ("settled", set(0, "b", "b"), "0:b+ 1:b+ 2:b+", 3, Step::Settled),
            ("begun", set(3, "a", "b"), "0:a+ 1:a+ 2:a+", 3, Step::Lower(2)),
            ("the last one restarts", set(2, "a", "b"), "0:a+ 1:a+ 2:bx", 3, Step::Wait),
            ("the last one starts", set(2, "a", "b"), "0:a+ 1:a+ 2:b-", 3, Step::Wait),
            ("the last one is gone", set(2, "a", "b"), "0:a+ 1:a+", 3, Step::Wait),
            ("the next one", set(2, "a", "b"), "0:a+ 1:a+ 2:b+", 3, Step::Lower(1)),
            ("another does not serve", set(2, "a", "b"), "0:a- 1:a+ 2:b+", 3, Step::Wait),
            ("another cannot serve", set(2, "a", "b"), "0:a! 1:a+ 2:b+", 3, Step::Lower(1)),
            ("another waits for a majority", set(2, "a", "b"), "0:a= 1:a+ 2:b+", 3, Step::Wait),
            ("no other can serve", set(2, "a", "b"), "0:a! 1:a! 2:b=", 3, Step::Lower(1)),
            ("the first cannot serve", set(1, "a", "b"), "0:a! 1:b= 2:b=", 3, Step::Lower(0)),
            ("others have no node", set(3, "a", "b"), "0:a+ 1:a. 2:a.", 3, Step::Lower(2)),
            ("others lack a Secret", set(3, "a", "b"), "0:a, 1:a, 2:a,", 3, Step::Lower(2)),
            ("another ends for the first time", set(2, "a", "b"), "0:a~ 1:a+ 2:b+", 3, Step::Wait),
            ("none is created", set(3, "a", "b"), "", 3, Step::Lower(0)),
            ("the first starts", set(0, "a", "b"), "0:b- 1:b+ 2:b+", 3, Step::Wait),
            ("a single pod", set(1, "a", "b"), "0:a+", 1, Step::Lower(0)),
            ("a single pod that does not serve", set(1, "a", "b"), "0:a-", 1, Step::Lower(0)),
            ("an old one in the way", set(0, "a", "b"), "0:a-", 1, replace(0)),
            (
                "one that misses a probe beside one that starts",
                set(0, "a", "b"),
                "0:a- 1:b- 2:b+",
                3,
                Step::Wait,
            ),
            (
                "one that misses a probe beside one that ends",
                set(0, "a", "b"),
                "0:a- 1:ax 2:b+",
                3,
                Step::Wait,
            ),
            ("an old one beside others", set(0, "a", "b"), "0:a- 1:b+ 2:b+", 3, replace(0)),
            ("the old one restarts", set(0, "a", "b"), "0:ax", 1, Step::Wait),
            ("no pods wanted", set(1, "a", "b"), "", 0, Step::Lower(0)),
            ("stopped", set(0, "a", "b"), "", 0, Step::Settled),
            ("made anew, same pods", set(3, "b", "b"), "0:b+ 1:b- 2:b+", 3, Step::Lower(0)),
            ("scaled up", set(0, "b", "b"), "0:b+ 1:b+", 3, Step::Wait),
        ] {
            assert_eq!(step(&set, &pods(text), replicas, "new", None, now()), expected, "{what}");
        }
    }

    #[test]
    fn a_revision_that_does_not_serve_is_given_up() {
        let crash = Trouble { reason: Reason::CrashLooping, message: "broken".into(), hard: true };
        assert_eq!(
            step(&set(2, "a", "b"), &pods("0:a+ 1:a+ 2:b!"), 3, "new", None, now()),
            Step::GoBack(crash)
        );
        assert_eq!(step(&set(0, "a", "b"), &pods("0:b?"), 1, "new", None, now()), Step::Wait);
        let late = step(&set(0, "a", "b"), &pods("0:b~"), 1, "new", None, now());
        assert!(
            matches!(&late, Step::GoBack(t) if t.message == "orders-cmq-0 did not serve within 300 s"),
            "{late:?}"
        );
        let starting = step(&set(0, "a", "b"), &pods("0:b%"), 1, "new", None, now());
        assert!(matches!(&starting, Step::GoBack(t) if t.message.contains("within 450 s")), "{starting:?}");
        // The first revision of all has nothing to go back to.
        assert_eq!(step(&set(0, "b", "b"), &pods("0:b!"), 1, "new", None, now()), Step::Wait);
    }

    #[test]
    fn a_pod_that_is_not_created_is_not_waited_for() {
        let why = "the cluster does not create it";
        let back = Step::GoBack(Trouble { reason: Reason::PodsNotReady, message: why.into(), hard: true });
        for (what, set, text, replicas, expected) in [
            ("the only one, new", set(0, "a", "b"), "", 1, back.clone()),
            ("the last one, new", set(2, "a", "b"), "0:a+ 1:a+", 3, back),
            ("an old one, which may come as a new one", set(3, "a", "b"), "0:a+ 2:a+", 3, Step::Lower(1)),
            ("with nothing to go back to", set(0, "b", "b"), "0:b+", 2, Step::Wait),
        ] {
            let next = step(&set, &pods(text), replicas, "new", Some(why), now());
            assert_eq!(next, expected, "{what}");
        }
    }

    #[test]
    fn a_refused_template_is_not_tried_again() {
        let mut back = set(0, "a", "a");
        back.memory = Memory { refused: Some(("new".into(), "broken".into())), ..Memory::default() };
        let stuck = Step::Replace { pod: "orders-cmq-0".into(), uid: "0".into() };
        assert_eq!(step(&back, &pods("0:b!"), 1, "new", None, now()), stuck);
        assert_eq!(step(&back, &pods("0:a+"), 1, "new", None, now()), Step::Settled);
        assert_eq!(step(&back, &pods("0:a+"), 1, "newer", None, now()), Step::Begin);
    }

    #[test]
    fn the_pod_that_fails_goes_back_first() {
        let replace = Step::Replace { pod: "orders-cmq-1".into(), uid: "1".into() };
        for (partition, text, expected) in [
            (3, "0:a+ 1:b! 2:b+", replace),
            (3, "0:a+ 1:a- 2:b+", Step::Wait),
            (3, "0:a+ 1:a+ 2:b+", Step::Lower(2)),
            (2, "0:a+ 1:a+ 2:a+", Step::Lower(0)),
        ] {
            let memory = Memory { refused: Some(("new".into(), "broken".into())), ..Memory::default() };
            let back = SetView { memory, ..set(partition, "a", "a") };
            assert_eq!(step(&back, &pods(text), 3, "new", None, now()), expected, "{text}");
        }
    }

    #[test]
    fn a_volume_of_a_cluster_is_not_given_to_a_lone_broker() {
        for (variable, reason, expected) in [
            ("CMQ_JOIN", Reason::CrashLooping, true),
            ("CMQ_DATA_DIR", Reason::CrashLooping, false),
            ("CMQ_DATA_DIR", Reason::PodsNotReady, false),
            ("CMQ_DATA_DIR", Reason::ImagePullFailed, true),
        ] {
            let container = json!({ "name": "broker", "env": [{ "name": variable, "value": "true" }] });
            let template = serde_json::from_value(json!({ "spec": { "containers": [container] } })).unwrap();
            let why = Trouble { reason, message: String::new(), hard: true };
            assert_eq!(can_go_back(&template, &why), expected, "{variable} {reason:?}");
        }
    }

    #[test]
    fn nothing_is_decided_on_old_sight() {
        let set = SetView { observed: false, ..set(1, "a", "b") };
        assert_eq!(step(&set, &pods("0:a+"), 1, "new", None, now()), Step::Wait);
        assert_eq!(step(&set, &pods("0:a+"), 1, "newer", None, now()), Step::Begin);
    }
}
