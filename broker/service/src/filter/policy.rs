//! The structure of an SNS filter policy: keys, nesting and `$or`.

mod condition;
mod pattern;

use serde_json::{Map, Value};

use super::explain::quoted;
use super::{FilterError, PolicyScope};
use condition::Condition;

/// Maximum number of keys at the top level of a policy.
const KEYS_MAX: usize = 5;
/// Maximum of [`Policy::complexity`].
const COMPLEXITY_MAX: usize = 150;
/// Maximum length of a key together with those that it is nested in. Every field stores its whole path.
const PATH_BYTES_MAX: usize = 1_024;

#[derive(Clone, Debug)]
pub(super) enum Policy {
    All(Vec<Policy>),
    Any(Vec<Policy>),
    Field(Field),
}

/// A key with its conditions, one of which must hold.
#[derive(Clone, Debug)]
pub(super) struct Field {
    /// Every key from the root on, each after a dot: `.order.id`.
    path: String,
    depth: usize,
    conditions: Vec<Condition>,
    /// The conditions as they were written, shortened.
    source: Box<str>,
}

impl Field {
    pub(super) fn key(&self) -> &str {
        &self.path[1..]
    }

    pub(super) fn source(&self) -> &str {
        &self.source
    }

    pub(super) fn leaves<'a>(&self, document: &'a Value) -> Vec<&'a Value> {
        let mut leaves = Vec::new();
        collect_leaves(document, &self.path, &mut leaves);
        leaves
    }

    pub(super) fn holds(&self, leaves: &[&Value]) -> bool {
        self.conditions.iter().any(|condition| condition.holds(leaves))
    }
}

/// Parses a policy. `None` is the empty policy, by which clients remove a filter.
pub(super) fn parse(json: &str, scope: PolicyScope) -> Result<Option<Policy>, FilterError> {
    if json.trim().is_empty() {
        return Ok(None);
    }
    let members: Map<String, Value> =
        serde_json::from_str(json).map_err(|error| invalid(format!("failed to parse JSON. {error}")))?;
    if members.is_empty() {
        return Ok(None);
    }
    if members.len() > KEYS_MAX {
        return Err(invalid(format!("Filter policy can not have more than {KEYS_MAX} keys")));
    }
    let policy = Level { scope, path: "", depth: 1 }.object(&members)?;
    if policy.complexity() > COMPLEXITY_MAX {
        return Err(invalid("Filter policy is too complex"));
    }
    Ok(Some(policy))
}

fn invalid(reason: impl Into<String>) -> FilterError {
    FilterError::Policy(reason.into())
}

/// The position of the parser in a nested policy.
#[derive(Clone, Copy)]
struct Level<'a> {
    scope: PolicyScope,
    path: &'a str,
    depth: usize,
}

impl Level<'_> {
    fn object(self, members: &Map<String, Value>) -> Result<Policy, FilterError> {
        if members.is_empty() {
            return Err(invalid("Empty objects are not allowed"));
        }
        members.iter().map(|(key, value)| self.member(key, value)).collect::<Result<_, _>>().map(Policy::All)
    }

    fn member(self, key: &str, value: &Value) -> Result<Policy, FilterError> {
        if key == "$or" {
            return self.alternatives(value);
        }
        let path = format!("{}.{key}", self.path);
        if path.len() > PATH_BYTES_MAX {
            return Err(invalid(format!(
                "A key with its parents must be shorter than {PATH_BYTES_MAX} bytes"
            )));
        }
        match value {
            Value::Object(_) if self.scope == PolicyScope::Attributes => Err(FilterError::NestedPolicy),
            Value::Object(members) => {
                Level { scope: self.scope, path: &path, depth: self.depth + 1 }.object(members)
            }
            Value::Array(conditions) if conditions.is_empty() => Err(invalid("Empty arrays are not allowed")),
            Value::Array(conditions) => {
                let conditions = conditions.iter().map(Condition::parse).collect::<Result<_, _>>()?;
                Ok(Policy::Field(Field { path, depth: self.depth, conditions, source: quoted(value).into() }))
            }
            _ => Err(invalid(format!("{key:?} must be an object or an array"))),
        }
    }

    fn alternatives(self, value: &Value) -> Result<Policy, FilterError> {
        let malformed = || invalid("$or must be an array of at least two objects");
        let branches = value.as_array().filter(|branches| branches.len() >= 2).ok_or_else(malformed)?;
        let branches = branches.iter().map(|branch| self.object(branch.as_object().ok_or_else(malformed)?));
        branches.collect::<Result<_, _>>().map(Policy::Any)
    }
}

impl Policy {
    pub(super) fn matches(&self, document: &Value) -> bool {
        match self {
            Self::All(parts) => parts.iter().all(|part| part.matches(document)),
            Self::Any(parts) => parts.iter().any(|part| part.matches(document)),
            Self::Field(field) => field.holds(&field.leaves(document)),
        }
    }

    /// The fields that keep a document from matching, each with whether it is below an `$or`. Without a document, all fail.
    pub(super) fn failed_fields(&self, document: Option<&Value>) -> Vec<(&Field, bool)> {
        match self {
            Self::All(parts) => parts.iter().flat_map(|part| part.failed_fields(document)).collect(),
            Self::Any(parts) => {
                let branches = Vec::from_iter(parts.iter().map(|part| part.failed_fields(document)));
                if branches.iter().any(Vec::is_empty) {
                    return Vec::new();
                }
                branches.into_iter().flatten().map(|(field, _)| (field, true)).collect()
            }
            Self::Field(_) if document.is_some_and(|document| self.matches(document)) => Vec::new(),
            Self::Field(field) => vec![(field, false)],
        }
    }

    /// The number of value combinations, as SNS counts them.
    fn complexity(&self) -> usize {
        match self {
            Self::All(parts) => parts.iter().map(Self::complexity).fold(1, usize::saturating_mul),
            Self::Any(parts) => parts.iter().map(Self::complexity).fold(0, usize::saturating_add),
            Self::Field(field) => field.conditions.len() * field.depth,
        }
    }
}

/// Collects the scalars at `path`, through arrays at any depth. Keys of the document may contain dots themselves, so each is tried
/// as a prefix of the path. No value is visited twice, and the JSON parser has bounded the depth.
fn collect_leaves<'a>(value: &'a Value, path: &str, leaves: &mut Vec<&'a Value>) {
    match value {
        Value::Array(elements) => elements.iter().for_each(|element| collect_leaves(element, path, leaves)),
        Value::Object(members) => {
            let Some(path) = path.strip_prefix('.') else { return };
            for (key, member) in members {
                if let Some(rest) = path.strip_prefix(key.as_str()) {
                    collect_leaves(member, rest, leaves);
                }
            }
        }
        leaf if path.is_empty() => leaves.push(leaf),
        _ => {}
    }
}

#[cfg(test)]
mod tests;
