//! What happened to a message, where it is now, and who consumes a queue.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Message;

/// What one broker knows of a message, or of the latest messages of a queue or topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Trace {
    /// The result in a few sentences, for people.
    pub summary: String,
    /// Where the message is now. A publish has a location for each copy that was found.
    pub locations: Vec<Location>,
    /// Whether a limit ended the search for locations.
    pub partial: bool,
    /// The oldest first.
    pub events: Vec<Event>,
    /// Events that are left out: from the middle with an id, and from the beginning without one.
    pub omitted: u64,
    /// The times of which events may be missing.
    pub gaps: Vec<Gap>,
}

/// A queue, a topic, or a subscription with its topic, by their stored names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TracePlace")]
pub struct Place {
    /// The queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
    /// The topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The subscription.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subscription: Option<String>,
    /// The `alias` of the subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
}

impl fmt::Display for Place {
    /// `QUEUE`, `TOPIC` or `TOPIC/SUBSCRIPTION`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subscription = if self.alias.is_some() { &self.alias } else { &self.subscription };
        let names = [&self.queue, &self.topic, subscription].map(Option::as_deref);
        f.pad(&Vec::from_iter(names.into_iter().flatten()).join("/"))
    }
}

/// A message in a queue, or a copy that a subscription has not delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TraceLocation")]
pub struct Location {
    /// What has it.
    #[serde(flatten)]
    pub place: Place,
    /// Whether the subscription has parked it.
    #[serde(default)]
    pub parked: bool,
    /// The message, without body and attributes.
    pub message: Message,
    /// In flight: who received it, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holder: Option<Caller>,
}

/// One step in the life of a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "TraceEvent")]
pub struct Event {
    /// When, in Unix milliseconds.
    pub at_ms: u64,
    /// Where.
    #[serde(flatten)]
    pub place: Place,
    /// What happened, for programs: `sent`, `deduplicated`, `received`, `visibility_changed`, `returned`, `timed_out`, `deleted`,
    /// `late_delete`, `late_visibility_change`, `expired`, `dead_lettered`, `redriven`, `moved_in`, `removed`, `replaced`, `made_ready`, `purged`,
    /// `rewound`, `queue_deleted`, `published`, `publish_failed`, `published_again`, `filtered_out`, `missed`, `queued`, `delivered`,
    /// `pushed`, `push_failed`, `given_up` or `parked`. Newer brokers may add kinds.
    pub kind: String,
    /// What happened, for people, such as `received #2`.
    pub title: String,
    /// The rest for people, with the caller. It may be empty.
    pub detail: String,
    /// Whether it is a sign of trouble.
    pub warning: bool,
    /// The id of the message that CMQ clients see.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The id of the message that SQS clients see.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sqs_id: Option<String>,
    /// The id of the publish that SNS clients see.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub publish_id: Option<String>,
    /// The queue that the message went to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Of `replaced`: the SQS id under which the edited message went on in `to`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edit_id: Option<String>,
    /// Who made the call, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caller: Option<Caller>,
    /// The trace id in the message's `traceparent` or `AWSTraceHeader`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trace_id: Option<String>,
}

/// A time of which events may be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "TraceGap")]
pub struct Gap {
    /// Whose events. It has no names if `detail` lists the places.
    #[serde(flatten)]
    pub place: Place,
    /// Its start; null: all time before its end.
    pub from_ms: Option<u64>,
    /// Its end; null: it lasts.
    pub to_ms: Option<u64>,
    /// `off`, `not_started`, `evicted`, `snapshot`, `peer` or `behind`.
    pub cause: String,
    /// The cause for people, without the place and the times.
    pub detail: String,
}

/// Who made a call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Caller {
    /// The ServiceAccount, else the id of the access key, else `anonymous`. `others` stands for all beyond a limit.
    pub name: String,
    /// The pod whose token it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
    /// The other end of the connection.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.pod, &self.address) {
            (Some(pod), _) => write!(f, "{}, pod {pod}", self.name),
            (None, Some(address)) => write!(f, "{} at {address}", self.name),
            (None, None) => f.write_str(&self.name),
        }
    }
}

/// Who has received from a queue lately, at any broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Consumers {
    /// In the order of their names.
    pub consumers: Vec<Consumer>,
    /// The broker's time, in Unix milliseconds.
    pub now_ms: u64,
    /// The list has the callers since this time.
    pub since_ms: u64,
}

/// One caller of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Consumer {
    /// Who it is.
    pub caller: Caller,
    /// At a broker without keys: the id of the access key that it claims to have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_id: Option<String>,
    /// Its `User-Agent`, without the parts in which AWS SDKs describe the platform and the call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_agent: Option<String>,
    /// Its receives that wait for a message.
    pub waiting: u64,
    /// Messages that it has received since it came into the list.
    pub received: u64,
    /// Messages that it has deleted in that time.
    pub deleted: u64,
    /// When its last call began or ended.
    pub last_call_ms: u64,
    /// The SQS ids of messages in flight that it is known to have. It may have more.
    pub holds: Vec<String>,
}

/// Whether a queue or topic is traced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TraceSwitch {
    /// As `spec.trace`.
    pub trace: bool,
}
