use serde_json::json;

use super::*;
use crate::broker::roll::{SetView, Step};

fn broker(spec: serde_json::Value) -> Broker {
    let broker = json!({
        "apiVersion": "cmq.dev/v1alpha1", "kind": "Broker",
        "metadata": { "name": "orders", "namespace": "shop", "uid": "u", "generation": 3 },
        "spec": spec,
    });
    serde_json::from_value(broker).unwrap()
}

fn now() -> Timestamp {
    "2030-01-01T00:00:00Z".parse().unwrap()
}

fn pod(ready: bool, revision: &str, trouble: Option<(Reason, &str)>) -> PodView {
    PodView {
        ordinal: 0,
        name: "orders-cmq-0".into(),
        uid: "p".into(),
        revision: revision.into(),
        is_held_back: false,
        is_for_teams: false,
        startup: std::time::Duration::ZERO,
        node: None,
        zone: None,
        leads: None,
        runs: ready,
        ready,
        ending: false,
        created: now(),
        since: now(),
        trouble: trouble.map(|(reason, message)| Trouble { reason, message: message.into(), hard: true }),
    }
}

fn claim() -> ClaimView {
    let gi = 1 << 30;
    ClaimView {
        name: "data-orders-cmq-0".into(),
        bound: true,
        request: 10 * gi,
        capacity: 10 * gi,
        capacity_text: "10Gi".into(),
        ..ClaimView::default()
    }
}

fn set(current: &str, update: &str) -> Option<SetView> {
    Some(SetView { observed: true, current: current.into(), update: update.into(), ..SetView::default() })
}

fn settled<'a>(pods: &'a [PodView], claims: &'a [ClaimView]) -> Outcome<'a> {
    Outcome {
        pods,
        claims,
        set: set("a", "a"),
        members: Some(members::Step::Settled),
        roll: Some(Step::Settled),
        growth: Some(Growth::Settled),
        certificates: Standing {
            expire: Some(now() + crate::pki::certificate::LEAF_LIFE),
            ..Standing::default()
        },
        ..Outcome::default()
    }
}

/// The conditions as `Type=Status/Reason`.
fn conditions(broker: &Broker, outcome: &Outcome<'_>) -> Vec<String> {
    let status = status(broker, outcome, now());
    status.conditions.iter().map(|c| format!("{}={}/{}", c.type_, c.status, c.reason)).collect()
}

#[test]
fn all_is_well() {
    let (pods, claims) = ([pod(true, "a", None)], [claim()]);
    let broker = broker(json!({}));
    let outcome = Outcome { queues: 4, ..settled(&pods, &claims) };
    assert_eq!(
        conditions(&broker, &outcome),
        [
            "Ready=True/Serving",
            "AllReplicasReady=True/Serving",
            "StorageReady=True/StorageReady",
            "CertificatesReady=True/CertificatesValid"
        ]
    );
    let status = status(&broker, &outcome, now());
    assert_eq!(
        (status.replicas, status.ready_replicas, status.queues, status.observed_generation),
        (Some(1), Some(1), Some(4), Some(3))
    );
    assert_eq!(status.address.as_deref(), Some("http://orders-cmq.shop.svc:9324"));
    assert_eq!(status.storage.unwrap().smallest_capacity.as_deref(), Some("10Gi"));
    assert_eq!(status.rollout, None);
}

#[test]
fn storage_is_not_ready_between_two_replaced_volumes() {
    let (pods, claims) = ([pod(false, "a", None)], [claim()]);
    let outcome = Outcome { growth: Some(Growth::Replace(claim())), ..settled(&pods, &claims) };
    let conditions = conditions(&broker(json!({})), &outcome);
    assert!(conditions.contains(&"StorageReady=False/Resizing".to_owned()), "{conditions:?}");
}

#[test]
fn pods_that_share_a_node_are_named() {
    let said = |nodes: [Option<&str>; 3]| {
        let on = |(name, node): (_, Option<&str>)| PodView {
            name: String::from(name),
            node: node.map(Into::into),
            ..pod(true, "a", None)
        };
        let pods = Vec::from_iter(["a", "b", "c"].into_iter().zip(nodes).map(on));
        ready("orders", &broker(json!({ "replicas": 3 })).spec, &settled(&pods, &[])).message
    };
    assert_eq!(said([Some("x"), None, None]), "3 of 3 pods serve");
    assert_eq!(said([Some("x"), Some("y"), Some("x")]), "3 of 3 pods serve; a and c share the node x");
}

