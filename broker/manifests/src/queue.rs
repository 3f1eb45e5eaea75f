//! A Queue as a broker reads it, once its definition has nothing against it.

use cmq_admin::names::remedy_for_lost_naming;
use cmq_engine::attributes::{QueueAttributes, QueueKind};
use cmq_model::QueueDefinition;
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::Existing;
use super::definition::{API_VERSION, Kind};
use super::field::FieldError;

/// Characters of a Broker's name.
const BROKER_NAME_LENGTH_MAX: usize = 45;

/// An object of kind Queue that is right by itself. What it is to others is the caller's to work out.
#[derive(Clone, Debug, Deserialize)]
pub struct Queue {
    metadata: Metadata,
    pub(super) spec: Spec,
    /// It says more of its pods than that it has some, which means nothing to a broker that runs alone.
    #[serde(skip)]
    pub(super) has_placement: bool,
    /// The name of its Broker in a cluster, unless it has a `brokerRef`.
    #[serde(skip)]
    pub(super) own_broker: String,
}

#[derive(Clone, Debug, Deserialize)]
struct Metadata {
    name: String,
}

/// What a broker reads of the spec.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    pub(super) broker_ref: Option<BrokerRef>,
    pub(super) queue_name: Option<String>,
    #[serde(flatten)]
    definition: QueueDefinition,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct BrokerRef {
    pub(super) name: String,
    pub(super) namespace: Option<String>,
}

impl Queue {
    /// Reads an object.
    ///
    /// # Errors
    /// What the definition has against it.
    pub(super) fn read(object: Value) -> Result<Self, Vec<FieldError>> {
        let is_set = |field| object["spec"][field].as_object().is_some_and(|fields| !fields.is_empty());
        let has_placement = is_set("broker") || is_set("brokerRef");
        let object = Kind::Queue.check(object)?;
        let queue: Self = serde_json::from_value(object)
            .expect("the definition has these fields, and requires or fills in what is no option here");
        let errors = super::schedules::errors(&queue);
        if !errors.is_empty() {
            return Err(errors);
        }
        Ok(Self { has_placement, own_broker: own_broker_name(&queue.metadata.name), ..queue })
    }

    /// Reads a `spec` that a call brought, as strictly as that of a file.
    ///
    /// # Errors
    /// What the definition has against it.
    pub fn read_spec(namespace: &str, name: &str, spec: Value) -> Result<Self, Vec<FieldError>> {
        // In a call a null is more likely a bug of the caller than a wish to reset every attribute.
        if spec.is_null() {
            let path = super::field::FieldPath::of(["spec"]);
            return Err(vec![FieldError {
                path,
                problem: "is missing".into(),
                allowed: "{} for all defaults".into(),
            }]);
        }
        let mut object = json!({
            "apiVersion": API_VERSION,
            "kind": Kind::Queue.name(),
            "metadata": { "namespace": namespace, "name": name },
        });
        // The macro would copy it.
        object["spec"] = spec;
        Self::read(object)
    }

    /// The name by which clients call this queue.
    pub fn wire_name(&self) -> &str {
        self.spec.queue_name.as_deref().unwrap_or(&self.metadata.name)
    }

    /// Replaces [`Queue::wire_name`] by the name that a broker stores.
    pub fn set_wire_name(&mut self, name: String) {
        if name != self.wire_name() {
            self.spec.queue_name = Some(name);
        }
    }

    /// What the queue is to be.
    pub fn definition(&self) -> &QueueDefinition {
        &self.spec.definition
    }

    /// Name of the object of the dead-letter queue, in the same namespace.
    pub(super) fn dead_letter_queue(&self) -> Option<&str> {
        Some(&self.definition().dead_letter.as_ref()?.queue_ref.name)
    }

    /// What this object would change of a queue that exists, and may not.
    pub fn changes(&self, existing: &Existing) -> Vec<FieldError> {
        if let Some(remedy) = remedy_for_lost_naming(self.wire_name(), &existing.name) {
            let path = super::field::FieldPath::of(["metadata", "name"]);
            let problem = format!("its queue is stored as {:?}, a name per namespace", existing.name);
            return vec![FieldError { path, problem, allowed: remedy.into() }];
        }
        let same_name = *existing.name == *self.wire_name();
        let name = if same_name { self.spec.queue_name.as_deref() } else { Some(&*existing.name) };
        let before = fixed(name, existing.kind);
        Kind::Queue.check_change(
            &before,
            &fixed(self.spec.queue_name.as_deref(), QueueAttributes::from(self.definition()).kind),
        )
    }
}

/// Mirrors `Queue::own_broker_name` of `cmq-crds`, on which the broker does not depend.
fn own_broker_name(queue: &str) -> String {
    let label = queue.replace('.', "-");
    if label.len() <= BROKER_NAME_LENGTH_MAX && label.starts_with(char::is_alphabetic) {
        return label;
    }
    let hash = base16ct::lower::encode_string(&Sha256::digest(queue));
    format!("q-{label:.34}-{hash:.8}")
}

/// The part of an object that stays as it was made and means something to a broker.
fn fixed(queue_name: Option<&str>, kind: QueueKind) -> Value {
    let mut spec = json!({});
    if let Some(name) = queue_name {
        spec["queueName"] = name.into();
    }
    if let QueueKind::Fifo { deduplication } = kind {
        spec["fifo"]["deduplicationScope"] = json!(deduplication);
    }
    // The rules hold only for a queue that exists.
    json!({ "spec": spec, "status": { "attributes": {} } })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_has_no_more_shards_than_the_engine_allows() {
        let shards = &Kind::Broker.schema()["properties"]["spec"]["properties"]["shards"];
        assert!(shards["maximum"].as_u64().unwrap() <= u64::from(cmq_engine::limits::SHARDS_MAX));
    }

    #[test]
    fn own_brokers_are_named_as_in_a_cluster() {
        assert_eq!(["orders.fifo", "3d-jobs"].map(own_broker_name), ["orders-fifo", "q-3d-jobs-a6d451dc"]);
        let rules = Kind::Broker.schema()["x-kubernetes-validations"].to_string();
        assert!(rules.contains(&format!("name.size() <= {BROKER_NAME_LENGTH_MAX} ")), "{rules}");
    }
}
