//! What all YAML files of the broker share: the parser's limits, its errors in plain words, and the output of `jq`.

use std::borrow::Cow;

use serde::de::IgnoredAny;
use serde_saphyr::budget::BudgetBreach;
use serde_saphyr::granit_parser::{Event, Parser};
use serde_saphyr::{Budget, Error, MessageFormatter, UserMessageFormatter};

/// Lists and fields inside each other: twice what objects of a cluster have, and little enough for the stack of any thread.
pub const DEPTH_MAX: usize = 32;
/// Keys and values that a YAML file of any size may have.
///
/// Beyond it: a file may have one more for every 5 of its bytes, and is refused with more than that.
const NODES_BASE: usize = 100_000;
/// Bytes of a file that allow one more key or value. Kubernetes objects have 7 or more, even as minified JSON.
const BYTES_PER_NODE: usize = 5;
/// Bytes of text that aliases may add to a file.
const ALIASED_BYTES_MAX: usize = 4 << 20;
/// Keys and values of a file that the parser may buffer, at several hundred bytes each.
const BUFFERED_NODES_MAX: usize = 50_000;

/// Limits that keep the memory for parsing `text` proportional to its size.
pub fn budget(text: &str) -> Option<Budget> {
    let nodes = NODES_BASE + text.len() / BYTES_PER_NODE;
    serde_saphyr::budget! {
        max_depth: DEPTH_MAX,
        max_documents: nodes,
        max_nodes: nodes,
        max_events: 2 * nodes,
        max_recorded_anchor_events: NODES_BASE,
        max_total_scalar_bytes: text.len() + ALIASED_BYTES_MAX,
        // One anchor may well serve all items of a list.
        enforce_alias_anchor_ratio: false,
    }
}

/// The line at which a file has more in complex keys and under merge keys than the parser may buffer.
#[derive(Debug, thiserror::Error)]
#[error("more than {BUFFERED_NODES_MAX} values are written under `<<` or `?`")]
pub struct BufferLimit {
    /// The line of the error, counted from 1.
    pub line: u64,
}

/// What the next node of a collection is.
#[derive(Clone, Copy)]
enum Position {
    Item,
    Key,
    Value,
    MergeValue,
    /// Anywhere inside a complex key or the value of a merge key.
    Buffered,
}

/// Bounds what the parser buffers instead of streaming it, for which [`budget`] has no limit. Leaves other errors to the parser.
pub fn check_buffering(text: &str) -> Result<(), BufferLimit> {
    use Position::{Buffered, Item, Key, MergeValue, Value};
    if !text.contains("<<") && !text.contains('?') {
        return Ok(());
    }
    let (mut parents, mut next, mut buffered) = (Vec::new(), Item, 0);
    for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
        let first_child = match event {
            Event::Scalar(..) | Event::Alias(..) => None,
            Event::SequenceStart(..) => Some(Item),
            Event::MappingStart(..) => Some(Key),
            Event::SequenceEnd | Event::MappingEnd => {
                next = parents.pop().unwrap_or(Item);
                continue;
            }
            _ => continue,
        };
        let is_buffered = matches!((next, first_child), (Buffered, _) | (Key | MergeValue, Some(_)));
        buffered += usize::from(is_buffered);
        if buffered > BUFFERED_NODES_MAX {
            return Err(BufferLimit { line: span.start.line() as u64 });
        }
        next = match next {
            Key if matches!(&event, Event::Scalar(name, ..) if name == "<<") => MergeValue,
            Key => Value,
            Value | MergeValue => Key,
            Item | Buffered => next,
        };
        if let Some(child) = first_child {
            parents.push(next);
            next = if is_buffered { Buffered } else { child };
        }
        if parents.len() > DEPTH_MAX {
            break;
        }
    }
    Ok(())
}

/// Turns consecutive JSON objects, as `jq` writes them, into one array on the same lines. Other text stays as it is.
pub fn join_json_stream(text: &str) -> Cow<'_, str> {
    if !text.trim_start().starts_with(['{', '[']) {
        return text.into();
    }
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let (mut array, mut end, mut values) = (String::new(), 0, 0);
    while let Some(value) = stream.next() {
        if value.is_err() {
            return text.into();
        }
        array.push(if values == 0 { '[' } else { ',' });
        array.push_str(&text[end..stream.byte_offset()]);
        (end, values) = (stream.byte_offset(), values + 1);
    }
    if values > 1 { (array + "]").into() } else { text.into() }
}

/// The error itself, without the aliases through which the parser reached it.
pub fn root_cause(error: &Error) -> &Error {
    match error {
        Error::AliasError { error, .. } => root_cause(error),
        error => error,
    }
}

/// What is wrong, and the remedy if the error has one of its own. May quote the file.
pub fn explain(error: &Error, text: &str) -> (String, Option<&'static str>) {
    match root_cause(error) {
        Error::Budget { breach: BudgetBreach::Depth { .. }, .. } => {
            (format!("nested deeper than {DEPTH_MAX} levels"), Some("fewer levels; check the indentation"))
        }
        Error::Budget { .. }
        | Error::AliasReplayLimitExceeded { .. }
        | Error::AliasExpansionLimitExceeded { .. }
        | Error::AliasReplayStackDepthExceeded { .. } => (
            "too many values or aliases for a file of this size".into(),
            Some("fewer of them; check that this is the right file"),
        ),
        Error::UnsupportedTag { .. } | Error::UnknownAnchor { .. } => {
            ("a value begins with ! or *".into(), Some("such text in quotes"))
        }
        error => {
            let hint =
                likely_cause(text, error.location().map_or(1, |place| place.line())).unwrap_or_default();
            (format!("{}{hint}", UserMessageFormatter.format_message(error)), None)
        }
    }
}

/// Mistakes that the parser reads as plain text, so that it fails later and for another reason.
fn likely_cause(text: &str, error_line: u64) -> Option<String> {
    (1..=error_line).zip(text.trim_start_matches('\u{feff}').lines()).find_map(|(number, line)| {
        if line.contains('\u{feff}') {
            return Some(format!(" (remove the byte order mark in line {number}, or save the files without one before you join them)"));
        }
        let line = line.trim_start_matches(' ');
        if line.starts_with('\u{a0}') || [":\u{a0}", "-\u{a0}"].iter().any(|pair| line.contains(pair)) {
            return Some(format!(" (replace the non-breaking space in line {number})"));
        }
        line.starts_with("//").then(|| format!(" (remove the // comment in line {number})"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_buffered_values_are_limited() {
        let items = "  - a\n".repeat(BUFFERED_NODES_MAX);
        for (head, line) in [
            ("<<:\n", Some(50_001)),
            ("a: [b]\n<<:\n c:\n", Some(50_001)),
            ("?\n", Some(50_001)),
            ("a: &a {b: c}\n<<: [*a]\nd:\n", None),
            ("- <<\n-\n", None),
        ] {
            let found = check_buffering(&format!("{head}{items}")).err().map(|limit| limit.line);
            assert_eq!(found, line, "{head}");
        }
    }
}
