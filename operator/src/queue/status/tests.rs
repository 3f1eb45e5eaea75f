use serde_json::json;

use super::*;
use crate::admin::CallError;
use crate::fixtures::{broker, queue};
use crate::queue_state::{broker_of, is_on_broker};
use crate::reason::Reason;
use crate::verdict::GRACE;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn found<'a>(verdict: &'a Verdict, broker: &'a Broker) -> Found<'a> {
    let binding = Standing::default();
    Found {
        stored_name: "orders",
        verdict,
        failing_for: Duration::ZERO,
        deleting: false,
        broker: Some(broker),
        binding,
        coarse: None,
        pending_consent: None,
        links: Links::default(),
    }
}

/// Conditions as `Type=Status/Reason`.
fn conditions(status: &QueueStatus) -> String {
    let one = |c: &Condition| format!("{}={}/{}", c.type_, c.status, c.reason);
    status.conditions.iter().map(one).collect::<Vec<_>>().join(" ")
}

fn unreachable() -> Verdict {
    Verdict::of_call(&CallError::Unreachable { pod: "main-cmq-0".into(), problem: "refused".into() })
}

#[test]
fn a_settled_queue_is_ready_and_the_same_again_is_no_write() {
    let (mut orders, main) = (queue("orders", 0, json!({})), broker("main"));
    let settled = Verdict::settled();
    let first = status(&orders, &found(&settled, &main), at(10));
    assert_eq!(conditions(&first), "Ready=True/Declared InSync=True/Declared BrokerReachable=True/Answering");
    assert_eq!(first.address.as_deref(), Some("http://main-cmq.shop.svc:9324"));
    assert_eq!((first.broker.as_deref(), first.observed_generation), (Some("shop/main"), Some(1)));
    // As it comes back from the API server.
    let stored: QueueStatus = serde_json::from_value(serde_json::to_value(&first).unwrap()).unwrap();
    orders.status = Some(stored.clone());
    assert_eq!(status(&orders, &found(&settled, &main), at(99)), stored);
    assert!(is_on_broker(&orders) && was_in_sync(&orders));
    orders.metadata.generation = Some(2);
    assert!(!was_in_sync(&orders), "another spec is wanted");
}

#[test]
fn a_short_outage_does_not_end_ready_and_a_long_one_makes_it_unknown() {
    let (mut orders, main) = (queue("orders", 0, json!({})), broker("main"));
    let verdict = unreachable();
    let ready = |queue: &Queue, verdict: &Verdict, seconds| {
        let found = Found { failing_for: Duration::from_secs(seconds), ..found(verdict, &main) };
        conditions(&status(queue, &found, at(20)))
    };
    assert!(ready(&orders, &verdict, 0).starts_with("Ready=Unknown/BrokerUnreachable"), "never was ready");
    orders.status = Some(status(&orders, &found(&Verdict::settled(), &main), at(10)));
    let short = ready(&orders, &verdict, 59);
    assert_eq!(
        short,
        "Ready=True/BrokerUnreachable Reconciling=True/BrokerUnreachable InSync=False/BrokerUnreachable \
         BrokerReachable=False/BrokerUnreachable"
    );
    assert!(ready(&orders, &verdict, 60).starts_with("Ready=Unknown/BrokerUnreachable"));
    let starting = Verdict::down(&broker_of(&orders), &Broker::new("main", Default::default()));
    assert!(ready(&orders, &starting, 5).starts_with("Ready=True/BrokerNotReady"));
    assert!(ready(&orders, &starting, 60).starts_with("Ready=False/BrokerNotReady"));
    let stopped = Verdict::resting(Reason::BrokerStopped, "");
    assert_eq!(ready(&orders, &stopped, 0), "Ready=False/BrokerStopped InSync=False/BrokerStopped");
}

#[test]
fn a_user_error_stalls_and_a_queue_that_serves_goes_on() {
    let (mut orders, main) = (queue("orders", 0, json!({})), broker("main"));
    let chain = Verdict::user_error(Reason::DeadLetterChain, "the dead letters of x go to y");
    let fresh = status(&orders, &found(&chain, &main), at(10));
    assert_eq!(
        conditions(&fresh),
        "Ready=False/DeadLetterChain Stalled=True/DeadLetterChain InSync=False/DeadLetterChain"
    );
    let message = &fresh.conditions[0].message;
    assert_eq!(message, "the dead letters of x go to y. Remove spec.deadLetter from one of the queues.");
    orders.status = Some(status(&orders, &found(&Verdict::settled(), &main), at(10)));
    let serving = status(&orders, &found(&chain, &main), at(20));
    assert!(conditions(&serving).starts_with("Ready=True/DeadLetterChain Stalled=True/DeadLetterChain"));
    let gone = Verdict::waiting(Reason::BrokerNotFound, "");
    assert!(
        conditions(&status(&orders, &found(&gone, &main), at(20))).starts_with("Ready=False/BrokerNotFound")
    );
}

