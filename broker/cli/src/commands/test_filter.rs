//! `cmq test-filter`.

use anyhow::Result;
use clap::Args;
use cmq_admin::topics::MessageFilter;
use cmq_admin::triage::{FilterResult, FilterResults, FilterTest, Sample};
use cmq_admin::{Attribute, Body, PublishRequest};

use super::Outcome;
use super::send::parse_attribute;
use crate::client::{Client, Path};
use crate::target::Target;
use crate::terminal::{Terminal, note};
use crate::{input, subscription};

#[derive(Args)]
pub(crate) struct TestFilter {
    /// Name of the topic, or TOPIC/SUBSCRIPTION for one of its subscriptions
    topic: String,
    /// The body; - for standard input [default: empty, or a real message of the topic if you describe none]
    body: Option<String>,
    /// Add a message attribute; its type is String (default), String.Array, Number, or Binary in base64
    #[arg(short, long = "attribute", value_name = "NAME[:TYPE]=VALUE", value_parser = parse_attribute)]
    attributes: Vec<Attribute>,
    /// Add a tag, for subscriptions with filterTags
    #[arg(long = "tag", value_name = "TAG")]
    tags: Vec<String>,
    /// Use this routing key, for subscriptions with bindingKeys
    #[arg(long, value_name = "KEY")]
    routing_key: Option<String>,
    /// Try this filter policy on the attributes, instead of the filters of the subscriptions
    #[arg(long, value_name = "JSON", conflicts_with = "body_policy")]
    policy: Option<String>,
    /// Try this filter policy on the body
    #[arg(long, value_name = "JSON")]
    body_policy: Option<String>,
}

impl TestFilter {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let Self { mut topic, body, attributes, tags, routing_key, policy, body_policy } = self;
        let (client, only) = if topic.contains('/') {
            subscription::connect(target, &mut topic).await?
        } else {
            (target.connect_to_topic(&mut topic).await?, None)
        };
        let topic = only.as_ref().map_or(topic.as_str(), |only| only.topic());
        let message = if body.is_none() && attributes.is_empty() && tags.is_empty() && routing_key.is_none() {
            real_message(&client, topic).await?
        } else {
            let body = match body.as_deref() {
                Some("-") => input::text("-".as_ref())?,
                _ => body.unwrap_or_default(),
            };
            PublishRequest { body: Body::Text(body), attributes, tags, routing_key, ..Default::default() }
        };
        let filter =
            policy.map(MessageFilter::AttributePolicy).or(body_policy.map(MessageFilter::BodyPolicy));
        let FilterResults { mut results, .. } =
            client.post(&Path::new(["topics", topic, "test"]), &FilterTest { message, filter }).await?;
        if let Some(only) = &only {
            results
                .retain(|result| result.subscription.as_ref().is_none_or(|name| *name == only.status().name));
        }
        if results.is_empty() {
            note(format_args!("No subscription of {topic} found. Try a filter with --policy."));
        }
        terminal.show_all(&results, results.iter().flat_map(describe))?;
        Ok(Outcome::success_if(results.iter().any(|result| result.matches)))
    }
}

/// A message that the topic has delivered. Without one it is the empty message, and a warning says that its causes prove nothing.
async fn real_message(client: &Client, topic: &str) -> Result<PublishRequest> {
    let Sample { message, explanation, .. } = client.get(&Path::new(["topics", topic, "sample"])).await?;
    if message.is_some() {
        note(format_args!("Testing a real message. {explanation}"));
    } else {
        let advice = "Give the body, --attribute, --tag or --routing-key that your publisher sends.";
        note(
            format!(
                "warning: testing an empty message, so the causes may not be yours. {advice} {explanation}"
            )
            .trim_end(),
        );
    }
    Ok(message.unwrap_or_default())
}

fn describe(result: &FilterResult) -> impl Iterator<Item = String> {
    let name = result.alias.as_deref().or(result.subscription.as_deref()).unwrap_or("The policy");
    let verdict = format!("{name} {}", if result.matches { "matches" } else { "does not match" });
    let reasons = result.failed.iter().map(|condition| &condition.explanation).chain(&result.obstacle);
    [verdict].into_iter().chain(reasons.map(|reason| format!("  {reason}")))
}
