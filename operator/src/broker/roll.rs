//! Changes of the pods, one at a time: pure decisions. Broken pods go first, and the leader of most shards last.
//!
//! The StatefulSet ends no pod for a change, and creates a lost one in the last revision that all pods served with. Only from just
//! before an eviction until that pod is there again it is *open*, and creates pods of the new revision. So a revision that does not
//! serve costs one pod, also if the operator goes away while that pod tries it.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PodTemplateSpec;
use kube::ResourceExt;

use super::pods::{PodView, Trouble};
use super::render::pod;
use super::render::stateful_set::ON_DELETE;
use crate::reason::Reason;

/// Time that a pod of a new revision has to serve.
pub(super) const PATIENCE: Duration = Duration::from_secs(300);
/// Pods of a new revision that others may remove, one after the other, before any of them serves.
const REMOVALS_MAX: u32 = 3;

/// On the StatefulSet: hash of the wanted template that it has.
const TEMPLATE: &str = "cmq.dev/template-hash";
/// On the StatefulSet: hash of a template whose pods did not serve.
const REFUSED: &str = "cmq.dev/refused-template";
/// On the StatefulSet: what its pods said.
const REFUSED_WHY: &str = "cmq.dev/refused-because";
/// On the StatefulSet: hash of the spec that asked for that template, unless the operator may be to blame.
const REFUSED_SPEC: &str = "cmq.dev/refused-spec";
/// On the StatefulSet: the order to restart that the refused template had.
pub(super) const REFUSED_RESTART: &str = "cmq.dev/refused-restart";
/// On the StatefulSet: the [`Attempt`], as its number and its pod.
const ATTEMPT: &str = "cmq.dev/attempt";
/// On the StatefulSet: generation of the Broker that it was last made to fit.
const GENERATION: &str = "cmq.dev/broker-generation";
/// On the StatefulSet: hash of what that generation asked of the pods.
const POD_INPUTS: &str = "cmq.dev/pod-inputs-hash";
/// On the StatefulSet: its pods change because the operator did, and do not serve yet.
pub(super) const UPGRADE: &str = "cmq.dev/upgrade";

/// What is seen of a StatefulSet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SetView {
    /// Whether its controller has seen its last change.
    pub(super) observed: bool,
    /// Whether it creates pods of the new revision, and not of the current one.
    pub(super) open: bool,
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
    /// The change that was taken back.
    pub(super) refused: Option<Rollback>,
    /// Generation of the Broker that the StatefulSet was last made to fit.
    pub(super) generation: Option<String>,
    /// Hash of what that generation asked of the pods.
    pub(super) pod_inputs: Option<String>,
    /// Whether pods change because the operator did.
    pub(super) upgrade: bool,
    /// The pod that tries the new revision.
    pub(super) attempt: Option<Attempt>,
}

/// A change whose pods did not serve.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Rollback {
    /// Hash of the wanted template, or of an image that nobody could pull.
    pub(super) template: String,
    /// What its pods said.
    pub(super) why: String,
    /// Hash of the spec that asked for it, unless the operator may be to blame.
    pub(super) spec: Option<String>,
    /// The order to restart that it had.
    pub(super) restart_at: Option<String>,
}

/// A pod of the new revision that has not served yet. One that is removed leaves no trace, and each next one would have all its
/// time again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Attempt {
    /// How many were removed before it.
    removed: u32,
    /// Its UID.
    pod: String,
}

impl Attempt {
    fn parse(text: &str) -> Option<Self> {
        let (removed, pod) = text.split_once(' ')?;
        Some(Self { removed: removed.parse().ok()?, pod: pod.to_owned() })
    }

    /// The attempt with the pods that are there now.
    pub(super) fn now(set: &SetView, pods: &[PodView]) -> Option<Self> {
        if set.current == set.update {
            return None;
        }
        let last = set.memory.attempt.clone();
        let mut new = pods.iter().filter(|pod| pod.revision == set.update && !pod.ending);
        if let Some(same) = new.clone().find(|pod| last.as_ref().is_some_and(|last| last.pod == pod.uid)) {
            return last.filter(|_| !same.ready);
        }
        let Some(next) = new.find(|pod| !pod.ready) else { return last };
        Some(Self { removed: last.map_or(0, |last| last.removed.saturating_add(1)), pod: next.uid.clone() })
    }

