//! The tags that clients put on queues and topics. They are stored as labels.

use cmq_admin::access::{GRANTS_TAG, Grant};
use cmq_engine::catalogue::{LabelChange, Labels};
use cmq_engine::limits::LABELS_BYTES_MAX;

/// Tags of a queue or topic at most.
pub(crate) const TAGS_MAX: usize = 50;
/// What tells the labels that are tags.
pub(crate) const PREFIX: &str = "tag:";
const KEY_CHARS_MAX: usize = 128;
const VALUE_CHARS_MAX: usize = 256;

/// A tag as a label.
///
/// # Errors
/// The key or the value breaks the rule of SQS, which the text states.
pub(crate) fn label(key: &str, value: &str) -> Result<LabelChange, String> {
    let label = || (format!("{PREFIX}{key}").into(), Some(value.into()));
    // Grants may be longer than other values, and have a wildcard.
    if key == GRANTS_TAG {
        return check_grants(value).map(|()| label());
    }
    let is_allowed = |text: &str| {
        text.chars().all(|character| {
            character.is_alphanumeric() || character.is_whitespace() || "_.:/=+-@".contains(character)
        })
    };
    let is_key = (1..=KEY_CHARS_MAX).contains(&key.chars().count()) && !key.starts_with("aws:");
    if is_key && value.chars().count() <= VALUE_CHARS_MAX && is_allowed(key) && is_allowed(value) {
        return Ok(label());
    }
    Err(format!(
        "Tag {key:.128} is invalid. Allowed are letters, digits, spaces and _.:/=+-@, in keys 1 to {KEY_CHARS_MAX} that do \
         not begin with aws:, in values up to {VALUE_CHARS_MAX}."
    ))
}

/// Validates the value of [`GRANTS_TAG`]. One that is too long to be stored is not parsed.
pub(crate) fn check_grants(value: &str) -> Result<(), String> {
    if value.len() > LABELS_BYTES_MAX {
        return Err(format!("the tag {GRANTS_TAG} may have {LABELS_BYTES_MAX} bytes"));
    }
    Grant::parse_tag(value).map(drop)
}

/// The tags among some labels.
pub(crate) fn of(labels: &Labels) -> impl Iterator<Item = (&str, &str)> {
    labels.iter().filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?, value)))
}
