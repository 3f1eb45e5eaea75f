//! The rules of the reconcile loop. Each case runs for a Queue, a Topic and a Subscription.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;

use crate::cluster::api::kinds::named;
use crate::cluster::api::store::Deletion;
use crate::cluster::faults::{Faults, Plan, WriteFailure};
use crate::cluster::operator::{Operator, run_to_rest};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{SHOP, annotate, apply, broker, condition, delete, get, ready, set, text};
use crate::cluster::world::{Snapshot, World};

/// Each kind, with a field of its spec and a new value for it. The object of each is named `work`.
const KINDS: [(&str, &str, i32); 3] = [
    ("Queue", "/spec/delaySeconds", 5),
    ("Topic", "/spec/maxMessageBytes", 2_048),
    ("Subscription", "/spec/http/maxConcurrency", 2),
];
const MINUTE: Duration = Duration::from_secs(60);

struct Case {
    kind: &'static str,
    change: (&'static str, i32),
    world: World,
    faults: Faults,
    operator: Operator,
}

impl Case {
    fn change_spec(&self) {
        set(&self.world, self.kind, "work", self.change.0, json!(self.change.1));
    }

    fn condition(&self, name: &str) -> String {
        condition(&self.world, self.kind, "work", name)
    }

    fn object(&self) -> Value {
        get(&self.world, self.kind, "work")
    }

    fn deletion_events(&self) -> Vec<String> {
        let store = self.world.server.read();
        let events = store.list(named("Event"), Some(SHOP));
        let events =
            events.filter(|event| event["regarding"]["kind"] == self.kind && event["action"] == "Delete");
        events.map(|event| text(&event["reason"])).collect()
    }

    async fn settle(&mut self) {
        run_to_rest(&self.world, &self.faults, &mut self.operator).await;
    }
}

/// Runs a test once for each kind, in a cluster with a ready object of that kind.
fn for_each_kind(test: impl AsyncFn(&mut Case)) {
    for (kind, field, value) in KINDS {
        simulated(async {
            let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
            let operator = Operator::start(&world, &faults);
            broker(&world, "bus", json!({}));
            let on_bus = json!({ "brokerRef": { "name": "bus" } });
            apply(&world, if kind == "Queue" { kind } else { "Topic" }, "work", on_bus);
            if kind == "Subscription" {
                let http = json!({ "url": "http://shipping.shop.svc/events" });
                apply(&world, kind, "work", json!({ "topicRef": { "name": "work" }, "http": http }));
            }
            let mut case = Case { kind, change: (field, value), world, faults, operator };
            case.settle().await;
            ready(&case.world, kind, &["work"]);
            test(&mut case).await;
        });
    }
}

#[test]
fn a_403_reaches_the_status_and_is_retried() {
    for_each_kind(async |case| {
        let kind = case.kind;
        let write = format!("Patch(Apply) {kind} shop/work/status");
        case.faults.plan(vec![Plan { act: 0, write, nth: 0, fault: WriteFailure::Forbidden }]);
        case.change_spec();
        sleep(Duration::from_millis(500)).await;
        assert_eq!(case.condition("Stalled"), "True Refused", "{kind}");
        let metrics = case.operator.metrics.registry().gather();
        let metrics = prometheus::TextEncoder::new().encode_to_string(&metrics).unwrap();
        let counted = format!(r#"errors_total{{kind="{}",reason="forbidden"}} 1"#, kind.to_lowercase());
        assert!(metrics.contains(&counted), "{metrics}");
        case.settle().await;
        ready(&case.world, kind, &["work"]);
    });
}

#[test]
fn a_finalizer_that_cannot_be_removed_reaches_the_status_after_the_event() {
    for_each_kind(async |case| {
        let kind = case.kind;
        let write = format!("Patch(Json) {kind} shop/work");
        let plan = Plan { act: 0, write, nth: 0, fault: WriteFailure::Internal };
        case.faults.plan(vec![plan; 1_000]);
        delete(&case.world, kind, "work");
        sleep(MINUTE).await;
        assert_eq!(case.condition("DeletionBlocked"), "True ApiServerFails", "{kind}");
        assert!(case.deletion_events().contains(&"Withdrawn".into()), "{kind}");
        case.faults.plan(Vec::new());
        sleep(2 * MINUTE).await;
        assert!(case.object().is_null(), "{kind}");
    });
}

#[test]
fn a_pause_holds_a_change_back() {
    for_each_kind(async |case| {
        let kind = case.kind;
        let declares =
            |case: &Case| case.faults.take_writes().iter().any(|write| write.starts_with("declare"));
        annotate(&case.world, kind, "work", "cmq.dev/paused", json!("true"));
        case.faults.take_writes();
        case.change_spec();
        case.settle().await;
        assert_eq!((case.condition("Paused").as_str(), declares(case)), ("True Paused", false), "{kind}");
        annotate(&case.world, kind, "work", "cmq.dev/paused", Value::Null);
        case.settle().await;
        assert_eq!((case.condition("Paused").as_str(), declares(case)), ("", true), "{kind}");
    });
}

#[test]
fn a_deletion_does_not_wait_for_a_broker_that_is_gone() {
    for_each_kind(async |case| {
        let kind = case.kind;
        annotate(&case.world, "Broker", "bus", "cmq.dev/force-delete", json!("true"));
        delete(&case.world, "Broker", "bus");
        case.settle().await;
        assert!(get(&case.world, "Broker", "bus").is_null() && case.object().is_object(), "{kind}");
        delete(&case.world, kind, "work");
        sleep(MINUTE).await;
        assert!(case.object().is_null(), "{kind}");
        assert_eq!(case.deletion_events(), ["BrokerGone"], "{kind}");
    });
}

#[test]
fn the_end_of_a_namespace_does_not_wait_for_a_stopped_broker() {
    for_each_kind(async |case| {
        set(&case.world, "Broker", "bus", "/spec/stopped", json!(true));
        case.settle().await;
        let namespaces = named("Namespace");
        case.world.server.write(|store| store.delete(namespaces, "", SHOP, &Deletion::default())).unwrap();
        case.settle().await;
        assert!(case.world.server.read().get(namespaces, "", SHOP).is_none(), "{}", case.kind);
    });
}

#[test]
fn a_silent_broker_gets_its_minute_however_old_the_deletion_is() {
    for_each_kind(async |case| {
        let kind = case.kind;
        // The policies under which giving up loses nothing.
        let policy = if kind == "Queue" { "Retain" } else { "Delete" };
        set(&case.world, kind, "work", "/spec/deletionPolicy", json!(policy));
        case.settle().await;
        case.operator.kill();
        case.world.brokers().unreachable.insert("shop/bus-cmq-0".into());
        delete(&case.world, "Broker", "bus");
        delete(&case.world, kind, "work");
        sleep(5 * MINUTE).await;
        case.operator = Operator::start(&case.world, &case.faults);
        sleep(MINUTE / 2).await;
        assert!(case.object().is_object(), "{kind}");
        sleep(5 * MINUTE).await;
        assert!(case.object().is_null(), "{kind}");
    });
}
