//! The labels in which a client's subscription records whose queues it was made for.

use std::fmt::{self, Display};

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{QueueEntry, Realm};

use super::Value;

/// A value for each queue name; stored as a line `QUEUE VALUE` for each.
#[derive(Debug)]
pub(crate) struct PerQueue<T>(Vec<(Box<str>, T)>);

impl<T> PerQueue<T> {
    pub(crate) fn of(&self, queue: &str) -> Option<&T> {
        self.0.iter().find_map(|(name, value)| (**name == *queue).then_some(value))
    }

    /// None without a queue.
    pub(crate) fn non_empty<'a>(values: impl IntoIterator<Item = (&'a str, T)>) -> Option<Self> {
        let values = Vec::from_iter(values.into_iter().map(|(name, value)| (name.into(), value)));
        (!values.is_empty()).then_some(Self(values))
    }
}

impl<T> Default for PerQueue<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Display + for<'a> From<&'a str>> Value for Option<PerQueue<T>> {
    fn decode(text: Option<&str>) -> Self {
        let lines = text?.lines().filter_map(|line| line.split_once(' '));
        Some(PerQueue(lines.map(|(name, value)| (name.into(), value.into())).collect()))
    }

    fn encode(self) -> Option<Box<str>> {
        Some(self?.0.iter().map(|(name, value)| format!("{name} {value}\n")).collect())
    }
}

/// Who had a queue when a subscription to it was agreed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum QueueOwner {
    /// `cluster/NAMESPACE`.
    Cluster(Box<str>),
    /// `created/NAMESPACE`: a program has created it.
    Created(Box<str>),
    /// `manifests/NAMESPACE`, or a realm that this release does not know.
    Manifests { realm: Box<str>, namespace: Box<str> },
    /// `#ID`: a queue of no namespace stands for itself.
    Undeclared(QueueId),
    /// Any other text. It counts as an undeclared queue, and is written back as it was.
    Unreadable(Box<str>),
}

impl QueueOwner {
    pub(crate) fn of(queue: &QueueEntry) -> Self {
        match queue.owner.as_ref().map(|owner| &owner.object) {
            Some(object) if object.realm == Realm::Cluster => Self::Cluster(object.namespace.clone()),
            Some(object) => {
                Self::Manifests { realm: "manifests".into(), namespace: object.namespace.clone() }
            }
            None => queue.namespace().map_or(Self::Undeclared(queue.id), |own| Self::Created(own.into())),
        }
    }

    pub(crate) fn namespace(&self) -> Option<&str> {
        match self {
            Self::Cluster(namespace) | Self::Created(namespace) | Self::Manifests { namespace, .. } => {
                Some(namespace)
            }
            Self::Undeclared(_) | Self::Unreadable(_) => None,
        }
    }

    /// Whether a queue may get the copies that were agreed with this owner.
    pub(crate) fn is_succeeded_by(&self, queue: &QueueEntry) -> bool {
        // Only keys for all queues reach one of no namespace, and whoever writes manifests may adopt it.
        let Some(heir) = queue.namespace() else { return true };
        let is_of_manifests =
            queue.owner.as_ref().is_some_and(|owner| owner.object.realm == Realm::Manifests);
        match self {
            Self::Cluster(namespace) => *heir == **namespace && !is_of_manifests,
            Self::Created(namespace) | Self::Manifests { namespace, .. } => *heir == **namespace,
            _ if is_of_manifests => true,
            Self::Undeclared(id) => *id == queue.id,
            Self::Unreadable(text) => text.trim_start_matches('#').parse() == Ok(queue.id.0),
        }
    }

    /// Whether it stays the owner while the queue of that name is undeclared, as a namespace does.
    pub(crate) fn keeps_claim(&self) -> bool {
        match self {
            Self::Cluster(_) | Self::Created(_) => true,
            Self::Undeclared(_) => false,
            Self::Manifests { realm: text, .. } | Self::Unreadable(text) => !text.starts_with('#'),
        }
    }
}

impl From<&str> for QueueOwner {
    fn from(text: &str) -> Self {
        match text.split_once('/') {
            Some(("cluster", namespace)) => Self::Cluster(namespace.into()),
            Some(("created", namespace)) => Self::Created(namespace.into()),
            Some((realm, namespace)) => Self::Manifests { realm: realm.into(), namespace: namespace.into() },
            None => {
                let queue =
                    text.strip_prefix('#').and_then(|id| Some(Self::Undeclared(QueueId(id.parse().ok()?))));
                queue.filter(|it| it.to_string() == text).unwrap_or_else(|| Self::Unreadable(text.into()))
            }
        }
    }
}

impl Display for QueueOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster(namespace) => write!(f, "cluster/{namespace}"),
            Self::Created(namespace) => write!(f, "created/{namespace}"),
            Self::Manifests { realm, namespace } => write!(f, "{realm}/{namespace}"),
            Self::Undeclared(id) => write!(f, "#{}", id.0),
            Self::Unreadable(text) => f.write_str(text),
        }
    }
}
