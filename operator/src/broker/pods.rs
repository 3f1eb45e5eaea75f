//! What is seen of one pod: pure.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodCondition};

use super::render::pod::RESTORE;
use crate::labels::{SELF_SERVICE, ZONE, is_on};
use crate::names;
use crate::reason::Reason;

/// Label that the StatefulSet controller puts on a pod: its revision.
const REVISION: &str = "controller-revision-hash";
/// Starts after which a pod that ends again and again is taken for broken.
const RESTARTS_MAX: i32 = 2;
/// What a broker says on a volume that is not the one it should have.
const FOREIGN_VOLUME: &str = "--cluster-id asks for";
/// How the scheduler says that no node is to blame.
const UNBOUND_CLAIM: &str = "unbound immediate PersistentVolumeClaims";
/// In what the scheduler says of nodes that cannot have the volume of a pod, in older and newer versions.
const TIED_VOLUME: [&str; 2] = ["volume node affinity conflict", "PersistentVolume's node affinity"];
/// Reasons that a node gives for a pod that is not ready, though its main containers are: a sidecar, or a readiness gate.
const REPORTED: [&str; 2] = ["ContainersNotReady", "ReadinessGatesNotReady"];
/// Bytes of a container's last words that are shown.
const WORDS_MAX: usize = 400;

/// A pod of a Broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PodView {
    /// Its ordinal.
    pub(super) ordinal: i32,
    /// Its name.
    pub(super) name: String,
    /// Its UID.
    pub(super) uid: String,
    /// The revision of the StatefulSet that it is of.
    pub(super) revision: String,
    /// The node that it is given to.
    pub(super) node: Option<String>,
    /// The zone of its node, where Kubernetes says it.
    pub(super) zone: Option<String>,
    /// Shards that its broker leads; nothing unless it serves and has said so.
    pub(super) leads: Option<u16>,
    /// Whether its broker answers, though it may not serve yet, and it is not ending.
    pub(super) runs: bool,
    /// Whether it serves, and is not ending.
    pub(super) ready: bool,
    /// Whether its broker is ready, and a sidecar or a readiness gate is not.
    pub(super) is_held_back: bool,
    /// Whether it has the annotation [`SELF_SERVICE`].
    pub(super) is_for_teams: bool,
    /// Whether it is ending.
    pub(super) ending: bool,
    /// When it was made.
    pub(super) created: Timestamp,
    /// When it became ready, or ceased to be; or else when it was made.
    pub(super) since: Timestamp,
    /// Time that its broker has to answer after a start, by its startup probe.
    pub(super) startup: Duration,
    /// What keeps it from serving, where that is known.
    pub(super) trouble: Option<Trouble>,
}

/// What keeps a pod from serving.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Trouble {
    /// The kind of trouble.
    pub(super) reason: Reason,
    /// The words of the cluster, or of the broker.
    pub(super) message: String,
    /// Whether waiting is of no use.
    pub(super) hard: bool,
}

/// What is seen of a pod of this Broker; nothing for another one's, or one without an ordinal.
pub(super) fn view(broker: &str, pod: &Pod) -> Option<PodView> {
    let name = pod.metadata.name.clone()?;
    let ordinal = names::pod_ordinal(broker, &name)?;
    let ending = pod.metadata.deletion_timestamp.is_some();
    let ready = !ending && condition(pod, "Ready").is_some_and(|ready| ready.status == "True");
    let mut containers = pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    let broker = containers.find(|container| container.name == names::CONTAINER);
    let started = broker.is_some_and(|broker| broker.started == Some(true));
    let unreachable = unreachable(pod);
    let held_back = broker.and_then(|broker| held_back(pod, broker));
    let created = pod.metadata.creation_timestamp.as_ref().map_or(Timestamp::UNIX_EPOCH, |time| time.0);
    let changed = condition(pod, "Ready").and_then(|ready| ready.last_transition_time.as_ref());
    Some(PodView {
        ordinal,
        uid: pod.metadata.uid.clone().unwrap_or_default(),
        revision: pod
            .metadata
            .labels
            .as_ref()
            .and_then(|labels| labels.get(REVISION))
            .cloned()
            .unwrap_or_default(),
        node: pod.spec.as_ref().and_then(|spec| spec.node_name.clone()),
        zone: pod.metadata.labels.as_ref().and_then(|labels| labels.get(ZONE)).cloned(),
        leads: None,
        runs: started && !ending && unreachable.is_none(),
        ready,
        is_held_back: held_back.is_some(),
        is_for_teams: is_on(pod, SELF_SERVICE),
        ending,
        startup: startup(pod),
        created,
        since: changed.map_or(created, |time| time.0),
        trouble: match unreachable {
            Some(trouble) => Some(trouble),
            None if ready || ending => None,
            None => trouble(pod).or(held_back),
        },
        name,
    })
}