#[test]
fn a_blocked_deletion_says_why() {
    let (orders, main) = (queue("orders", 0, json!({})), broker("main"));
    let verdict =
        Verdict { reachable: Some(true), ..Verdict::waiting(Reason::NotEmpty, "orders holds messages") };
    let found = Found { deleting: true, ..found(&verdict, &main) };
    assert_eq!(
        conditions(&status(&orders, &found, at(10))),
        "Ready=False/NotEmpty Reconciling=True/NotEmpty BrokerReachable=True/Answering DeletionBlocked=True/NotEmpty"
    );
    let silent = CallError::Unreachable { pod: "main-cmq-0".into(), problem: "no route".into() };
    let silent = Verdict::of_call(&silent);
    let blocked = status(&orders, &Found { verdict: &silent, ..found }, at(10));
    let ready = &blocked.conditions[0].message;
    assert!(ready.contains("no route") && ready.contains("cmq.dev/force-delete"), "{ready}");
}

#[test]
fn the_hint_to_force_says_what_goes_with_the_queue() {
    let spec = json!({ "broker": { "storage": { "deletionPolicy": "Delete" } } });
    let (orders, own, silent) = (queue("orders", 0, spec), broker("orders"), unreachable());
    let blocked = status(&orders, &Found { deleting: true, ..found(&silent, &own) }, at(10));
    let ready = &blocked.conditions[0].message;
    assert!(!ready.contains("only the object") && ready.contains("volumes"), "{ready}");
}

#[test]
fn what_no_watch_shows_is_looked_at_again_soon() {
    let exists = Verdict { reachable: Some(true), ..Verdict::user_error(Reason::QueueExists, "") };
    for (verdict, unseen) in [
        (Verdict::user_error(Reason::NamespaceNotAllowed, ""), true),
        (exists, true),
        (Verdict::user_error(Reason::DeadLetterChain, ""), false),
    ] {
        assert_eq!(verdict.ends_unseen(), unseen, "{}", verdict.reason);
    }
}

#[test]
fn a_broker_that_stays_down_is_left_to_the_watch() {
    let (orders, main) = (queue("orders", 0, json!({})), Broker::new("main", Default::default()));
    let down = Verdict::down(&broker_of(&orders), &main);
    let wait = |failing_for| crate::queue::wait(&Found { failing_for, ..found(&down, &main) }, None);
    assert!(wait(Duration::ZERO) < GRACE, "Ready has to end in time");
    assert!(wait(GRACE) >= crate::retry::SETTLED);
}

#[test]
fn own_pods_and_tls_show() {
    let (orders, mut own) = (queue("orders", 0, json!({ "broker": {} })), broker("orders"));
    own.spec.tls.client = Some(Default::default());
    let coarse = Coarse { backlog: 1_200, oldest: Some("3h".into()), ..Coarse::default() };
    let settled = Verdict::settled();
    let shown = status(&orders, &Found { coarse: Some(coarse), ..found(&settled, &own) }, at(10));
    assert_eq!((shown.replicas, shown.ready_replicas), (Some(1), Some(1)));
    assert_eq!(shown.selector.as_deref(), Some("a=b"));
    assert_eq!(shown.address.as_deref(), Some("https://orders-cmq.shop.svc:9324"));
    assert_eq!((shown.backlog, shown.oldest.as_deref()), (Some(1_200), Some("3h")));
    assert_eq!(shown.queue_name.as_deref(), Some("orders"));
    assert_eq!(
        shown.attributes,
        Some(EffectiveAttributes::of(
            &orders.spec.definition.settings,
            orders.spec.definition.dead_letter.clone().map(|rule| rule.queue_ref.name)
        ))
    );
    // The address of a Broker that does not consent is nobody's business.
    let denied = Verdict::user_error(Reason::NamespaceNotAllowed, "");
    assert_eq!(status(&orders, &found(&denied, &own), at(10)).address, None);
}

#[test]
fn consumers_that_are_late_are_told() {
    let (mut orders, main) = (queue("orders", 0, json!({ "visibilityTimeoutSeconds": 30 })), broker("main"));
    let settled = Verdict::settled();
    let mut look = |coarse: Option<Option<u32>>| {
        let coarse = coarse.map(|late_work_seconds| Coarse { late_work_seconds, ..Coarse::default() });
        let shown = status(&orders, &Found { coarse, ..found(&settled, &main) }, at(10));
        orders.status = Some(shown.clone());
        assert!(conditions(&shown).starts_with("Ready=True/Declared"), "{}", conditions(&shown));
        let late = condition::find(&shown.conditions, ConditionType::ConsumersLate);
        late.map(|late| late.message.clone()).unwrap_or_default()
    };
    assert_eq!(look(None), "");
    let message = look(Some(Some(300)));
    assert!(message.contains("up to 300 s for 99 %") && message.contains("Seconds is 30."), "{message}");
    assert_eq!(look(None), message, "an operator that starts has not asked yet");
    assert_eq!(look(Some(None)), "");
    assert_eq!(look(Some(Some(20))), "", "the timeout was raised since they were late");
}

