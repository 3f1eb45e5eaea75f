//! The specs of Topic and Subscription, after their CRDs have validated them and filled in the defaults.

use cmq_admin::DeduplicationScope;
use cmq_admin::access::Grant;
use cmq_admin::topics::{
    Archive, DeclaredTopic, FilterType, Format, MessageFilter, ObjectName, ReplaySpan, Retry,
    SubscriptionDeletion, WhenBacklogFull,
};
use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::definition::Kind;
use crate::field::FieldError;
use crate::object::Object;

/// Validates an object, and returns its spec.
pub(crate) fn read<T: DeserializeOwned>(kind: Kind, object: Value) -> Result<T, Vec<FieldError>> {
    let spec = kind.check(object)?["spec"].take();
    Ok(serde_json::from_value(spec)
        .expect("the CRD requires or defaults every field that is not optional here"))
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Topic {
    broker_ref: Option<Reference>,
    topic_name: Option<String>,
    fifo: Option<Fifo>,
    filter: FilterType,
    max_message_bytes: u32,
    #[serde(default)]
    publishers: Vec<String>,
    #[serde(default)]
    subscribers: Vec<String>,
    #[serde(default)]
    grants: Vec<Grant>,
    when_backlog_full: Option<WhenBacklogFull>,
    archive: Option<Archive>,
    #[serde(default)]
    trace: bool,
    deletion_policy: SubscriptionDeletion,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fifo {
    deduplication_scope: DeduplicationScope,
    content_based_deduplication: bool,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Subscription {
    pub(super) topic_ref: Reference,
    pub(super) queue_ref: Option<Reference>,
    pub(super) http: Option<Http>,
    pub(super) format: Format,
    pub(super) dead_letter: Option<DeadLetter>,
    pub(super) paused: bool,
    pub(super) deletion_policy: SubscriptionDeletion,
    retry: Option<RetryName>,
    replay: Option<Replay>,
    #[serde(default)]
    filter_tags: Vec<String>,
    #[serde(default)]
    binding_keys: Vec<String>,
    filter_policy: Option<Value>,
    filter_policy_scope: PolicyScope,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Http {
    pub(super) url: String,
    pub(super) max_concurrency: u32,
    pub(super) ca_ref: Option<SecretKeyRef>,
    pub(super) authorization_secret_ref: Option<SecretKeyRef>,
    pub(super) signing_secret_ref: Option<SecretKeyRef>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DeadLetter {
    pub(super) queue_ref: Reference,
}

#[derive(Clone, Copy, Debug, Deserialize)]
struct Replay {
    from: Timestamp,
    until: Option<Timestamp>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Reference {
    name: String,
    namespace: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct SecretKeyRef {
    pub(super) name: String,
    pub(super) key: String,
}

#[derive(Clone, Copy, Debug, Deserialize)]
enum RetryName {
    ExponentialDecay,
    Backoff,
}

#[derive(Clone, Copy, Debug, Deserialize)]
enum PolicyScope {
    MessageAttributes,
    MessageBody,
}

impl Reference {
    /// Namespace and name of the referent, for a reference in an object of `namespace`.
    pub(super) fn within<'a>(&'a self, namespace: &'a str) -> (&'a str, &'a str) {
        (self.namespace.as_deref().unwrap_or(namespace), &self.name)
    }
}

impl<T> Object<T> {
    pub(crate) fn object_name(&self) -> ObjectName {
        ObjectName { namespace: self.namespace.clone(), name: self.name.clone() }
    }
}

impl Object<Topic> {
    /// `None`: the default Broker of the cluster, which files do not tell.
    pub(super) fn broker(&self) -> Option<(&str, &str)> {
        Some(self.content.broker_ref.as_ref()?.within(&self.namespace))
    }

    pub(super) fn admits_subscriber(&self, namespace: &str) -> bool {
        self.namespace == namespace
            || self.content.subscribers.iter().any(|name| name == namespace)
            || self.content.grants.iter().any(|grant| grant.admits_subscriptions_of(namespace))
    }

    pub(super) fn declaration(&self) -> DeclaredTopic {
        let spec = &self.content;
        DeclaredTopic {
            object: self.object_name(),
            topic_name: spec.topic_name.clone().unwrap_or_else(|| self.name.clone()),
            // As with queues: whoever writes the files runs the broker.
            adopt: true,
            fifo: spec.fifo.map(|fifo| fifo.deduplication_scope),
            content_based_deduplication: spec.fifo.is_some_and(|fifo| fifo.content_based_deduplication),
            filter_type: spec.filter,
            max_message_bytes: Some(spec.max_message_bytes),
            publishers: spec.publishers.clone(),
            subscribers: spec.subscribers.clone(),
            grants: spec.grants.clone(),
            when_backlog_full: spec.when_backlog_full,
            deletion_policy: spec.deletion_policy,
            trace: spec.trace,
            archive: spec.archive,
            // The plan asks for that consent.
            may_shorten_archive: false,
        }
    }
}

impl Subscription {
    /// The filter, after the name of the field that holds it.
    pub(super) fn filter(&self) -> (&'static str, MessageFilter) {
        match (self.filter_policy.as_ref().map(Value::to_string), self.filter_policy_scope) {
            (Some(policy), PolicyScope::MessageAttributes) => {
                ("filterPolicy", MessageFilter::AttributePolicy(policy))
            }
            (Some(policy), PolicyScope::MessageBody) => ("filterPolicy", MessageFilter::BodyPolicy(policy)),
            _ if !self.filter_tags.is_empty() => {
                ("filterTags", MessageFilter::Tags(self.filter_tags.clone()))
            }
            _ if self.binding_keys.is_empty() => ("bindingKeys", MessageFilter::All),
            _ => ("bindingKeys", MessageFilter::BindingKeys(self.binding_keys.clone())),
        }
    }

    pub(super) fn replay(&self) -> Option<ReplaySpan> {
        let unix_ms = |time: Timestamp| u64::try_from(time.as_millisecond()).unwrap_or_default();
        self.replay.map(|Replay { from, until }| ReplaySpan {
            from_ms: unix_ms(from),
            until_ms: until.map(unix_ms),
            ends_delivery: false,
        })
    }

    pub(super) fn retry(&self) -> Option<Retry> {
        self.retry.map(|retry| match retry {
            RetryName::ExponentialDecay => Retry::ExponentialDecay,
            RetryName::Backoff => Retry::Backoff,
        })
    }
}
