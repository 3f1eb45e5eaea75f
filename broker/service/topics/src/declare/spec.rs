//! What the declaration of a topic or a subscription means, and whether it is valid.

use cmq_admin::access::GRANTS_MAX;
use cmq_admin::topics::{DeclaredSubscription, DeclaredTopic, ObjectName};
use cmq_cluster::AccountId;

use crate::{
    DeliveryPolicy, Dialect, Format, Origin, Retry, SubscriptionSettings, TopicError, TopicSettings, validate,
};

/// Characters of the name of a Kubernetes object.
const OBJECT_NAME_CHARS_MAX: usize = 253;

/// Checks all of a declaration that needs no broker.
///
/// # Errors
/// What is wrong with it.
pub fn check_declared_topic(topic: &DeclaredTopic) -> Result<(), TopicError> {
    check_object(&topic.object)?;
    if topic.grants.len() > GRANTS_MAX {
        return Err(TopicError::Invalid(format!("a topic may have {GRANTS_MAX} grants")));
    }
    for grant in &topic.grants {
        grant
            .subject(&topic.object.namespace)
            .map_err(|rule| TopicError::Invalid(format!("grants: {rule}")))?;
        validate::require(!grant.rights.is_empty(), "a grant needs a right: view, send, receive or manage")?;
    }
    validate::topic(&topic.topic_name, &topic_settings(topic))
}

/// Checks all of a declaration that needs no broker.
///
/// # Errors
/// What is wrong with it.
pub fn check_declared_subscription(
    subscription: &DeclaredSubscription,
    topic: &DeclaredTopic,
) -> Result<(), TopicError> {
    check_object(&subscription.object)?;
    let settings = subscription_settings(subscription, AccountId::default());
    validate::subscription(&topic_settings(topic), &settings)?;
    validate::declared_pause(&settings)
}

/// A namespace has no dot, so `NAMESPACE.NAME` names one object.
pub(super) fn check_object(object: &ObjectName) -> Result<(), TopicError> {
    let is_valid = |name: &str, marks: &[u8]| {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || marks.contains(&byte);
        (1..=OBJECT_NAME_CHARS_MAX).contains(&name.len()) && name.bytes().all(is_plain)
    };
    validate::require(
        is_valid(&object.namespace, b"-") && is_valid(&object.name, b"-."),
        "an object needs a namespace and a name as in Kubernetes: lower-case letters, digits and -",
    )
}

/// The settings that a declaration means, with defaults for what it leaves out.
pub fn topic_settings(topic: &DeclaredTopic) -> TopicSettings {
    let defaults = TopicSettings::default();
    TopicSettings {
        fifo: topic.fifo,
        content_based_deduplication: topic.content_based_deduplication,
        filter_type: topic.filter_type,
        max_message_bytes: topic.max_message_bytes.unwrap_or(defaults.max_message_bytes),
        publishers: topic.publishers.clone(),
        subscribers: topic.subscribers.clone(),
        archive: topic.archive,
        ..defaults
    }
}

pub(super) fn subscription_settings(
    subscription: &DeclaredSubscription,
    account: AccountId,
) -> SubscriptionSettings {
    let mut origin = Origin::of_account(account);
    if let Some(base_url) = &subscription.base_url {
        origin.base_url = base_url.trim_end_matches('/').into();
    }
    let dialect = if subscription.format == Format::Cmq { Dialect::Cmq } else { Dialect::Sns };
    let retry = subscription.retry.or(Some(Retry::ExponentialDecay));
    SubscriptionSettings {
        format: subscription.format,
        filter: subscription.filter.clone(),
        delivery: DeliveryPolicy { retry, ..DeliveryPolicy::default() },
        dead_letter_queue: subscription.dead_letter_queue.clone(),
        is_paused: subscription.paused,
        ..SubscriptionSettings::new(dialect, origin, subscription.target.clone())
    }
}
