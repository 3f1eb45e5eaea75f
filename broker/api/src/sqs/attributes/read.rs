//! Attributes that callers set.

use std::ops::RangeInclusive;

use cmq_admin::names::split;
use cmq_cluster::types::{QueueDescription, ServiceError};
use cmq_engine::attributes::{
    AttributesPatch, DeadLetterChange, DeadLetterPolicy, DeadLetterRule, DeduplicationScope, QueueAttributes,
    QueueId, QueueKind, check_delay,
};
use cmq_engine::catalogue::LabelChange;
use cmq_service::Service;
use serde_json::Value;

use super::super::Context;
use super::super::error::{Error, Kind};
use super::super::redrive::{AllowPolicy, RedrivePolicy};
use super::{
    ALLOW_POLICY, KMS_KEY, KMS_REUSE, KMS_REUSE_DEFAULT, SSE, TARGET_ARN, THROUGHPUT, Texts, VALUE_BYTES_MAX,
    dead_letter, unknown_attribute,
};
use crate::rules::Right;

/// A FIFO queue as it is where nothing else is said.
const FIFO: QueueKind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };

/// What a call asks for the attributes of a queue.
#[derive(Debug, Default)]
pub(in crate::sqs) struct Changes {
    pub(in crate::sqs) patch: AttributesPatch,
    /// What is only stored.
    pub(in crate::sqs) labels: Vec<LabelChange>,
}

impl Changes {
    /// Reads attributes for a queue of this kind.
    ///
    /// # Errors
    /// An attribute that there is not, or not for such a queue, or a value that it cannot have.
    pub(super) fn read(given: &Texts, is_fifo: bool) -> Result<Self, Error> {
        let mut changes = Self::default();
        given.iter().try_for_each(|(name, value)| changes.set(name, value, is_fifo))?;
        let sets_kms = given.get(KMS_KEY).is_some_and(|key| !key.is_empty());
        let sets_sse = given.get(SSE).is_some_and(|value| value.eq_ignore_ascii_case("true"));
        // One kind of encryption takes the place of the other.
        match (sets_kms, sets_sse) {
            (true, true) => {
                let text = "You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS \
                            SSE.";
                return Err(Error::new(Kind::InvalidAttributeName, text));
            }
            (true, false) => changes.keep(SSE, "false", "false"),
            (false, true) => changes.keep(KMS_KEY, "", ""),
            (false, false) => {}
        }
        Ok(changes)
    }