#[test]
fn pausing_keeps_what_is_known() {
    let (mut orders, main) = (queue("orders", 0, json!({})), broker("main"));
    orders.status = Some(status(&orders, &found(&Verdict::settled(), &main), at(10)));
    orders.metadata.generation = Some(2);
    let paused = paused(&orders, Some(&main), at(20));
    assert_eq!(conditions(&paused), "Ready=True/Paused Paused=True/Paused");
    assert_eq!((paused.observed_generation, paused.address.is_some()), (Some(2), true));
}

/// A Broker that serves, and says this too.
fn serving_and(condition: &str, reason: &str) -> Broker {
    let mut broker = broker("orders");
    let conditions = &mut broker.status.as_mut().unwrap().conditions;
    let said = Condition {
        type_: condition.into(),
        reason: reason.into(),
        message: "so it is.".into(),
        ..conditions[0].clone()
    };
    conditions.push(said);
    broker
}

#[test]
fn pods_that_are_not_as_the_spec_says_show_on_the_queue_that_has_them() {
    let (own, shared) = (queue("orders", 0, json!({ "broker": {} })), queue("bills", 0, json!({})));
    let settled = Verdict::settled();
    let shown = |queue: &Queue, broker: &Broker| {
        let conditions = status(queue, &found(&settled, broker), at(10)).conditions.clone();
        let message = conditions[0].message.clone();
        let of = |c: &Condition| format!("{}={}/{}", c.type_, c.status, c.reason);
        (conditions.iter().take(2).map(of).collect::<Vec<_>>().join(" "), message)
    };
    let refused = serving_and("Stalled", "ResizeRefused");
    let (conditions, message) = shown(&own, &refused);
    assert_eq!(conditions, "Ready=True/ResizeRefused Stalled=True/ResizeRefused");
    assert!(message.starts_with("so it is. Set spec.broker.storage.size back"), "{message}");
    assert_eq!(shown(&shared, &refused).0, "Ready=True/Declared InSync=True/Declared");
    let rolls = serving_and("Reconciling", "RollingOut");
    assert_eq!(shown(&own, &rolls).0, "Ready=True/Declared Reconciling=True/RollingOut");
    let mut changed = broker("orders");
    changed.metadata.generation = Some(2);
    assert_eq!(shown(&own, &changed).0, "Ready=True/Declared Reconciling=True/Changing");
}

#[test]
fn the_cause_of_a_broker_that_does_not_serve_is_told_without_reading_it() {
    let mut down = broker("main");
    let ready = &mut down.status.as_mut().unwrap().conditions[0];
    (ready.status, ready.reason, ready.message) =
        ("False".into(), "Unschedulable".into(), "no node has room".into());
    let orders = queue("orders", 0, json!({}));
    let verdict = Verdict::down(&broker_of(&orders), &down);
    let ready = &status(&orders, &found(&verdict, &down), at(10)).conditions[0];
    assert_eq!((ready.status.as_str(), ready.reason.as_str()), ("False", "Unschedulable"));
    let message = &ready.message;
    assert!(
        message.starts_with("Broker shop/main: no node has room. For the owner of the Broker: Free or add"),
        "{message}"
    );
}

#[test]
fn a_queue_is_not_ready_while_programs_wait_for_their_secret() {
    let (orders, main) = (queue("orders", 0, json!({ "bindingSecretName": "binding" })), broker("main"));
    let settled = Verdict::settled();
    let with = |missing, trouble| {
        let binding = Standing { name: Some("binding".into()), missing, trouble, retry: None };
        conditions(&status(&orders, &Found { binding, ..found(&settled, &main) }, at(10)))
    };
    let waiting = Verdict::waiting(Reason::SecretMissing, "Secret keys does not exist yet");
    let rest = "InSync=True/Declared BrokerReachable=True/Answering";
    let pending = |ready| format!("Ready={ready}/SecretMissing Reconciling=True/SecretMissing {rest}");
    assert_eq!(with(false, None), format!("Ready=True/Declared {rest}"));
    assert_eq!(with(true, Some(waiting.clone())), pending("False"));
    assert_eq!(with(false, Some(waiting)), pending("True"), "programs have what was right before");
    let taken = Verdict::user_error(Reason::NameConflict, "Secret binding exists");
    let stalled = format!("Ready=False/NameConflict Stalled=True/NameConflict {rest}");
    assert_eq!(with(true, Some(taken)), stalled);
}
