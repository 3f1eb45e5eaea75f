//! Reads the source. An object that vanishes meanwhile, or that the key may not read, is skipped with a warning.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashSet};

use anyhow::{Context, Result};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::aws::sns::{Sns, Subscription};
use crate::aws::sqs::Sqs;
use crate::aws::{Attributes, Refusal, resource_name};
use crate::terminal::progress;

const CONCURRENCY: usize = 8;

pub(super) type Tags = BTreeMap<String, String>;

/// All that was read, in the order of names.
#[derive(Default)]
pub(super) struct Account {
    pub(super) queues: Vec<(String, Queue)>,
    pub(super) topics: Vec<(String, Topic)>,
    pub(super) skipped: Vec<Skipped>,
    /// Whether an object of the source's own account was skipped for lack of a right.
    pub(super) lacks_rights: bool,
}

pub(super) struct Queue {
    pub(super) attributes: Attributes,
    pub(super) tags: Tags,
}

pub(super) struct Topic {
    pub(super) attributes: Attributes,
    pub(super) tags: Tags,
    /// Those that are confirmed, and deliver to a queue or an HTTP endpoint.
    pub(super) subscriptions: Vec<(Subscription, Attributes)>,
}

pub(super) struct Skipped {
    pub(super) warning: String,
    /// The topic's name and the endpoint, if it is a subscription.
    pub(super) subscription: Option<(String, String)>,
}

#[derive(Default)]
pub(super) struct Source<'a> {
    prefix: &'a str,
    reads_tags: bool,
    skipped: RefCell<Vec<Skipped>>,
    lacks_rights: Cell<bool>,
}

impl<'a> Source<'a> {
    /// Reads what has the prefix, without tags.
    pub(super) fn with_prefix(prefix: &'a str) -> Self {
        Self { prefix, ..Self::default() }
    }

    /// Reads everything.
    pub(super) fn with_tags() -> Self {
        Self { reads_tags: true, ..Self::default() }
    }

    pub(super) async fn read(self, sqs: &Sqs, sns: Option<&Sns>) -> Result<Account> {
        let mut urls = sqs.queue_urls().await?;
        urls.retain(|url| self.has_prefix(url));
        let queues = self.describe("queue", urls, async |url| self.queue(sqs, url).await).await?;
        let topics = match sns {
            Some(sns) => self
                .topics(sns, &queues)
                .await
                .context("cannot import topics (--sns names another endpoint, and --no-topics skips them)")?,
            None => Vec::new(),
        };
        // Concurrent calls end in any order.
        let mut skipped = self.skipped.take();
        skipped.sort_by(|one, other| one.warning.cmp(&other.warning));
        Ok(Account { queues, topics, skipped, lacks_rights: self.lacks_rights.get() })
    }

    fn has_prefix(&self, id: &str) -> bool {
        resource_name(id).starts_with(self.prefix)
    }

    async fn queue(&self, sqs: &Sqs, url: &str) -> Result<Queue> {
        let attributes = sqs.attributes(url).await?;
        Ok(Queue { attributes, tags: if self.reads_tags { sqs.tags(url).await? } else { Tags::new() } })
    }

    async fn topics(&self, sns: &Sns, queues: &[(String, Queue)]) -> Result<Vec<(String, Topic)>> {
        let (own, others): (Vec<String>, Vec<String>) =
            sns.topic_arns().await?.into_iter().partition(|arn| self.has_prefix(arn));
        let queues: HashSet<&str> =
            queues.iter().filter_map(|(_, it)| it.attributes.get("QueueArn")).collect();
        self.describe("topic", others, async |arn| self.warn_of_feeds(sns, arn, &queues).await).await?;
        self.describe("topic", own, async |arn| self.topic(sns, arn).await).await
    }