/// Time that the startup probe gives a broker; without one, none.
fn startup(pod: &Pod) -> Duration {
    let mut containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let broker = containers.find(|container| container.name == names::CONTAINER);
    let probe = broker.and_then(|broker| broker.startup_probe.as_ref());
    let seconds = probe.map_or(0, |probe| {
        probe.period_seconds.unwrap_or(10).saturating_mul(probe.failure_threshold.unwrap_or(3))
    });
    Duration::from_secs(seconds.unsigned_abs().into())
}

/// A node that is lost says no more of its containers, and the cluster calls the pod not ready in its place.
fn unreachable(pod: &Pod) -> Option<Trouble> {
    let node = pod.spec.as_ref()?.node_name.as_ref()?;
    let containers = pod.status.as_ref()?.container_statuses.as_ref()?;
    let well = !containers.is_empty() && containers.iter().all(|container| container.ready);
    let ready = condition(pod, "Ready")?;
    (well && ready.status == "False" && !is_reported(ready)).then(|| Trouble {
        reason: Reason::MemberUnreachable,
        message: format!(
            "its node {node} does not report; the pod stays with its volume until the node is back"
        ),
        hard: false,
    })
}

/// The broker would serve, and something else of the pod keeps calls away from it.
fn held_back(pod: &Pod, broker: &ContainerStatus) -> Option<Trouble> {
    let ready = condition(pod, "Ready").filter(|ready| broker.ready && is_reported(ready))?;
    let why = ready.message.as_ref().or(ready.reason.as_ref())?;
    let message = format!("its broker is ready, but not the pod: {why}");
    Some(Trouble { reason: Reason::PodsNotReady, message, hard: false })
}

fn is_reported(ready: &PodCondition) -> bool {
    ready.reason.as_deref().is_some_and(|reason| REPORTED.contains(&reason))
}

fn condition<'a>(pod: &'a Pod, type_: &str) -> Option<&'a PodCondition> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|condition| condition.type_ == type_)
}

/// What keeps a pod from running, or ended it.
pub(super) fn trouble(pod: &Pod) -> Option<Trouble> {
    if let Some(scheduled) = condition(pod, "PodScheduled").filter(|scheduled| scheduled.status == "False") {
        let mut message = scheduled.message.clone().unwrap_or_default();
        if message.contains(UNBOUND_CLAIM) {
            let message = "its claim has no volume yet: check that the storage class of the spec exists, or else a default one".into();
            return Some(Trouble { reason: Reason::VolumePending, message, hard: false });
        }
        if TIED_VOLUME.iter().any(|words| message.contains(words)) {
            message += " Only if the node or zone of its volume is gone for good, see docs/operate.md#replace-a-lost-volume";
        }
        return Some(Trouble { reason: Reason::Unschedulable, message, hard: false });
    }
    let status = pod.status.as_ref()?;
    let containers = status.init_container_statuses.iter().chain(&status.container_statuses).flatten();
    containers.filter_map(of_container).max_by_key(|trouble| trouble.hard)
}

