//! Which attributes of the source have an effect that the manifests lack. One that is unknown here counts as such.

use serde_json::Value;

use crate::aws::Attributes;

/// Attributes that become fields of a manifest.
const IMPORTED: [&str; 17] = [
    "ArchivePolicy",
    "ContentBasedDeduplication",
    "DeduplicationScope",
    "DelaySeconds",
    "Endpoint",
    "FifoQueue",
    "FifoThroughputScope",
    "FifoTopic",
    "FilterPolicy",
    "FilterPolicyScope",
    "MaximumMessageSize",
    "MessageRetentionPeriod",
    "RawMessageDelivery",
    "ReceiveMessageWaitTimeSeconds",
    "RedrivePolicy",
    "VisibilityTimeout",
    "WhenBacklogFull",
];
/// Attributes that only describe an object, or qualify one that has a warning of its own.
const DESCRIPTIVE: [&str; 21] = [
    "ApproximateNumberOfMessages",
    "ApproximateNumberOfMessagesDelayed",
    "ApproximateNumberOfMessagesNotVisible",
    "BeginningArchiveTime",
    "ConfirmationWasAuthenticated",
    "CreatedTimestamp",
    "EffectiveDeliveryPolicy",
    "FifoThroughputLimit",
    "KmsDataKeyReusePeriodSeconds",
    "LastModifiedTimestamp",
    "Owner",
    "PendingConfirmation",
    "Protocol",
    "QueueArn",
    "ReplayStatus",
    "SubscriptionArn",
    "SubscriptionPrincipal",
    "SubscriptionsConfirmed",
    "SubscriptionsDeleted",
    "SubscriptionsPending",
    "TopicArn",
];
/// Hosted SQS turns this on by default, so one warning covers all queues.
pub(super) const MANAGED_ENCRYPTION: &str = "SqsManagedSseEnabled";

/// The attributes that are dropped, each with what to do about it.
pub(super) fn attributes(attributes: &Attributes) -> impl Iterator<Item = (&str, &'static str)> {
    let is_dropped = |(name, value): &(&str, &str)| {
        !IMPORTED.contains(name) && !DESCRIPTIVE.contains(name) && !is_default(name, value)
    };
    attributes.iter().filter(is_dropped).map(|(name, _)| (name, remedy(name)))
}

fn remedy(attribute: &str) -> &'static str {
    match attribute {
        "DeliveryPolicy" => "check the retry of the subscriptions",
        "KmsMasterKeyId" | MANAGED_ENCRYPTION => "encrypt the volumes instead",
        "Policy" => "add grants instead",
        "RedriveAllowPolicy" => "every Queue of the namespace may use this one",
        "ReplayPolicy" => "the new archive starts empty, and the subscription gets live messages",
        "SignatureVersion" => "give the broker a signing key if subscribers verify signatures",
        _ => "a manifest has no field for it",
    }
}

fn is_default(name: &str, value: &str) -> bool {
    match name {
        // SNS gives every topic a policy that admits only its owner.
        "Policy" => {
            let policy: Value = serde_json::from_str(value).unwrap_or_default();
            let is_default = |statement: &Value| statement["Sid"] == "__default_statement_ID";
            policy["Statement"].as_array().is_some_and(|all| all.iter().all(is_default))
        }
        "TracingConfig" => value == "PassThrough",
        MANAGED_ENCRYPTION => value.eq_ignore_ascii_case("false"),
        _ => value == "{}" || name.ends_with("FeedbackSampleRate") && value == "0",
    }
}
