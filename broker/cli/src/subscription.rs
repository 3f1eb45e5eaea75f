//! Arguments of the form `TOPIC/SUBSCRIPTION`.

use std::fmt::{self, Display};

use anyhow::{Context, Result, bail};
use cmq_admin::topics::{SubscriptionList, SubscriptionStatus, TopicPage};
use cmq_admin::{DeclaredBy, QueueDetails};

use crate::client::{ApiError, Client, Path};
use crate::kubernetes::Namespace;
use crate::target::Target;

/// A subscription that the broker has.
pub(crate) struct Subscription {
    /// The name by which this user reaches its topic.
    topic: String,
    status: SubscriptionStatus,
}

/// A client of the broker that has `QUEUE` or `TOPIC/SUBSCRIPTION`, and in the second case the subscription.
/// `QUEUE` becomes what that broker calls it.
pub(crate) async fn connect(
    target: &Target,
    argument: &mut String,
) -> Result<(Client, Option<Subscription>)> {
    let Some((topic, name)) = argument.split_once('/') else {
        let client = target.connect_to_queue(argument).await?;
        refuse_topic(&client, argument).await?;
        return Ok((client, None));
    };
    if topic.is_empty() || name.is_empty() {
        bail!("{argument} lacks a name; write QUEUE or TOPIC/SUBSCRIPTION");
    }
    let topic = &mut topic.to_owned();
    let client = target.connect_to_topic(topic).await?;
    let path = Path::new(["topics", topic.as_str(), "subscriptions"]);
    let status = choose(list(&client, path).await?, client.namespace(), topic, name)?;
    Ok((client, Some(Subscription { topic: topic.clone(), status })))
}

/// As [`connect`], for a command that takes no queue.
pub(crate) async fn connect_to_one(target: &Target, mut argument: String) -> Result<(Client, Subscription)> {
    if argument.contains('/')
        && let (client, Some(subscription)) = connect(target, &mut argument).await?
    {
        return Ok((client, subscription));
    }
    bail!("write TOPIC/SUBSCRIPTION; `cmq topics` lists them")
}

/// Fails if `name` is a topic and no queue.
async fn refuse_topic(client: &Client, name: &str) -> Result<()> {
    let path = Path::new(["topics"]).with("search", name);
    let topics = client.list(path, |page: TopicPage| (page.topics, page.cursor)).await?;
    if topics.iter().any(|topic| topic.row.name == name)
        && let Err(error) = client.get::<QueueDetails>(&Path::new(["queues", name])).await
        && ApiError::code_of(&error) == Some("queue_not_found")
    {
        bail!("{name} is a topic: write {name}/SUBSCRIPTION; `cmq topics {name}` lists them");
    }
    Ok(())
}

/// All subscriptions of a list.
pub(crate) async fn list(client: &Client, path: Path) -> Result<Vec<SubscriptionStatus>> {
    client.list(path, |page: SubscriptionList| (page.subscriptions, page.cursor)).await
}

/// Whether messages were published, and its filter has left out all of them.
pub(crate) fn matches_nothing(status: &SubscriptionStatus) -> bool {
    status.matched == 0 && status.filtered > 0
}

/// The subscription with exactly this name. Or else the only one whose object has it, as `NAME` or `NAMESPACE.NAME`, or else the only
/// one with this target.
fn choose(
    mut candidates: Vec<SubscriptionStatus>,
    namespace: Option<&Namespace>,
    topic: &str,
    name: &str,
) -> Result<SubscriptionStatus> {
    candidates.retain(|one| namespace.is_none_or(|namespace| namespace.may_mean(one, name)));
    if let Some(exact) = candidates.iter().position(|one| one.name == name) {
        return Ok(candidates.swap_remove(exact));
    }
    let is_named =
        |object: &DeclaredBy| object.name == name || format!("{}.{}", object.namespace, object.name) == name;
    let has_object = |one: &SubscriptionStatus| one.declared_by.as_ref().is_some_and(is_named);
    let several = if candidates.iter().any(has_object) {
        candidates.retain(has_object);
        "several namespaces have a subscription"
    } else {
        candidates.retain(|one| one.endpoint == name || one.alias.as_deref() == Some(name));
        "several subscriptions deliver to"
    };
    if candidates.len() > 1 {
        let names = Vec::from_iter(candidates.iter().map(|one| format!("{topic}/{}", one.name)));
        bail!("{several} {name}; name one of {}", names.join(", "));
    }
    candidates
        .pop()
        .with_context(|| format!("{topic} has no subscription {name}; `cmq topics {topic}` lists them"))
}

impl Subscription {
    pub(crate) fn topic(&self) -> &str {
        &self.topic
    }

    pub(crate) fn status(&self) -> &SubscriptionStatus {
        &self.status
    }

    /// `TOPIC/SUBSCRIPTION`, as the broker stores both names.
    pub(crate) fn stored_name(&self) -> String {
        format!("{}/{}", self.status.topic, self.status.name)
    }

    /// The path of its status.
    pub(crate) fn own_path(&self) -> Path {
        Path::new(["topics", &self.topic, "subscriptions", &self.status.name])
    }

    /// The path of one of its calls, such as `pause`.
    pub(crate) fn path(&self, call: &str) -> Path {
        Path::new(
            ["topics", &self.topic, "subscriptions", &self.status.name].into_iter().chain(call.split('/')),
        )
    }
}

impl Display for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic, self.status.shown_name())
    }
}
