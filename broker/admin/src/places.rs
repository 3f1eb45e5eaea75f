//! Places that hold messages, and the steps by which a client works on a selection of them.
//!
//! The broker keeps no job. A client lists the places, and walks each with a cursor of its own.

use schemars::JsonSchema;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use crate::MessageState;

/// Ids in one selection.
///
/// Beyond it: the call is refused.
pub const SELECTED_IDS_MAX: usize = 1_024;

/// Ids of unreadable messages that one step names.
///
/// Beyond it: the others are only counted.
pub const UNREADABLE_IDS_MAX: usize = 5;

/// Where messages are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Places {
    /// The places that hold messages, in the direction in which messages flow.
    pub places: Vec<Place>,
    /// Where copies may be that no step reaches, for people.
    pub unreachable: Vec<String>,
    /// False while a redrive, an undo or a rewind may carry messages against that direction, or a replay may deliver one that was
    /// just erased from its archive.
    pub is_settled: bool,
    /// Stands for this moment in a step.
    pub horizon: String,
}

/// Messages of one queue, topic or subscription that are at the same stage of their life.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    /// Names the place in calls. It needs no escaping in a path.
    pub id: String,
    /// What it holds.
    pub kind: PlaceKind,
    /// The queue, the topic or `TOPIC/SUBSCRIPTION`. After a purge, several places may share kind and name; the oldest comes first.
    pub name: String,
    /// Whether `name` is that of a topic, which a queue may have too. Its messages cannot be moved, not even expired ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_topic: bool,
    /// The namespace that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// How many messages it holds.
    pub messages: u64,
    /// The entry of the trash that it ends with, after a purge or deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<u64>,
}

/// What a place holds, in the order in which messages flow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PlaceKind {
    /// Messages that a FIFO topic has yet to copy to its subscriptions.
    Topic,
    /// Published messages that a replay can deliver again.
    Archive,
    /// Copies that a subscription has yet to deliver.
    Backlog,
    /// Copies that a subscription has given up.
    Parked,
    /// The ready, delayed and in-flight messages of a queue.
    Queue,
    /// Deleted messages that a rewind can bring back.
    History,
    /// Messages in the trash that a purge or deletion has removed.
    Trash,
    /// Messages in the trash whose retention has ended.
    Expired,
    /// Messages in the trash that a person has deleted.
    Discarded,
    /// A kind that a newer broker knows.
    #[default]
    #[serde(other)]
    Other,
}

impl PlaceKind {
    /// Its name in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Topic => "topic",
            Self::Archive => "archive",
            Self::Backlog => "backlog",
            Self::Parked => "parked",
            Self::Queue => "queue",
            Self::History => "history",
            Self::Expired => "expired",
            Self::Discarded => "discarded",
            Self::Trash => "trash",
            Self::Other => "other",
        }
    }
}

/// The messages that meet all of these conditions. Without any, that is every message of the place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Selection {
    /// The message with this CMQ or SQS id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The messages with these ids, and with `id`. From 1 to 1,024.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "some_ids")]
    pub ids: Vec<String>,
    /// Of this message group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// With this text in body, attributes or metadata, in any letter case, also if it is encoded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub search: Option<String>,
    /// With exactly this text in the body.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contains: Option<String>,
    /// With this attribute: `NAME`, or `NAME=VALUE`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attribute: Option<String>,
    /// Dead letters of this queue or `TOPIC/SUBSCRIPTION`. `.` stands for no known source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Dead letters with this cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// In this state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<MessageState>,
    /// Sent at this Unix millisecond or later.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent_after_ms: Option<u64>,
    /// Sent before this Unix millisecond.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent_before_ms: Option<u64>,
    /// Received at least so often.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_receives: Option<u32>,
}

/// An empty list would select every message, which its sender hardly means.
fn some_ids<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    let ids = Vec::deserialize(from)?;
    if ids.is_empty() { Err(D::Error::invalid_length(0, &"at least one id")) } else { Ok(ids) }
}

/// One step of a walk over a place. It takes up to 1,024 messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Step {
    /// Which messages.
    pub selection: Selection,
    /// From the step before, in the same place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
    /// From the list of places, or from any earlier step. The step spares what clients have sent since. Default: now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub horizon: Option<String>,
    /// Of a move: the target queue. Default: where each message came from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Messages a second at most. The step takes no more, and lasts as long as they need.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
}

/// What one step has done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Stepped {
    /// Messages that match. Those that are neither `done` nor `kept` have left the place meanwhile. A count sets neither.
    pub found: u64,
    /// Those that were deleted, erased, moved or made ready.
    pub done: u64,
    /// Those that stay as they were.
    pub kept: u64,
    /// Why the first of them stays, for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
    /// Messages that were compared with the selection.
    pub searched: u64,
    /// Those that may match unnoticed, because they are damaged or were decoded only in part.
    pub unreadable: u64,
    /// The ids of the first five of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreadable_ids: Vec<String>,
    /// Where the next step begins; null after the last.
    pub cursor: Option<String>,
    /// For the next steps, also in other places.
    pub horizon: String,
    /// A dispatcher or a replay may have one of the erased messages, and still deliver it. Wait so many milliseconds before the next pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_ms: Option<u64>,
}
