//! A message of a file in any of its forms, and what the queue can keep of it.

use anyhow::{Result, anyhow, bail, ensure};
use cmq_admin::NewMessage;
use serde::Deserialize;
use serde_json::Value;

use super::exported::Exported;
use super::objects::{FORM, Fields};
use super::sqs::{Received, Unsent};

pub(crate) struct Entry {
    pub(crate) message: NewMessage,
    /// What its sender gave it, and `message` lacks. Ids, times and counts are not among that.
    pub(crate) left_out: Vec<String>,
}

impl Entry {
    /// The body tells the forms apart.
    pub(super) fn parse(fields: Fields, now_ms: u64) -> Result<Self> {
        let object = Value::Object(fields);
        let malformed = |error| anyhow!("{error}\n{FORM}");
        match (&object["body"], &object["Body"], &object["MessageBody"]) {
            (Value::Null, Value::Null, Value::Null) => {
                bail!("it has no body, like the export of a broker that hides them\n{FORM}")
            }
            (Value::Object(_), ..) => Exported::deserialize(object).map_err(malformed)?.into_entry(now_ms),
            (.., Value::Null) => Received::deserialize(object).map_err(malformed)?.into_entry(),
            _ => Unsent::deserialize(object).map_err(malformed)?.into_entry(),
        }
    }

    /// Makes it a message that this kind of queue takes.
    pub(crate) fn fit(&mut self, default_group: Option<&str>, is_fifo: bool) -> Result<()> {
        let Self { message, left_out } = self;
        message.group = message.group.take().or_else(|| default_group.map(String::from));
        if message.group.is_some() && message.priority.take().is_some_and(|priority| priority > 0) {
            left_out.push("the priority, because the message has a group".into());
        }
        if is_fifo {
            ensure!(message.group.is_some(), "a FIFO queue needs a message group; name one with --group");
            // With the id of the file or with none, the queue could drop the message as a duplicate of another.
            message.deduplication_id = Some(format!("{:032x}", fastrand::u128(..)));
            if message.delay_seconds.take().is_some_and(|seconds| seconds > 0) {
                left_out.push("the delay, because a FIFO queue has one for all messages".into());
            }
        }
        Ok(())
    }
}

/// The seconds that are left of a delay. Without one, they are 0, because the message has waited already.
pub(crate) fn delay_until(due_ms: Option<u64>, now_ms: u64) -> u32 {
    due_ms.unwrap_or(0).saturating_sub(now_ms).div_ceil(1_000).try_into().unwrap_or(u32::MAX)
}

/// The names of those fields that have a value, except for `ignored` ones. SDKs write the same name in different cases.
pub(super) fn unknown(fields: Fields, ignored: &[&str]) -> impl Iterator<Item = String> {
    let is_ignored = |name: &str| ignored.iter().any(|ignored| ignored.eq_ignore_ascii_case(name));
    fields
        .into_iter()
        .filter(move |(name, value)| !value.is_null() && !is_ignored(name))
        .map(|(name, _)| name)
}
