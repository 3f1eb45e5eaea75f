//! The options that select messages, and the calls that redrive or purge a selection step by step.

use anyhow::{Result, bail};
use clap::Args;
use cmq_admin::topics::CopiesDone;
use http::Method;
use serde::de::IgnoredAny;

use crate::client::{Client, Path};
use crate::listing::messages_of;
use crate::terminal::progress;

#[derive(Args)]
#[group(id = "selection")]
pub(crate) struct Selection {
    /// Select the message with this CMQ or SQS id
    #[arg(long)]
    id: Option<String>,
    /// Select messages with this text in their decoded body, attributes or group, ignoring case; a text of 16 characters or more also
    /// matches the deduplication id and trace header
    #[arg(short, long, value_name = "TEXT")]
    search: Option<String>,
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
}

/// The sum of all steps of a redrive or a purge.
#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) done: u64,
    pub(crate) kept: u64,
}

impl Selection {
    pub(crate) fn is_all(&self) -> bool {
        self.parameters().next().is_none()
    }

    pub(crate) fn is_search(&self) -> bool {
        self.search.is_some()
    }

    /// The id, if no other option is given.
    pub(crate) fn only_id(&self) -> Option<&str> {
        self.id.as_deref().filter(|_| self.parameters().count() == 1)
    }

    /// What a question puts before the number of all messages.
    pub(crate) fn extent(&self) -> &'static str {
        if self.is_all() { "" } else { "what matches among " }
    }

    /// Adds the options to a call. Brokers of every version refuse a parameter that they do not know, so none can ignore a selection.
    pub(crate) fn narrow(&self, path: Path) -> Path {
        self.parameters().fold(path, |path, (name, value)| path.with(name, value))
    }

    /// Fails if the broker refuses an option, and changes nothing.
    pub(crate) async fn check(&self, client: &Client, queue: &str) -> Result<()> {
        if !self.is_all() {
            client.get::<IgnoredAny>(&self.narrow(messages_of(queue)).with("limit", 1)).await?;
        }
        Ok(())
    }

    fn parameters(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let Self { id, search, contains, attribute, group, source, cause } = self;
        let options = [
            ("id", id),
            ("search", search),
            ("contains", contains),
            ("attribute", attribute),
            ("group", group),
            ("source", source),
            ("cause", cause),
        ];
        options.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?)))
    }

    /// Repeats a call until it has seen every selected message that was given up before `before_ms`; by default, before the first call.
    pub(crate) async fn apply(
        &self,
        client: &Client,
        path: Path,
        mut before_ms: Option<u64>,
    ) -> Result<Tally> {
        let path = self.narrow(path);
        let progress = progress("{human_pos} messages");
        let (mut tally, mut cursor) = (Tally::default(), None);
        loop {
            let path = path.clone().with_optional("cursor", cursor).with_optional("sent_before", before_ms);
            let step: CopiesDone = match client.call(Method::POST, &path).await {
                Err(error) if tally.done > 0 => {
                    bail!("{error:#}\nAt least {} are done. Repeat the command for the rest.", tally.done)
                }
                result => result?,
            };
            tally.done += step.done;
            tally.kept += step.kept;
            progress.set_position(tally.done);
            (cursor, before_ms) = (step.cursor, Some(step.sent_before_ms));
            if cursor.is_none() {
                return Ok(tally);
            }
        }
    }
}
