//! The ARNs of topics and subscriptions. As with queues, only the name counts: partition, region and account are ignored.

use cmq_topics::{Subscription, SubscriptionKey};
use uuid::Uuid;

use super::{Context, Error, Parameters, SERVICE};
use crate::sqs::value::is_word;

const REGION_CHARS_MAX: usize = 64;

/// A parsed `SubscriptionArn`.
pub(super) struct SubscriptionArn {
    pub(super) topic: String,
    pub(super) uuid: String,
}

impl SubscriptionArn {
    pub(super) fn key(&self) -> SubscriptionKey<'_> {
        SubscriptionKey::Uuid(&self.uuid)
    }
}

impl Parameters {
    /// The name of the topic whose ARN is in `parameter`.
    pub(super) fn topic(&mut self, parameter: &str) -> Result<String, Error> {
        resource(parameter, &self.required(parameter)?).map(str::to_owned)
    }

    pub(super) fn subscription(&mut self) -> Result<SubscriptionArn, Error> {
        let arn = self.required("SubscriptionArn")?;
        let parts = resource("SubscriptionArn", &arn)?.split_once(':');
        let parts = parts.filter(|(_, uuid)| Uuid::try_parse(uuid).is_ok());
        let (topic, uuid) = parts.ok_or_else(|| Error::invalid("SubscriptionId"))?;
        Ok(SubscriptionArn { topic: topic.to_owned(), uuid: uuid.to_owned() })
    }
}

impl Context {
    pub(super) fn topic_arn(&self, topic: &str) -> String {
        self.origin.topic_arn(&self.service.topics().local_topic_name(topic))
    }

    pub(super) fn subscription_arn(&self, subscription: &Subscription) -> String {
        format!("{}:{}", self.topic_arn(&subscription.topic_name), subscription.uuid)
    }

    pub(super) fn queue_arn(&self, queue: &str) -> String {
        self.service.cluster().account().arn(
            "sqs",
            &self.origin.region,
            &self.service.queues().local_queue_name(queue),
        )
    }

    /// The ARN of the root user of an account.
    pub(super) fn principal_arn(&self, account: &str) -> String {
        format!("arn:{}:iam::{account}:root", cmq_cluster::account::partition(&self.origin.region))
    }
}

/// The part of an ARN after the account.
pub(super) fn resource<'a>(parameter: &str, arn: &'a str) -> Result<&'a str, Error> {
    let elements: Vec<&str> = arn.splitn(6, ':').collect();
    match elements[..] {
        ["arn", _, SERVICE, _, _, resource] if !resource.is_empty() => Ok(resource),
        [_, _, _, _, _, _] => Err(Error::invalid(parameter)),
        _ => Err(Error::invalid(format_args!(
            "{parameter} Reason: An ARN must have at least 6 elements, not {}",
            elements.len()
        ))),
    }
}

/// None: the ARN has nothing there that could be the name of a region.
pub(super) fn region(arn: &str) -> Option<&str> {
    arn.split(':').nth(3).filter(|region| is_word(region, REGION_CHARS_MAX))
}