#[test]
fn a_damaged_volume_is_given_up_only_while_the_others_have_everything() {
    let info = |ordinal, damaged| (ordinal, Ok(BrokerInfo { damaged, ..BrokerInfo::default() }));
    let (one, two) =
        ([info(0, false), info(1, true), info(2, false)], [info(0, true), info(1, true), info(2, false)]);
    for (what, replicas, infos, members, deletes) in [
        ("all is well beside", 3, &one[..], members::Step::Settled, true),
        ("two pods", 2, &one[..2], members::Step::Settled, false),
        ("one is away", 3, &one[..2], members::Step::Settled, false),
        ("one is being filled", 3, &one, members::Step::Changing, false),
        ("two are damaged", 3, &two, members::Step::Settled, false),
    ] {
        let outcome = Outcome { infos, members: Some(members), ..Outcome::default() };
        let said =
            damaged_volumes("orders", &broker(json!({ "replicas": replicas })).spec, &outcome).unwrap();
        assert_eq!(said.contains("delete the claim data-orders-cmq-1"), deletes, "{what}: {said}");
    }
}

#[test]
fn the_same_look_gives_the_same_status() {
    let (pods, claims) = ([pod(false, "a", Some((Reason::CrashLooping, "no room")))], [claim()]);
    let mut broker = broker(json!({}));
    let outcome = Outcome { roll: Some(Step::Wait), ..settled(&pods, &claims) };
    let first = status(&broker, &outcome, now());
    broker.status = Some(first.clone());
    assert_eq!(status(&broker, &outcome, now() + std::time::Duration::from_secs(60)), first);
}

