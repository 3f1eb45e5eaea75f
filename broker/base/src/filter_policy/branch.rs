//! Matches the keys of a policy together: those below one array must find their values in the same element.

use std::cmp::Reverse;
use std::sync::Arc;

use serde_json::Value;

use super::{Condition, Field, Node};

/// A set of the requirements of one branch, by position.
type Set = u16;

/// One way to meet a policy, with a choice made for each `$or`.
#[derive(Clone, Debug, Default)]
pub(super) struct Branch(Vec<Requirement>);

#[derive(Clone, Debug)]
struct Requirement {
    field: Arc<Field>,
    /// Whether the key must have no value, instead of one that meets a condition.
    is_absence: bool,
}

/// A requirement on its way down a document.
#[derive(Clone, Copy)]
struct Search<'a> {
    requirement: &'a Requirement,
    position: Set,
    /// What is left of the field's path.
    path: &'a str,
}

impl Branch {
    /// All branches, of which the complexity of the policy bounds the number. None: one has more keys than a [`Set`] holds.
    pub(super) fn all_of(node: &Node) -> Option<Vec<Self>> {
        match node {
            Node::Field(field) => {
                let kinds =
                    [false, true].into_iter().filter(|is_absence| field.accepts_presence(!is_absence));
                Some(
                    kinds
                        .map(|is_absence| Self(vec![Requirement { field: field.clone(), is_absence }]))
                        .collect(),
                )
            }
            Node::Any(parts) => Some(parts.iter().map(Self::all_of).collect::<Option<Vec<_>>>()?.concat()),
            Node::All(parts) => parts.iter().try_fold(vec![Self::default()], |branches, part| {
                let endings = Self::all_of(part)?;
                branches
                    .iter()
                    .flat_map(|branch| endings.iter().map(|ending| branch.joined(ending)))
                    .collect()
            }),
        }
    }

    fn joined(&self, other: &Self) -> Option<Self> {
        (self.0.len() + other.0.len() <= Set::BITS as usize).then(|| Self([&self.0[..], &other.0].concat()))
    }

    pub(super) fn listed_patterns(&self) -> usize {
        self.0.iter().flat_map(|it| &it.field.conditions).map(Condition::listed_patterns).sum()
    }

    /// The fields that keep a document from matching.
    pub(super) fn unmet<'a>(&'a self, document: &Value) -> impl Iterator<Item = &'a Field> + use<'a> {
        let searches = Vec::from_iter(self.0.iter().enumerate().map(|(at, requirement)| Search {
            requirement,
            position: 1 << at,
            path: &requirement.field.path,
        }));
        let found = find(document, &searches);
        let unmet =
            searches.into_iter().filter(move |it| (found & it.position != 0) == it.requirement.is_absence);
        unmet.map(|search| &*search.requirement.field)
    }
}

impl Search<'_> {
    /// The search within a member, if its path leads there. Keys of the document may contain dots themselves.
    fn below(self, key: &str) -> Option<Self> {
        let path = self.path.strip_prefix('.')?.strip_prefix(key)?;
        (path.is_empty() || path.starts_with('.')).then_some(Self { path, ..self })
    }

    /// Whether a scalar meets a condition, or contradicts an absence.
    fn ends_at(&self, scalar: &Value) -> bool {
        let Requirement { field, is_absence } = self.requirement;
        self.path.is_empty() && if *is_absence { !scalar.is_null() } else { field.accepts(scalar) }
    }
}

/// The searches that succeed within a value. No value is visited twice, and the JSON parser has bounded the depth.
fn find(value: &Value, searches: &[Search<'_>]) -> Set {
    match value {
        Value::Object(members) => members.iter().fold(0, |found, (key, member)| {
            let below = Vec::from_iter(searches.iter().filter_map(|search| search.below(key)));
            if below.is_empty() { found } else { found | find(member, &below) }
        }),
        Value::Array(elements) => find_in_array(elements, searches),
        scalar => select(searches, |search| search.ends_at(scalar)),
    }
}

/// Keys within the elements count only in the element that meets most. If none meets any, an absence has to hold in all.
fn find_in_array(elements: &[Value], searches: &[Search<'_>]) -> Set {
    let within = select(searches, |search| !search.path.is_empty());
    let wanted = within & select(searches, |search| !search.requirement.is_absence);
    let merit = |found: &Set| ((found & wanted).count_ones(), Reverse((found & within).count_ones()));
    let mut anywhere = 0;
    let found = elements.iter().map(|element| find(element, searches)).inspect(|found| anywhere |= found);
    match found.max_by_key(merit) {
        Some(best) if best & wanted != 0 => best | anywhere & !within,
        _ => anywhere,
    }
}

fn select(searches: &[Search<'_>], holds: impl Fn(&Search<'_>) -> bool) -> Set {
    searches.iter().filter(|search| holds(search)).fold(0, |set, search| set | search.position)
}
