//! The archive of a topic, and the replay of it to one subscription. Brokers also store these in this JSON form, so a field is never renamed.

use std::ops::RangeInclusive;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Seconds for which an archive keeps a message: from a minute to 365 days.
pub const ARCHIVE_RETENTION_SECONDS: RangeInclusive<u32> = 60..=365 * 86_400;
/// Bytes that the size limit of an archive has at least, so that the largest message fits.
pub const ARCHIVE_BYTES_MIN: u64 = 2 << 20;
/// Bytes that the size limit of an archive has at most: 1 PiB, which every reader of JSON takes exactly.
pub const ARCHIVE_BYTES_MAX: u64 = 1 << 50;

/// Keeps every published message, so that a subscription can replay it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(!deny_unknown_fields)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Archive {
    /// Seconds after its publish for which a message is kept, up to 365 days. SNS: `MessageRetentionPeriod` of `ArchivePolicy`, in days.
    #[schemars(range(min = *ARCHIVE_RETENTION_SECONDS.start(), max = *ARCHIVE_RETENTION_SECONDS.end()))]
    pub retention_seconds: u32,
    /// Bytes beyond which the oldest messages are removed early. Default: no limit. No counterpart in CMQ and SNS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = ARCHIVE_BYTES_MIN, max = ARCHIVE_BYTES_MAX))]
    pub max_bytes: Option<u64>,
    /// Whether a subscription of another namespace may replay what was published before it could have received it. No counterpart in
    /// CMQ and SNS.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shares_history: bool,
}

impl Archive {
    /// An archive without a size limit, whose history is not shared.
    pub fn keeping(retention_seconds: u32) -> Self {
        Self { retention_seconds, max_bytes: None, shares_history: false }
    }
}

/// Whether a change from `old` to `new` can remove messages that the old archive would keep.
pub fn shortens_archive(old: Option<Archive>, new: Option<Archive>) -> bool {
    let bounds = |it: Archive| (it.retention_seconds, it.max_bytes.unwrap_or(u64::MAX));
    let ((old_seconds, old_bytes), (seconds, bytes)) =
        (old.map_or((0, 0), bounds), new.map_or((0, 0), bounds));
    seconds < old_seconds || bytes < old_bytes
}

/// What an archive holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ArchiveStatus {
    /// Number of messages.
    pub messages: u64,
    /// Bytes that they take.
    pub bytes: u64,
    /// Unix milliseconds from which on it has every publish. This is the earliest start of a replay.
    pub beginning_ms: u64,
}

/// The publishes that a replay delivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct ReplaySpan {
    /// Unix milliseconds of the earliest publish.
    pub from_ms: u64,
    /// Unix milliseconds of the latest publish. None: the replay goes on until it joins the live messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// Whether the subscription gets no later publishes until its next replay, as with the `EndingPoint` of SNS.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_delivery: bool,
}

/// How far the latest replay of a subscription has come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplayStatus {
    /// What is replayed. It starts later than was ordered if the subscription can reach no earlier publish.
    pub span: ReplaySpan,
    /// Whether it waits, runs or has ended.
    pub state: ReplayState,
    /// Unix milliseconds of the publish that it has reached; null before the first.
    pub reached_ms: Option<u64>,
    /// Why it has failed, for people.
    pub failure: Option<String>,
}

/// The stages of a replay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ReplayState {
    /// It is ordered, and has not begun.
    #[default]
    Pending,
    /// Its copies are being delivered.
    InProgress,
    /// Every matching message has reached the target queue, or the outbox of an endpoint.
    Completed,
    /// It has ended early, and the subscription may lack messages of its span.
    Failed,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_that_keeps_less_shortens_an_archive() {
        let day = Archive::keeping(86_400);
        let bounded = Archive { max_bytes: Some(1 << 30), ..day };
        for (more, less) in [(day, None), (day, Some(Archive::keeping(60))), (day, Some(bounded))] {
            assert!(shortens_archive(Some(more), less), "{less:?}");
            assert!(!shortens_archive(less, Some(more)), "{less:?}");
        }
        assert!(!shortens_archive(Some(Archive { shares_history: true, ..day }), Some(day)));
        assert!(!shortens_archive(None, None));
    }
}