#[test]
fn a_table_of_looks() {
    let serving = [pod(true, "a", None)];
    let crashing = [pod(false, "a", Some((Reason::CrashLooping, "no room")))];
    let without_node = [
        pod(false, "a", Some((Reason::Unschedulable, "0/3 nodes"))),
        pod(false, "a", Some((Reason::Starting, "its broker is starting"))),
    ];
    let lost = [pod(false, "a", Some((Reason::VolumeLost, "the volume is empty")))];
    let claims = [claim()];
    let pending = [ClaimView { bound: false, capacity: 0, ..claim() }];
    let growing = [ClaimView { capacity: 5 << 30, ..claim() }];
    let full = [(0, Ok(BrokerInfo { ready: true, takes_sends: false, ..BrokerInfo::default() }))];
    let damaged = [(0, Ok(BrokerInfo { takes_sends: true, damaged: true, ..BrokerInfo::default() }))];
    let silent = [(0, Err("orders-cmq-0 cannot be reached".to_owned()))];
    let deleted = [ClaimView { ending: true, ..claim() }];
    let refusal = |reason, recoverable| Some(Refusal { reason, message: "x".into(), recoverable });
    let grow_refused = Growth::Refused(Refusal::new(Reason::ResizeRefused, "x"));
    let outdated = members::Step::Blocked(Refusal::waiting(Reason::VolumeLost, "x"));
    let fresh = || Outcome { growth: None, set: None, roll: Some(Step::Wait), ..settled(&[], &[]) };
    let (plain, stopped) = (broker(json!({})), broker(json!({ "stopped": true })));
    for (what, broker, outcome, expected) in [
        ("new", &plain, fresh(), vec!["Ready=False/Starting", "Reconciling=True/Starting"]),
        (
            "wrong from the start",
            &plain,
            Outcome { refusal: refusal(Reason::Invalid, false), roll: None, ..fresh() },
            vec!["Ready=False/Invalid", "Stalled=True/Invalid"],
        ),
        (
            "wrong while it serves",
            &plain,
            Outcome { refusal: refusal(Reason::Invalid, false), ..settled(&serving, &claims) },
            vec!["Ready=True/Invalid", "Stalled=True/Invalid", "AllReplicasReady=False/Invalid"],
        ),
        (
            "a Secret is missing",
            &plain,
            Outcome { refusal: refusal(Reason::SecretMissing, true), ..fresh() },
            vec!["Ready=False/SecretMissing", "Reconciling=True/SecretMissing"],
        ),
        (
            "former volumes",
            &plain,
            Outcome { refusal: refusal(Reason::VolumesRetained, true), ..fresh() },
            vec![
                "Ready=False/VolumesRetained",
                "Reconciling=True/VolumesRetained",
                "StorageReady=False/VolumesRetained",
            ],
        ),
        (
            "crashing",
            &plain,
            Outcome { roll: Some(Step::Wait), ..settled(&crashing, &claims) },
            vec![
                "Ready=False/CrashLooping",
                "Reconciling=True/CrashLooping",
                "AllReplicasReady=False/CrashLooping",
            ],
        ),
        (
            "one has no node, and one is starting",
            &plain,
            Outcome { roll: Some(Step::Wait), ..settled(&without_node, &claims) },
            vec!["Ready=False/Unschedulable"],
        ),
        (
            "volume lost",
            &plain,
            Outcome { roll: Some(Step::Wait), ..settled(&lost, &claims) },
            vec!["Ready=False/VolumeLost", "StorageReady=False/VolumeLost"],
        ),
        (
            "about to roll",
            &plain,
            Outcome { roll: Some(Step::Begin), ..settled(&serving, &claims) },
            vec!["Ready=True/Serving", "Reconciling=True/RollingOut", "AllReplicasReady=False/RollingOut"],
        ),
        (
            "rolling",
            &plain,
            Outcome { roll: Some(Step::Wait), set: set("a", "b"), ..settled(&serving, &claims) },
            vec!["Ready=True/Serving", "Reconciling=True/RollingOut", "AllReplicasReady=False/RollingOut"],
        ),
        (
            "no way back",
            &plain,
            Outcome {
                roll: Some(Step::GoBack(without_node[0].trouble.clone().unwrap())),
                set: set("a", "b"),
                ..settled(&serving, &claims)
            },
            vec!["Ready=True/Unschedulable", "Reconciling=True/Unschedulable"],
        ),
        (
            "taken back",
            &plain,
            Outcome { given_up: Some("no such image".into()), ..settled(&serving, &claims) },
            vec![
                "Ready=True/RolloutStuck",
                "Stalled=True/RolloutStuck",
                "AllReplicasReady=False/RolloutStuck",
            ],
        ),
        (
            "no volume yet",
            &plain,
            Outcome { roll: Some(Step::Wait), ..settled(&[], &pending) },
            vec!["Ready=False/VolumePending", "StorageReady=False/VolumePending"],
        ),
        (
            "scaling",
            &plain,
            Outcome { members: Some(members::Step::Changing), ..settled(&serving, &claims) },
            vec!["Ready=True/Serving", "Reconciling=True/Scaling", "AllReplicasReady=True/Serving"],
        ),
        (
            "an old volume is back",
            &plain,
            Outcome { members: Some(outdated), ..settled(&serving, &claims) },
            vec!["Ready=True/VolumeLost", "Reconciling=True/VolumeLost", "StorageReady=False/VolumeLost"],
        ),
        (
            "growing",
            &plain,
            settled(&serving, &growing),
            vec!["Ready=True/Serving", "Reconciling=True/Resizing", "StorageReady=False/Resizing"],
        ),
        (
            "cannot grow",
            &plain,
            Outcome { growth: Some(grow_refused), ..settled(&serving, &claims) },
            vec![
                "Ready=True/ResizeRefused",
                "Stalled=True/ResizeRefused",
                "StorageReady=False/ResizeRefused",
            ],
        ),
        (
            "a volume is being deleted",
            &plain,
            settled(&serving, &deleted),
            vec!["Ready=True/VolumeDeleted", "StorageReady=False/VolumeDeleted"],
        ),
        (
            "cannot be reached",
            &plain,
            Outcome { infos: &silent, ..settled(&serving, &claims) },
            vec!["Ready=True/BrokerUnreachable", "Reconciling=True/BrokerUnreachable"],
        ),
        (
            "full disk",
            &plain,
            Outcome { infos: &full, ..settled(&serving, &claims) },
            vec!["Ready=True/DiskFull", "StorageReady=False/DiskFull"],
        ),
        (
            "damaged data",
            &plain,
            Outcome { infos: &damaged, ..settled(&serving, &claims) },
            vec!["Ready=True/DataDamaged", "StorageReady=False/DataDamaged"],
        ),
        (
            "a damaged volume is being deleted",
            &plain,
            Outcome { infos: &damaged, ..settled(&serving, &deleted) },
            vec!["Ready=True/VolumeDeleted", "StorageReady=False/VolumeDeleted"],
        ),
        (
            "stopping",
            &stopped,
            settled(&serving, &claims),
            vec!["Ready=True/Stopped", "AllReplicasReady=False/Stopped"],
        ),
        (
            "stopped",
            &stopped,
            settled(&[], &claims),
            vec!["Ready=False/Stopped", "AllReplicasReady=False/Stopped"],
        ),
        (
            "paused",
            &plain,
            Outcome { paused: true, roll: None, growth: None, ..settled(&serving, &claims) },
            vec!["Ready=True/Paused", "Paused=True/Paused"],
        ),
        (
            "leaving",
            &plain,
            Outcome { leaving: Some(refusal(Reason::InUse, true)), ..settled(&serving, &claims) },
            vec!["Ready=True/Serving", "Reconciling=True/Deleting", "DeletionBlocked=True/InUse"],
        ),
    ] {
        let found = conditions(broker, &outcome);
        for condition in expected {
            assert!(found.iter().any(|c| c == condition), "{what}: {condition} is not in {found:?}");
        }
        let stalled = found.iter().any(|c| c.starts_with("Stalled"));
        assert!(!stalled || !found.iter().any(|c| c.starts_with("Reconciling")), "{what}: both in {found:?}");
    }
}

