//! Reads the source. An object that vanishes meanwhile, or that the key may not read, is skipped with a warning.

use std::cell::{Cell, RefCell};

use anyhow::Result;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::aws::sns::{Sns, Subscription};
use crate::aws::sqs::Sqs;
use crate::aws::{Attributes, Refusal, resource_name};
use crate::terminal::progress;

const CONCURRENCY: usize = 4;

pub(super) struct Topic {
    pub(super) attributes: Attributes,
    /// Those that are confirmed, and deliver to a queue or an HTTP endpoint.
    pub(super) subscriptions: Vec<(Subscription, Attributes)>,
}

#[derive(Default)]
pub(super) struct Source<'a> {
    prefix: &'a str,
    warnings: RefCell<Vec<String>>,
    lacks_rights: Cell<bool>,
}

impl<'a> Source<'a> {
    pub(super) fn new(prefix: &'a str) -> Self {
        Self { prefix, ..Self::default() }
    }

    pub(super) async fn queues(&self, sqs: &Sqs) -> Result<Vec<(String, Attributes)>> {
        self.describe("queue", sqs.queue_urls().await?, async |url| sqs.attributes(url).await).await
    }

    pub(super) async fn topics(&self, sns: &Sns) -> Result<Vec<(String, Topic)>> {
        self.describe("topic", sns.topic_arns().await?, async |arn| self.topic(sns, arn).await).await
    }

    /// Whether an object of the source's own account was skipped for lack of a right.
    pub(super) fn lacks_rights(&self) -> bool {
        self.lacks_rights.get()
    }

    /// Sorted, because concurrent calls end in any order.
    pub(super) fn take_warnings(&self) -> Vec<String> {
        let mut warnings = self.warnings.take();
        warnings.sort();
        warnings
    }

    /// The name and the description of each resource that has the prefix, in the order of names.
    async fn describe<T>(
        &self,
        kind: &'static str,
        mut ids: Vec<String>,
        fetch: impl AsyncFn(&str) -> Result<T>,
    ) -> Result<Vec<(String, T)>> {
        ids.retain(|id| resource_name(id).starts_with(self.prefix));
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
                Err(error) => self.skip_unreadable(format!("{kind} {name}"), error).map(|()| None),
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
        Ok(Topic { attributes: sns.topic_attributes(arn).await?, subscriptions })
    }

    /// Nothing for one that is skipped. Without its attributes it would lose its filter, and get everybody's messages.
    async fn subscription(
        &self,
        sns: &Sns,
        topic: &str,
        subscription: &Subscription,
    ) -> Result<Option<Attributes>> {
        let label = label(topic, subscription);
        if !matches!(subscription.protocol.as_str(), "sqs" | "http" | "https") {
            self.skip(&label, "its target is neither a queue nor an HTTP endpoint");
        } else if !subscription.arn.starts_with("arn:") {
            // A declared Subscription delivers without asking the endpoint for its consent.
            self.skip(&label, "it is not confirmed");
        } else {
            match sns.subscription_attributes(&subscription.arn).await {
                Ok(attributes) if attributes.is_true("PendingConfirmation") => {
                    self.skip(&label, "it is not confirmed")
                }
                Ok(attributes) => return Ok(Some(attributes)),
                Err(error)
                    if subscription.is_foreign && error.downcast_ref().is_some_and(Refusal::is_denial) =>
                {
                    self.skip(&label, "it belongs to another account; ask its owner for the settings");
                }
                Err(error) => self.skip_unreadable(label, error)?,
            }
        }
        Ok(None)
    }

    /// Fails if the error is about more than this object.
    fn skip_unreadable(&self, label: String, error: anyhow::Error) -> Result<()> {
        match error.downcast_ref::<Refusal>() {
            Some(refusal) if refusal.is_not_found() => self.skip(&label, "it no longer exists"),
            Some(refusal) if refusal.is_denial() => {
                self.lacks_rights.set(true);
                self.skip(&label, &format!("the key needs the right for {error:#}"));
            }
            _ => return Err(error.context(label)),
        }
        Ok(())
    }

    fn skip(&self, label: &str, reason: &str) {
        self.warnings.borrow_mut().push(format!("{label} is skipped: {reason}"));
    }
}

/// What warnings call a subscription.
pub(super) fn label(topic: &str, subscription: &Subscription) -> String {
    let Subscription { protocol, endpoint, .. } = subscription;
    let target = if protocol.starts_with("http") { &super::names::short_target(endpoint) } else { endpoint };
    format!("{protocol} subscription of topic {topic} to {target}")
}
