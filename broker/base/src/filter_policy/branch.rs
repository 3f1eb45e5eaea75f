//! Matches the keys of a policy together: those below one array must find their values in the same element.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::document::{Document, Kind, NodeId};
use super::{Condition, Field, Node};

/// A set of the requirements of one branch, by position.
type Set = u16;

/// What it costs to sort a hit and to find its element, in comparisons of scalars.
const STEPS_PER_HIT: usize = 4;

/// One way to meet a policy, with a choice made for each `$or`.
#[derive(Clone, Debug, Default)]
pub(super) struct Branch(Vec<Requirement>);

#[derive(Clone, Debug)]
struct Requirement {
    field: Arc<Field>,
    /// Whether the key must have no value, instead of one that meets a condition.
    is_absence: bool,
}

/// A scalar that meets a requirement, or contradicts its absence.
#[derive(Clone, Copy)]
struct Hit {
    leaf: NodeId,
    /// The innermost object that contains it.
    object: NodeId,
    position: Set,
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

    pub(super) fn is_met(&self, document: &Document) -> bool {
        self.0.iter().all(|it| it.is_absence || it.has_hit(document)) && self.unmet(document).next().is_none()
    }

    /// The fields that keep a document from matching.
    pub(super) fn unmet<'a>(&'a self, document: &Document) -> impl Iterator<Item = &'a Field> + use<'a> {
        let found = self.find(document);
        let unmet = self.positioned().filter(move |(position, it)| (found & position != 0) == it.is_absence);
        unmet.map(|(_, requirement)| &*requirement.field)
    }

    /// The requirements whose hits count.
    fn find(&self, document: &Document) -> Set {
        let (mut found, mut in_elements, mut wanted): (Set, Set, Set) = (0, 0, 0);
        for (position, requirement) in self.positioned().filter(|(_, it)| it.has_hit(document)) {
            found |= position;
            if document.path(requirement.field.key()).is_some_and(|path| path.is_below_array) {
                in_elements |= position;
                wanted |= if requirement.is_absence { 0 } else { position };
            }
        }
        // Only requirements that compete for the element of an array need to know where their hits are.
        if in_elements.count_ones() < 2 || wanted == 0 {
            return found;
        }
        let mut hits = Vec::new();
        for (position, requirement) in self.positioned().filter(|(position, _)| in_elements & position != 0) {
            requirement.add_hits(document, position, &mut hits);
        }
        hits.sort_by_key(|hit| hit.leaf);
        found & !in_elements | find_together(document, &hits, wanted)
    }

    fn positioned(&self) -> impl Iterator<Item = (Set, &Requirement)> {
        self.0.iter().enumerate().map(|(at, requirement)| (1 << at, requirement))
    }
}

impl Requirement {
    fn conditions(&self) -> &[Condition] {
        if self.is_absence { const { &[Condition::Present] } } else { &self.field.conditions }
    }

    fn has_hit(&self, document: &Document) -> bool {
        self.field.has_any(document, self.conditions())
    }

    fn add_hits(&self, document: &Document, position: Set, hits: &mut Vec<Hit>) {
        // A leaf may meet each of the conditions, and must be listed once.
        let mut listed = HashSet::new();
        let _ = self.field.search(document, self.conditions(), |leaves| {
            document.count_steps(leaves.len());
            for &leaf in leaves.iter().filter(|leaf| self.conditions().len() == 1 || listed.insert(**leaf)) {
                let object = document.ancestors(leaf).find(|id| document.node(*id).kind == Kind::Object);
                hits.push(Hit { leaf, object: object.expect("the root is an object"), position });
            }
            ControlFlow::Continue(())
        });
    }
}

/// The requirements that count within the innermost value that has all `hits`, which are sorted. The JSON parser has bounded the depth.
///
/// In an array, keys within the elements count only in the element that meets most of the `wanted` ones. If none meets any, an absence
/// has to hold in all.
fn find_together(document: &Document, hits: &[Hit], wanted: Set) -> Set {
    let (first, last) = (hits[0].leaf, hits[hits.len() - 1].leaf);
    if first == last {
        return positions(hits.iter());
    }
    document.count_steps(STEPS_PER_HIT * hits.len());
    let whole = document.ancestors(first).find(|id| document.node(*id).end > last).expect("the root has all");
    let mut rest = hits;
    let parts = std::iter::from_fn(|| {
        let part = document.ancestors(rest.first()?.leaf).find(|id| document.node(*id).parent == whole)?;
        let count = rest.iter().take_while(|hit| hit.leaf < document.node(part).end).count();
        Some(find_together(document, rest.split_off(..count)?, wanted))
    });
    if document.node(whole).kind == Kind::Object {
        return parts.fold(0, |found, part| found | part);
    }
    let within = positions(hits.iter().filter(|hit| hit.object > whole));
    let wanted = wanted & within;
    let merit = |found: &Set| ((found & wanted).count_ones(), Reverse((found & within).count_ones()));
    let mut anywhere = 0;
    match parts.inspect(|found| anywhere |= found).max_by_key(merit) {
        Some(best) if best & wanted != 0 => best | anywhere & !within,
        _ => anywhere,
    }
}

fn positions<'a>(hits: impl Iterator<Item = &'a Hit>) -> Set {
    hits.fold(0, |set, hit| set | hit.position)
}