#[test]
fn three_serve_while_one_reaches_a_majority() {
    let three = broker(json!({ "replicas": 3 }));
    let claims = [claim()];
    for (serves, expected) in [(true, "Ready=True/Serving"), (false, "Ready=False/Starting")] {
        let pods = [pod(serves, "a", None)];
        let outcome = Outcome { roll: Some(Step::Wait), ..settled(&pods, &claims) };
        assert!(conditions(&three, &outcome).contains(&expected.to_owned()));
    }
}

#[test]
fn a_rotation_names_the_pod_that_it_waits_for() {
    let (pods, claims) = ([pod(false, "a", None)], [claim()]);
    let mut outcome = settled(&pods, &claims);
    (outcome.certificates.rotating, outcome.certificates.ignores_order) = (true, true);
    let conditions = status(&broker(json!({})), &outcome, now()).conditions;
    let message = &conditions.iter().find(|it| it.type_ == "CertificatesReady").unwrap().message;
    assert!(message.ends_with("It waits until orders-cmq-0 is ready."), "{message}");
}

#[test]
fn a_look_that_the_api_server_cuts_short_keeps_the_problems_of_volumes_that_it_could_not_see() {
    let (pods, claims) = ([pod(true, "a", None)], [claim()]);
    let stays = |reason, generation, growth| {
        let mut broker = broker(json!({}));
        let refused = Some(Growth::Refused(Refusal::new(reason, "a problem")));
        broker.status = Some(status(&broker, &Outcome { growth: refused, ..settled(&pods, &claims) }, now()));
        broker.metadata.generation = Some(generation);
        let refusal = Some(Refusal::waiting(Reason::ApiServerFails, "it is slow"));
        conditions(&broker, &Outcome { refusal, growth, ..settled(&pods, &claims) })
            .contains(&format!("StorageReady=False/{reason}"))
    };
    assert!(stays(Reason::ResizeRefused, 3, None));
    assert!(!stays(Reason::ResizeRefused, 3, Some(Growth::Settled)), "it got so far");
    assert!(!stays(Reason::ResizeRefused, 4, None), "the spec has changed");
    assert!(!stays(Reason::DiskFull, 3, None), "the pods would have said so");
}
