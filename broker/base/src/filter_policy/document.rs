//! A message as policies read it: its JSON values in one list, in the order of the text.
//!
//! A tree of `serde_json` takes up to 90 bytes for each byte of text, and an allocation for each string. This list takes at most 16.

use std::cell::{Cell, OnceCell};
use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

use super::number::Number;
use super::path::Path;

/// The position of a value in its document. What a value contains follows it.
pub(super) type NodeId = u32;

const ROOT: NodeId = 0;

/// A JSON object. It builds the indexes that policies need as they ask, so match all policies against the same one.
#[derive(Debug, Default)]
pub struct Document {
    nodes: Vec<Node>,
    /// All keys and strings, without their escapes.
    texts: String,
    root: OnceCell<Path>,
    steps: Cell<usize>,
}

/// The value of a message attribute.
#[derive(Debug)]
pub enum AttributeValue<'a> {
    /// A string.
    Text(&'a str),
    /// A number, or null.
    Scalar(Value),
    /// A JSON array. Any other text counts as a string.
    Array(&'a str),
}

/// A value that conditions apply to. Equal scalars meet the same conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scalar<'a> {
    Null,
    Bool(bool),
    Number(Number),
    Text(&'a str),
}

#[derive(Debug)]
pub(super) struct Node {
    pub(super) kind: Kind,
    /// Empty for an element of an array.
    pub(super) key: Span,
    pub(super) parent: NodeId,
    /// The first value that it does not contain.
    pub(super) end: NodeId,
}

#[derive(Debug, PartialEq)]
pub(super) enum Kind {
    Null,
    Bool(bool),
    Number(serde_json::Number),
    Text(Span),
    Array,
    Object,
}

/// A part of a buffer. Messages are far smaller than 4 GiB.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Span {
    pub(super) start: u32,
    pub(super) end: u32,
}

impl Span {
    pub(super) fn new(start: usize, end: usize) -> Self {
        Self { start: start as u32, end: end as u32 }
    }

    pub(super) fn range(self) -> std::ops::Range<usize> {
        self.start as usize..self.end as usize
    }
}

impl<'a> Scalar<'a> {
    /// None: it is an array or an object.
    pub(super) fn of(value: &'a Value) -> Option<Self> {
        match value {
            Value::Null => Some(Self::Null),
            Value::Bool(truth) => Some(Self::Bool(*truth)),
            Value::Number(number) => Some(Self::Number(number.into())),
            Value::String(text) => Some(Self::Text(text)),
            Value::Array(_) | Value::Object(_) => None,
        }
    }
}

impl Document {
    /// Reads the body of a message. None: it is no JSON object.
    pub fn of_body(json: &[u8]) -> Option<Self> {
        json.trim_ascii_start().starts_with(b"{").then_some(())?;
        let mut document = Self::with_capacity(json.len());
        document.read(json, ROOT, Span::default()).then_some(document)
    }

