//! A Queue as a broker reads it, once its definition has nothing against it.

use cmq_admin::access::Grant;
use cmq_admin::names::remedy_for_lost_naming;
use cmq_admin::schedules::Schedule;
use cmq_admin::settings::{QueueSettings, RetryBackoff};
use cmq_engine::attributes::{self, DeadLetterRule, DeduplicationScope, QueueAttributes, QueueKind};
use cmq_engine::catalogue::DeletionPolicy;
use cmq_service::declare::{QueueDeclaration, WantedQueue};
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
    pub(super) spec: QueueSpec,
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

/// Its spec; the definition has put in what was left out, and holds the bounds.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct QueueSpec {
    pub(super) broker_ref: Option<BrokerRef>,
    pub(super) queue_name: Option<String>,
    #[serde(with = "DeletionPolicyName")]
    deletion_policy: DeletionPolicy,
    #[serde(default)]
    grants: Vec<Grant>,
    dead_letter: Option<DeadLetter>,
    fifo: Option<Fifo>,
    #[serde(default)]
    trace: bool,
    #[serde(default)]
    schedules: Vec<Schedule>,
    #[serde(flatten)]
    settings: QueueSettings,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct BrokerRef {
    pub(super) name: String,
    pub(super) namespace: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct DeadLetter {
    queue_ref: QueueRef,
    max_receive_count: Option<u32>,
    max_time_to_live_seconds: Option<u32>,
}

#[derive(Clone, Debug, Deserialize)]
struct QueueRef {
    name: String,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fifo {
    #[serde(with = "DeduplicationScopeName")]
    deduplication_scope: DeduplicationScope,
    content_based_deduplication: bool,
}

#[derive(Deserialize)]
#[serde(remote = "DeletionPolicy")]
enum DeletionPolicyName {
    Retain,
    Delete,
    DeleteIfEmpty,
}

#[derive(Deserialize)]
#[serde(remote = "DeduplicationScope")]
enum DeduplicationScopeName {
    Queue,
    MessageGroup,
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
        Self::read(json!({
            "apiVersion": API_VERSION,
            "kind": Kind::Queue.name(),
            "metadata": { "namespace": namespace, "name": name },
            "spec": spec,
        }))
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

    /// Its schedules, all of them valid.
    pub fn schedules(&self) -> &[Schedule] {
        &self.spec.schedules
    }

    /// Completes `base` with the settings for which it has no field.
    pub fn declaration(&self, base: WantedQueue) -> QueueDeclaration {
        let mut declaration = QueueDeclaration::from(base);
        (declaration.trace, declaration.schedules) = (self.spec.trace, self.spec.schedules.clone());
        declaration
    }

    pub(super) fn is_fifo(&self) -> bool {
        self.spec.fifo.is_some()
    }

    /// The attributes, except the dead-letter queue.
    pub fn attributes(&self) -> QueueAttributes {
        let QueueSpec { fifo, settings, .. } = &self.spec;
        QueueAttributes {
            kind: fifo.map_or(QueueKind::Standard, |fifo| QueueKind::Fifo {
                deduplication: fifo.deduplication_scope,
            }),
            content_based_deduplication: fifo.is_some_and(|fifo| fifo.content_based_deduplication),
            delay_seconds: settings.delay_seconds,
            visibility_timeout_seconds: settings.visibility_timeout_seconds,
            retry_backoff: settings.retry_backoff.map(|RetryBackoff { min_seconds, max_seconds }| {
                attributes::RetryBackoff { min_seconds, max_seconds }
            }),
            retention_seconds: settings.retention_seconds,
            rewind_seconds: settings.rewind_seconds,
            polling_wait_seconds: settings.polling_wait_seconds,
            max_message_bytes: settings.max_message_bytes,
            max_messages: settings.max_messages,
            max_in_flight: settings.max_in_flight,
            group_max_in_flight: settings.groups.map(|groups| groups.max_in_flight),
            max_delayed: settings.max_delayed,
            paused: settings.paused,
            dead_letter: None,
            closed: false,
            is_relay: false,
        }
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
        Kind::Queue.check_change(&before, &fixed(self.spec.queue_name.as_deref(), self.attributes().kind))
    }

    /// Name of the object of the dead-letter queue, in the same namespace, and when messages move there.
    pub fn dead_letter(&self) -> Option<(&str, DeadLetterRule)> {
        let dead_letter = self.spec.dead_letter.as_ref()?;
        let rule = match (dead_letter.max_receive_count, dead_letter.max_time_to_live_seconds) {
            (Some(count), _) => DeadLetterRule::MaxReceiveCount(count),
            (None, Some(seconds)) => DeadLetterRule::MaxTimeToLiveSeconds(seconds),
            (None, None) => unreachable!("the definition refuses a dead-letter queue without a rule"),
        };
        Some((&dead_letter.queue_ref.name, rule))
    }

    /// What becomes of the queue when the object is gone.
    pub fn deletion(&self) -> DeletionPolicy {
        self.spec.deletion_policy
    }

    /// The rights of identities.
    pub fn grants(&self) -> Vec<Grant> {
        self.spec.grants.clone()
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
        spec["fifo"]["deduplicationScope"] = match deduplication {
            DeduplicationScope::Queue => "Queue",
            DeduplicationScope::MessageGroup => "MessageGroup",
        }
        .into();
    }
    // The rules hold only for a queue that exists.
    json!({ "spec": spec, "status": { "attributes": {} } })
}

#[cfg(test)]
mod tests {
    use std::ops::RangeInclusive;

    use cmq_engine::attributes as engine;

    use super::*;

    /// The bounds that a definition has for a field of the spec.
    fn bounds(kind: Kind, field: &str) -> RangeInclusive<u64> {
        let field = field
            .split('.')
            .fold(&kind.schema()["properties"]["spec"], |schema, name| &schema["properties"][name]);
        field["minimum"].as_u64().unwrap()..=field["maximum"].as_u64().unwrap()
    }

    /// The definitions and the engine hold each bound on their own, since neither may depend on the other.
    #[test]
    fn bounds_are_the_engines() {
        for (field, range) in [
            ("delaySeconds", engine::DELAY_SECONDS),
            ("visibilityTimeoutSeconds", engine::VISIBILITY_TIMEOUT_SECONDS),
            ("retryBackoff.minSeconds", engine::RETRY_BACKOFF_SECONDS),
            ("retryBackoff.maxSeconds", engine::RETRY_BACKOFF_SECONDS),
            ("retentionSeconds", engine::RETENTION_SECONDS),
            ("rewindSeconds", engine::REWIND_SECONDS),
            ("pollingWaitSeconds", engine::POLLING_WAIT_SECONDS),
            ("maxMessageBytes", engine::MAX_MESSAGE_BYTES),
            ("maxInFlight", engine::MAX_IN_FLIGHT),
            ("groups.maxInFlight", engine::MAX_IN_FLIGHT),
            ("maxDelayed", engine::MAX_DELAYED),
            ("deadLetter.maxReceiveCount", engine::MAX_RECEIVE_COUNT),
            ("deadLetter.maxTimeToLiveSeconds", engine::MAX_TIME_TO_LIVE_SECONDS),
        ] {
            assert_eq!(
                bounds(Kind::Queue, field),
                u64::from(*range.start())..=u64::from(*range.end()),
                "{field}"
            );
        }
        assert_eq!(bounds(Kind::Queue, "maxMessages"), engine::MAX_MESSAGES);
        assert!(*bounds(Kind::Broker, "shards").end() <= u64::from(cmq_engine::limits::SHARDS_MAX));
    }

    #[test]
    fn own_brokers_are_named_as_in_a_cluster() {
        assert_eq!(["orders.fifo", "3d-jobs"].map(own_broker_name), ["orders-fifo", "q-3d-jobs-a6d451dc"]);
        let rules = Kind::Broker.schema()["x-kubernetes-validations"].to_string();
        assert!(rules.contains(&format!("name.size() <= {BROKER_NAME_LENGTH_MAX} ")), "{rules}");
    }

    #[test]
    fn defaults_are_the_engines() {
        let least = json!({
            "apiVersion": API_VERSION, "kind": "Queue", "metadata": { "name": "least" },
            "spec": { "broker": {} },
        });
        assert_eq!(Queue::read(least).unwrap().attributes(), QueueAttributes::default());
    }
}