    /// Reads the attributes of a new queue. The id of the dead-letter queue in them is a placeholder: only the service knows it.
    ///
    /// # Errors
    /// As [`Changes::read`], or attributes that do not go together.
    pub(in crate::sqs) fn of_new_queue(
        given: &Texts,
        is_fifo: bool,
    ) -> Result<(Self, QueueAttributes), Error> {
        let changes = Self::read(given, is_fifo)?;
        let kind = if is_fifo { FIFO } else { QueueKind::Standard };
        let defaults = QueueAttributes { kind, ..QueueAttributes::default() };
        let mut attributes = changes.applied_to(&defaults, given.get(THROUGHPUT).map(String::as_str))?;
        if let DeadLetterChange::Bind { rule, .. } = &changes.patch.dead_letter {
            attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule: *rule });
        }
        Ok((changes, attributes))
    }

    /// The attributes of a queue after the changes, except for its dead-letter queue.
    ///
    /// # Errors
    /// They do not go together, or not with `throughput`, the resulting `FifoThroughputLimit`.
    pub(super) fn applied_to(
        &self,
        present: &QueueAttributes,
        throughput: Option<&str>,
    ) -> Result<QueueAttributes, Error> {
        let mut attributes = present.clone();
        self.patch.apply(&mut attributes);
        if check_delay(attributes.settings.delay_seconds.into(), attributes.settings.retention_seconds, None)
            .is_err()
        {
            return Err(invalid_value("DelaySeconds", "it must be less than MessageRetentionPeriod."));
        }
        if throughput == Some("perMessageGroupId") && attributes.kind == FIFO {
            return Err(invalid_value(
                THROUGHPUT,
                "perMessageGroupId needs DeduplicationScope messageGroup.",
            ));
        }
        Ok(attributes)
    }

    /// Whether a queue is so already.
    pub(super) fn are_in_force(&self, service: &Service, queue: &QueueDescription) -> bool {
        self.remaining_labels(service, queue).is_some_and(|labels| labels.is_empty())
    }

    /// The changes of labels that a queue does not have yet. None: more than labels differs.
    pub(super) fn remaining_labels(
        &self,
        service: &Service,
        queue: &QueueDescription,
    ) -> Option<Vec<LabelChange>> {
        let mut attributes = queue.attributes.clone();
        self.patch.apply(&mut attributes);
        let is_bound = match &self.patch.dead_letter {
            DeadLetterChange::Keep => true,
            DeadLetterChange::Unbind => attributes.dead_letter.is_none() && dead_letter(queue).is_none(),
            DeadLetterChange::Bind { queue: name, rule } => {
                dead_letter(queue) == Some((&*service.queues().stored_queue_name(name), *rule))
            }
        };
        // Policies may be written in several ways.
        let parsed = |text: &str| serde_json::from_str::<Value>(text).ok();
        let is_kept = |(name, value): &LabelChange| match (queue.labels.get(name), value.as_deref()) {
            (Some(one), Some(other)) => {
                one == other || parsed(one).is_some_and(|one| Some(one) == parsed(other))
            }
            (one, other) => one == other,
        };
        let remaining = self.labels.iter().filter(|label| &*label.0 != TARGET_ARN && !is_kept(label));
        (attributes == queue.attributes && is_bound).then(|| remaining.cloned().collect())
    }

    /// Checks that the dead-letter queue, where a call names one, takes messages of this queue.
    ///
    /// # Errors
    /// Its owner does not allow it, or the broker cannot take the call now.
    pub(in crate::sqs) async fn check_dead_letter_queue(
        &self,
        context: &Context<'_>,
        source: &str,
    ) -> Result<(), Error> {
        let DeadLetterChange::Bind { queue: name, .. } = &self.patch.dead_letter else { return Ok(()) };
        let service = context.service.needing(Right::View);
        let queue = match service.queues().find_latest(name).await {
            // It is refused where the change is made.
            Err(ServiceError::QueueMissing(_)) => return Ok(()),
            queue => queue?,
        };
        let policy = queue.labels.get(ALLOW_POLICY).map(AllowPolicy::read).transpose()?;
        let stored = service.queues().stored_queue_name(source);
        let is_source = |listed: &str| {
            let meant = match split(listed) {
                Some(_) => Some(service.queues().stored_queue_name(listed).into_owned()),
                // The owner of the dead-letter queue wrote the policy, so a short name is one of that namespace.
                None => queue.tenant().map(|owner| service.queues().declared_queue_name(owner, listed)),
            };
            listed == stored || meant.is_some_and(|meant| meant == stored)
        };
        if policy.is_none_or(|policy| policy.allows(is_source)) {
            return Ok(());
        }
        match service.queues().find_latest(source).await {
            // A policy decides about new sources only.
            Ok(source) if source.is_source_of(queue.id) => Ok(()),
            Ok(_) | Err(ServiceError::QueueMissing(_)) => {
                let reason = format!("the RedriveAllowPolicy of {name} does not allow it.");
                Err(Error::invalid(name, "RedrivePolicy", reason))
            }
            Err(error) => Err(error.into()),
        }
    }

    fn set(&mut self, name: &str, value: &str, is_fifo: bool) -> Result<(), Error> {
        // Before any is parsed: JSON takes many times its size as a tree.
        if value.len() > VALUE_BYTES_MAX {
            return Err(invalid_value(name, &format!("at most {VALUE_BYTES_MAX} bytes are allowed.")));
        }
        let patch = &mut self.patch;
        match name {
            "DelaySeconds" => patch.delay_seconds = Some(number(name, value, 0..=900)?),
            "MaximumMessageSize" => patch.max_message_bytes = Some(number(name, value, 1_024..=1_048_576)?),
            "MessageRetentionPeriod" => patch.retention_seconds = Some(number(name, value, 60..=1_209_600)?),
            "ReceiveMessageWaitTimeSeconds" => {
                patch.polling_wait_seconds = Some(number(name, value, 0..=20)?)
            }
            "VisibilityTimeout" => patch.visibility_timeout_seconds = Some(number(name, value, 0..=43_200)?),
            "RedrivePolicy" if value.is_empty() => {
                patch.dead_letter = DeadLetterChange::Unbind;
                self.keep(TARGET_ARN, "", "");
            }
            "RedrivePolicy" => {
                let RedrivePolicy { queue, arn, max_receive_count } = RedrivePolicy::read(value)?;
                let rule = DeadLetterRule::MaxReceiveCount(max_receive_count);
                patch.dead_letter = DeadLetterChange::Bind { queue: queue.into(), rule };
                self.keep(TARGET_ARN, &arn, "");
            }
            "FifoQueue" if is_fifo => {
                if !boolean(name, value)? {
                    return Err(invalid_value(name, "Modifying queue type is not supported."));
                }
            }
            "ContentBasedDeduplication" if is_fifo => {
                patch.content_based_deduplication = Some(boolean(name, value)?);
            }
            "DeduplicationScope" | THROUGHPUT if !is_fifo => {
                let text = format!("You can specify the {name} only when FifoQueue is set to true.");
                return Err(Error::new(Kind::InvalidAttributeName, text));
            }
            "DeduplicationScope" => {
                patch.deduplication_scope = Some(match value {
                    "queue" => DeduplicationScope::Queue,
                    "messageGroup" => DeduplicationScope::MessageGroup,
                    _ => return Err(invalid_value(name, "queue and messageGroup are allowed.")),
                });
            }
            THROUGHPUT => {
                if !matches!(value, "perQueue" | "perMessageGroupId") {
                    return Err(invalid_value(name, "perQueue and perMessageGroupId are allowed."));
                }
                self.keep(name, value, "perQueue");
            }
            "Policy" => {
                crate::rules::warn_of_policy();
                if !value.is_empty() && !is_object(value) {
                    return Err(invalid_value(name, "a JSON object is allowed."));
                }
                self.keep(name, value, "");
            }
            ALLOW_POLICY => {
                if !value.is_empty() {
                    AllowPolicy::read(value)?;
                }
                self.keep(name, value, "");
            }
            KMS_KEY => self.keep(name, value, ""),
            KMS_REUSE => {
                self.keep(name, &number(name, value, 60..=86_400)?.to_string(), KMS_REUSE_DEFAULT);
            }
            SSE => self.keep(name, if boolean(name, value)? { "true" } else { "false" }, "false"),
            _ => return Err(unknown_attribute(name)),
        }
        Ok(())
    }

    /// Stores a value that has no effect. The default needs no place.
    fn keep(&mut self, name: &str, value: &str, default: &str) {
        self.labels.push((name.into(), (value != default).then(|| value.into())));
    }
}

fn number(name: &str, value: &str, allowed: RangeInclusive<u32>) -> Result<u32, Error> {
    let number = value.trim().parse().ok().filter(|number| allowed.contains(number));
    number
        .ok_or_else(|| invalid_value(name, &format!("{} to {} is allowed.", allowed.start(), allowed.end())))
}

fn boolean(name: &str, value: &str) -> Result<bool, Error> {
    match value.to_ascii_lowercase().as_str() {
        "true" => Ok(true),
        "false" => Ok(false),
        _ => Err(invalid_value(name, "true and false are allowed.")),
    }
}

fn invalid_value(name: &str, reason: &str) -> Error {
    let text = format!("Invalid value for the parameter {name}. Reason: {reason}");
    Error::new(Kind::InvalidAttributeValue, text)
}

fn is_object(text: &str) -> bool {
    matches!(serde_json::from_str(text), Ok(Value::Object(_)))
}
