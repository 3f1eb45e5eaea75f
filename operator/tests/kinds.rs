//! What the definitions take, the operator's types read, and write again as it was.

use std::fmt::Debug;

use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::queue::{Queue, QueueSpec};
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::Topic;
use cmq_manifests::definition::Kind;
use kube::CustomResourceExt;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

const QUEUES: &str = include_str!("../../crds/tests/cases/valid.yaml");
const BROKERS: &str = include_str!("../../crds/tests/cases/broker-valid.yaml");
const TOPICS: &str = include_str!("../../crds/tests/cases/topic-valid.yaml");
const SUBSCRIPTIONS: &str = include_str!("../../crds/tests/cases/subscription-valid.yaml");

/// The objects as an API server keeps them, with every default.
fn kept(kind: Kind, cases: &str) -> Vec<Value> {
    let objects = cases.split("\n---\n").map(|text| serde_saphyr::from_str(text).unwrap());
    objects.map(|object: Value| kind.check(object).unwrap()).collect()
}

fn check<K: Serialize + DeserializeOwned + PartialEq + Debug>(kind: Kind, cases: &str) {
    for object in kept(kind, cases) {
        let read: K = serde_json::from_value(object).unwrap();
        let written = kind.check(serde_json::to_value(&read).unwrap()).unwrap();
        assert_eq!(serde_json::from_value::<K>(written).unwrap(), read);
    }
}

#[test]
fn a_stored_object_reads_back() {
    check::<Queue>(Kind::Queue, QUEUES);
    check::<Broker>(Kind::Broker, BROKERS);
    check::<Topic>(Kind::Topic, TOPICS);
    check::<Subscription>(Kind::Subscription, SUBSCRIPTIONS);
}

#[test]
fn left_out_fields_have_the_defaults_of_the_type() {
    let queue: Queue = serde_json::from_value(kept(Kind::Queue, QUEUES).remove(0)).unwrap();
    assert_eq!(queue.spec, QueueSpec { broker: Some(BrokerSpec::default()), ..QueueSpec::default() });
    let broker: Broker = serde_json::from_value(kept(Kind::Broker, BROKERS).remove(0)).unwrap();
    assert_eq!(broker.spec, BrokerSpec::default());
    assert_eq!(queue.wire_name(), "least");
}

#[test]
fn the_plural_and_the_names_stay() {
    let names = Queue::crd().spec.names;
    assert_eq!((names.plural.as_str(), names.kind.as_str()), ("queues", "Queue"));
    assert_eq!((names.short_names, names.categories), (Some(vec!["cq".into()]), Some(vec!["cmq".into()])));
    let names = Broker::crd().spec.names;
    assert_eq!((names.plural.as_str(), names.kind.as_str()), ("brokers", "Broker"));
    assert_eq!((names.short_names, names.categories), (Some(vec!["cbr".into()]), Some(vec!["cmq".into()])));
}
