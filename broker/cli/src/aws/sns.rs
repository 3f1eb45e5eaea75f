//! SNS, by its Query protocol.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use cmq_aws::Call;
use http::Uri;
use roxmltree::{Document, Node};

use super::service::Service;
use super::{Attributes, Options};

pub(crate) struct Sns(Service);

/// A subscription as its topic lists it.
pub(crate) struct Subscription {
    /// Unconfirmed and deleted subscriptions have a word in its place.
    pub(crate) arn: String,
    pub(crate) protocol: String,
    pub(crate) endpoint: String,
    /// Whether it belongs to another account than its topic.
    pub(crate) is_foreign: bool,
}

impl Sns {
    pub(crate) fn new(endpoint: Uri, options: &Options) -> Result<Self> {
        Service::new("sns", endpoint, options).map(Self)
    }

    pub(crate) async fn topic_arns(&self) -> Result<Vec<String>> {
        Ok(self.list("ListTopics", None, ["TopicArn"]).await?.into_flattened())
    }

    pub(crate) async fn topic_attributes(&self, arn: &str) -> Result<Attributes> {
        self.attributes("GetTopicAttributes", ("TopicArn", arn)).await
    }

    /// In the order of their endpoints.
    pub(crate) async fn subscriptions(&self, topic_arn: &str) -> Result<Vec<Subscription>> {
        let fields = ["Endpoint", "Protocol", "SubscriptionArn", "Owner"];
        let mut listed = self.list("ListSubscriptionsByTopic", Some(("TopicArn", topic_arn)), fields).await?;
        listed.sort();
        listed.dedup();
        let account = topic_arn.rsplit(':').nth(1).unwrap_or_default();
        let subscription = |[endpoint, protocol, arn, owner]: [String; 4]| Subscription {
            arn,
            protocol,
            endpoint,
            is_foreign: !owner.is_empty() && owner != account,
        };
        Ok(listed.into_iter().map(subscription).collect())
    }

    pub(crate) async fn subscription_attributes(&self, arn: &str) -> Result<Attributes> {
        self.attributes("GetSubscriptionAttributes", ("SubscriptionArn", arn)).await
    }

    pub(crate) async fn tags(&self, arn: &str) -> Result<BTreeMap<String, String>> {
        let tags = self.list("ListTagsForResource", Some(("ResourceArn", arn)), ["Key", "Value"]).await?;
        Ok(tags.into_iter().map(|[key, value]| (key, value)).collect())
    }

    async fn attributes(&self, action: &'static str, resource: (&str, &str)) -> Result<Attributes> {
        let entries = self.list(action, Some(resource), ["key", "value"]).await?;
        Ok(entries.into_iter().map(|[key, value]| (key, value)).collect())
    }

    /// The named fields of each item in all pages of a list or map.
    async fn list<const N: usize>(
        &self,
        action: &'static str,
        resource: Option<(&str, &str)>,
        fields: [&str; N],
    ) -> Result<Vec<[String; N]>> {
        let (mut items, mut token) = (Vec::new(), None::<String>);
        loop {
            let form = form_urlencoded::Serializer::new(String::new())
                .extend_pairs([("Action", action), ("Version", "2010-03-31")])
                .extend_pairs(resource)
                .extend_pairs(token.map(|token| ("NextToken", token)))
                .finish();
            let text = self.0.call(&Call::query(action, form)).await?;
            let unexpected = || format!("unexpected response to {action}");
            let document = Document::parse(&text).with_context(unexpected)?;
            let result =
                child(document.root_element(), &format!("{action}Result")).with_context(unexpected)?;
            let page =
                result.descendants().filter(|node| node.has_tag_name("member") || node.has_tag_name("entry"));
            items.extend(page.map(|item| fields.map(|name| child_text(item, name).unwrap_or_default())));
            token = child_text(result, "NextToken");
            if token.is_none() {
                return Ok(items);
            }
        }
    }
}

fn child<'a, 'input>(parent: Node<'a, 'input>, name: &str) -> Option<Node<'a, 'input>> {
    parent.children().find(|node| node.has_tag_name(name))
}

fn child_text(parent: Node<'_, '_>, name: &str) -> Option<String> {
    child(parent, name)?.text().map(String::from)
}
