//! SNS filter policies: keys, nesting and `$or`. The broker matches messages with them, and `cmq import` validates them.
//!
//! All policies look up in the indexes of one [`Document`], so they cost about its size plus their own. Two things can cost more, and
//! count as [`Document::steps`]: keys that must meet in one element of an array, each of which holds in many elements; and wildcards
//! with several parts, each of which occurs in many texts.

mod branch;
mod column;
mod condition;
mod document;
mod index;
mod number;
mod path;
mod pattern;
#[cfg(test)]
mod tests;

use std::ops::ControlFlow;
use std::sync::Arc;

use serde_json::{Map, Value};

use branch::Branch;
use column::Column;
use condition::Condition;
use document::{NodeId, Scalar};

pub use document::{AttributeValue, Document};

/// Maximum number of keys at the top level of a policy.
const KEYS_MAX: usize = 5;
/// Maximum of [`Node::complexity`].
const COMPLEXITY_MAX: usize = 150;
/// Maximum number of patterns in the lists of `anything-but`, counted once for each branch that has them. The complexity leaves them out,
/// yet each may read the whole message.
const LISTED_PATTERNS_MAX: usize = 150;
/// Maximum length of a key together with those that it is nested in. Every field stores its whole path.
const PATH_BYTES_MAX: usize = 1_024;

/// Why a policy is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// Message attributes are flat, and the policy is not.
    #[error("Filter policy scope MessageAttributes does not support nested filter policy")]
    Nested,
    /// Any other fault, in the wording of SNS.
    #[error("{0}")]
    Other(String),
}

/// A policy that has a condition.
#[derive(Clone, Debug)]
pub struct Policy {
    root: Node,
    /// None: far more keys apply at once than SNS allows. Each then matches on its own, which bounds the work.
    branches: Option<Vec<Branch>>,
}

#[derive(Clone, Debug)]
enum Node {
    All(Vec<Node>),
    Any(Vec<Node>),
    Field(Arc<Field>),
}

/// A key with its conditions, one of which must hold.
#[derive(Debug)]
pub struct Field {
    /// Every key from the root on, each after a dot: `.order.id`.
    path: String,
    depth: usize,
    conditions: Vec<Condition>,
    source: Box<str>,
}

impl Policy {
    /// Parses a policy on message bodies. `None` is the empty policy, by which clients remove a filter.
    ///
    /// # Errors
    /// The policy is malformed, or exceeds a limit of SNS.
    pub fn on_body(json: &str) -> Result<Option<Self>, Invalid> {
        Self::parse(json, Level { may_nest: true, path: "", depth: 1 })
    }

    /// Parses a policy on message attributes.
    ///
    /// # Errors
    /// As [`Policy::on_body`], or the policy is nested.
    pub fn on_attributes(json: &str) -> Result<Option<Self>, Invalid> {
        Self::parse(json, Level { may_nest: false, path: "", depth: 1 })
    }

    fn parse(json: &str, top: Level<'_>) -> Result<Option<Self>, Invalid> {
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
        let root = top.object(&members)?;
        let too_complex = || Err(invalid("Filter policy is too complex"));
        if root.complexity() > COMPLEXITY_MAX {
            return too_complex();
        }
        let branches = Branch::all_of(&root);
        let of_branches: usize = branches.iter().flatten().map(Branch::listed_patterns).sum();
        if of_branches.max(root.listed_patterns()) > LISTED_PATTERNS_MAX {
            return too_complex();
        }
        Ok(Some(Self { branches, root }))
    }

    /// Whether a document meets the policy.
    pub fn matches(&self, document: &Document) -> bool {
        match &self.branches {
            Some(branches) => branches.iter().any(|branch| branch.is_met(document)),
            None => self.failed_fields(Some(document)).is_empty(),
        }
    }

    /// The fields that fail even on their own, each with whether it is below an `$or`. Without a document, all fail.
    pub fn failed_fields(&self, document: Option<&Document>) -> Vec<(&Field, bool)> {
        self.root.failed_fields(document)
    }

    /// The fewest fields that keep a document from matching, also those that hold only in another element of an array.
    pub fn unmet_fields(&self, document: &Document) -> Vec<&Field> {
        let unmet = self.branches.iter().flatten().map(|branch| Vec::from_iter(branch.unmet(document)));
        unmet.min_by_key(Vec::len).unwrap_or_default()
    }
}

impl Field {
    /// The key and those that it is nested in, joined by dots.
    pub fn key(&self) -> &str {
        &self.path[1..]
    }

