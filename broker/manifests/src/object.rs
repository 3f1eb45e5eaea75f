//! One object of a file: its kind, and whether it is valid.

use std::path::{Path, PathBuf};

use cmq_topics::omission::Guarded;
use serde_json::Value;

use super::definition::{API_VERSION, Kind};
use super::document::Node;
use super::field::{FieldError, FieldPath};
use super::queue::Queue;
use super::topics::{self, Subscription, Topic};
use super::{Existing, OBJECT_VALUES_MAX, Problem, Warning};

/// The namespace of an object that names none.
pub(super) const DEFAULT_NAMESPACE: &str = "default";

/// What a document declares.
#[derive(Debug)]
pub(super) enum Declared {
    /// A queue.
    Queue(Box<Object<Queue>>),
    /// Pods that serve queues.
    Broker(Object<Broker>),
    /// A topic.
    Topic(Box<Object<Topic>>),
    /// A subscription to a topic.
    Subscription(Box<Object<Subscription>>),
}

/// A right Broker: what it says means nothing to a broker that runs alone.
#[derive(Debug)]
pub(super) struct Broker;

/// An object and where it stands.
#[derive(Debug)]
pub(super) struct Object<T> {
    pub(super) kind: Kind,
    /// `metadata.namespace`, or the one that stands for none.
    pub(super) namespace: String,
    /// `metadata.name`.
    pub(super) name: String,
    pub(super) content: T,
    pub(super) file: PathBuf,
    node: Node,
}

impl<T> Object<T> {
    /// Reads a document as an object of a kind.
    fn read(
        kind: Kind,
        file: &Path,
        node: Node,
        value: Value,
        read: impl FnOnce(Value) -> Result<T, Vec<FieldError>>,
    ) -> Result<Self, Vec<Problem>> {
        let metadata = |key: &str| value["metadata"][key].as_str().map(str::to_owned);
        let namespace = metadata("namespace").unwrap_or_else(|| DEFAULT_NAMESPACE.into());
        let name = metadata("name").unwrap_or_default();
        match read(value) {
            Ok(content) => Ok(Self { kind, namespace, name, content, file: file.to_owned(), node }),
            Err(errors) => {
                let mut problems: Vec<Problem> =
                    errors.into_iter().map(|error| locate(file, &node, error)).collect();
                problems.sort_by_key(|problem| problem.line);
                Err(problems)
            }
        }
    }

    /// The object and its place, for people.
    pub(super) fn source(&self) -> String {
        format!("{} {} in {}:{}", self.kind.name(), self.name, self.file.display(), self.node.line())
    }

    /// The fields whose defaults nobody has asked for, by writing them or by the annotation.
    pub(super) fn omitted(&self) -> Vec<Guarded> {
        let annotations = self.node.find(["metadata", "annotations"]);
        let consents = annotations.and_then(|all| all.text(Guarded::CONSENT)).unwrap_or_default();
        let is_omitted = |field: &Guarded| {
            self.node.find(["spec"].into_iter().chain(field.name().split('.'))).is_none()
                && consents.split(',').all(|name| name.trim() != field.name())
        };
        Guarded::ALL.into_iter().filter(is_omitted).collect()
    }

    /// A warning about the whole object.
    pub(super) fn warning(&self, text: &str) -> Warning {
        Warning::new(&self.file, format!("{}: {text}", self.source()))
    }

    /// A problem with one of the object's fields.
    pub(super) fn problem(&self, keys: &[&str], problem: String, allowed: impl Into<String>) -> Problem {
        let path = FieldPath::of(keys.iter().copied());
        locate(&self.file, &self.node, FieldError { path, problem, allowed: allowed.into() })
    }
}

impl Object<Queue> {
    /// The namespace and name of the Broker that the queue is on: another's, or that of its own pods.
    pub(super) fn broker(&self) -> (&str, &str) {
        match &self.content.spec.broker_ref {
            Some(broker) => (broker.namespace.as_deref().unwrap_or(&self.namespace), &broker.name),
            None => (&self.namespace, &self.content.own_broker),
        }
    }

    /// What this object would change of a queue that exists, and may not.
    pub(super) fn changes(&self, existing: &Existing) -> Vec<Problem> {
        let errors = self.content.changes(existing);
        errors.into_iter().map(|error| locate(&self.file, &self.node, error)).collect()
    }
}

/// Reads a document as the kind that it says it is.
pub(super) fn read(file: &Path, node: Node) -> Result<Declared, Vec<Problem>> {
    // Validation takes many times the memory of a `Node`.
    if node.size() > OBJECT_VALUES_MAX {
        let (problem, allowed) =
            (format!("has {} values", node.size()), format!("at most {OBJECT_VALUES_MAX}"));
        return Err(vec![locate(file, &node, FieldError { path: FieldPath::default(), problem, allowed })]);
    }
    let value = node.value();
    match kind(&value) {
        Err(error) => Err(vec![locate(file, &node, error)]),
        Ok(Kind::Queue) => Object::read(Kind::Queue, file, node, value, Queue::read)
            .map(|queue| Declared::Queue(queue.into())),
        Ok(kind @ Kind::Topic) => Object::read(kind, file, node, value, |value| topics::read(kind, value))
            .map(|object| Declared::Topic(object.into())),
        Ok(kind @ Kind::Subscription) => {
            Object::read(kind, file, node, value, |value| topics::read(kind, value))
                .map(|object| Declared::Subscription(object.into()))
        }
        Ok(Kind::Broker) => {
            let read = |value| Kind::Broker.check(value).map(|_| Broker);
            Object::read(Kind::Broker, file, node, value, read).map(Declared::Broker)
        }
    }
}

/// The kind of a document; the fields of one that is of no known kind are not worth a word.
fn kind(value: &Value) -> Result<Kind, FieldError> {
    let only = |key: &str, problem: String, allowed: &str| {
        Err(FieldError { path: FieldPath::of([key]), problem, allowed: allowed.to_owned() })
    };
    let Some(object) = value.as_object() else {
        return Err(FieldError {
            path: FieldPath::default(),
            problem: "is not a set of fields".into(),
            allowed: "an object with apiVersion, kind, metadata and spec".into(),
        });
    };
    let names = Kind::ALL.map(Kind::name).join(" or ");
    match (object.get("apiVersion"), object.get("kind")) {
        (None, _) => only("apiVersion", "is missing".into(), API_VERSION),
        (Some(found), _) if found != API_VERSION => only("apiVersion", format!("is {found}"), API_VERSION),
        (_, None) => only("kind", "is missing".into(), &names),
        (_, Some(found)) => match found.as_str().and_then(Kind::named) {
            Some(kind) => Ok(kind),
            None => only("kind", format!("is {found}"), &names),
        },
    }
}

fn locate(file: &Path, node: &Node, error: FieldError) -> Problem {
    Problem {
        file: file.to_owned(),
        line: node.line_of(&error.path),
        field: error.path.to_string(),
        problem: error.problem,
        allowed: error.allowed,
    }
}
