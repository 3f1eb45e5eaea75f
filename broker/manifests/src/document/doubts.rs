//! Finds the values of filters that YAML reads otherwise than they were probably meant. The schema gives every other value a type,
//! so the same slip is an error there.

use std::borrow::Cow;
use std::path::Path;
use std::sync::LazyLock;

use cmq_base::text::yaml;
use regex::Regex;
use serde::de::IgnoredAny;

use super::{Content, Node};
use crate::field::{FieldPath, Step};
use crate::{PROBLEMS_MAX, Problem, Warning};

/// Booleans of YAML 1.1, which kubectl reads.
const BOOLEANS: [&str; 6] = ["y", "n", "yes", "no", "on", "off"];
/// Operators of a filter policy that take no text.
const TYPED_OPERATORS: [&str; 2] = ["exists", "numeric"];
/// Characters of a key that a path repeats. Each value below the key has a copy of the path.
const KEY_CHARS_MAX: usize = 256;
static DIGITS: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^[-+]?[0-9][0-9_]*(\.[0-9_]*)?$").expect("the pattern is a constant"));
/// Large and small numbers as programs print them, such as Helm's `1e+06`. Nobody means these as text.
static PRINTED_FLOAT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^-?([1-9](\.[0-9]+)?e[-+][0-9]+|0\.[0-9]*[1-9])$").expect("the pattern is a constant")
});

/// The search through the documents of one file.
pub(crate) struct Doubts<'a> {
    file: &'a Path,
    text: Cow<'a, str>,
    /// JSON has quotes around all text, so a number in any spelling is meant as one.
    is_json: bool,
    /// How many more are reported. Each filter gets at least one, so that none is taken for sound.
    room: usize,
    found: Vec<Problem>,
    warnings: Vec<Warning>,
}

impl<'a> Doubts<'a> {
    pub(crate) fn new(file: &'a Path, text: &'a str) -> Self {
        let text = yaml::join_json_stream(text);
        let is_json = serde_json::from_str::<IgnoredAny>(&text).is_ok();
        Self { file, text, is_json, room: PROBLEMS_MAX, found: Vec::new(), warnings: Vec::new() }
    }

    /// The values of a Subscription's `filterPolicy` that would make it miss messages, here or in a cluster.
    pub(crate) fn search(&mut self, document: &Node) -> Vec<Problem> {
        let spec = document.find(["spec"]).filter(|_| document.text("kind") == Some("Subscription"));
        let mut misread = Vec::new();
        for name in ["filterPolicy", "filterTags", "bindingKeys"] {
            let Some(filter) = spec.and_then(|spec| spec.field(name)) else { continue };
            let (path, is_empty) =
                (FieldPath::of(["spec", name]), matches!(filter.value.content, Content::Null));
            if is_empty {
                self.add(
                    filter.line,
                    &path,
                    "is empty, and filters nothing".into(),
                    "a filter, or no such field".into(),
                );
            } else if !self.is_json {
                self.visit(&filter.value, &path);
            }
            // The lists hold only text, so a cluster refuses what kubectl has converted.
            if name == "filterPolicy" && !is_empty {
                misread.append(&mut self.found);
            } else {
                let warnings = self.found.drain(..).map(|doubt| Warning::new(self.file, doubt.to_string()));
                self.warnings.extend(warnings);
            }
            self.room = self.room.max(1);
        }
        misread
    }

    /// The doubts that cost no message.
    pub(crate) fn into_warnings(self) -> Vec<Warning> {
        self.warnings
    }

    fn visit(&mut self, node: &Node, path: &FieldPath) {
        match &node.content {
            Content::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.visit(item, &path.join(Step::Index(index)));
                }
            }
            Content::Fields(fields) => {
                let is_condition =
                    matches!(&path.0[..], [.., Step::Key(key), Step::Index(_)] if key != "$or");
                for field in
                    fields.iter().filter(|it| !(is_condition && TYPED_OPERATORS.contains(&&*it.name)))
                {
                    let path = path.join(Step::Key(format!("{:.KEY_CHARS_MAX$}", field.name)));
                    let key = field.span.of(&self.text);
                    if is_boolean(key) {
                        let problem = format!("kubectl reads the name {key} as true or false");
                        self.add(field.line, &path, problem, format!("\"{key}\" in quotes"));
                    }
                    self.visit(&field.value, &path);
                }
            }
            _ => {
                if let Some((problem, allowed)) = misreading(node, node.span.of(&self.text)) {
                    self.add(node.line, path, problem, allowed);
                }
            }
        }
    }

    fn add(&mut self, line: u64, path: &FieldPath, problem: String, allowed: String) {
        if self.room > 0 {
            self.room -= 1;
            self.found.push(Problem {
                file: self.file.into(),
                line,
                field: path.to_string(),
                problem,
                allowed,
            });
        }
    }
}

fn is_boolean(written: &str) -> bool {
    BOOLEANS.iter().any(|word| written.eq_ignore_ascii_case(word))
}

/// How a scalar is misread, and what to write instead.
fn misreading(scalar: &Node, written: &str) -> Option<(String, String)> {
    let (problem, other) = match &scalar.content {
        Content::Text(text) if **text == *written && DIGITS.is_match(written) => (
            format!("{written} is text here, but a number to kubectl"),
            "the number without leading zeros and _".to_owned(),
        ),
        Content::Text(_) => return None,
        Content::Null if written.is_empty() => {
            return Some((
                "is empty, and is read as null".into(),
                "null, or quotes around text that begins with #".into(),
            ));
        }
        _ => {
            let read = scalar.value().to_string();
            if written == read || PRINTED_FLOAT.is_match(written) {
                return None;
            }
            (format!("{written} is read as {read}"), read)
        }
    };
    Some((problem, format!("\"{written}\" in quotes for the text, or else {other}")))
}
