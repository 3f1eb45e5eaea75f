//! The attributes of a topic, mapped to its settings and labels.

use std::sync::Arc;

use cmq_admin::DeduplicationScope;
use cmq_admin::topics::WhenBacklogFull;
use cmq_engine::attributes::MAX_MESSAGE_BYTES;
use cmq_engine::catalogue::Labels;
use cmq_topics::envelope::timestamp;
use cmq_topics::{Subscription, Topic, TopicSettings, with_backlog_policy};
use serde_json::{Map, Value, json};

use super::archive_policy;
use crate::rules::warn_once;
use crate::sns::labels::ATTRIBUTES;
use crate::sns::parameters::{self, Attributes, boolean, is_equivalent};
use crate::sns::{Context, Error, delivery_policy, permissions};

/// An extension. Topics return it only if it is set, so that tools which compare attributes see no drift.
const WHEN_BACKLOG_FULL: &str = "WhenBacklogFull";

pub(super) fn set_all(
    given: &Attributes,
    settings: &mut TopicSettings,
    labels: &mut Labels,
) -> Result<(), Error> {
    given
        .iter()
        .try_for_each(|(name, value)| set(name, value, settings, labels))
        .map_err(Error::among_attributes)
}

/// Sets one attribute. An empty value removes it.
pub(in crate::sns) fn set(
    name: &str,
    value: &str,
    settings: &mut TopicSettings,
    labels: &mut Labels,
) -> Result<(), Error> {
    let fifo_only = || Error::invalid(format_args!("{name}: Only valid for FIFO topics"));
    match name {
        "ContentBasedDeduplication" => {
            settings.content_based_deduplication = boolean(name, value)?;
            return if settings.content_based_deduplication && settings.fifo.is_none() {
                Err(fifo_only())
            } else {
                Ok(())
            };
        }
        WHEN_BACKLOG_FULL => {
            *labels = with_backlog_policy(labels, backlog_policy(value)?);
            return Ok(());
        }
        archive_policy::NAME => return archive_policy::set(value, settings, labels),
        "FifoThroughputScope" => {
            *settings.fifo.as_mut().ok_or_else(fifo_only)? = match value {
                "" | "Topic" => DeduplicationScope::Queue,
                "MessageGroup" => DeduplicationScope::MessageGroup,
                _ => return Err(Error::invalid_value(name, value, "Must be Topic or MessageGroup.")),
            };
        }
        "MaximumMessageSize" if value.is_empty() => {
            settings.max_message_bytes = TopicSettings::default().max_message_bytes
        }
        "MaximumMessageSize" => {
            let (least, most) = MAX_MESSAGE_BYTES.into_inner();
            let bytes = value.parse().ok().filter(|bytes| MAX_MESSAGE_BYTES.contains(bytes));
            settings.max_message_bytes = bytes
                .ok_or_else(|| Error::invalid_value(name, value, &format!("Must be {least} to {most}.")))?;
        }
        "SignatureVersion" if matches!(value, "" | "1" | "2") => {
            settings.signs_for_queues = !value.is_empty()
        }
        "SignatureVersion" => return Err(Error::invalid_value(name, value, "Must be 1 or 2.")),
        "DeliveryPolicy" => delivery_policy::set_on_topic(value, settings)?,
        "Policy" => {
            crate::rules::warn_of_policy();
            parameters::json::<Map<String, Value>>(name, value)?;
        }
        _ if has_no_effect(name) => {}
        _ => return Err(Error::invalid("AttributeName")),
    }
    ATTRIBUTES.set(labels, name, (!value.is_empty()).then_some(value));
    Ok(())
}

/// Logs that an accepted attribute does not do what it does in AWS.
pub(super) fn warn_if_ignored(context: &Context, name: &str, value: &str) {
    match (name, value) {
        (_, "") => {}
        ("SignatureVersion", version) => {
            if version == "1" {
                warn_once(
                    "a client sets SignatureVersion 1, but signatures have version 2: use a validator that knows it",
                );
            }
            if !context.service.topics().signer().has_key() {
                warn_once(
                    "a client sets SignatureVersion, but nothing is signed: set --sns-signing-key (docs/sqs.md#message-signatures)",
                );
            }
        }
        _ if name.ends_with("FeedbackRoleArn") || (name, value) == ("TracingConfig", "Active") => {
            warn_once(
                "a client asks for delivery logs or X-Ray, which only AWS has: use the trace (docs/on-call.md#trace)",
            );
        }
        _ => {}
    }
}

