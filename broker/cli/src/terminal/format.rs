//! Numbers, times and enumerations as people read them.

use cmq_admin::{DeclaredBy, QueueDetails};
use indicatif::HumanCount;
use jiff::Timestamp;
use serde::Serialize;

/// `1 message`, `48,522 messages`.
pub(crate) fn count(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", HumanCount(number), if number == 1 { "" } else { "s" })
}

/// A duration in the largest unit of which it has at least two.
pub(crate) fn age(milliseconds: u64) -> String {
    let seconds = milliseconds / 1_000;
    let unit = [(86_400, 'd'), (3_600, 'h'), (60, 'm')].into_iter().find(|(length, _)| seconds >= 2 * length);
    let (length, symbol) = unit.unwrap_or((1, 's'));
    format!("{}{symbol}", seconds / length)
}

/// The exact length of a setting: `30s`, `1h 30m`, `4d`.
pub(crate) fn duration(seconds: u32) -> String {
    let parts =
        [(seconds / 86_400, 'd'), (seconds / 3_600 % 24, 'h'), (seconds / 60 % 60, 'm'), (seconds % 60, 's')];
    let parts =
        parts.iter().filter(|(number, _)| *number > 0).map(|(number, unit)| format!("{number}{unit}"));
    if seconds == 0 { "0s".into() } else { Vec::from_iter(parts).join(" ") }
}

/// Unix milliseconds as RFC 3339, in UTC.
pub(crate) fn time(milliseconds: u64) -> String {
    let time = Timestamp::from_second((milliseconds / 1_000).cast_signed());
    time.map_or_else(|_| milliseconds.to_string(), |time| time.to_string())
}

/// As [`time()`], with milliseconds.
pub(crate) fn exact_time(milliseconds: u64) -> String {
    let time = Timestamp::from_millisecond(milliseconds.cast_signed());
    time.map_or_else(|_| milliseconds.to_string(), |time| format!("{time:.3}"))
}

/// A variant as the admin API names it, with spaces: `in flight`.
pub(crate) fn word(variant: &impl Serialize) -> String {
    serde_json::json!(variant).as_str().unwrap_or_default().replace('_', " ")
}

/// A table cell that may have no value.
pub(crate) fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".into(), |value| value.to_string())
}

/// The labels whose condition holds, with commas; nothing if none does.
pub(crate) fn labels<const N: usize>(labels: [(bool, &str); N]) -> Option<String> {
    let holding = Vec::from_iter(labels.into_iter().filter_map(|(holds, label)| holds.then_some(label)));
    (!holding.is_empty()).then(|| holding.join(", "))
}

/// Where a queue or subscription is, and whose it is, for a question.
pub(crate) fn place(broker: &str, owner: Option<&DeclaredBy>) -> String {
    place_in(broker, owner.map(|owner| owner.namespace.as_str()))
}

/// The namespace that declares a queue, or whose program has created it.
pub(crate) fn namespace_of(queue: &QueueDetails) -> Option<&str> {
    let declarer = queue.declared_by.as_ref().map(|object| object.namespace.as_str());
    declarer.or(queue.created_by.as_ref().map(|creator| creator.namespace.as_str()))
}

/// As [`place`], by the owner's namespace.
pub(crate) fn place_in(broker: &str, namespace: Option<&str>) -> String {
    namespace.map_or_else(|| broker.into(), |namespace| format!("{broker} (owned by namespace {namespace})"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_are_rounded_down_by_less_than_a_third() {
        let ages = [0, 119, 120, 7_199, 7_200, 172_800].map(|seconds| age(seconds * 1_000));
        assert_eq!(ages, ["0s", "119s", "2m", "119m", "2h", "2d"]);
    }

    #[test]
    fn durations_are_exact() {
        assert_eq!([0, 30, 5_400, 86_401, 345_600].map(duration), ["0s", "30s", "1h 30m", "1d 1s", "4d"]);
    }
}
