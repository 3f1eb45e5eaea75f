//! `cmq subscription`.

use anyhow::{Context, Result};
use clap::{Args, Subcommand, ValueEnum};
use cmq_admin::topics::{self, HttpTarget, MessageFilter, ReplaySpan, SubscriptionStatus};
use cmq_admin::triage::{Deleted, NewSubscription};
use http::Method;

use super::refuse_declared;
use crate::client::{Client, Path};
use crate::commands::Outcome;
use crate::subscription::{self, Subscription as Existing};
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::{count, time};
use crate::trash;
use crate::when::When;

#[derive(Subcommand)]
pub(crate) enum Subscription {
    /// Subscribe a queue or an HTTP endpoint to a topic
    Create(Create),
    /// Let the messages of a subscription wait in its backlog
    Pause(Named),
    /// End the pause of a subscription
    Resume(Named),
    /// Delete a subscription with its undelivered messages
    Delete {
        #[command(flatten)]
        named: Named,
        /// Keep nothing in the trash under this name, also not from earlier deletions
        #[arg(long)]
        erase: bool,
    },
}

#[derive(Args)]
pub(crate) struct Named {
    /// TOPIC/SUBSCRIPTION, or TOPIC/TARGET
    subscription: String,
}

#[derive(Args)]
pub(crate) struct Create {
    /// Name of the topic
    topic: String,
    /// Name of a queue, or an http:// or https:// URL
    target: String,
    /// Give the subscription this name [default: that of the queue]
    #[arg(long)]
    name: Option<String>,
    /// Deliver messages as published, or in the envelope of SNS or CMQ
    #[arg(long, default_value = "raw")]
    format: Format,
    /// Deliver only messages whose attributes match this filter policy
    #[arg(long, value_name = "JSON", group = "filter")]
    policy: Option<String>,
    /// Deliver only messages whose body matches this filter policy
    #[arg(long, value_name = "JSON", group = "filter")]
    body_policy: Option<String>,
    /// Deliver only messages with one of these tags
    #[arg(long = "tag", value_name = "TAG", group = "filter")]
    tags: Vec<String>,
    /// Deliver only messages whose routing key matches one of these patterns
    #[arg(long = "binding-key", value_name = "PATTERN", group = "filter")]
    binding_keys: Vec<String>,
    /// Move what cannot be delivered to this queue, instead of parking it
    #[arg(long, value_name = "QUEUE")]
    dead_letter_queue: Option<String>,
    /// Start with the archived messages that were published since then; give an age such as 2d, or a time such as 2030-01-31T03:00:00Z
    #[arg(long, value_name = "WHEN", value_parser = When::parse)]
    since: Option<When>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Format {
    Raw,
    Sns,
    Cmq,
}

impl Subscription {
    pub(in crate::commands) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        match self {
            Self::Create(create) => create.run(target, terminal).await?,
            Self::Pause(named) => named.switch(target, "pause", "Paused", terminal).await?,
            Self::Resume(named) => named.switch(target, "resume", "Resumed", terminal).await?,
            Self::Delete { named, erase } => named.delete(target, erase, terminal).await?,
        }
        Ok(Outcome::Success)
    }
}

impl Create {
    async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<()> {
        let is_url = self.target.contains("://");
        let name = self.name.take().or_else(|| (!is_url).then(|| self.target.clone()));
        let name = name.context("the subscription of a URL needs a name; pass --name")?;
        let client = target.connect_to_topic(&mut self.topic).await?;
        for queue in (!is_url).then_some(&mut self.target).into_iter().chain(&mut self.dead_letter_queue) {
            client.resolve_queue(queue).await?;
        }
        let target = if is_url {
            topics::Target::Http(HttpTarget { url: self.target, ..HttpTarget::default() })
        } else {
            topics::Target::Queue(self.target)
        };
        let format = match self.format {
            Format::Raw => topics::Format::Raw,
            Format::Sns => topics::Format::Sns,
            Format::Cmq => topics::Format::Cmq,
        };
        let filters = [
            self.policy.map(MessageFilter::AttributePolicy),
            self.body_policy.map(MessageFilter::BodyPolicy),
            (!self.tags.is_empty()).then_some(MessageFilter::Tags(self.tags)),
            (!self.binding_keys.is_empty()).then_some(MessageFilter::BindingKeys(self.binding_keys)),
        ];
        let filter = filters.into_iter().flatten().next().unwrap_or_default();
        let now_ms = if self.since.is_some() { client.broker().await?.now_ms } else { 0 };
        let replay =
            self.since.map(|since| ReplaySpan { from_ms: since.unix_ms(now_ms), ..ReplaySpan::default() });
        let new =
            NewSubscription { target, format, filter, dead_letter_queue: self.dead_letter_queue, replay };
        let status: SubscriptionStatus =
            client.put(&Path::new(["topics", &self.topic, "subscriptions", &name]), &new).await?;
        let mut lines = vec![format!("Created {}/{name}.", self.topic), format!("ARN: {}", status.arn)];
        lines.extend(status.replay.as_ref().map(|replay| {
            let since = time(replay.span.from_ms);
            format!("It starts with what was published since {since}; `cmq replay` shows the progress.")
        }));
        terminal.show(&status, lines)
    }
}

impl Named {
    async fn connect(self, target: &Target) -> Result<(Client, Existing)> {
        let (client, existing) = subscription::connect_to_one(target, self.subscription).await?;
        refuse_declared(&existing, existing.status().declared_by.as_ref())?;
        Ok((client, existing))
    }

    async fn switch(self, target: &Target, call: &str, done: &str, terminal: &Terminal) -> Result<()> {
        let (client, existing) = self.connect(target).await?;
        let status: SubscriptionStatus = client.call(Method::POST, &existing.path(call)).await?;
        terminal.show(&status, [format!("{done} {existing}.")])
    }

    async fn delete(self, target: &Target, erases: bool, terminal: &Terminal) -> Result<()> {
        let (client, existing) = self.connect(target).await?;
        let SubscriptionStatus { backlog, parked, .. } = existing.status();
        terminal.confirm(format!(
            "This deletes the subscription {existing} on {}, with {} waiting and {}. {}",
            client.broker().await?.name,
            backlog,
            count(*parked, "parked message"),
            trash::undo_notice(&client, backlog + parked, erases).await?
        ))?;
        // Without `force`, the broker keeps messages that came while the question said that there are none.
        let path = existing.own_path();
        let deleted: Deleted = client.call(Method::DELETE, &path.with("force", backlog + parked > 0)).await?;
        if erases {
            trash::erase_subscription(&client, existing.status()).await?;
        }
        terminal.show(&deleted, [format!("Deleted {existing}.")])
    }
}