fn backlog_policy(value: &str) -> Result<Option<WhenBacklogFull>, Error> {
    match value {
        "" => Ok(None),
        "Refuse" => Ok(Some(WhenBacklogFull::Refuse)),
        "Suspend" => Ok(Some(WhenBacklogFull::Suspend)),
        _ => Err(Error::invalid_value(WHEN_BACKLOG_FULL, value, "Must be Refuse or Suspend.")),
    }
}

/// Whether an attribute configures something that exists only in AWS.
pub(super) fn has_no_effect(name: &str) -> bool {
    let targets = ["HTTP", "SQS", "Lambda", "Firehose", "Application"];
    let feedback = targets.iter().find_map(|target| name.strip_prefix(target));
    matches!(name, "DisplayName" | "KmsMasterKeyId" | "Policy" | "TracingConfig")
        || matches!(
            feedback,
            Some("SuccessFeedbackRoleArn" | "SuccessFeedbackSampleRate" | "FailureFeedbackRoleArn")
        )
}

/// Whether `topic` already has each of the `given` attributes, explicitly or by default.
pub(super) fn are_in_force(context: &Context, topic: &Topic, given: &Attributes) -> bool {
    given.iter().all(|(name, value)| {
        let stored = ATTRIBUTES.get(&topic.labels, name);
        match name.as_str() {
            // A declaration cannot state these.
            _ if has_no_effect(name) && !context.service.topics().may_change_topic(topic) => true,
            "Policy" => is_equivalent(&permissions::policy(context, &topic.name, &topic.labels), value),
            "SignatureVersion" => stored.unwrap_or("1") == value,
            WHEN_BACKLOG_FULL => backlog_policy(value) == Ok(topic.when_backlog_full()),
            "TracingConfig" => stored.unwrap_or("PassThrough") == value,
            _ if has_no_effect(name) => stored.unwrap_or_default() == value,
            _ => {
                let mut settings = topic.settings.clone();
                set(name, value, &mut settings, &mut Labels::default()).is_ok() && settings == topic.settings
            }
        }
    })
}

pub(super) fn show(context: &Context, topic: &Topic, subscriptions: &[Arc<Subscription>]) -> Value {
    let Topic { name, settings, labels, .. } = topic;
    let deleted = subscriptions.iter().filter(|subscription| subscription.is_deactivated()).count();
    let pending = subscriptions.iter().filter(|subscription| subscription.settings.is_pending).count();
    let (now_ms, _) = context.service.cluster().clock();
    let mut shown = json!({
        "TopicArn": context.topic_arn(name),
        "Owner": context.origin.account,
        "DisplayName": "",
        "Policy": permissions::policy(context, name, labels),
        "EffectiveDeliveryPolicy": delivery_policy::effective_of_topic(settings),
        "SubscriptionsConfirmed": subscriptions.len() - pending,
        "SubscriptionsPending": pending - deleted,
        "SubscriptionsDeleted": deleted,
        "FifoTopic": settings.fifo.map(|_| true),
        "ContentBasedDeduplication": settings.fifo.map(|_| settings.content_based_deduplication),
        "FifoThroughputScope": (settings.fifo == Some(DeduplicationScope::MessageGroup)).then_some("MessageGroup"),
        "BeginningArchiveTime": topic.archive_beginning_ms(now_ms).map(timestamp),
        WHEN_BACKLOG_FULL: topic.when_backlog_full(),
    });
    for (name, value) in ATTRIBUTES.iter(labels) {
        shown[name] = value.into();
    }
    shown[archive_policy::NAME] = archive_policy::show(topic).into();
    // CMQ calls and declarations change the size limit without updating its label.
    if shown["MaximumMessageSize"].is_string()
        || settings.max_message_bytes != TopicSettings::default().max_message_bytes
    {
        shown["MaximumMessageSize"] = settings.max_message_bytes.into();
    }
    shown
}
