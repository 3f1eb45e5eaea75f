//! A message as `cmq export` and the console write it.

use anyhow::{Result, ensure};
use cmq_admin::{Attribute, Body, NewMessage};
use serde::Deserialize;

use super::entry::{Entry, delay_until, unknown};
use super::objects::Fields;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Exported {
    body: Body,
    attributes: Option<Vec<Attribute>>,
    group: Option<String>,
    trace_header: Option<String>,
    priority: Option<u8>,
    tags: Option<Vec<String>>,
    due_ms: Option<u64>,
    #[serde(flatten)]
    others: Fields,
}

impl Exported {
    pub(super) fn into_entry(self, now_ms: u64) -> Result<Entry> {
        ensure!(
            !matches!(self.body, Body::Damaged(_)),
            "its body was corrupt at the export; remove the line"
        );
        let message = NewMessage {
            body: self.body,
            attributes: self.attributes.unwrap_or_default(),
            group: self.group,
            deduplication_id: None,
            delay_seconds: Some(delay_until(self.due_ms, now_ms)),
            trace_header: self.trace_header,
            priority: self.priority,
            tags: self.tags.unwrap_or_default(),
        };
        // The other fields that a broker lists tell the past of a message. Those that a person wrote may be misspelled.
        let is_listed = self.others.contains_key("ref");
        Ok(Entry {
            message,
            left_out: if is_listed { Vec::new() } else { unknown(self.others, &[]).collect() },
        })
    }
}
