//! Turns SQS and SNS attributes into manifests. Behaviour that a manifest cannot express becomes a warning.

use std::collections::{HashMap, HashSet};

use anyhow::{Context, Result};
use cmq_crds::{GROUP, VERSION};
use http::Uri;
use serde_json::{Value, json};

use super::names::Names;
use crate::aws::Attributes;
use crate::aws::sns::{Subscription, Topic};

/// Numeric attributes of a queue, and their fields.
const QUEUE_FIELDS: [(&str, &str); 5] = [
    ("DelaySeconds", "delaySeconds"),
    ("MaximumMessageSize", "maxMessageBytes"),
    ("MessageRetentionPeriod", "retentionSeconds"),
    ("ReceiveMessageWaitTimeSeconds", "pollingWaitSeconds"),
    ("VisibilityTimeout", "visibilityTimeoutSeconds"),
];
/// Attributes without a field, and what to do about them.
const UNSUPPORTED: [(&str, &str); 5] = [
    ("ArchivePolicy", "set rewindSeconds on a standard queue instead"),
    ("DeliveryPolicy", "check the retry of the subscriptions"),
    ("KmsMasterKeyId", "encrypt the volumes instead"),
    ("Policy", "add grants instead"),
    ("RedriveAllowPolicy", "every Queue of the namespace may use this one"),
];
/// What SQS assumes for a `RedrivePolicy` without one.
const DEFAULT_MAX_RECEIVE_COUNT: u64 = 10;

#[derive(Default)]
pub(super) struct Manifests {
    namespace: Option<String>,
    broker_ref: Value,
    /// The object name of each imported queue, by ARN.
    queues: HashMap<String, String>,
    topic_names: Names,
    subscription_names: Names,
    objects: Vec<Value>,
    warnings: Vec<String>,
}

impl Manifests {
    /// `broker` is `NAME` or `NAMESPACE/NAME`.
    pub(super) fn new(namespace: Option<String>, broker: &str) -> Self {
        let broker_ref = match broker.split_once('/') {
            Some((namespace, name)) => json!({ "namespace": namespace, "name": name }),
            None => json!({ "name": broker }),
        };
        Self { namespace, broker_ref, ..Self::default() }
    }

    /// Takes all queues at once, because they refer to each other.
    pub(super) fn add_queues(&mut self, queues: &[(String, Attributes)]) -> Result<()> {
        let (mut names, mut lowercase, mut accepted) = (Names::default(), HashSet::new(), Vec::new());
        for (name, attributes) in queues {
            if !lowercase.insert(name.to_lowercase()) {
                self.warnings
                    .push(format!("queue {name} is skipped: another name differs from it only in case"));
                continue;
            }
            let object = names.take(name);
            self.queues.extend(attributes.get("QueueArn").map(|arn| (arn.to_owned(), object.clone())));
            accepted.push((name, object, attributes));
        }
        for (name, object, attributes) in accepted {
            self.add_queue(name, &object, attributes).with_context(|| format!("queue {name}"))?;
        }
        Ok(())
    }

    /// Adds a topic with its subscriptions. The queues must have been added.
    pub(super) fn add_topic(&mut self, name: &str, topic: &Topic) -> Result<()> {
        let object = self.topic_names.take(name);
        let spec = json!({
            "brokerRef": self.broker_ref,
            "topicName": (name != object).then_some(name),
            "fifo": fifo(name, &topic.attributes, "FifoThroughputScope"),
        });
        self.warn_of_unsupported(&format!("topic {name}"), &topic.attributes);
        self.push("Topic", &object, spec);
        for subscription in &topic.subscriptions {
            let label = format!("{} subscription of topic {name}", subscription.protocol);
            match self.target(subscription) {
                Ok(target) => self.add_subscription(&label, &object, target, &subscription.attributes)?,
                Err(reason) => self.warnings.push(format!("{label} is skipped: {reason}")),
            }
        }
        Ok(())
    }

    /// The objects, and the warnings.
    pub(super) fn finish(self) -> (Vec<Value>, Vec<String>) {
        (self.objects, self.warnings)
    }

    fn add_queue(&mut self, name: &str, object: &str, attributes: &Attributes) -> Result<()> {
        let label = format!("queue {name}");
        let mut spec = json!({
            "brokerRef": self.broker_ref,
            "queueName": (name != object).then_some(name),
            "fifo": fifo(name, attributes, "DeduplicationScope"),
        });
        for (attribute, field) in QUEUE_FIELDS {
            spec[field] = json!(attributes.number(attribute)?);
        }
        let policy = attributes.json("RedrivePolicy")?;
        if let Some(mut dead_letter) = self.dead_letter(&label, &policy) {
            dead_letter["maxReceiveCount"] = match &policy["maxReceiveCount"] {
                Value::Null => json!(DEFAULT_MAX_RECEIVE_COUNT),
                Value::String(text) => json!(text.parse::<u64>().context("invalid maxReceiveCount")?),
                number => number.clone(),
            };
            spec["deadLetter"] = dead_letter;
        }
        self.warn_of_unsupported(&label, attributes);
        self.push("Queue", object, spec);
        Ok(())
    }

