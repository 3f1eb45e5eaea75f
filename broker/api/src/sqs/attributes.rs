//! Attributes of queues: the names that the protocol has for what a queue is, and those that the broker only stores.

mod read;

use std::collections::BTreeMap;

use cmq_cluster::types::{QueueDescription, ServiceError};
use cmq_engine::attributes::{AttributesPatch, DeadLetterRule, DeduplicationScope, QueueKind};
use cmq_service::Service;
use serde::{Deserialize, Serialize};

use super::bounded_list::{BoundedList, BoundedMap};
use super::error::{Error, Kind};
use super::names::{self, Names};
use super::redrive::RedrivePolicy;
use super::{Context, permissions};
use crate::rules::{Right, check_claims};

pub(super) use read::Changes;

/// Names and values, which are always text.
pub(super) type Texts = BTreeMap<String, String>;
/// Attributes as callers send them.
pub(super) type GivenAttributes = BoundedMap<String, { NAMES.len() }>;

impl GivenAttributes {
    /// The attributes.
    ///
    /// # Errors
    /// There are more than queues have.
    pub(super) fn of_queue(self) -> Result<Texts, Error> {
        self.all().map_err(|sent| {
            Error::invalid_parameter(format!(
                "The request has {sent} attributes; a queue has {}.",
                NAMES.len()
            ))
        })
    }
}