    /// Looks into a topic without the prefix. An imported queue that subscribes to it would be ready, and get nothing.
    async fn warn_of_feeds(&self, sns: &Sns, arn: &str, queues: &HashSet<&str>) -> Result<()> {
        let topic = resource_name(arn);
        match sns.subscriptions(arn).await {
            Ok(subscriptions) => {
                for subscription in subscriptions.iter().filter(|it| queues.contains(it.endpoint.as_str())) {
                    let reason = "its topic lacks the prefix; --map imports subscriptions between teams";
                    self.skip_subscription(topic, subscription, reason);
                }
            }
            // A team's key need not reach the topics of others.
            Err(error) if error.downcast_ref().is_some_and(Refusal::is_denial) => {
                let warning =
                    format!("topic {topic} may feed these queues; the key may not list its subscriptions");
                self.skipped.borrow_mut().push(Skipped { warning, subscription: None });
            }
            Err(error) if error.downcast_ref().is_some_and(Refusal::is_not_found) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// The name and the description of each resource, in the order of names.
    async fn describe<T>(
        &self,
        kind: &'static str,
        mut ids: Vec<String>,
        fetch: impl AsyncFn(&str) -> Result<T>,
    ) -> Result<Vec<(String, T)>> {
        ids.sort();
        // A list that changes between its pages may repeat an item.
        ids.dedup();
        let progress = progress("{bar:30} {human_pos} of {human_len} {msg}s").with_message(kind);
        progress.set_length(ids.len() as u64);
        let fetch = &fetch;
        let calls = ids.iter().map(|id| async move {
            let name = resource_name(id);
            match fetch(id).await {
                Ok(description) => Ok(Some((name.to_owned(), description))),
                Err(error) => self.excuse(error).with_context(|| format!("{kind} {name}")).map(|reason| {
                    let warning = format!("{kind} {name} is skipped: {reason}");
                    self.skipped.borrow_mut().push(Skipped { warning, subscription: None });
                    None
                }),
            }
        });
        let found: Vec<_> =
            stream::iter(calls).buffered(CONCURRENCY).inspect(|_| progress.inc(1)).try_collect().await?;
        Ok(found.into_iter().flatten().collect())
    }

    async fn topic(&self, sns: &Sns, arn: &str) -> Result<Topic> {
        let mut subscriptions = Vec::new();
        for subscription in sns.subscriptions(arn).await? {
            let attributes = self.subscription(sns, resource_name(arn), &subscription).await?;
            subscriptions.extend(attributes.map(|attributes| (subscription, attributes)));
        }
        let tags = if self.reads_tags { sns.tags(arn).await? } else { Tags::new() };
        Ok(Topic { attributes: sns.topic_attributes(arn).await?, tags, subscriptions })
    }

    /// Nothing for one that is skipped. Without its attributes it would lose its filter, and get everybody's messages.
    async fn subscription(
        &self,
        sns: &Sns,
        topic: &str,
        subscription: &Subscription,
    ) -> Result<Option<Attributes>> {
        let skip = |reason: &str| self.skip_subscription(topic, subscription, reason);
        if !matches!(subscription.protocol.as_str(), "sqs" | "http" | "https") {
            skip("its target is neither a queue nor an HTTP endpoint");
        } else if !subscription.arn.starts_with("arn:") {
            // A declared Subscription delivers without asking the endpoint for its consent.
            skip("it is not confirmed");
        } else {
            match sns.subscription_attributes(&subscription.arn).await {
                Ok(attributes) if attributes.is_true("PendingConfirmation") => skip("it is not confirmed"),
                Ok(attributes) => return Ok(Some(attributes)),
                Err(error)
                    if subscription.is_foreign && error.downcast_ref().is_some_and(Refusal::is_denial) =>
                {
                    skip("it belongs to another account; ask its owner for the settings");
                }
                Err(error) => skip(&self.excuse(error).with_context(|| label(topic, subscription))?),
            }
        }
        Ok(None)
    }

    /// The reason to skip an object. Fails if the error is about more than this object.
    fn excuse(&self, error: anyhow::Error) -> Result<String> {
        match error.downcast_ref::<Refusal>() {
            Some(refusal) if refusal.is_not_found() => Ok("it no longer exists".into()),
            Some(refusal) if refusal.is_denial() => {
                self.lacks_rights.set(true);
                Ok(format!("the key needs the right for {error:#}"))
            }
            _ => Err(error),
        }
    }

    fn skip_subscription(&self, topic: &str, subscription: &Subscription, reason: &str) {
        self.skipped.borrow_mut().push(Skipped {
            warning: format!("{} is skipped: {reason}", label(topic, subscription)),
            subscription: Some((topic.into(), subscription.endpoint.clone())),
        });
    }
}

/// What warnings call a subscription.
pub(super) fn label(topic: &str, subscription: &Subscription) -> String {
    let Subscription { protocol, endpoint, .. } = subscription;
    let target = if protocol.starts_with("http") { &super::names::short_target(endpoint) } else { endpoint };
    format!("{protocol} subscription of topic {topic} to {target}")
}
