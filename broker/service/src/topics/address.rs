//! The ARNs and links in a subscriber's messages.
//!
//! Consumers choose their handler by the topic's ARN, and a topic has one in every region. A subscriber gets the ARN that it named in
//! `Subscribe`. One that named none gets the region of the publisher.

use cmq_engine::catalogue::Labels;

use super::settings::DEFAULT_BASE_URL;
use super::{Dialect, Origin, PushMessage, Retry, Subscription, Topic};
use crate::Service;

/// On a subscription whose call left out the namespace of the topic's name.
const SHORT_TOPIC_NAME: &str = "engine:short-topic-name";
/// Begins the tag of a copy whose push headers need another ARN than its subscription has. A publisher's tags are shorter.
pub(super) const ARN_TAG: &str = "x-amz-sns-topic-arn=";

/// The labels of a subscription whose call gave `name` for the topic.
pub(super) fn with_topic_name(labels: &Labels, topic: &Topic, name: &str) -> Labels {
    labels.with(&[(SHORT_TOPIC_NAME.into(), (name.len() < topic.name.len()).then(|| name.into()))])
}

impl Subscription {
    /// Whether its origin is that of an SNS call. The admin API sets a retry policy that SNS cannot express.
    fn has_own_origin(&self) -> bool {
        let is_of_admin_api =
            self.owner.is_none() && self.settings.delivery.retry == Some(Retry::ExponentialDecay);
        self.was_made_by_client() && self.settings.dialect == Dialect::Sns && !is_of_admin_api
    }

    /// What its subscriber calls the topic. Other namespaces may use that name too, so it must not stand where it proves the sender: under
    /// a signature, or in a push.
    pub(super) fn topic_alias(&self) -> &str {
        self.labels.get(SHORT_TOPIC_NAME).unwrap_or(&self.topic_name)
    }

    /// The ARN for a `name` of the topic, in the copy of a message that was published in a `region`.
    pub(super) fn topic_arn_in_copy(&self, name: &str, region: Option<&str>) -> String {
        let origin = &self.settings.origin;
        match region.filter(|region| *region != origin.region && !self.has_own_origin()) {
            Some(region) => Origin { region: region.into(), ..origin.clone() }.topic_arn(name),
            None => origin.topic_arn(name),
        }
    }

    /// The tag for [`PushMessage::topic_arn`]. A broker of 0.2.0 can read an outbox with it.
    pub(super) fn arn_tag(&self, region: &str) -> Option<Box<str>> {
        let arn = self.topic_arn_in_copy(&self.topic_name, Some(region));
        (self.settings.dialect == Dialect::Sns && arn != self.topic_arn())
            .then(|| format!("{ARN_TAG}{arn}").into())
    }
}

impl PushMessage {
    /// The ARN of its topic, if that is not the one in the [`PushSettings`](super::PushSettings).
    pub fn topic_arn(&self) -> Option<&str> {
        self.tags.first()?.strip_prefix(ARN_TAG)
    }
}

impl Service {
    /// Says where clients reach this broker, for subscriptions that were given no address. The first one stays.
    pub fn set_client_url(&self, url: &str) {
        _ = self.inner.topics.client_url.set(url.trim_end_matches('/').into());
    }

    /// What the links in a subscription's messages begin with. The broker's own address is not stored: brokers that read the same
    /// manifests would overwrite each other's.
    pub(super) fn base_url<'a>(&'a self, subscription: &'a Subscription) -> &'a str {
        let stored = &subscription.settings.origin.base_url;
        let is_unset = stored == DEFAULT_BASE_URL && !subscription.has_own_origin();
        self.inner.topics.client_url.get().filter(|_| is_unset).unwrap_or(stored)
    }
}