/// Bytes of the value of a queue's attribute at most, such as a policy.
pub(super) const VALUE_BYTES_MAX: usize = 20_480;
pub(super) const POLICY: &str = "Policy";
const ALLOW_POLICY: &str = "RedriveAllowPolicy";
/// The label with `deadLetterTargetArn` as it was set: provisioning tools compare it with what they read.
const TARGET_ARN: &str = "DeadLetterTargetArn";
const KMS_KEY: &str = "KmsMasterKeyId";
const KMS_REUSE: &str = "KmsDataKeyReusePeriodSeconds";
const KMS_REUSE_DEFAULT: &str = "300";
const SSE: &str = "SqsManagedSseEnabled";
/// Attributes without effect that no declaration can state. `CreateQueue` does not compare them with a declared queue.
pub(super) const ANNOTATIONS: [&str; 4] = [POLICY, KMS_KEY, KMS_REUSE, SSE];
const THROUGHPUT: &str = "FifoThroughputLimit";
/// Every attribute that a queue can have.
const NAMES: [&str; 22] = [
    "ApproximateNumberOfMessages",
    "ApproximateNumberOfMessagesDelayed",
    "ApproximateNumberOfMessagesNotVisible",
    "ContentBasedDeduplication",
    "CreatedTimestamp",
    "DeduplicationScope",
    "DelaySeconds",
    "FifoQueue",
    THROUGHPUT,
    KMS_REUSE,
    KMS_KEY,
    "LastModifiedTimestamp",
    "MaximumMessageSize",
    "MessageRetentionPeriod",
    POLICY,
    "QueueArn",
    "ReceiveMessageWaitTimeSeconds",
    ALLOW_POLICY,
    "RedrivePolicy",
    SSE,
    "VisibilityTimeout",
    "All",
];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GetQueueAttributes {
    queue_url: Option<String>,
    attribute_names: Option<BoundedList<String, { NAMES.len() }>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SetQueueAttributes {
    queue_url: Option<String>,
    attributes: Option<GivenAttributes>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Attributes {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    attributes: BTreeMap<&'static str, String>,
}

impl GetQueueAttributes {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Attributes, Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        let wanted = self.attribute_names.map_or(Ok(Vec::new()), BoundedList::all).map_err(|asked| {
            Error::invalid_parameter(format!("The request has {asked} names; a queue has {}.", NAMES.len()))
        })?;
        if let Some(unknown) = wanted.iter().find(|name| !NAMES.contains(&name.as_str())) {
            return Err(unknown_attribute(unknown));
        }
        if wanted.is_empty() {
            return Ok(Attributes { attributes: BTreeMap::new() });
        }
        let mut queue = context.service.queues().describe_queue(&queue.name).await?;
        for name in [&mut queue.name].into_iter().chain(&mut queue.dead_letter_queue) {
            *name = context.service.queues().local_queue_name(name).into();
        }
        let mut attributes = shown(&queue, &context.client.names, context.service);
        attributes.retain(|name, _| wanted.iter().any(|wanted| wanted == "All" || wanted == name));
        Ok(Attributes { attributes })
    }
}

impl SetQueueAttributes {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.queue_to_repeat(self.queue_url.as_deref()).await?;
        let given = self.attributes.ok_or_else(|| Error::lacking("Attributes"))?.of_queue()?;
        let mut changes = Changes::read(&given, queue.attributes.kind != QueueKind::Standard)?;
        check_claims(context.service, &given, |name| queue.labels.get(name))?;
        let throughput = given.get(THROUGHPUT).map(String::as_str).or(queue.labels.get(THROUGHPUT));
        if changes.applied_to(&queue.attributes, throughput)?.kind == queue.attributes.kind {
            // The present scope is no change, so it does not go into the command.
            changes.patch.deduplication_scope = None;
        }
        changes.check_dead_letter_queue(context, &queue.name).await?;
        if given.contains_key(POLICY) {
            changes.labels.extend(permissions::removals(&queue.labels));
        }
        match context
            .service
            .queues()
            .change_queue(&queue.name, changes.patch.clone(), changes.labels.clone())
            .await
        {
            Ok(_) => Ok(()),
            // Frameworks write their settings at every start.
            Err(
                refusal @ (ServiceError::Declared(..)
                | ServiceError::AccessDenied(_)
                | ServiceError::DeadLetterQueueMissing(_)),
            ) => {
                let present =
                    context.service.needing(Right::View).queues().describe_queue(&queue.name).await?;
                let labels = changes.remaining_labels(context.service, &present).ok_or(refusal)?;
                if labels.is_empty() {
                    return Ok(());
                }
                let has_effect = labels.iter().any(|(name, _)| **name == *ALLOW_POLICY);
                match context
                    .service
                    .queues()
                    .change_queue(&queue.name, AttributesPatch::default(), labels)
                    .await
                {
                    // They must not need `manage` for what has no effect: that right allows a purge.
                    Err(ServiceError::AccessDenied(_)) if !has_effect => Ok(()),
                    outcome => Ok(outcome.map(drop)?),
                }
            }
            Err(ServiceError::KindIsFixed(_)) => {
                let text = "DeduplicationScope cannot change if the message groups of the queue are spread over several shards. Create \
                            another queue.";
                Err(Error::new(Kind::UnsupportedOperation, text))
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// The dead-letter queue of a queue and its rule, also while that queue is deleted.
fn dead_letter(queue: &QueueDescription) -> Option<(&str, DeadLetterRule)> {
    let rule = queue.attributes.dead_letter.map(|policy| policy.rule);
    queue.dead_letter_queue.as_deref().zip(rule).or_else(|| queue.labels.detached_dead_letter())
}

/// Whether a client has switched on server-side encryption, which has no effect.
pub(crate) fn asks_for_encryption(queue: &QueueDescription) -> bool {
    queue.labels.get(KMS_KEY).is_some() || queue.labels.get(SSE) == Some("true")
}

/// The attributes of a queue that are set.
fn shown(queue: &QueueDescription, names: &Names, service: &Service) -> BTreeMap<&'static str, String> {
    let attributes = &queue.attributes;
    let seconds = |ms: u64| (ms / 1_000).to_string();
    let mut shown = BTreeMap::from([
        ("ApproximateNumberOfMessages", queue.counts.active.to_string()),
        ("ApproximateNumberOfMessagesDelayed", queue.counts.delayed.to_string()),
        ("ApproximateNumberOfMessagesNotVisible", queue.counts.in_flight.to_string()),
        ("CreatedTimestamp", seconds(queue.created_ms)),
        ("DelaySeconds", attributes.settings.delay_seconds.to_string()),
        ("LastModifiedTimestamp", seconds(queue.modified_ms)),
        ("MaximumMessageSize", attributes.settings.max_message_bytes.to_string()),
        ("MessageRetentionPeriod", attributes.settings.retention_seconds.to_string()),
        ("QueueArn", names.arn(&queue.name)),
        ("ReceiveMessageWaitTimeSeconds", attributes.settings.polling_wait_seconds.to_string()),
        // Nothing is encrypted here, whatever a queue is told.
        (SSE, "false".to_owned()),
        ("VisibilityTimeout", attributes.settings.visibility_timeout_seconds.to_string()),
    ]);
    if let QueueKind::Fifo { deduplication } = attributes.kind {
        let scope = match deduplication {
            DeduplicationScope::Queue => "queue",
            DeduplicationScope::MessageGroup => "messageGroup",
        };
        shown.extend([
            ("FifoQueue", "true".to_owned()),
            ("ContentBasedDeduplication", attributes.content_based_deduplication.to_string()),
            ("DeduplicationScope", scope.to_owned()),
            (THROUGHPUT, "perQueue".to_owned()),
        ]);
    }
    // The protocol has no word for dead letters by age.
    if let Some((target, DeadLetterRule::MaxReceiveCount(count))) = dead_letter(queue) {
        // The name of a deleted queue is still the stored one.
        let local = if queue.dead_letter_queue.is_none() {
            service.queues().local_queue_name(target)
        } else {
            target.into()
        };
        let target = &*local;
        // CMQ or a declaration may have named another queue since.
        let arn = queue.labels.get(TARGET_ARN).filter(|arn| names::of_arn(arn) == Some(target));
        shown.insert("RedrivePolicy", RedrivePolicy::write(arn.unwrap_or(&names.arn(target)), count));
    }
    if queue.labels.get(KMS_KEY).is_some() {
        shown.insert(KMS_REUSE, KMS_REUSE_DEFAULT.to_owned());
    }
    let stored = |name: &&'static str| Some((*name, queue.labels.get(name)?.to_owned()));
    shown.extend(NAMES.iter().filter_map(stored));
    if let Some(policy) = permissions::policy(&queue.labels, &names.arn(&queue.name)) {
        shown.insert(POLICY, policy);
    }
    shown
}

/// An attribute that a caller gives for a queue, and that the queue has with another value.
///
/// # Errors
/// See [`Changes::read`].
pub(super) fn find_difference<'a>(
    service: &Service,
    queue: &QueueDescription,
    given: &'a Texts,
) -> Result<Option<&'a str>, Error> {
    let is_fifo = queue.attributes.kind != QueueKind::Standard;
    for (name, value) in given {
        let one = Texts::from([(name.clone(), value.clone())]);
        if !Changes::read(&one, is_fifo)?.are_in_force(service, queue) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

fn unknown_attribute(name: &str) -> Error {
    Error::new(Kind::InvalidAttributeName, format!("Unknown Attribute {name}."))
}
