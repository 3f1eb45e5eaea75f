//! YAML documents whose every field knows its line.

mod doubts;

use std::fmt;
use std::path::Path;

use cmq_base::text::yaml;
use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Number, Value};
use serde_saphyr::Spanned;

use super::Problem;
use super::field::{FieldPath, Step};

pub(super) use doubts::Doubts;

/// One document, or one value inside it.
#[derive(Debug)]
pub(super) struct Node {
    /// The line, from 1, on which the value begins.
    line: u64,
    span: Span,
    content: Content,
}

/// The bytes with which a name or a scalar is written, with its quotes. 32 bits suffice for [`crate::FILE_BYTES_MAX`].
#[derive(Clone, Copy, Debug)]
struct Span {
    start: u32,
    len: u32,
}

impl Span {
    fn new<T>(value: &Spanned<T>) -> Self {
        let span = value.defined.span();
        Self { start: span.byte_offset().unwrap_or(0) as u32, len: span.byte_len().unwrap_or(0) as u32 }
    }

    fn of(self, text: &str) -> &str {
        text.get(self.start as usize..).and_then(|rest| rest.get(..self.len as usize)).unwrap_or_default()
    }
}

/// Boxed slices, because a whole file is held in this form: a `BTreeMap` takes a kilobyte for its first entry.
#[derive(Debug)]
enum Content {
    Null,
    Bool(bool),
    Number(Number),
    Text(Box<str>),
    List(Box<[Node]>),
    /// Sorted by name.
    Fields(Box<[Field]>),
}

#[derive(Debug)]
struct Field {
    name: Box<str>,
    line: u64,
    span: Span,
    value: Node,
}

/// Text that is not YAML.
#[derive(Debug)]
pub(super) struct SyntaxError {
    line: u64,
    message: String,
    remedy: Option<&'static str>,
}

impl SyntaxError {
    pub(super) fn in_file(self, file: &Path) -> Problem {
        Problem {
            file: file.to_owned(),
            line: self.line,
            field: "(syntax)".into(),
            problem: self.message,
            allowed: self.remedy.unwrap_or("YAML documents, each one object, with `---` between them").into(),
        }
    }
}

/// The objects of a file: its documents, with each List replaced by its items. JSON is YAML too.
pub(super) fn parse(text: &str) -> Result<Vec<Node>, SyntaxError> {
    let options = serde_saphyr::options! {
        with_snippet: false,
        // `020` and `1_000` are one number to one parser and another, or text, to the next.
        leading_zero_numbers_as_strings: true,
        underscored_numbers_as_strings: true,
        reject_unsupported_tags: true,
        budget: yaml::budget(text),
    };
    yaml::check_buffering(text).map_err(|limit| SyntaxError {
        line: limit.line,
        message: limit.to_string(),
        remedy: Some("these values as ordinary fields"),
    })?;
    let text = yaml::join_json_stream(text);
    let documents = serde_saphyr::from_multiple_with_options::<Node>(&text, options).map_err(|error| {
        let (message, remedy) = yaml::explain(&error, &text);
        SyntaxError { line: error.location().map_or(1, |place| place.line()), message, remedy }
    })?;
    let mut objects = Vec::new();
    documents.into_iter().for_each(|document| document.flatten_into(&mut objects));
    Ok(objects)
}

impl Node {
    /// Unpacks the `List` of kubectl, the `QueueList` of the API server, and the arrays of `jq`.
    fn flatten_into(self, objects: &mut Vec<Self>) {
        let is_list =
            self.text("kind").is_some_and(|kind| kind.ends_with("List")) && self.field("items").is_some();
        match self.content {
            Content::Null => {}
            Content::List(items) => items.into_iter().for_each(|item| item.flatten_into(objects)),
            Content::Fields(fields) if is_list => {
                let items = fields.into_iter().filter(|field| &*field.name == "items");
                items.for_each(|items| items.value.flatten_into(objects));
            }
            _ => objects.push(self),
        }
    }

    fn field(&self, name: &str) -> Option<&Field> {
        let Content::Fields(fields) = &self.content else { return None };
        fields.binary_search_by_key(&name, |field| &field.name).ok().map(|index| &fields[index])
    }

    /// The value of a field, if it is text.
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        let Content::Text(text) = &self.field(name)?.value.content else { return None };
        Some(text)
    }

    /// The value at the end of these fields, unless it is null.
    pub(super) fn find<'k>(&self, keys: impl IntoIterator<Item = &'k str>) -> Option<&Self> {
        let node = keys.into_iter().try_fold(self, |node, key| Some(&node.field(key)?.value))?;
        (!matches!(node.content, Content::Null)).then_some(node)
    }

    /// How many values it consists of, itself included.
    pub(super) fn size(&self) -> usize {
        1 + match &self.content {
            Content::List(items) => items.iter().map(Self::size).sum(),
            Content::Fields(fields) => fields.iter().map(|field| field.value.size()).sum(),
            _ => 0,
        }
    }

    /// The line on which the document begins.
    pub(super) fn line(&self) -> u64 {
        self.line
    }

    /// The line of a field, or of the deepest one on the way to it that is there.
    pub(super) fn line_of(&self, path: &FieldPath) -> u64 {
        let (mut node, mut line) = (self, self.line);
        for step in &path.0 {
            (node, line) = match (&node.content, step) {
                (_, Step::Key(key)) => {
                    let Some(field) = node.field(key) else { return line };
                    (&field.value, field.line)
                }
                (Content::List(items), Step::Index(index)) => {
                    let Some(item) = items.get(*index) else { return line };
                    (item, item.line)
                }
                _ => return line,
            };
        }
        line
    }

    /// The value without its lines.
    pub(super) fn value(&self) -> Value {
        match &self.content {
            Content::Null => Value::Null,
            Content::Bool(flag) => Value::Bool(*flag),
            Content::Number(number) => Value::Number(number.clone()),
            Content::Text(text) => Value::from(&**text),
            Content::List(items) => items.iter().map(Self::value).collect(),
            Content::Fields(fields) => {
                fields.iter().map(|field| (&*field.name, field.value.value())).collect()
            }
        }
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<Content>::deserialize(deserializer)?;
        Ok(Self { line: spanned.referenced.line(), span: Span::new(&spanned), content: spanned.value })
    }
}

impl<'de> Deserialize<'de> for Content {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ContentVisitor)
    }
}

struct ContentVisitor;

impl<'de> Visitor<'de> for ContentVisitor {
    type Value = Content;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("fields, a list, text, a number, true, false or nothing")
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Content, E> {
        Ok(Content::Bool(flag))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Content, E> {
        Ok(Content::Number(number.into()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Content, E> {
        Ok(Content::Number(number.into()))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Content, E> {
        let number =
            Number::from_f64(number).ok_or_else(|| E::custom("a number without end is not allowed"))?;
        Ok(Content::Number(number))
    }

    fn visit_str<E>(self, text: &str) -> Result<Content, E> {
        Ok(Content::Text(text.into()))
    }

    fn visit_none<E>(self) -> Result<Content, E> {
        Ok(Content::Null)
    }

    fn visit_unit<E>(self) -> Result<Content, E> {
        Ok(Content::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Content, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element::<Node>()? {
            items.push(item);
        }
        Ok(Content::List(items.into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Content, A::Error> {
        let mut fields = Vec::new();
        while let Some((key, value)) = access.next_entry::<Spanned<String>, Node>()? {
            fields.push(Field {
                span: Span::new(&key),
                name: key.value.into(),
                line: key.referenced.line(),
                value,
            });
        }
        fields.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(Content::Fields(fields.into()))
    }
}
