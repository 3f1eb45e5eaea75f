//! Warns of filters that YAML reads otherwise than they were probably meant. The schema gives every other value a type, so the
//! same slip is an error there.

use std::path::Path;
use std::sync::LazyLock;

use cmq_base::text::yaml;
use regex::Regex;

use super::{Content, Node};
use crate::field::{FieldPath, Step};
use crate::{PROBLEMS_MAX, Warning};

/// Booleans of YAML 1.1, which kubectl reads.
const BOOLEANS: [&str; 6] = ["y", "n", "yes", "no", "on", "off"];
/// Operators of a filter policy that take no text.
const TYPED_OPERATORS: [&str; 2] = ["exists", "numeric"];
static DIGITS: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^[-+]?[0-9][0-9_]*(\.[0-9_]*)?$").expect("the pattern is a constant"));

/// The warnings for the `documents` that were parsed from `text`.
pub(crate) fn doubts(file: &Path, text: &str, documents: &[Node]) -> Vec<Warning> {
    let mut search = Search { file, text: &yaml::join_json_stream(text), warnings: Vec::new() };
    let subscriptions = documents.iter().filter(|document| document.text("kind") == Some("Subscription"));
    for spec in subscriptions.filter_map(|document| document.field("spec")) {
        for name in ["filterPolicy", "filterTags", "bindingKeys"] {
            let Some(filter) = spec.value.field(name) else { continue };
            let path = FieldPath::of(["spec", name]);
            if matches!(filter.value.content, Content::Null) {
                search.warn(filter.line, &path, "is empty, and filters nothing; fill it in or remove it");
            } else {
                search.visit(&filter.value, &path);
            }
        }
    }
    search.warnings
}

struct Search<'a> {
    file: &'a Path,
    text: &'a str,
    warnings: Vec<Warning>,
}

impl Search<'_> {
    fn visit(&mut self, node: &Node, path: &FieldPath) {
        let written = node.span.of(self.text);
        match &node.content {
            Content::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.visit(item, &path.join(Step::Index(index)));
                }
            }
            Content::Fields(fields) => {
                for field in fields.iter().filter(|field| !TYPED_OPERATORS.contains(&&*field.name)) {
                    let (key, path) =
                        (field.span.of(self.text), path.join(Step::Key(field.name.to_string())));
                    if BOOLEANS.iter().any(|word| key.eq_ignore_ascii_case(word)) {
                        let doubt = format!("kubectl reads the name {key} as true or false; write \"{key}\"");
                        self.warn(field.line, &path, &doubt);
                    }
                    self.visit(&field.value, &path);
                }
            }
            Content::Text(text) if **text == *written && DIGITS.is_match(written) => {
                let remedy =
                    format!("write \"{written}\" for the text, or the number without leading zeros and _");
                self.warn(
                    node.line,
                    path,
                    &format!("{written} is text here, but a number to kubectl; {remedy}"),
                );
            }
            Content::Text(_) => {}
            Content::Null if written.is_empty() => {
                self.warn(
                    node.line,
                    path,
                    "is empty, and is read as null; put text that begins with # in quotes",
                );
            }
            Content::Null | Content::Bool(_) | Content::Number(_) => {
                let read = node.value().to_string();
                // YAML 1.1 needs a fraction before an exponent, so writers add one.
                if written.replace(".0e", "e") != read {
                    let doubt = format!(
                        "{written} is read as {read}; write \"{written}\" for the text, or else {read}"
                    );
                    self.warn(node.line, path, &doubt);
                }
            }
        }
    }

    fn warn(&mut self, line: u64, path: &FieldPath, doubt: &str) {
        if self.warnings.len() < PROBLEMS_MAX {
            let text = format!("{}:{line}: {path}: {doubt}", self.file.display());
            self.warnings.push(Warning::new(self.file, text));
        }
    }
}