fn of_container(container: &ContainerStatus) -> Option<Trouble> {
    let words = last_words(container);
    let waiting = container.state.as_ref().and_then(|state| state.waiting.as_ref());
    let why = waiting.and_then(|waiting| waiting.reason.as_deref()).unwrap_or_default();
    let runs = container.state.as_ref().is_some_and(|state| state.running.is_some());
    let detail = waiting.and_then(|waiting| waiting.message.clone()).unwrap_or_else(|| why.to_owned());
    if words.contains(FOREIGN_VOLUME) {
        return Some(Trouble { reason: Reason::VolumeLost, message: words, hard: true });
    }
    if container.name == RESTORE && !words.is_empty() {
        // It is tried again: the backup may still be on its way.
        return Some(Trouble { reason: Reason::RestoreFailed, message: words, hard: false });
    }
    match why {
        "ImagePullBackOff" | "InvalidImageName" | "ErrImageNeverPull" => {
            Some(Trouble { reason: Reason::ImagePullFailed, message: detail, hard: true })
        }
        "ErrImagePull" => Some(Trouble { reason: Reason::ImagePullFailed, message: detail, hard: false }),
        "CrashLoopBackOff" => {
            let message = if words.is_empty() { detail } else { words };
            let hard = container.restart_count >= RESTARTS_MAX;
            Some(Trouble { reason: Reason::CrashLooping, message, hard })
        }
        "CreateContainerConfigError" | "CreateContainerError" | "RunContainerError" => {
            Some(Trouble { reason: Reason::PodsNotReady, message: detail, hard: false })
        }
        // It may have a long log to read. The startup probe says when that takes too long.
        _ if container.name == names::CONTAINER && runs && container.started == Some(false) => {
            let message = if words.is_empty() { "its broker is starting".into() } else { words };
            Some(Trouble { reason: Reason::Starting, message, hard: false })
        }
        _ if container.name == RESTORE && runs => {
            let message = "a backup is being restored into its volume".into();
            Some(Trouble { reason: Reason::Starting, message, hard: false })
        }
        _ if !words.is_empty() => Some(Trouble { reason: Reason::PodsNotReady, message: words, hard: false }),
        _ => None,
    }
}