    /// The conditions as JSON.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// The scalars that a document has at this key, in all elements of its arrays. Texts are cut after about `text_bytes`, not before.
    pub fn excerpts<'a>(
        &self,
        document: &'a Document,
        text_bytes: usize,
    ) -> impl Iterator<Item = Value> + use<'a> {
        let leaves = self.column(document).map(Column::leaves).unwrap_or_default();
        leaves.iter().map(move |leaf| document.excerpt(*leaf, text_bytes))
    }

    /// Whether a scalar meets one of the conditions other than `exists: false`.
    pub fn accepts(&self, scalar: &Value) -> bool {
        Scalar::of(scalar)
            .is_some_and(|scalar| self.conditions.iter().any(|condition| condition.accepts(scalar)))
    }

    /// Whether a condition can hold for a key that has a value, or for one that has none.
    fn accepts_presence(&self, is_present: bool) -> bool {
        self.conditions.iter().any(|condition| matches!(condition, Condition::Absent) != is_present)
    }

    fn holds(&self, document: &Document) -> bool {
        self.has_any(document, &self.conditions)
            || self.accepts_presence(false) && !self.has_any(document, &[Condition::Present])
    }

    /// Whether a scalar at this key meets one of `conditions`.
    fn has_any(&self, document: &Document, conditions: &[Condition]) -> bool {
        self.search(document, conditions, |_| ControlFlow::Break(())).is_break()
    }

    /// Shows `visit` the scalars at this key that meet each of `conditions` in turn, until it breaks.
    fn search(
        &self,
        document: &Document,
        conditions: &[Condition],
        mut visit: impl FnMut(&[NodeId]) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let Some(column) = self.column(document) else { return ControlFlow::Continue(()) };
        let mut of_scalars = conditions.iter().filter(|condition| !matches!(condition, Condition::Absent));
        of_scalars.try_for_each(|condition| column.search(document, condition, &mut visit))
    }

    fn column<'a>(&self, document: &'a Document) -> Option<&'a Column> {
        document.path(self.key())?.column.as_deref()
    }
}

fn invalid(reason: impl Into<String>) -> Invalid {
    Invalid::Other(reason.into())
}

/// The position of the parser in a nested policy.
#[derive(Clone, Copy)]
struct Level<'a> {
    may_nest: bool,
    path: &'a str,
    depth: usize,
}

impl Level<'_> {
    fn object(self, members: &Map<String, Value>) -> Result<Node, Invalid> {
        if members.is_empty() {
            return Err(invalid("Empty objects are not allowed"));
        }
        members.iter().map(|(key, value)| self.member(key, value)).collect::<Result<_, _>>().map(Node::All)
    }

    fn member(self, key: &str, value: &Value) -> Result<Node, Invalid> {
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
            Value::Object(_) if !self.may_nest => Err(Invalid::Nested),
            Value::Object(members) => {
                Level { may_nest: true, path: &path, depth: self.depth + 1 }.object(members)
            }
            Value::Array(conditions) if conditions.is_empty() => Err(invalid("Empty arrays are not allowed")),
            Value::Array(conditions) => {
                let conditions = conditions.iter().map(Condition::parse).collect::<Result<_, _>>()?;
                let source = value.to_string().into();
                Ok(Node::Field(Arc::new(Field { path, depth: self.depth, conditions, source })))
            }
            _ => Err(invalid(format!("{key:?} must be an object or an array"))),
        }
    }

    fn alternatives(self, value: &Value) -> Result<Node, Invalid> {
        let malformed = || invalid("$or must be an array of at least two objects");
        let branches = value.as_array().filter(|branches| branches.len() >= 2).ok_or_else(malformed)?;
        let branches = branches.iter().map(|branch| self.object(branch.as_object().ok_or_else(malformed)?));
        branches.collect::<Result<_, _>>().map(Node::Any)
    }
}

impl Node {
    fn failed_fields(&self, document: Option<&Document>) -> Vec<(&Field, bool)> {
        match self {
            Self::All(parts) => parts.iter().flat_map(|part| part.failed_fields(document)).collect(),
            Self::Any(parts) => {
                let branches = Vec::from_iter(parts.iter().map(|part| part.failed_fields(document)));
                if branches.iter().any(Vec::is_empty) {
                    return Vec::new();
                }
                branches.into_iter().flatten().map(|(field, _)| (field, true)).collect()
            }
            Self::Field(field) if document.is_some_and(|document| field.holds(document)) => Vec::new(),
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

    fn listed_patterns(&self) -> usize {
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter().map(Self::listed_patterns).sum(),
            Self::Field(field) => field.conditions.iter().map(Condition::listed_patterns).sum(),
        }
    }
}
