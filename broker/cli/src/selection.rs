//! The options that select messages.

use anyhow::{Result, ensure};
use clap::Args;
use cmq_admin::places;
use serde_json::json;

use crate::client::Client;
use crate::when::When;

#[derive(Args, Default, PartialEq)]
#[group(id = "selection")]
pub(crate) struct Selection {
    /// Select the messages with these CMQ or SQS ids
    #[arg(long, value_delimiter = ',')]
    pub(crate) id: Vec<String>,
    /// Select messages with this text in their decoded body, attributes or group, ignoring case; a text of 16 characters or more also
    /// matches the deduplication id and trace header
    #[arg(short, long, value_name = "TEXT")]
    pub(crate) search: Option<String>,
    /// Select messages whose stored body contains exactly this text
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
    /// Select messages with this attribute
    #[arg(short, long, value_name = "NAME[=VALUE]")]
    attribute: Option<String>,
    /// Select messages of this group
    #[arg(short, long)]
    group: Option<String>,
    /// Select dead letters from this source, as `cmq dead-letters` lists it
    #[arg(long)]
    source: Option<String>,
    /// Select dead letters with this cause, as `cmq dead-letters` lists it
    #[arg(long)]
    cause: Option<String>,
    /// Select messages in this state
    #[arg(long, value_parser = ["ready", "in_flight", "delayed"])]
    state: Option<String>,
    /// Select messages that were received at least this often
    #[arg(long, value_name = "N")]
    min_receives: Option<u32>,
    /// Select messages that were sent then or later; give an age such as 10m or 2d, or a time such as 2030-01-31T03:00:00Z
    #[arg(long, value_name = "WHEN", value_parser = When::parse)]
    sent_after: Option<When>,
    /// Select messages that were sent before then
    #[arg(long, value_name = "WHEN", value_parser = When::parse)]
    sent_before: Option<When>,
}

impl Selection {
    pub(crate) fn is_all(&self) -> bool {
        *self == Self::default()
    }

    /// The ids, if no other option is given.
    pub(crate) fn only_ids(&self) -> Option<&[String]> {
        (*self == Self { id: self.id.clone(), ..Self::default() }).then_some(&self.id)
    }

    /// What a question puts before the number of all messages.
    pub(crate) fn extent(&self) -> &'static str {
        if self.is_all() { "" } else { "what matches among " }
    }

    /// The selection as the admin API takes it. An empty text is an error, because it is most often an unset variable, and matches all.
    pub(crate) async fn resolve(&self, client: &Client) -> Result<places::Selection> {
        let text = |option: &str, value: &Option<String>| {
            ensure!(value.as_deref() != Some(""), "--{option} is empty; give it a value, or leave it out");
            Ok(value.clone())
        };
        let has_times = self.sent_after.or(self.sent_before).is_some();
        let now_ms = if has_times { client.broker().await?.now_ms } else { 0 };
        Ok(places::Selection {
            id: None,
            ids: self.id.clone(),
            search: text("search", &self.search)?,
            contains: text("contains", &self.contains)?,
            attribute: text("attribute", &self.attribute)?,
            group: text("group", &self.group)?,
            source: text("source", &self.source)?,
            cause: text("cause", &self.cause)?,
            state: serde_json::from_value(json!(self.state))?,
            min_receives: self.min_receives,
            sent_after_ms: self.sent_after.map(|when| when.unix_ms(now_ms)),
            sent_before_ms: self.sent_before.map(|when| when.unix_ms(now_ms)),
        })
    }
}
