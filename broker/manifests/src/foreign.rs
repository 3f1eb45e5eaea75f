//! Objects of other API groups, which Helm and Kustomize render into the same file as ours.

use std::collections::BTreeMap;
use std::path::Path;

use super::Warning;
use super::definition::Kind;
use super::document::Node;

/// Removes them from the objects of a file, and says how many of which kind there were.
pub(super) fn skip(file: &Path, objects: &mut Vec<Node>) -> Option<Warning> {
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for foreign in objects.iter().filter_map(foreign_type) {
        *counts.entry(foreign).or_default() += 1;
    }
    let kinds = counts.iter().map(|((kind, version), count)| format!("{count} {kind} ({version})"));
    let kinds = Vec::from_iter(kinds).join(", ");
    objects.retain(|object| foreign_type(object).is_none());
    let text = format!("{}: skipped objects of other API groups: {kinds}", file.display());
    (!kinds.is_empty()).then(|| Warning::new(file, text))
}

/// The `kind` and `apiVersion` of a foreign object.
fn foreign_type(object: &Node) -> Option<(&str, &str)> {
    let (kind, version) = (object.text("kind")?, object.text("apiVersion")?);
    // Other operators have a Queue too, in a group with a domain. `v1` and `cmq.io/v1` are typos, which must not remove a queue.
    let lacks_domain = !version.contains('.') && Kind::ALL.iter().any(|ours| ours.name() == kind);
    let is_ours = lacks_domain || version.trim().to_ascii_lowercase().starts_with("cmq.");
    (!is_ours).then_some((kind, version))
}