    /// Reads the attributes of a message. None: there are none.
    pub fn of_attributes<'a>(
        attributes: impl Iterator<Item = (&'a str, AttributeValue<'a>)>,
    ) -> Option<Self> {
        let mut document = Self::with_capacity(256);
        document.push(Kind::Object, ROOT, Span::default());
        for (name, value) in attributes {
            let key = document.store(name);
            match value {
                AttributeValue::Array(json)
                    if json.trim_ascii_start().starts_with('[')
                        && document.read(json.as_bytes(), ROOT, key) => {}
                AttributeValue::Text(text) | AttributeValue::Array(text) => {
                    let text = document.store(text);
                    document.push(Kind::Text(text), ROOT, key);
                }
                AttributeValue::Scalar(value) => {
                    let reader = Reader { document: &mut document, parent: ROOT, key };
                    reader.deserialize(value).expect("a document takes every value");
                }
            }
        }
        document.close(ROOT);
        (document.nodes.len() > 1).then_some(document)
    }

    /// How many values policies have compared one by one so far, because no index told them the answer. A long text counts as several.
    pub fn steps(&self) -> usize {
        self.steps.get()
    }

    pub(super) fn count_steps(&self, steps: usize) {
        self.steps.set(self.steps.get() + steps);
    }

    /// What the document has at these keys, which are joined by dots.
    pub(super) fn path(&self, keys: &str) -> Option<&Path> {
        let root = self.root.get_or_init(|| Path::of_root(self, ROOT));
        keys.split('.').try_fold(root, |path, word| path.below(self, word))
    }

    pub(super) fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id as usize]
    }

    /// The elements of an array, or the members of an object.
    pub(super) fn children(&self, id: NodeId) -> impl Iterator<Item = NodeId> {
        let end = self.node(id).end;
        let within = move |child: NodeId| (child < end).then_some(child);
        std::iter::successors(within(id + 1), move |child| within(self.node(*child).end))
    }

    /// The value itself and then those that contain it, innermost first.
    pub(super) fn ancestors(&self, id: NodeId) -> impl Iterator<Item = NodeId> {
        std::iter::successors(Some(id), |id| (*id != ROOT).then(|| self.node(*id).parent))
    }

    pub(super) fn text(&self, span: Span) -> &str {
        &self.texts[span.range()]
    }

    pub(super) fn scalar(&self, leaf: NodeId) -> Scalar<'_> {
        match &self.node(leaf).kind {
            Kind::Null | Kind::Array | Kind::Object => Scalar::Null,
            Kind::Bool(truth) => Scalar::Bool(*truth),
            Kind::Number(number) => Scalar::Number(number.into()),
            Kind::Text(span) => Scalar::Text(self.text(*span)),
        }
    }

    /// A scalar as JSON. A text is cut at the first character that ends at or after `text_bytes`.
    pub(super) fn excerpt(&self, leaf: NodeId, text_bytes: usize) -> Value {
        match &self.node(leaf).kind {
            Kind::Null | Kind::Array | Kind::Object => Value::Null,
            Kind::Bool(truth) => Value::Bool(*truth),
            Kind::Number(number) => Value::Number(number.clone()),
            Kind::Text(span) => {
                let text = self.text(*span);
                text[..text.ceil_char_boundary(text_bytes)].into()
            }
        }
    }

    fn with_capacity(json_bytes: usize) -> Self {
        let (nodes, texts) = (Vec::with_capacity(json_bytes / 16 + 4), String::with_capacity(json_bytes));
        Self { nodes, texts, ..Self::default() }
    }

    /// Appends a JSON text, or nothing if it is malformed.
    fn read(&mut self, json: &[u8], parent: NodeId, key: Span) -> bool {
        let (before, mut from) = (self.nodes.len(), serde_json::Deserializer::from_slice(json));
        let read = Reader { document: self, parent, key }.deserialize(&mut from).and_then(|()| from.end());
        read.inspect_err(|_| self.nodes.truncate(before)).is_ok()
    }

    fn store(&mut self, text: &str) -> Span {
        let start = self.texts.len();
        self.texts.push_str(text);
        Span::new(start, self.texts.len())
    }

    fn push(&mut self, kind: Kind, parent: NodeId, key: Span) -> NodeId {
        let id = self.nodes.len() as NodeId;
        self.nodes.push(Node { kind, key, parent, end: id + 1 });
        id
    }

    fn close(&mut self, id: NodeId) {
        self.nodes[id as usize].end = self.nodes.len() as NodeId;
    }
}

/// Appends one value to a document. The JSON parser bounds the depth.
struct Reader<'a> {
    document: &'a mut Document,
    parent: NodeId,
    key: Span,
}

impl Reader<'_> {
    fn scalar<E>(self, kind: Kind) -> Result<(), E> {
        self.document.push(kind, self.parent, self.key);
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Reader<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Reader<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        self.scalar(Kind::Null)
    }

    fn visit_bool<E: de::Error>(self, truth: bool) -> Result<(), E> {
        self.scalar(Kind::Bool(truth))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<(), E> {
        self.scalar(Kind::Number(number.into()))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<(), E> {
        self.scalar(Kind::Number(number.into()))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<(), E> {
        self.scalar(serde_json::Number::from_f64(number).map_or(Kind::Null, Kind::Number))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        let text = self.document.store(text);
        self.scalar(Kind::Text(text))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<(), A::Error> {
        let Self { document, parent, key } = self;
        let (parent, key) = (document.push(Kind::Array, parent, key), Span::default());
        while elements.next_element_seed(Reader { document, parent, key })?.is_some() {}
        document.close(parent);
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        let Self { document, parent, key } = self;
        let parent = document.push(Kind::Object, parent, key);
        while let Some(key) = members.next_key_seed(KeyReader(document))? {
            members.next_value_seed(Reader { document, parent, key })?;
        }
        document.close(parent);
        Ok(())
    }
}

struct KeyReader<'a>(&'a mut Document);

impl<'de> DeserializeSeed<'de> for KeyReader<'_> {
    type Value = Span;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Span, D::Error> {
        from.deserialize_str(self)
    }
}

impl Visitor<'_> for KeyReader<'_> {
    type Value = Span;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_str<E: de::Error>(self, key: &str) -> Result<Span, E> {
        Ok(self.0.store(key))
    }
}