    /// Why the revision is given up, if too many pods were removed.
    fn given_up(&self, starting: &[&PodView]) -> Option<Trouble> {
        let pod = starting.iter().find(|pod| pod.uid == self.pod && self.removed >= REMOVALS_MAX)?;
        let message = format!(
            "{} pods were removed before they served; `kubectl events --for pod/{}` says why",
            self.removed, pod.name
        );
        Some(Trouble { reason: Reason::PodsNotReady, message, hard: true })
    }
}

impl Memory {
    /// Whether the template of this hash was taken back.
    pub(super) fn refuses(&self, template: &str) -> bool {
        self.refused.as_ref().is_some_and(|refused| refused.template == template)
    }

    /// The annotations.
    pub(super) fn annotations(&self) -> BTreeMap<String, String> {
        let refused = self.refused.as_ref();
        let all = [
            (TEMPLATE, self.template.clone()),
            (REFUSED, refused.map(|refused| refused.template.clone())),
            (REFUSED_WHY, refused.map(|refused| refused.why.clone())),
            (REFUSED_SPEC, refused.and_then(|refused| refused.spec.clone())),
            (REFUSED_RESTART, refused.and_then(|refused| refused.restart_at.clone())),
            (GENERATION, self.generation.clone()),
            (POD_INPUTS, self.pod_inputs.clone()),
            (UPGRADE, self.upgrade.then(|| "true".to_owned())),
            (ATTEMPT, self.attempt.as_ref().map(|Attempt { removed, pod }| format!("{removed} {pod}"))),
        ];
        all.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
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
        let update = status.update_revision.unwrap_or_default();
        Self {
            observed: status.observed_generation.is_some()
                && status.observed_generation == set.metadata.generation,
            open: strategy.is_some_and(|strategy| strategy.type_.as_deref() == Some(ON_DELETE)),
            current: status.current_revision.unwrap_or_else(|| update.clone()),
            update,
            memory: Memory {
                template: note(TEMPLATE),
                refused: note(REFUSED).map(|template| Rollback {
                    template,
                    why: note(REFUSED_WHY).unwrap_or_default(),
                    spec: note(REFUSED_SPEC),
                    restart_at: note(REFUSED_RESTART),
                }),
                generation: note(GENERATION),
                pod_inputs: note(POD_INPUTS),
                upgrade: note(UPGRADE).is_some(),
                attempt: note(ATTEMPT).as_deref().and_then(Attempt::parse),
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
    /// Let the next pod be created in the new revision.
    Open,
    /// Evict the pod of this ordinal. Its broker hands over what it leads before it ends.
    Evict(i32),
    /// Wait for pods.
    Wait,
    /// The new revision does not serve: take the template of the current one again.
    GoBack(Trouble),
}

/// The first wanted pod that is not there. The cluster creates pods at once, unless a quota or a policy is against it.
pub(super) fn absent(pods: &[PodView], replicas: i32) -> Option<i32> {
    (0..replicas).find(|ordinal| !pods.iter().any(|pod| pod.ordinal == *ordinal))
}

/// What to do next, for so many wanted pods and the wanted template's hash. `absence` is what to say of a pod that was not created for
/// too long.
pub(super) fn step(
    set: &SetView,
    pods: &[PodView],
    replicas: i32,
    wanted: &str,
    absence: Option<&str>,
    now: Timestamp,
) -> Step {
    // A StatefulSet that was made anew takes the first template that its controller sees for the one that served.
    if set.current.is_empty() && !pods.is_empty() {
        return Step::Wait;
    }
    if set.memory.template.as_deref() != Some(wanted) && !set.memory.refuses(wanted) {
        return Step::Begin;
    }
    if !set.observed {
        return Step::Wait;
    }
    let (new, old): (Vec<_>, Vec<_>) = pods.iter().partition(|pod| pod.revision == set.update);
    let starting: Vec<_> = new.into_iter().filter(|pod| !pod.ready && !pod.ending).collect();
    // Otherwise the pods go back to a revision that served.
    let is_trial = set.current != set.update;
    if is_trial {
        let too_many = || Attempt::now(set, pods)?.given_up(&starting);
        if let Some(trouble) = starting.iter().find_map(|pod| given_up(pod, now)).or_else(too_many) {
            return Step::GoBack(trouble);
        }
        // What keeps a pod from being created may be what the change mends.
        if !set.open && (absence.is_some() || (pods.is_empty() && replicas > 0)) {
            return Step::Open;
        }
        if let Some(message) = absence {
            return Step::GoBack(Trouble {
                reason: Reason::PodsNotReady,
                message: message.into(),
                hard: true,
            });
        }
    }
    let evict = |pod: &PodView| if is_trial && !set.open { Step::Open } else { Step::Evict(pod.ordinal) };

    if absent(pods, replicas).is_none() && pods.iter().all(|pod| pod.ready) {
        let next = old.iter().min_by_key(|pod| (pod.leads.is_none(), pod.leads, Reverse(pod.ordinal)));
        // The cluster calls a pod ready for a while after its node died.
        let one_is_silent = pods.iter().any(|pod| pod.leads.is_none());
        return match next {
            None => Step::Settled,
            Some(pod) if one_is_silent && pod.leads.is_some() => Step::Wait,
            Some(pod) => evict(pod),
        };
    }

    let broken: Vec<_> = old.into_iter().filter(|pod| !pod.ready && !pod.ending && !is_lost(pod)).collect();
    let Some(next) = broken.iter().min_by_key(|pod| pod.runs) else { return Step::Wait };
    // This one may only have missed a probe. While another one is away, it is a part of the majority.
    let is_needed = next.runs && pods.iter().any(|pod| pod.ready);
    let is_replacing = is_replacing(pods, replicas);
    if !is_replacing && starting.is_empty() {
        return if is_needed && pods.iter().any(is_lost) { Step::Wait } else { evict(next) };
    }
    // A second pod tries the new revision only if the first one runs with it, and waits for pods that will not come by themselves.
    let is_hopeless = |pod: &&PodView| {
        now > pod.since + PATIENCE || pod.trouble.as_ref().is_some_and(|trouble| trouble.hard)
    };
    let is_awaited = !is_replacing && starting.iter().all(|pod| pod.runs) && broken.iter().all(is_hopeless);
    if !is_needed && (!is_trial || is_awaited) { evict(next) } else { Step::Wait }
}

/// The step that may free a node for a pod of the new revision, which finds none while old pods keep their requests. Only a pod
/// that `is_spare` goes: the quorum does without it.
pub(super) fn make_room(
    set: &SetView,
    pods: &[PodView],
    replicas: i32,
    is_spare: impl Fn(&PodView) -> bool,
) -> Option<Step> {
    let lacks_node =
        |pod: &PodView| pod.trouble.as_ref().is_some_and(|trouble| trouble.reason == Reason::Unschedulable);
    let is_stuck = set.observed
        && set.current != set.update
        && !is_replacing(pods, replicas)
        && pods.iter().all(|pod| pod.ready || lacks_node(pod))
        && pods.iter().any(|pod| pod.revision == set.update && lacks_node(pod));
    let next = pods.iter().find(|pod| is_stuck && pod.revision != set.update && is_spare(pod))?;
    Some(if set.open { Step::Evict(next.ordinal) } else { Step::Open })
}

/// Whether the StatefulSet is open after a step.
pub(super) fn is_open_after(step: &Step, set: &SetView, pods: &[PodView], replicas: i32) -> bool {
    match step {
        Step::Open => true,
        Step::Evict(_) => set.open,
        Step::Wait => set.open && (!set.observed || is_replacing(pods, replicas)),
        Step::Begin | Step::GoBack(_) | Step::Settled => false,
    }
}

/// Whether the StatefulSet is about to create a pod.
fn is_replacing(pods: &[PodView], replicas: i32) -> bool {
    absent(pods, replicas).is_some() || pods.iter().any(|pod| pod.ending && !is_lost(pod))
}

/// Whether a pod is on a node that does not report: it cannot end.
fn is_lost(pod: &PodView) -> bool {
    pod.trouble.as_ref().is_some_and(|trouble| trouble.reason == Reason::MemberUnreachable)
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
    hard.or_else(|| (now > pod.since + patience).then(late))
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

    const OPEN: bool = true;
    const CLOSED: bool = false;

    fn set(open: bool, current: &str, update: &str) -> SetView {
        let memory = Memory { template: Some("new".into()), ..Memory::default() };
        SetView { observed: true, open, current: current.into(), update: update.into(), memory }
    }

    /// Pods as `ordinal revision state`: `+` serves, `=` only runs, `-` does not, `!` cannot, `x` is ending, `~` does not and is old,
    /// `?` too, on a lost node, `%` is starting for so long, `.` without a node, `*` serves and leads, and `_` is ready and silent.
    fn pods(text: &str) -> Vec<PodView> {
        text.split_whitespace()
            .map(|word| {
                let (ordinal, rest) = word.split_once(':').unwrap();
                let (revision, state) = rest.split_at(1);
                let trouble = match state {
                    "!" => Some((Reason::CrashLooping, true)),
                    "?" => Some((Reason::MemberUnreachable, false)),
                    "%" | "=" => Some((Reason::Starting, false)),
                    "." => Some((Reason::Unschedulable, false)),
                    _ => None,
                };
                let old = matches!(state, "~" | "?" | "%" | "." | "=");
                PodView {
                    ordinal: ordinal.parse().unwrap(),
                    name: format!("orders-cmq-{ordinal}"),
                    uid: ordinal.to_owned(),
                    revision: revision.to_owned(),
                    node: None,
                    zone: None,
                    leads: matches!(state, "+" | "*").then_some(u16::from(state == "*")),
                    runs: matches!(state, "+" | "*" | "_" | "="),
                    ready: matches!(state, "+" | "*" | "_"),
                    is_held_back: false,
                    is_for_teams: false,
                    ending: state == "x",
                    startup: PATIENCE / 2,
                    created: now() - PATIENCE * 2,
                    since: now() - if old { PATIENCE * 2 } else { Duration::from_secs(10) },
                    trouble: trouble.map(|(reason, hard)| Trouble { reason, message: "broken".into(), hard }),
                }
            })
            .collect()
    }

    #[test]
    fn one_pod_at_a_time() {
        for (what, text, replicas, expected) in [
            ("settled", "0:b+ 1:b+ 2:b+", 3, Step::Settled),
            ("begun", "0:a* 1:a+ 2:a+", 3, Step::Evict(2)),
            ("a follower first", "0:a+ 1:a+ 2:a*", 3, Step::Evict(1)),
            ("the leader last", "0:b+ 1:b+ 2:a*", 3, Step::Evict(2)),
            ("one ends", "0:a+ 1:a+ 2:ax", 3, Step::Wait),
            ("one is gone", "0:a+ 1:a+", 3, Step::Wait),
            ("one starts", "0:a+ 1:a+ 2:b-", 3, Step::Wait),
            ("one is on a lost node", "0:a? 1:a+ 2:a+", 3, Step::Wait),
            ("one is silent", "0:a+ 1:a+ 2:a_", 3, Step::Wait),
            ("the operator reaches none", "0:a_ 1:a_ 2:a_", 3, Step::Evict(2)),
            ("a broken one first", "0:a! 1:a+ 2:a+", 3, Step::Evict(0)),
            ("and of those one that does not run", "0:a= 1:a! 2:a+", 3, Step::Evict(1)),
            ("no other can serve", "0:b= 1:a! 2:a!", 3, Step::Evict(1)),
            ("none serves with the old revision", "0:b= 1:a= 2:a=", 3, Step::Evict(1)),
            ("the new revision may be no better", "0:b- 1:a! 2:a!", 3, Step::Wait),
            ("others have no node", "0:a+ 1:a. 2:a.", 3, Step::Evict(1)),
            ("an old one comes back beside one that starts", "0:a= 1:a- 2:b-", 3, Step::Wait),
            ("an old one comes back beside one that runs", "0:a= 1:a- 2:b=", 3, Step::Wait),
            ("one misses a probe beside one that runs", "0:a= 1:b= 2:b+", 3, Step::Wait),
            ("one misses a probe beside one that ends", "0:a= 1:ax 2:b+", 3, Step::Wait),
            ("one misses a probe beside one on a lost node", "0:a+ 1:a= 2:a?", 3, Step::Wait),
            ("a single pod", "0:a*", 1, Step::Evict(0)),
            ("a single pod that does not serve", "0:a-", 1, Step::Evict(0)),
            ("stopped", "", 0, Step::Settled),
        ] {
            let next = |open| step(&set(open, "a", "b"), &pods(text), replicas, "new", None, now());
            assert_eq!(next(OPEN), expected, "{what}");
            let before = if matches!(expected, Step::Evict(_)) { Step::Open } else { expected };
            assert_eq!(next(CLOSED), before, "{what}");
        }
    }

    #[test]
    fn the_set_is_open_until_the_pod_is_there_again() {
        for (open, text, expected) in [
            (OPEN, "0:a+ 1:a+ 2:ax", OPEN),
            (OPEN, "0:a+ 1:a+", OPEN),
            (OPEN, "0:a+ 1:a+ 2:b-", CLOSED),
            (CLOSED, "0:a+ 1:ax 2:b-", CLOSED),
        ] {
            assert_eq!(is_open_after(&Step::Wait, &set(open, "a", "b"), &pods(text), 3), expected, "{text}");
        }
    }

    #[test]
    fn a_revision_that_does_not_serve_is_given_up() {
        let crash = Trouble { reason: Reason::CrashLooping, message: "broken".into(), hard: true };
        assert_eq!(
            step(&set(CLOSED, "a", "b"), &pods("0:a+ 1:a+ 2:b!"), 3, "new", None, now()),
            Step::GoBack(crash)
        );
        assert_eq!(step(&set(CLOSED, "a", "b"), &pods("0:b?"), 1, "new", None, now()), Step::Wait);
        let late = step(&set(CLOSED, "a", "b"), &pods("0:b~"), 1, "new", None, now());
        assert!(
            matches!(&late, Step::GoBack(t) if t.message == "orders-cmq-0 did not serve within 300 s"),
            "{late:?}"
        );
        let starting = step(&set(CLOSED, "a", "b"), &pods("0:b%"), 1, "new", None, now());
        assert!(matches!(&starting, Step::GoBack(t) if t.message.contains("within 450 s")), "{starting:?}");
        // The first revision of all has nothing to go back to.
        assert_eq!(step(&set(CLOSED, "b", "b"), &pods("0:b!"), 1, "new", None, now()), Step::Wait);
    }

    #[test]
    fn removed_pods_count_until_one_serves() {
        let attempt = |removed, pod: &str| Some(Attempt { removed, pod: pod.into() });
        for (what, text, expected) in [
            ("it starts", "0:a+ 1:b- 2:b-", attempt(1, "2")),
            ("it serves", "0:a+ 1:b- 2:b+", None),
            ("it ends", "0:a+ 1:a+ 2:bx", attempt(1, "2")),
            ("another one serves", "0:a+ 1:b+", attempt(1, "2")),
            ("another one starts", "0:a+ 1:b-", attempt(2, "1")),
        ] {
            let mut set = set(CLOSED, "a", "b");
            set.memory.attempt = attempt(1, "2");
            assert_eq!(Attempt::now(&set, &pods(text)), expected, "{what}");
        }
    }

    #[test]
    fn a_pod_that_is_not_created_is_not_waited_for() {
        let why = "the cluster does not create it";
        let back = Step::GoBack(Trouble { reason: Reason::PodsNotReady, message: why.into(), hard: true });
        for (what, set, text, replicas, expected) in [
            ("the only one, new", set(OPEN, "a", "b"), "", 1, back.clone()),
            ("the last one, new", set(OPEN, "a", "b"), "0:a+ 1:a+", 3, back),
            ("an old one, which may come as a new one", set(CLOSED, "a", "b"), "0:a+ 2:a+", 3, Step::Open),
            ("with nothing to go back to", set(CLOSED, "b", "b"), "0:b+", 2, Step::Wait),
        ] {
            let next = step(&set, &pods(text), replicas, "new", Some(why), now());
            assert_eq!(next, expected, "{what}");
        }
    }

    #[test]
    fn a_refused_template_is_not_tried_again() {
        let mut back = set(CLOSED, "a", "a");
        back.memory = Memory {
            refused: Some(Rollback { template: "new".into(), ..Rollback::default() }),
            ..Memory::default()
        };
        assert_eq!(step(&back, &pods("0:b!"), 1, "new", None, now()), Step::Evict(0));
        assert_eq!(step(&back, &pods("0:a+"), 1, "new", None, now()), Step::Settled);
        assert_eq!(step(&back, &pods("0:a+"), 1, "newer", None, now()), Step::Begin);
    }

    #[test]
    fn the_pod_that_fails_goes_back_first() {
        for (text, expected) in [
            ("0:a+ 1:b! 2:b+", Step::Evict(1)),
            ("0:ax 1:b! 2:a=", Step::Evict(1)),
            ("0:a+ 1:a- 2:b+", Step::Wait),
            ("0:a+ 1:a+ 2:b+", Step::Evict(2)),
            ("0:a+ 1:a+ 2:a+", Step::Settled),
        ] {
            let memory = Memory {
                refused: Some(Rollback { template: "new".into(), ..Rollback::default() }),
                ..Memory::default()
            };
            let back = SetView { memory, ..set(CLOSED, "a", "a") };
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
        let set = SetView { observed: false, ..set(CLOSED, "a", "b") };
        assert_eq!(step(&set, &pods("0:a+"), 1, "new", None, now()), Step::Wait);
        assert_eq!(step(&set, &pods("0:a+"), 1, "newer", None, now()), Step::Begin);
        assert_eq!(step(&SetView::default(), &pods("0:a+"), 1, "new", None, now()), Step::Wait);
    }
}
