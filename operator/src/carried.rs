//! Fields that the Queue and Broker types of 0.2.0 cannot hold, or only in part. They travel as the fields of [`crate::sharing`] do.

use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::current::OwnBrokerSpec;
use cmq_crds::queue::Queue;
use kube::{Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(crate) const TRACE: &str = "/spec/trace";
pub(crate) const SCHEDULES: &str = "/spec/schedules";
pub(crate) const SCHEDULE_STATUSES: &str = "/status/schedules";
const BROKER: [&str; 3] = ["/spec/backup", "/spec/restore", "/spec/push"];
const OWN_BROKER: [&str; 3] = ["/spec/broker/backup", "/spec/broker/restore", "/spec/broker/push"];

fn pointers(kind: &str) -> Vec<&'static str> {
    match kind {
        "Broker" => BROKER.to_vec(),
        "Queue" => [[TRACE, SCHEDULES, SCHEDULE_STATUSES], OWN_BROKER].concat(),
        _ => Vec::new(),
    }
}

/// Copies the fields of an object to its annotations.
pub(crate) fn carry(kind: &str, object: &mut Value) {
    for pointer in pointers(kind) {
        if let Some(text) = object.pointer(pointer).map(Value::to_string) {
            object["metadata"]["annotations"][annotation(pointer)] = text.into();
        }
    }
}

/// A field of an object that was read through [`crate::watch`].
pub(crate) fn field<T: DeserializeOwned>(object: &impl Resource, pointer: &str) -> Option<T> {
    serde_json::from_str(object.annotations().get(&annotation(pointer))?).ok()
}

/// An object as JSON, in which the blocks that its type holds in part are complete.
pub(crate) fn to_json<K: Resource<DynamicType = ()> + Serialize>(object: &K) -> Value {
    let mut whole = json!(object);
    for pointer in pointers(&K::kind(&())) {
        if let (Some(part), Some(block)) = (whole.pointer_mut(pointer), field::<Value>(object, pointer)) {
            *part = block;
        }
    }
    whole
}

/// The spec of a Broker with the newer fields of `backup`, `restore` and `push`.
pub(crate) fn broker_spec(broker: &Broker) -> OwnBrokerSpec {
    complete(broker.spec.clone(), broker, BROKER)
}

/// The same for the spec of a Queue's own Broker.
pub(crate) fn own_broker_spec(spec: BrokerSpec, queue: &Queue) -> OwnBrokerSpec {
    complete(spec, queue, OWN_BROKER)
}

/// No block falls back to its released part, because that would make backups without `encryptTo`.
fn complete(spec: BrokerSpec, object: &impl Resource, [backup, restore, push]: [&str; 3]) -> OwnBrokerSpec {
    let mut spec = OwnBrokerSpec::from(spec);
    spec.backup = field(object, backup);
    spec.restore = field(object, restore);
    spec.push = field(object, push);
    spec
}

/// The API server refuses this key, so no user can forge it.
fn annotation(pointer: &str) -> String {
    format!("cmq.dev{pointer} (in memory)")
}
