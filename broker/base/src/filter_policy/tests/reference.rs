//! What policies mean, without any index: each condition reads the whole tree of a message.

use std::cmp::Reverse;

use serde_json::Value;

use super::super::{Field, Node};

/// A field, and whether it must have no value.
type Requirement<'a> = (&'a Field, bool);

/// For each way to meet a policy, the keys that a document does not meet.
pub(super) fn unmet<'a>(policy: &'a Node, document: &Value) -> Vec<Vec<&'a str>> {
    let unmet = |branch: Vec<Requirement<'a>>| {
        let paths = Vec::from_iter(branch.iter().map(|(field, _)| Some(&*field.path)));
        let found = find(document, &branch, &paths);
        let unmet = branch.iter().zip(found).filter(|((_, is_absence), found)| found == is_absence);
        unmet.map(|(&(field, _), _)| field.key()).collect()
    };
    branches(policy).into_iter().map(unmet).collect()
}

/// The scalars at a path.
pub(super) fn leaves<'a>(value: &'a Value, path: &str) -> Vec<&'a Value> {
    match value {
        Value::Array(elements) => elements.iter().flat_map(|element| leaves(element, path)).collect(),
        Value::Object(members) => members
            .iter()
            .filter_map(|(key, member)| Some(leaves(member, below(path, key)?)))
            .flatten()
            .collect(),
        leaf => Vec::from_iter(path.is_empty().then_some(leaf)),
    }
}

fn below<'a>(path: &'a str, key: &str) -> Option<&'a str> {
    path.strip_prefix('.')?.strip_prefix(key).filter(|rest| rest.is_empty() || rest.starts_with('.'))
}

fn branches(node: &Node) -> Vec<Vec<Requirement<'_>>> {
    match node {
        Node::Field(field) => {
            let kinds = [false, true].into_iter().filter(|is_absence| field.accepts_presence(!is_absence));
            kinds.map(|is_absence| vec![(&**field, is_absence)]).collect()
        }
        Node::Any(parts) => parts.iter().flat_map(branches).collect(),
        Node::All(parts) => parts.iter().map(branches).fold(vec![Vec::new()], |starts, endings| {
            starts
                .iter()
                .flat_map(|start| endings.iter().map(move |ending| [&start[..], ending].concat()))
                .collect()
        }),
    }
}

/// Whether each requirement has a hit within a value. `paths` has what is left of those that lead there.
fn find(value: &Value, branch: &[Requirement<'_>], paths: &[Option<&str>]) -> Vec<bool> {
    let all = 0..branch.len();
    let union = |parts: &[Vec<bool>]| Vec::from_iter(all.clone().map(|at| parts.iter().any(|part| part[at])));
    match value {
        Value::Object(members) => union(&Vec::from_iter(members.iter().map(|(key, member)| {
            find(member, branch, &Vec::from_iter(paths.iter().map(|path| below((*path)?, key))))
        }))),
        Value::Array(elements) => {
            let parts = Vec::from_iter(elements.iter().map(|element| find(element, branch, paths)));
            let is_within = |at: usize| paths[at].is_some_and(|path| !path.is_empty());
            let merit = |part: &&Vec<bool>| {
                let within = all.clone().filter(|at| part[*at] && is_within(*at));
                (within.clone().filter(|at| !branch[*at].1).count(), Reverse(within.count()))
            };
            let anywhere = union(&parts);
            match parts.iter().max_by_key(merit).filter(|best| merit(best).0 > 0) {
                Some(best) => {
                    all.clone().map(|at| if is_within(at) { best[at] } else { anywhere[at] }).collect()
                }
                None => anywhere,
            }
        }
        scalar => {
            let is_hit = |(field, is_absence): &Requirement<'_>| {
                if *is_absence { !scalar.is_null() } else { field.accepts(scalar) }
            };
            branch.iter().zip(paths).map(|(it, path)| *path == Some("") && is_hit(it)).collect()
        }
    }
}
