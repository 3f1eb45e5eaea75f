use cmq_crds::broker::BrokerStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use serde_json::json;

use super::*;
use crate::fixtures::{broker, dead_letters, queue};
use crate::verdict::Kind;

fn in_sync(mut queue: Queue) -> Queue {
    queue.status = Some(
        serde_json::from_value(json!({ "conditions": [{
            "type": "InSync", "status": "True", "reason": "Declared", "message": "", "observedGeneration": 1,
            "lastTransitionTime": "2026-01-01T00:00:00Z",
        }] }))
        .unwrap(),
    );
    queue
}

fn news(queue: &Queue, change: Change) -> Option<Reason> {
    outcome(queue, true, None, &Declared::Changed(change)).news.map(|(reason, _)| reason)
}

#[test]
fn what_changes_under_a_queue_that_was_in_sync_is_drift() {
    let fresh = queue("orders", 0, json!({}));
    assert_eq!(news(&fresh, Change::Created), Some(Reason::Declared));
    assert_eq!(news(&fresh, Change::Updated), None);
    assert_eq!(news(&fresh, Change::Adopted), Some(Reason::Adopted));
    let mut settled = in_sync(fresh);
    assert_eq!(news(&settled, Change::Created), Some(Reason::DriftCorrected));
    assert_eq!(news(&settled, Change::Updated), Some(Reason::DriftCorrected));
    assert_eq!(outcome(&settled, true, None, &Declared::Unchanged).news, None);
    settled.metadata.generation = Some(2);
    assert_eq!(news(&settled, Change::Updated), None, "the user changed it");
}

#[test]
fn a_new_key_of_a_move_is_no_drift() {
    let old = in_sync(queue("orders", 0, json!({ "drainTo": { "name": "next" } })));
    assert_eq!(news(&old, Change::Updated), None);
}

#[test]
fn a_move_waits_for_engine_version_6() {
    let mut main = broker("main");
    for spec in
        [json!({ "drainTo": { "name": "next" } }), json!({ "source": { "queueRef": { "name": "old" } } })]
    {
        let orders = queue("orders", 0, spec);
        for (version, expected) in [(5, Err(Reason::EngineWaits)), (6, Ok(()))] {
            main.status.as_mut().unwrap().engine_version = Some(version);
            assert_eq!(gate(&orders, &Home::of(&orders), &main).map_err(|verdict| verdict.reason), expected);
        }
    }
}

#[test]
fn a_queue_without_its_dead_letter_queue_waits() {
    let orders = queue("orders", 0, dead_letters("dead"));
    assert!(request(&orders, true).spec.definition.dead_letter.is_some());
    assert!(fallback(&request(&orders, true), None).spec.definition.dead_letter.is_none());
    let missing = Some("Queue shop/dead does not exist".into());
    let waits = outcome(&orders, true, missing, &Declared::Changed(Change::Created));
    assert_eq!((waits.verdict.kind, waits.verdict.reason), (Kind::Waiting, Reason::DeadLetterQueueMissing));
    assert_eq!(waits.news.unwrap().0, Reason::Declared);
}

#[test]
fn pods_and_programs_are_not_told_to_the_broker() {
    let pods = json!({ "podTemplate": { "spec": { "a": "b" } } });
    let mut own = queue("orders", 0, json!({ "broker": pods, "bindingSecretName": "binding" }));
    own.metadata.annotations = Some([(labels::ADOPT.to_owned(), "true".to_owned())].into());
    assert!(!request(&own, false).adopt);
    let request = request(&own, true);
    assert_eq!((&request.spec.broker, &request.spec.binding_secret_name), (&None, &None));
    assert_eq!(request.spec.broker_ref.as_ref().map(|broker| broker.name.as_str()), Some("orders"));
    assert!(request.adopt);
}

#[test]
fn a_broker_is_asked_only_when_it_can_answer() {
    let (orders, mut main) = (queue("orders", 0, json!({})), broker("main"));
    let reason =
        |broker: &Broker| gate(&orders, &Home::of(&orders), broker).map_err(|verdict| verdict.reason);
    assert_eq!(reason(&main), Ok(()));
    let status = main.status.take().unwrap();
    assert_eq!(reason(&main), Err(Reason::BrokerNotReady));
    let ready = Condition {
        status: "False".into(),
        reason: "ImagePullFailed".into(),
        ..status.conditions[0].clone()
    };
    main.status = Some(BrokerStatus { conditions: vec![ready], ready_replicas: Some(0), ..status });
    assert_eq!(reason(&main), Err(Reason::ImagePullFailed), "the cause comes along");
    main.spec.stopped = true;
    assert_eq!(reason(&main), Err(Reason::BrokerStopped));
    main.metadata.deletion_timestamp = serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
    assert_eq!(reason(&main), Err(Reason::BrokerDeleting));
}

#[test]
fn a_receive_rate_waits_for_its_engine_version() {
    let reason = |spec, engine_version| {
        let (orders, mut main) = (queue("orders", 0, spec), broker("main"));
        main.status.as_mut().unwrap().engine_version = Some(engine_version);
        gate(&orders, &Home::of(&orders), &main).map_err(|verdict| verdict.reason)
    };
    assert_eq!(reason(json!({ "receivesPerSecond": 5 }), 5), Err(Reason::EngineWaits));
    assert_eq!(reason(json!({ "receivesPerSecond": 5 }), 6), Ok(()));
    assert_eq!(reason(json!({}), 5), Ok(()));
}

#[test]
fn another_team_takes_nothing_over_without_the_brokers_owner() {
    let (mut theirs, mut main) = (queue("bills", 0, json!({})), broker("main"));
    assert!(may_adopt(&theirs, &main), "of the same namespace");
    theirs.metadata.namespace = Some("team-b".into());
    assert!(!may_adopt(&theirs, &main));
    let exists = Declared::Refused(Problem {
        namespace: "team-b".into(),
        name: "bills".into(),
        queue_name: None,
        code: ProblemCode::Exists,
        message: "queue bills exists".into(),
        allowed: Some("adopt: true".into()),
    });
    let verdict = |may_adopt| outcome(&theirs, may_adopt, None, &exists).verdict;
    assert_eq!(verdict(false).reason, Reason::AdoptionNotAllowed);
    assert_eq!(verdict(true).reason, Reason::QueueExists);
    let allowed = "team-a/bills, team-b/bills".to_owned();
    main.metadata.annotations = Some([(labels::MAY_ADOPT.to_owned(), allowed)].into());
    assert!(may_adopt(&theirs, &main));
    theirs.spec.queue_name = Some("payroll".into());
    assert!(!may_adopt(&theirs, &main), "the same object asks for another queue");
}

#[test]
fn a_team_is_not_told_who_has_a_name() {
    let taken = Declared::Refused(Problem {
        namespace: "team-b".into(),
        name: "bills".into(),
        queue_name: None,
        code: ProblemCode::NameTaken,
        message: "queue bills is declared by Queue team-a/merger (cluster)".into(),
        allowed: None,
    });
    let mut bills = queue("bills", 0, json!({ "brokerRef": { "name": "main", "namespace": "platform" } }));
    for (namespace, is_told) in [("platform", true), ("team-b", false)] {
        bills.metadata.namespace = Some(namespace.into());
        let verdict = outcome(&bills, true, None, &taken).verdict;
        assert_eq!(verdict.reason, Reason::OtherQueueDeclares);
        assert_eq!(verdict.detail.contains("team-a"), is_told, "{}", verdict.detail);
    }
}
