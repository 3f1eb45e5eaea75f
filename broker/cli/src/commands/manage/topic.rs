//! `cmq topic`.

use anyhow::Result;
use clap::Subcommand;
use cmq_admin::topics::{FilterType, TopicRow};
use cmq_admin::triage::{Deleted, NewTopic};
use http::Method;

use super::refuse_declared;
use crate::client::Path;
use crate::commands::Outcome;
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::count;
use crate::{subscription, trash};

#[derive(Subcommand)]
pub(crate) enum Topic {
    /// Create a topic, and show its ARN
    Create {
        /// Name of the topic; one that ends in .fifo makes a FIFO topic
        topic: String,
        /// Let CMQ subscriptions filter by routing key, instead of by tags
        #[arg(long)]
        routing_keys: bool,
    },
    /// Delete a topic with its subscriptions
    Delete {
        /// Name of the topic
        topic: String,
        /// Keep nothing in the trash under this name, also not from earlier deletions
        #[arg(long)]
        erase: bool,
    },
}

impl Topic {
    pub(in crate::commands) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        match self {
            Self::Create { topic, routing_keys } => create(target, &topic, routing_keys, terminal).await?,
            Self::Delete { topic, erase } => delete(target, topic, erase, terminal).await?,
        }
        Ok(Outcome::Success)
    }
}

async fn create(target: &Target, name: &str, has_routing_keys: bool, terminal: &Terminal) -> Result<()> {
    let filter_type = if has_routing_keys { FilterType::RoutingKey } else { FilterType::Tags };
    let new = NewTopic { filter_type, ..NewTopic::default() };
    let topic: TopicRow = target.connect_to_create().await?.put(&Path::new(["topics", name]), &new).await?;
    terminal.show(&topic, [format!("Created {}.", topic.name), format!("ARN: {}", topic.arn)])
}

async fn delete(target: &Target, mut name: String, erases: bool, terminal: &Terminal) -> Result<()> {
    let client = target.connect_to_topic(&mut name).await?;
    let path = Path::new(["topics", &name]);
    refuse_declared(&name, client.get::<TopicRow>(&path).await?.declared_by.as_ref())?;
    let all = subscription::list(&client, Path::new(["topics", &name, "subscriptions"])).await?;
    let messages = all.iter().map(|one| one.backlog + one.parked).sum();
    terminal.confirm(format!(
        "This deletes the topic {name} on {}, with {} and {}. Subscribed queues still get what waits for them. {}",
        client.broker().await?.name,
        count(all.len() as u64, "subscription"),
        count(messages, "undelivered message"),
        trash::undo_notice(&client, messages, erases).await?,
    ))?;
    let deleted: Deleted = client.call(Method::DELETE, &path.with("force", !all.is_empty())).await?;
    if erases {
        let is_own = |item: &trash::Item| {
            item.namespace.is_none() || all.iter().any(|one| one.tenant == item.namespace)
        };
        trash::erase_named(&client, &name, |item| item.topic() == Some(&name), is_own).await?;
    }
    terminal.show(&deleted, [format!("Deleted {name}.")])
}
