//! The ARNs and links in a subscriber's messages.
//!
//! Consumers choose their handler by the topic's ARN. On a broker with a region, a topic has one ARN. On any other it has one in every
//! region: a subscriber gets the ARN that it named in `Subscribe`, and one that named none gets the region of the publisher.

use cmq_cluster::account::Region;
use cmq_engine::catalogue::Labels;

use crate::labels::BY_ADMIN_API;
use crate::settings::DEFAULT_BASE_URL;
use crate::{Dialect, PushMessage, Subscription, TopicCore, Topics};

/// Begins the tag of a copy whose push headers need another ARN than its subscription has. A publisher's tags are shorter.
pub const ARN_TAG: &str = "x-amz-sns-topic-arn=";

/// The labels of a subscription that the admin API makes. Its messages have the ARNs and links of a declared one.
pub fn admin_api_labels() -> Labels {
    BY_ADMIN_API.with(&Labels::default(), true)
}

impl Subscription {
    /// Whether its origin is that of an SNS call.
    fn has_own_origin(&self) -> bool {
        self.was_made_by_client() && self.settings.dialect == Dialect::Sns && !self.state.is_by_admin_api
    }

    /// What its subscriber calls the topic. Other namespaces may use that name too, so it must not stand where it proves the sender: under
    /// a signature, or in a push.
    pub(crate) fn topic_alias(&self) -> &str {
        self.state.short_topic_name.as_deref().unwrap_or(&self.topic_name)
    }
}

impl PushMessage {
    /// The ARN of its topic, if that is not the one in the [`PushSettings`](super::PushSettings).
    pub fn topic_arn(&self) -> Option<&str> {
        self.tags.first()?.strip_prefix(ARN_TAG)
    }
}

impl<'a> Topics<'a> {
    /// Gives all ARNs this region, whichever a caller names. The first one stays. Like the address, it is not stored.
    pub fn set_region(self, region: Region) {
        _ = self.core.region.set(region);
    }

    /// The region of all ARNs. None: each caller has its own.
    pub fn region(self) -> Option<&'a str> {
        self.core.region()
    }

    /// Says where clients reach this broker, for subscriptions that were given no address. The first one stays.
    pub fn set_client_url(self, url: &str) {
        _ = self.core.client_url.set(url.trim_end_matches('/').into());
    }
}

impl TopicCore {
    pub(crate) fn region(&self) -> Option<&str> {
        self.region.get().map(Region::as_str)
    }

    /// The ARN for a `name` of the topic, in the copy of a message whose publisher named a `region`.
    pub(crate) fn topic_arn_in_copy(
        &self,
        subscription: &Subscription,
        name: &str,
        region: Option<&str>,
    ) -> String {
        let region = self.region().or(region.filter(|_| !subscription.has_own_origin()));
        subscription.settings.origin.topic_arn_in(region, name)
    }

    /// The ARN of a subscription's topic, apart from any publish.
    pub(crate) fn topic_arn_of(&self, subscription: &Subscription) -> String {
        self.topic_arn_in_copy(subscription, &subscription.topic_name, None)
    }

    pub(crate) fn subscription_arn(&self, subscription: &Subscription) -> String {
        format!("{}:{}", self.topic_arn_of(subscription), subscription.uuid)
    }

    /// The tag for [`PushMessage::topic_arn`].
    pub(crate) fn arn_tag(&self, subscription: &Subscription, region: &str) -> Option<Box<str>> {
        let arn = self.topic_arn_in_copy(subscription, &subscription.topic_name, Some(region));
        (subscription.settings.dialect == Dialect::Sns && arn != self.topic_arn_of(subscription))
            .then(|| format!("{ARN_TAG}{arn}").into())
    }

    /// What the links in a subscription's messages begin with. The broker's own address is not stored: brokers that read the same
    /// manifests would overwrite each other's.
    pub(crate) fn base_url<'a>(&'a self, subscription: &'a Subscription) -> &'a str {
        let stored = &subscription.settings.origin.base_url;
        let is_unset = stored == DEFAULT_BASE_URL && !subscription.has_own_origin();
        self.client_url.get().filter(|_| is_unset).unwrap_or(stored)
    }
}
