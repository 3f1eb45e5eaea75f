//! Whether an object is one that a cluster would take, by the definitions that a cluster has: `crds/manifests`.
//!
//! First the schema, then the CEL rules: how fields relate, and which of them stay as they were made.

use std::sync::LazyLock;

use kube_cel::{CompiledSchema, ValidationError};
use serde_json::Value;

use super::field::{FieldError, FieldPath};
use schema::Schema;

mod schema;
mod words;

/// What `apiVersion` says in every object.
pub const API_VERSION: &str = "cmq.dev/v1alpha1";

/// The kinds that manifests hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A queue.
    Queue,
    /// Pods that serve queues.
    Broker,
    /// A topic.
    Topic,
    /// A subscription to a topic.
    Subscription,
}

struct Definition {
    schema: Schema,
    rules: CompiledSchema,
}

static QUEUE: LazyLock<Definition> = LazyLock::new(|| {
    Definition::read(Kind::Queue, include_str!("../../../crds/manifests/queues.cmq.dev.yaml"))
});
static BROKER: LazyLock<Definition> = LazyLock::new(|| {
    Definition::read(Kind::Broker, include_str!("../../../crds/manifests/brokers.cmq.dev.yaml"))
});
static TOPIC: LazyLock<Definition> = LazyLock::new(|| {
    Definition::read(Kind::Topic, include_str!("../../../crds/manifests/topics.cmq.dev.yaml"))
});
static SUBSCRIPTION: LazyLock<Definition> = LazyLock::new(|| {
    Definition::read(Kind::Subscription, include_str!("../../../crds/manifests/subscriptions.cmq.dev.yaml"))
});

impl Definition {
    fn read(kind: Kind, manifest: &str) -> Self {
        let mut manifest: Value = serde_saphyr::from_str(manifest).expect("generated definitions are YAML");
        let schema = manifest["spec"]["versions"][0]["schema"]["openAPIV3Schema"].take();
        let schema = Schema::new(schema, kind.name());
        Self { rules: kube_cel::compile_schema(schema.root()), schema }
    }

    fn broken_rules(&self, new: &Value, old: Option<&Value>) -> Vec<ValidationError> {
        kube_cel::validate_compiled(&self.rules, new, old)
            .err()
            .map(|errors| errors.into_vec())
            .unwrap_or_default()
    }
}

impl Kind {
    /// Every kind.
    pub const ALL: [Self; 4] = [Self::Queue, Self::Broker, Self::Topic, Self::Subscription];

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// What `kind` says in an object.
    pub fn name(self) -> &'static str {
        match self {
            Self::Queue => "Queue",
            Self::Broker => "Broker",
            Self::Topic => "Topic",
            Self::Subscription => "Subscription",
        }
    }

    fn definition(self) -> &'static Definition {
        match self {
            Self::Queue => &QUEUE,
            Self::Broker => &BROKER,
            Self::Topic => &TOPIC,
            Self::Subscription => &SUBSCRIPTION,
        }
    }

    /// The schema of a whole object.
    #[cfg(test)]
    pub(super) fn schema(self) -> &'static Value {
        self.definition().schema.root()
    }

    /// Reads an object strictly: fields that the schema does not know are errors too. Gives it as the API server keeps it,
    /// with the defaults of what is left out.
    ///
    /// # Errors
    /// Everything that is wrong with the object: first what the schema says, and when that is right, how the fields relate.
    pub fn check(self, mut object: Value) -> Result<Value, Vec<FieldError>> {
        let definition = self.definition();
        let errors = definition.schema.check(&mut object);
        if !errors.is_empty() {
            return Err(errors);
        }
        let object = kube_cel::apply_defaults(definition.schema.root(), &object);
        let broken = definition.broken_rules(&object, None);
        if broken.is_empty() {
            Ok(object)
        } else {
            Err(broken.into_iter().map(|rule| relation(&object, rule)).collect())
        }
    }

    /// Everything that may not be changed from `old` to `new`, both right by themselves; empty for a change that a cluster
    /// would take.
    pub fn check_change(self, old: &Value, new: &Value) -> Vec<FieldError> {
        let mut broken = self.definition().broken_rules(new, Some(old));
        // The others speak of the object alone.
        broken.retain(|broken| broken.rule.contains("oldSelf"));
        broken.into_iter().map(|rule| change(old, rule)).collect()
    }
}

fn relation(object: &Value, broken: ValidationError) -> FieldError {
    let path = path(&broken);
    let problem = match path.find(object) {
        None => "is missing".to_owned(),
        Some(Value::Object(_) | Value::Array(_)) => "its fields do not fit together".to_owned(),
        Some(value) => format!("is {}", words::shown(value)),
    };
    FieldError { path, problem, allowed: broken.message }
}

fn change(old: &Value, broken: ValidationError) -> FieldError {
    let path = path(&broken);
    let allowed = match path.find(old) {
        None => "none, as before".to_owned(),
        Some(Value::Object(_) | Value::Array(_)) => "as before".to_owned(),
        Some(value) => format!("{}, as before", words::shown(value)),
    };
    FieldError { path, problem: broken.message, allowed }
}

/// Rules stand at fields with names of their own, never inside of lists and maps.
fn path(broken: &ValidationError) -> FieldPath {
    FieldPath::of(broken.field_path.split('.').filter(|key| !key.is_empty()))
}

#[cfg(test)]
mod tests;
