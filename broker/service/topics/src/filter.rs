//! Subscription filters: the tags and binding keys of CMQ, and the filter policies of SNS.
//!
//! Compiling a filter validates it. Matching cannot fail. All filters of a message share one [`Candidate`], which has its indexes.

mod binding;
mod candidate;
mod explain;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
#[cfg(test)]
mod policy_tests;

use cmq_base::filter_policy::{Invalid, Policy};

use binding::BindingKey;

pub use candidate::Candidate;

/// Maximum number of tags on a message or a subscription.
pub const TAGS_MAX: usize = 5;
/// Maximum length of a tag, in characters.
pub const TAG_CHARS_MAX: usize = 16;
/// Maximum number of binding keys on a subscription.
pub const BINDING_KEYS_MAX: usize = 5;
/// Maximum length of a binding key or a routing key.
pub const KEY_BYTES_MAX: usize = 64;
/// Maximum number of dot-separated words in a binding key or a routing key.
pub const KEY_WORDS_MAX: usize = 16;

/// The part of a message that a filter policy applies to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PolicyScope {
    /// The message attributes.
    #[default]
    Attributes,
    /// The body, which must be a JSON object.
    Body,
}

/// Why a filter is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FilterError {
    /// See [`TAGS_MAX`].
    #[error("at most {TAGS_MAX} tags are allowed")]
    TooManyTags,
    /// See [`TAG_CHARS_MAX`].
    #[error("a tag must have 1 to {TAG_CHARS_MAX} characters")]
    TagLength,
    /// Without a binding key, the subscription would never receive a message.
    #[error("at least one binding key is required; # matches every message")]
    NoBindingKey,
    /// See [`BINDING_KEYS_MAX`].
    #[error("at most {BINDING_KEYS_MAX} binding keys are allowed")]
    TooManyBindingKeys,
    /// See [`KEY_BYTES_MAX`].
    #[error("a key must have 1 to {KEY_BYTES_MAX} bytes")]
    KeyLength,
    /// See [`KEY_WORDS_MAX`].
    #[error("a key can have at most {KEY_WORDS_MAX} words, separated by dots")]
    TooManyWords,
    /// Message attributes are flat, so a nested policy needs [`PolicyScope::Body`].
    #[error("Filter policy scope MessageAttributes does not support nested filter policy")]
    NestedPolicy,
    /// Any other fault of a filter policy, in the wording of SNS.
    #[error("{0}")]
    Policy(String),
}

/// A compiled filter. The default matches every message.
#[derive(Clone, Debug, Default)]
pub struct Filter(Rule);

#[derive(Clone, Debug, Default)]
enum Rule {
    #[default]
    Everything,
    Tags(Vec<Box<str>>),
    BindingKeys(Vec<BindingKey>),
    Policy(Policy, PolicyScope),
}

impl Filter {
    /// Matches messages that have one of `tags`, or every message if `tags` is empty.
    ///
    /// # Errors
    /// As [`check_tags`].
    pub fn tags(tags: &[impl AsRef<str>]) -> Result<Self, FilterError> {
        check_tags(tags)?;
        if tags.is_empty() {
            return Ok(Self::default());
        }
        Ok(Self(Rule::Tags(tags.iter().map(|tag| tag.as_ref().into()).collect())))
    }

    /// Matches messages whose routing key fits one of `keys`. In a key, `*` is one word and `#` any number of words.
    ///
    /// # Errors
    /// There are no keys or too many, or one fails [`check_key`].
    pub fn binding_keys(keys: &[impl AsRef<str>]) -> Result<Self, FilterError> {
        if keys.is_empty() {
            return Err(FilterError::NoBindingKey);
        }
        if keys.len() > BINDING_KEYS_MAX {
            return Err(FilterError::TooManyBindingKeys);
        }
        let keys = keys.iter().map(|key| BindingKey::parse(key.as_ref())).collect::<Result<_, _>>()?;
        Ok(Self(Rule::BindingKeys(keys)))
    }

    /// Compiles an SNS filter policy. An empty text or object matches every message.
    ///
    /// # Errors
    /// The policy is malformed, or exceeds a limit of SNS.
    pub fn policy(json: &str, scope: PolicyScope) -> Result<Self, FilterError> {
        let parsed = match scope {
            PolicyScope::Attributes => Policy::on_attributes(json),
            PolicyScope::Body => Policy::on_body(json),
        };
        let policy = parsed.map_err(|invalid| match invalid {
            Invalid::Nested => FilterError::NestedPolicy,
            other => FilterError::Policy(other.to_string()),
        })?;
        Ok(Self(policy.map_or(Rule::Everything, |policy| Rule::Policy(policy, scope))))
    }

    /// Whether the filter has no condition.
    pub fn is_empty(&self) -> bool {
        matches!(self.0, Rule::Everything)
    }

    /// Whether a subscription with this filter receives `message`.
    pub fn matches(&self, message: &Candidate<'_>) -> bool {
        match &self.0 {
            Rule::Everything => true,
            Rule::Tags(tags) => message.tags().iter().any(|tag| tags.contains(tag)),
            Rule::BindingKeys(keys) => keys.iter().any(|key| key.matches(message.routing_key())),
            Rule::Policy(policy, scope) => message.document(*scope).is_some_and(|json| policy.matches(json)),
        }
    }
}

/// Validates the tags of a message or a subscription.
///
/// # Errors
/// There are too many, or one is empty or too long.
pub fn check_tags(tags: &[impl AsRef<str>]) -> Result<(), FilterError> {
    if tags.len() > TAGS_MAX {
        return Err(FilterError::TooManyTags);
    }
    if tags.iter().any(|tag| !(1..=TAG_CHARS_MAX).contains(&tag.as_ref().chars().count())) {
        return Err(FilterError::TagLength);
    }
    Ok(())
}

/// Validates a routing key or a binding key.
///
/// # Errors
/// It is empty, too long, or has too many words.
pub fn check_key(key: &str) -> Result<(), FilterError> {
    if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
        return Err(FilterError::KeyLength);
    }
    if key.split('.').count() > KEY_WORDS_MAX {
        return Err(FilterError::TooManyWords);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_common_tag_is_enough() {
        let matches = |filter: &[&str], tags: &[&str]| {
            let tags: Vec<Box<str>> = tags.iter().map(|&tag| tag.into()).collect();
            Filter::tags(filter).unwrap().matches(&Candidate::new(b"m", &[], &tags, ""))
        };
        assert!(matches(&["a", "b"], &["c", "b"]));
        assert!(matches(&[], &["a"]) && matches(&[], &[]));
        assert!(!matches(&["a"], &["A"]) && !matches(&["a"], &[]));
    }

    #[test]
    fn limits_of_tags_and_keys() {
        assert!(Filter::tags(&["é".repeat(16)]).is_ok());
        assert!(Filter::binding_keys(&[["a"; 16].join(".")]).is_ok());
        for (filter, error) in [
            (Filter::tags(&["a"; 6]), FilterError::TooManyTags),
            (Filter::tags(&[""]), FilterError::TagLength),
            (Filter::tags(&["a".repeat(17)]), FilterError::TagLength),
            (Filter::binding_keys(&["a"; 0]), FilterError::NoBindingKey),
            (Filter::binding_keys(&["a"; 6]), FilterError::TooManyBindingKeys),
            (Filter::binding_keys(&["a".repeat(65)]), FilterError::KeyLength),
            (Filter::binding_keys(&[["a"; 17].join(".")]), FilterError::TooManyWords),
        ] {
            assert_eq!(filter.unwrap_err(), error);
        }
    }
}