    fn add_subscription(
        &mut self,
        label: &str,
        topic: &str,
        target: Target,
        attributes: &Attributes,
    ) -> Result<()> {
        let Target { name, mut spec } = target;
        let label = format!("{label} to {name}");
        spec["topicRef"] = json!({ "name": topic });
        spec["format"] = json!(if attributes.is_true("RawMessageDelivery") { "Raw" } else { "Sns" });
        spec["deadLetter"] = json!(self.dead_letter(&label, &attributes.json("RedrivePolicy")?));
        let filter = attributes.json("FilterPolicy")?;
        if filter.as_object().is_some_and(|filter| !filter.is_empty()) {
            spec["filterPolicy"] = filter;
            spec["filterPolicyScope"] = json!(attributes.get("FilterPolicyScope"));
        }
        self.warn_of_unsupported(&label, attributes);
        let object = self.subscription_names.take(&format!("{topic}-to-{name}").replace(".fifo", ""));
        self.push("Subscription", &object, spec);
        Ok(())
    }

    /// Where a subscription delivers, or why it cannot be imported.
    fn target(&self, subscription: &Subscription) -> Result<Target, String> {
        let endpoint = &subscription.endpoint;
        match subscription.protocol.as_str() {
            // A declared Subscription delivers without asking the endpoint for its consent.
            _ if !subscription.is_confirmed => Err("it is not confirmed".into()),
            "sqs" => {
                let name = self.queues.get(endpoint).ok_or_else(|| format!("{endpoint} is not imported"))?;
                Ok(Target { name: name.clone(), spec: json!({ "queueRef": { "name": name } }) })
            }
            "http" | "https" => {
                let authority = endpoint.parse::<Uri>().ok().and_then(|url| url.into_parts().authority);
                let authority = authority.ok_or("its URL is invalid")?;
                let name = authority.host().to_owned();
                if authority.as_str().contains('@') {
                    return Err(format!(
                        "its URL at {name} has a password; declare it with authorizationSecretRef"
                    ));
                }
                Ok(Target { name, spec: json!({ "http": { "url": endpoint } }) })
            }
            _ => Err(format!("{endpoint} is neither a queue nor an HTTP endpoint")),
        }
    }

    fn dead_letter(&mut self, label: &str, policy: &Value) -> Option<Value> {
        let arn = policy["deadLetterTargetArn"].as_str()?;
        let name = self.queues.get(arn);
        if name.is_none() {
            self.warnings.push(format!("{label} gets no dead-letter queue: {arn} is not imported"));
        }
        name.map(|name| json!({ "queueRef": { "name": name } }))
    }

    fn warn_of_unsupported(&mut self, label: &str, attributes: &Attributes) {
        for (attribute, remedy) in UNSUPPORTED {
            if attributes.get(attribute).is_some_and(|value| !is_default_policy(value)) {
                self.warnings.push(format!("{label}: {attribute} is not imported; {remedy}"));
            }
        }
    }

    fn push(&mut self, kind: &str, name: &str, spec: Value) {
        self.objects.push(json!({
            "apiVersion": format!("{GROUP}/{VERSION}"),
            "kind": kind,
            "metadata": without_nulls(json!({ "name": name, "namespace": self.namespace })),
            "spec": without_nulls(spec),
        }));
    }
}

/// The target of a subscription: a short name, and its part of the spec.
struct Target {
    name: String,
    spec: Value,
}

fn fifo(name: &str, attributes: &Attributes, scope: &str) -> Option<Value> {
    let is_per_group = attributes.get(scope).is_some_and(|scope| scope.eq_ignore_ascii_case("messageGroup"));
    name.ends_with(".fifo").then(|| {
        json!({
            "contentBasedDeduplication": attributes.is_true("ContentBasedDeduplication"),
            "deduplicationScope": if is_per_group { "MessageGroup" } else { "Queue" },
        })
    })
}

/// SNS gives every topic a policy that admits only its owner.
fn is_default_policy(text: &str) -> bool {
    let policy: Value = serde_json::from_str(text).unwrap_or_default();
    policy["Statement"]
        .as_array()
        .is_some_and(|all| all.iter().all(|statement| statement["Sid"] == "__default_statement_ID"))
}

/// Only at the top level: in a filter policy, null is a value.
fn without_nulls(mut object: Value) -> Value {
    if let Value::Object(fields) = &mut object {
        fields.retain(|_, value| !value.is_null());
    }
    object
}
