//! Turns SQS and SNS attributes into manifests. Behaviour that a manifest cannot express becomes a warning.

use std::collections::HashMap;
use std::iter::successors;
use std::ops::RangeInclusive;

use anyhow::{Context, Result, bail, ensure};
use cmq_admin::topics::ARCHIVE_RETENTION_SECONDS;
use cmq_base::filter_policy::Policy;
use cmq_crds::bounds;
use cmq_crds::{GROUP, VERSION};
use cmq_model::queue;
use http::Uri;
use serde_json::{Value, json};

use super::dropped;
use super::names::{Identity, Names};
use super::source::{self, Queue, Topic};
use crate::aws::Attributes;
use crate::aws::sns::Subscription;

/// The engine's limit on the labels of one object. A test compares the two, so that `cmq` is not rebuilt with each edit of the engine.
const LABELS_BYTES_MAX: usize = 48 << 10;
#[cfg(test)]
const _: () = assert!(LABELS_BYTES_MAX == cmq_engine::limits::LABELS_BYTES_MAX);

/// A numeric attribute, its field, and what the field allows.
type Number = (&'static str, &'static str, &'static RangeInclusive<u32>);

const MESSAGE_SIZE: Number = ("MaximumMessageSize", "maxMessageBytes", &queue::MAX_MESSAGE_BYTES);
const QUEUE_NUMBERS: [Number; 5] = [
    ("DelaySeconds", "delaySeconds", &queue::DELAY_SECONDS),
    MESSAGE_SIZE,
    ("MessageRetentionPeriod", "retentionSeconds", &queue::RETENTION_SECONDS),
    ("ReceiveMessageWaitTimeSeconds", "pollingWaitSeconds", &queue::POLLING_WAIT_SECONDS),
    ("VisibilityTimeout", "visibilityTimeoutSeconds", &queue::VISIBILITY_TIMEOUT_SECONDS),
];
/// What a subscription stores beside its filter policy and its endpoint, at most.
const OTHER_SETTINGS_BYTES: usize = 1_024;
/// What SQS assumes for a `RedrivePolicy` without one.
const DEFAULT_MAX_RECEIVE_COUNT: u64 = 10;

#[derive(Default)]
pub(super) struct Manifests {
    namespace: Option<String>,
    broker_ref: Value,
    /// The name of each imported queue, by ARN.
    queues: HashMap<String, String>,
    /// The dead-letter queue of each queue so far. It has no cycle.
    dead_letter_queues: HashMap<String, String>,
    names: Names,
    /// Whether a map divides the account. It turns policies into grants, and retains queues.
    is_mapped: bool,
    objects: Vec<Value>,
    /// Where each object is in `objects`.
    positions: HashMap<Identity, usize>,
    warnings: Vec<String>,
}

impl Manifests {
    /// `broker` is `NAME` or `NAMESPACE/NAME`.
    pub(super) fn new(namespace: Option<String>, broker: &str, names: Names) -> Self {
        let broker_ref = match broker.split_once('/') {
            Some((namespace, name)) => json!({ "namespace": namespace, "name": name }),
            None => json!({ "name": broker }),
        };
        Self { namespace, broker_ref, names, ..Self::default() }
    }

    /// For one of the namespaces of a map.
    pub(super) fn of_team(namespace: &str, broker: &str) -> Self {
        Self { is_mapped: true, ..Self::new(Some(namespace.into()), broker, Names::default()) }
    }

    /// Takes all queues at once, because they refer to each other.
    pub(super) fn add_queues<'q>(&mut self, queues: impl Iterator<Item = &'q (String, Queue)>) -> Result<()> {
        let mut queues = Vec::from_iter(queues.map(|(name, queue)| (name.as_str(), &queue.attributes)));
        queues.retain(|(name, _)| self.accepts_name("queue", name, bounds::WIRE_NAME_LENGTH_MAX));
        for &(name, attributes) in &queues {
            self.queues.extend(attributes.get("QueueArn").map(|arn| (arn.to_owned(), name.to_owned())));
        }
        for (name, attributes) in queues {
            self.add_queue(name, attributes).with_context(|| format!("queue {name}"))?;
        }
        Ok(())
    }

    /// Adds a topic without its subscriptions. False: it is skipped, with a warning.
    pub(super) fn add_topic(&mut self, name: &str, attributes: &Attributes) -> Result<bool> {
        if !self.accepts_name("topic", name, bounds::TOPIC_NAME_LENGTH_MAX) {
            return Ok(false);
        }
        let (identity, label) = (Identity::Topic(name.into()), format!("topic {name}"));
        let mut spec = json!({
            "brokerRef": self.broker_ref,
            "topicName": (name != self.names.of(&identity)).then_some(name),
            "fifo": fifo(name, attributes, "FifoThroughputScope"),
            "whenBacklogFull": attributes.get("WhenBacklogFull"),
        });
        self.set_numbers(&label, &mut spec, attributes, &[MESSAGE_SIZE])?;
        if let Some(days) = number(&attributes.json("ArchivePolicy")?, "MessageRetentionPeriod")? {
            let seconds = days.saturating_mul(86_400);
            spec["archive"]["retentionSeconds"] =
                self.clamp(&label, "archive.retentionSeconds", seconds, &ARCHIVE_RETENTION_SECONDS);
        }
        self.warn_of_dropped(&label, attributes);
        self.push(&identity, spec);
        Ok(true)
    }

    /// Adds a subscription of the topic `name`, which is in the namespace `foreign` or else in this one. The queues must have been added.
    ///
    /// An error says why it cannot be imported.
    pub(super) fn add_subscription(
        &mut self,
        name: &str,
        foreign: Option<&str>,
        topic: &Topic,
        subscription: &Subscription,
        attributes: &Attributes,
    ) -> Result<()> {
        let label = source::label(name, subscription);
        let (target, mut spec) = self.subscription(&label, name, subscription, attributes)?;
        if let Some(namespace) = foreign {
            spec["topicRef"]["namespace"] = json!(namespace);
        }
        let alike = topic.subscriptions.iter().filter(|(other, _)| other.endpoint == subscription.endpoint);
        let arn = if alike.count() > 1 { subscription.arn.clone() } else { String::new() };
        self.push(&Identity::Subscription { topic: name.into(), target, arn }, spec);
        Ok(())
    }

    /// Nothing for one that was skipped.
    pub(super) fn object(&mut self, identity: &Identity) -> Option<&mut Value> {
        self.objects.get_mut(*self.positions.get(identity)?)
    }

    pub(super) fn warn(&mut self, warning: String) {
        self.warnings.push(warning);
    }

    /// The objects, and the warnings.
    pub(super) fn finish(self) -> (Vec<Value>, Vec<String>) {
        (self.objects, self.warnings)
    }

    fn add_queue(&mut self, name: &str, attributes: &Attributes) -> Result<()> {
        let (identity, label) = (Identity::Queue(name.into()), format!("queue {name}"));
        let mut spec = json!({
            "brokerRef": self.broker_ref,
            "queueName": (name != self.names.of(&identity)).then_some(name),
            "fifo": fifo(name, attributes, "DeduplicationScope"),
            "deletionPolicy": self.is_mapped.then_some("Retain"),
        });
        self.set_numbers(&label, &mut spec, attributes, &QUEUE_NUMBERS)?;
        if let Some((delay, retention)) = spec["delaySeconds"].as_u64().zip(spec["retentionSeconds"].as_u64())
            && delay >= retention
        {
            spec["retentionSeconds"] = json!(delay + retention);
            self.warnings
                .push(format!("{label}: retentionSeconds is raised, because it must exceed the delay"));
        }
        let policy = attributes.json("RedrivePolicy")?;
        let dead_letter_queue = self.dead_letter_queue(&label, &policy, |manifests, queue| {
            ensure!(is_fifo(queue) == is_fifo(name), "only one of the two is FIFO");
            let mut chain =
                successors(Some(queue), |queue| manifests.dead_letter_queues.get(*queue).map(String::as_str));
            ensure!(chain.all(|queue| queue != name), "{queue} would close a cycle");
            Ok(())
        });
        if let Some(queue) = dead_letter_queue {
            let receives = number(&policy, "maxReceiveCount")?.unwrap_or(DEFAULT_MAX_RECEIVE_COUNT);
            spec["deadLetter"] = self.queue_ref(&queue);
            spec["deadLetter"]["maxReceiveCount"] =
                self.clamp(&label, "maxReceiveCount", receives, &queue::MAX_RECEIVE_COUNT);
            self.dead_letter_queues.insert(name.into(), queue);
        }
        self.warn_of_dropped(&label, attributes);
        self.push(&identity, spec);
        Ok(())
    }

    /// The target and the spec of a subscription, or why it cannot be imported.
    fn subscription(
        &mut self,
        label: &str,
        topic: &str,
        subscription: &Subscription,
        attributes: &Attributes,
    ) -> Result<(String, Value)> {
        let check_kind = |queue: &str| {
            ensure!(is_fifo(topic) || !is_fifo(queue), "FIFO queue {queue} needs a FIFO topic");
            Ok(())
        };
        let (target, mut spec) = if subscription.protocol == "sqs" {
            let queue = self.queues.get(&subscription.endpoint).context("its queue is not imported")?;
            check_kind(queue)?;
            (queue.clone(), self.queue_ref(queue))
        } else {
            ensure!(!is_fifo(topic), "a FIFO topic delivers only to queues");
            check_url(&subscription.endpoint)?;
            (subscription.endpoint.clone(), json!({ "http": { "url": subscription.endpoint } }))
        };
        spec["topicRef"] = json!({ "name": self.names.of(&Identity::Topic(topic.into())) });
        spec["format"] = json!(if attributes.is_true("RawMessageDelivery") { "Raw" } else { "Sns" });
        let filter = attributes.json("FilterPolicy")?;
        let scope = attributes.get("FilterPolicyScope");
        // Without its filter, the subscription would get everybody's messages.
        if !filter.is_null()
            && has_conditions(&filter, scope, &target).context("its FilterPolicy is refused")?
        {
            spec["filterPolicy"] = filter;
            spec["filterPolicyScope"] = json!(scope);
        }
        let dead_letter_queue =
            self.dead_letter_queue(label, &attributes.json("RedrivePolicy")?, |_, queue| {
                ensure!(queue != target, "{queue} is also its target");
                check_kind(queue)
            });
        spec["deadLetter"] = json!(dead_letter_queue.map(|queue| self.queue_ref(&queue)));
        self.warn_of_dropped(label, attributes);
        Ok((target, spec))
    }

    /// The queue that a `RedrivePolicy` names, if it is imported and passes `check`.
    fn dead_letter_queue(
        &mut self,
        label: &str,
        policy: &Value,
        check: impl Fn(&Self, &str) -> Result<()>,
    ) -> Option<String> {
        let arn = policy["deadLetterTargetArn"].as_str()?;
        let queue = self.queues.get(arn).with_context(|| format!("{arn} is not imported"));
        let queue = queue.and_then(|queue| check(self, queue).map(|()| queue.clone()));
        queue
            .inspect_err(|reason| self.warnings.push(format!("{label} gets no dead-letter queue: {reason}")))
            .ok()
    }

    fn queue_ref(&self, queue: &str) -> Value {
        json!({ "queueRef": { "name": self.names.of(&Identity::Queue(queue.into())) } })
    }

    fn accepts_name(&mut self, kind: &str, name: &str, length_max: u32) -> bool {
        let stem = name.strip_suffix(".fifo").unwrap_or(name);
        let is_plain = stem.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        let is_valid = is_plain && !stem.is_empty() && name.len() <= length_max as usize;
        if !is_valid {
            self.warnings.push(format!(
                "{kind} {name} is skipped: a name has 1 to {length_max} letters, digits, - and _"
            ));
        }
        is_valid
    }

    fn set_numbers(
        &mut self,
        label: &str,
        spec: &mut Value,
        attributes: &Attributes,
        numbers: &[Number],
    ) -> Result<()> {
        for &(attribute, field, bounds) in numbers {
            if let Some(value) = attributes.number(attribute)? {
                spec[field] = self.clamp(label, field, value, bounds);
            }
        }
        Ok(())
    }

    fn clamp(&mut self, label: &str, field: &str, value: u64, bounds: &RangeInclusive<u32>) -> Value {
        let allowed = value.clamp(u64::from(*bounds.start()), u64::from(*bounds.end()));
        if allowed != value {
            self.warnings.push(format!("{label}: {field} is {allowed}, because {value} is out of range"));
        }
        allowed.into()
    }

    fn warn_of_dropped(&mut self, label: &str, attributes: &Attributes) {
        for (attribute, remedy) in dropped::attributes(attributes) {
            if self.is_mapped && attribute == "Policy" {
                continue;
            }
            let is_common = attribute == dropped::MANAGED_ENCRYPTION;
            let warning = format!(
                "{}: {attribute} is not imported; {remedy}",
                if is_common { "queues" } else { label }
            );
            if !is_common || !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
    }

    fn push(&mut self, identity: &Identity, spec: Value) {
        let name = self.names.of(identity);
        self.positions.insert(identity.clone(), self.objects.len());
        self.objects.push(json!({
            "apiVersion": format!("{GROUP}/{VERSION}"),
            "kind": identity.kind(),
            "metadata": without_nulls(json!({ "name": name, "namespace": self.namespace })),
            "spec": without_nulls(spec),
        }));
    }
}

/// A member of a policy, which AWS takes as a number or as a string.
fn number(policy: &Value, member: &str) -> Result<Option<u64>> {
    let number = match &policy[member] {
        Value::Null => return Ok(None),
        Value::String(text) => text.parse().ok(),
        number => number.as_u64(),
    };
    number.map(Some).with_context(|| format!("invalid {member}"))
}

/// Fails for a policy that the broker would refuse.
fn has_conditions(policy: &Value, scope: Option<&str>, target: &str) -> Result<bool> {
    let json = policy.to_string();
    let bytes_max = LABELS_BYTES_MAX - OTHER_SETTINGS_BYTES - target.len();
    ensure!(json.len() <= bytes_max, "it has more than {bytes_max} bytes");
    let parsed = match scope {
        None | Some("MessageAttributes") => Policy::on_attributes(&json),
        Some("MessageBody") => Policy::on_body(&json),
        Some(other) => bail!("the scope {other} is unknown"),
    };
    Ok(parsed?.is_some())
}

fn check_url(url: &str) -> Result<()> {
    let authority =
        url.parse::<Uri>().ok().and_then(|url| url.into_parts().authority).context("its URL is invalid")?;
    ensure!(
        !authority.as_str().contains('@'),
        "its URL has a password; declare it with authorizationSecretRef"
    );
    let rest =
        ["http", "https"].iter().find_map(|scheme| url.strip_prefix(&format!("{scheme}://{authority}")));
    ensure!(
        rest.is_some_and(|rest| !rest.starts_with('#') && !rest.contains(char::is_whitespace)),
        "its URL is invalid"
    );
    ensure!(
        url.len() <= bounds::ENDPOINT_LENGTH_MAX as usize,
        "its URL has more than {} characters",
        bounds::ENDPOINT_LENGTH_MAX
    );
    Ok(())
}

fn is_fifo(name: &str) -> bool {
    name.ends_with(".fifo")
}

fn fifo(name: &str, attributes: &Attributes, scope: &str) -> Option<Value> {
    let is_per_group = attributes.get(scope).is_some_and(|scope| scope.eq_ignore_ascii_case("messageGroup"));
    is_fifo(name).then(|| {
        json!({
            "contentBasedDeduplication": attributes.is_true("ContentBasedDeduplication"),
            "deduplicationScope": if is_per_group { "MessageGroup" } else { "Queue" },
        })
    })
}

/// Only at the top level: in a filter policy, null is a value.
fn without_nulls(mut object: Value) -> Value {
    if let Value::Object(fields) = &mut object {
        fields.retain(|_, value| !value.is_null());
    }
    object
}