/// The end of what a container said before it ended with an error.
fn last_words(container: &ContainerStatus) -> String {
    let ended = [&container.state, &container.last_state]
        .into_iter()
        .flatten()
        .find_map(|state| state.terminated.as_ref());
    let ended = ended.filter(|ended| ended.exit_code != 0);
    if ended.is_some_and(|ended| ended.reason.as_deref() == Some("OOMKilled")) {
        // Its log does not know of that.
        return "it was killed for lack of memory: raise its memory limit".into();
    }
    let text = ended.and_then(|ended| ended.message.as_deref()).unwrap_or_default().trim();
    text[text.ceil_char_boundary(text.len().saturating_sub(WORDS_MAX))..].to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(status: Value) -> PodView {
        let pod = json!({
            "metadata": {
                "name": "orders-cmq-0", "uid": "u", "creationTimestamp": "2030-01-01T00:00:00Z",
                "labels": { REVISION: "orders-cmq-1" },
            },
            "status": status,
        });
        view("orders", &serde_json::from_value(pod).unwrap()).unwrap()
    }

    fn container(state: &Value, last: &Value, restarts: i32) -> Value {
        json!({ "containerStatuses": [{
            "name": "broker", "image": "", "imageID": "", "ready": false, "restartCount": restarts,
            "state": state, "lastState": last,
        }]})
    }

    #[test]
    fn a_pod_that_has_served_waits_since_it_was_ready_last() {
        let later = "2030-01-01T01:00:00Z";
        let away = pod(
            json!({ "conditions": [{ "type": "Ready", "status": "False", "lastTransitionTime": later }] }),
        );
        assert_eq!(away.since, later.parse().unwrap());
        assert_eq!(pod(json!({})).since, "2030-01-01T00:00:00Z".parse().unwrap());
    }

    #[test]
    fn what_keeps_a_pod_from_serving() {
        let waiting = |why: &str| json!({ "waiting": { "reason": why, "message": format!("said {why}") } });
        let ended = |words: &str| json!({ "terminated": { "exitCode": 1, "message": words } });
        let lost = "x: the volume is empty, and --cluster-id asks for cluster 7: mount the volume";
        let killed = json!({ "terminated": { "exitCode": 137, "reason": "OOMKilled", "message": "serves" } });
        let unbound = "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims. not found";
        let unschedulable = json!({ "conditions": [
            { "type": "PodScheduled", "status": "False", "message": "0/3 nodes" },
        ]});
        let tied = json!({ "conditions": [{ "type": "PodScheduled", "status": "False", "message": "1 had volume node affinity conflict." }] });
        let help = "1 had volume node affinity conflict. Only if the node or zone of its volume is gone for good, see \
                    docs/operate.md#replace-a-lost-volume";
        for (status, expected) in [
            (json!({}), None),
            (tied, Some((Reason::Unschedulable, help, false))),
            (
                json!({ "conditions": [{ "type": "PodScheduled", "status": "False", "message": unbound }] }),
                Some((
                    Reason::VolumePending,
                    "its claim has no volume yet: check that the storage class of the spec exists, or else a default one",
                    false,
                )),
            ),
            (
                container(&waiting("CrashLoopBackOff"), &killed, 1),
                Some((
                    Reason::CrashLooping,
                    "it was killed for lack of memory: raise its memory limit",
                    false,
                )),
            ),
            (unschedulable, Some((Reason::Unschedulable, "0/3 nodes", false))),
            (
                container(&waiting("ErrImagePull"), &json!({}), 0),
                Some((Reason::ImagePullFailed, "said ErrImagePull", false)),
            ),
            (
                container(&waiting("ImagePullBackOff"), &json!({}), 0),
                Some((Reason::ImagePullFailed, "said ImagePullBackOff", true)),
            ),
            (
                container(&waiting("CrashLoopBackOff"), &ended("no room"), 1),
                Some((Reason::CrashLooping, "no room", false)),
            ),
            (
                container(&waiting("CrashLoopBackOff"), &ended("no room"), 2),
                Some((Reason::CrashLooping, "no room", true)),
            ),
            (container(&ended(lost), &json!({}), 0), Some((Reason::VolumeLost, lost, true))),
            (
                container(&waiting("CrashLoopBackOff"), &ended(lost), 0),
                Some((Reason::VolumeLost, lost, true)),
            ),
            (container(&waiting("ContainerCreating"), &json!({}), 0), None),
            (
                container(&json!({ "running": {} }), &ended("damage"), 1),
                Some((Reason::PodsNotReady, "damage", false)),
            ),
        ] {
            let trouble = pod(status.clone()).trouble;
            let seen = trouble.as_ref().map(|t| (t.reason, t.message.as_str(), t.hard));
            assert_eq!(seen, expected, "{status}");
        }
    }

    #[test]
    fn a_backup_comes_before_the_broker() {
        let seen = |state: Value, last: Value| {
            let mut status = container(&json!({ "waiting": { "reason": "PodInitializing" } }), &json!({}), 0);
            status["initContainerStatuses"] = json!([{
                "name": "restore", "image": "", "imageID": "", "ready": false, "restartCount": 1,
                "state": state, "lastState": last,
            }]);
            pod(status).trouble.map(|trouble| (trouble.reason, trouble.hard))
        };
        let (running, ended) = (json!({ "running": {} }), json!({ "terminated": { "exitCode": 0 } }));
        let failed = json!({ "terminated": { "exitCode": 1, "message": "it is damaged" } });
        let waits = json!({ "waiting": { "reason": "CrashLoopBackOff" } });
        assert_eq!(seen(running.clone(), json!({})), Some((Reason::Starting, false)));
        assert_eq!(seen(waits, failed.clone()), Some((Reason::RestoreFailed, false)));
        assert_eq!(seen(running, failed.clone()), Some((Reason::RestoreFailed, false)));
        assert_eq!(seen(ended, failed), None);
    }

    #[test]
    fn a_restore_that_asks_for_a_name_shows_the_last_three_and_the_remedy() {
        let line = |id: u8| format!("  20300131T030000.000Z-{id:032x}.backup (123456789012 bytes)\n");
        let remedy = "Each is the newest of an unrelated cluster. Add a name to --from, or set restore.name";
        let said = format!("{}{remedy}. Nothing was restored", (1..=9).map(line).collect::<String>());
        let status = json!({ "initContainerStatuses": [{
            "name": "restore", "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": { "terminated": { "exitCode": 1, "message": said } },
        }]});
        let Trouble { reason, message, .. } = pod(status).trouble.unwrap();
        assert_eq!(reason, Reason::RestoreFailed);
        assert!(message.contains(&format!("{}{remedy}", (7..=9).map(line).collect::<String>())), "{message}");
    }

    #[test]
    fn a_broker_that_is_starting_is_not_late() {
        for (last, expected) in [
            (json!({}), "its broker is starting"),
            (json!({ "terminated": { "exitCode": 1, "message": "no room" } }), "no room"),
        ] {
            let mut status = container(&json!({ "running": {} }), &last, 1);
            status["containerStatuses"][0]["started"] = json!(false);
            let trouble = pod(status).trouble.unwrap();
            assert_eq!((trouble.reason, trouble.message.as_str()), (Reason::Starting, expected));
        }
    }

    #[test]
    fn a_node_that_does_not_report_is_named() {
        let seen = |node: &Value, ready: &str, container: bool, deleted_at: Option<&str>| {
            let pod = json!({
                "metadata": { "name": "orders-cmq-0", "deletionTimestamp": deleted_at },
                "spec": node,
                "status": {
                    "conditions": [{ "type": "Ready", "status": ready }],
                    "containerStatuses": [{
                        "name": "broker", "image": "", "imageID": "", "restartCount": 0, "ready": container,
                        "state": { "running": {} },
                    }],
                },
            });
            view("orders", &serde_json::from_value(pod).unwrap()).unwrap().trouble
        };
        let node = json!({ "containers": [], "nodeName": "node-7" });
        for deleted_at in [None, Some("2030-01-01T00:00:00Z")] {
            let trouble = seen(&node, "False", true, deleted_at).unwrap();
            assert_eq!((trouble.reason, trouble.hard), (Reason::MemberUnreachable, false));
            assert!(trouble.message.contains("node-7"), "{}", trouble.message);
            assert_eq!(seen(&node, "False", false, deleted_at), None);
        }
        assert_eq!(seen(&node, "True", true, None), None);
    }

    #[test]
    fn a_node_that_says_why_a_pod_is_not_ready_reports() {
        let gates = json!([{ "conditionType": "x" }]);
        for (what, gates, why, expected) in [
            ("a sidecar is not ready", json!([]), Some("ContainersNotReady"), Reason::PodsNotReady),
            ("a gate is closed", gates.clone(), Some("ReadinessGatesNotReady"), Reason::PodsNotReady),
            ("the gate was open", gates, None, Reason::MemberUnreachable),
        ] {
            let pod = json!({
                "metadata": { "name": "orders-cmq-0" },
                "spec": { "containers": [], "nodeName": "node-7", "readinessGates": gates },
                "status": {
                    "conditions": [{ "type": "Ready", "status": "False", "reason": why }],
                    "containerStatuses": [{
                        "name": "broker", "image": "", "imageID": "", "restartCount": 0, "ready": true,
                        "state": { "running": {} },
                    }],
                },
            });
            let trouble = view("orders", &serde_json::from_value(pod).unwrap()).unwrap().trouble;
            assert_eq!(trouble.map(|trouble| trouble.reason), Some(expected), "{what}");
        }
    }

    #[test]
    fn a_pod_that_ends_does_not_serve() {
        let mut ready = container(&json!({ "running": {} }), &json!({}), 0);
        assert!(!pod(ready.clone()).runs);
        ready["containerStatuses"][0]["started"] = json!(true);
        assert!(pod(ready.clone()).runs && !pod(ready.clone()).ready);
        ready["conditions"] = json!([{ "type": "Ready", "status": "True" }]);
        assert!(pod(ready.clone()).ready);
        let ending = json!({
            "metadata": { "name": "orders-cmq-0", "deletionTimestamp": "2030-01-01T00:00:00Z" },
            "status": ready,
        });
        let ending = view("orders", &serde_json::from_value(ending).unwrap()).unwrap();
        assert!(!ending.runs && !ending.ready && ending.ending);
    }
}
