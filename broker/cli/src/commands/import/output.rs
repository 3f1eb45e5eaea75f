//! The text of manifests, and the file of each team.

use std::collections::HashSet;
use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result};
use cmq_base::text::escape;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::teams::Teams;
use crate::terminal::format::count;
use crate::terminal::{Terminal, json_line, note, table};

const PARTIAL: &str = "this import is partial, so never apply it with --prune";

/// Warnings as comments, and then the objects. No line has a control character.
pub(super) fn lines(warnings: &[String], objects: &[Value]) -> Result<Vec<String>> {
    let mut lines = Vec::from_iter(warnings.iter().map(|warning| format!("# warning: {}", escape(warning))));
    for object in objects {
        lines.push("---".into());
        lines.extend(document(object)?.lines().map(String::from));
    }
    Ok(lines)
}

/// An object as YAML. If escaping for the terminal would change one of its values, it is written as JSON, which is YAML too.
fn document(object: &Value) -> Result<String> {
    let yaml = serde_saphyr::to_string(object)?;
    if yaml.lines().all(|line| escape(line) == line) { Ok(yaml) } else { json_line(object) }
}

/// Writes `NAMESPACE.yaml` for each team. Only the map names a file, and no file changes until all are written.
pub(super) fn write(teams: Teams<'_>, directory: &Path, is_partial: bool, terminal: &Terminal) -> Result<()> {
    let path = |namespace: &str| directory.join(format!("{namespace}.yaml"));
    let existing = teams.manifests.keys().filter(|namespace| path(namespace).exists()).count() as u64;
    if existing > 0 {
        terminal.confirm(format!("This replaces {} in {}.", count(existing, "file"), directory.display()))?;
    }
    let failed = || format!("cannot write to {}", directory.display());
    fs::create_dir_all(directory).with_context(failed)?;
    let (mut drafts, mut rows, mut summaries, mut notes) =
        (Vec::new(), Vec::new(), Vec::new(), teams.warnings);
    for (namespace, manifests) in teams.manifests {
        let (objects, mut warnings) = manifests.finish();
        if is_partial {
            warnings.insert(0, PARTIAL.into());
        }
        let text = lines(&warnings, &objects)?.join("\n") + "\n";
        let mut draft = NamedTempFile::new_in(directory).with_context(failed)?;
        draft.write_all(text.as_bytes()).with_context(failed)?;
        let file = path(namespace).display().to_string();
        summaries.push(json!({ "file": file, "objects": objects.len(), "warnings": warnings.len() }));
        rows.push([file, objects.len().to_string(), warnings.len().to_string()]);
        drafts.push((draft, path(namespace)));
        notes.extend(warnings);
    }
    for (draft, path) in drafts {
        draft.persist(path).map_err(|error| error.error).with_context(failed)?;
    }
    let mut noted = HashSet::new();
    for warning in notes.iter().filter(|warning| noted.insert(*warning)) {
        note(format_args!("warning: {warning}"));
    }
    terminal.show_all(&summaries, table(["FILE", "OBJECTS", "WARNINGS"], rows))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_from_the_account_cannot_leave_its_comment() {
        let warning = "tag a\n---\rkind: Queue\u{85}\u{2028}".to_owned();
        assert_eq!(lines(&[warning], &[]).unwrap(), [r"# warning: tag a\n---\rkind: Queue\u{85}\u{2028}"]);
    }
}
