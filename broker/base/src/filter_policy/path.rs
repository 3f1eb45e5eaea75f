//! The values of a document by their keys: a trie that grows only where policies look.
//!
//! Its edges are the words between dots, because `{"a.b": 1}` and `{"a": {"b": 1}}` have the same path. Arrays add nothing to a path.

use std::cell::OnceCell;

use super::column::Column;
use super::document::{Document, Kind, NodeId, Span};

/// What a document has at one sequence of words.
#[derive(Debug, Default)]
pub(super) struct Path {
    /// None: no scalar is here.
    pub(super) column: Option<Box<Column>>,
    /// Whether the way here may lead through the objects of an array.
    pub(super) is_below_array: bool,
    /// Whether the way on from here may.
    has_array: bool,
    /// Sorted by their next word.
    members: Vec<Member>,
}

/// A member of an object, on the way through the words of its key.
#[derive(Debug)]
struct Member {
    value: NodeId,
    word: Span,
    /// Only the first member with each word has it.
    below: OnceCell<Box<Path>>,
}

impl Path {
    pub(super) fn of_root(document: &Document, root: NodeId) -> Self {
        let mut path = Self::default();
        path.add(document, root);
        path.sorted(document)
    }

    pub(super) fn below(&self, document: &Document, word: &str) -> Option<&Self> {
        let has_word = |member: &&Member| document.text(member.word) == word;
        let from = &self.members[self.members.partition_point(|member| document.text(member.word) < word)..];
        let below = from.first().filter(has_word)?.below.get_or_init(|| {
            let mut path = Self { is_below_array: self.is_below_array || self.has_array, ..Self::default() };
            for Member { value, word, .. } in from.iter().take_while(has_word) {
                let end = document.node(*value).key.end;
                if word.end == end {
                    path.add(document, *value);
                } else {
                    path.members.push(Member::new(document, *value, Span { start: word.end + 1, end }));
                }
            }
            Box::new(path.sorted(document))
        });
        Some(below)
    }

    /// Takes in a value whose key ends here.
    fn add(&mut self, document: &Document, value: NodeId) {
        match document.node(value).kind {
            Kind::Array => {
                self.has_array = true;
                document.children(value).for_each(|element| self.add(document, element));
            }
            Kind::Object => {
                let key = |member: &NodeId| document.text(document.node(*member).key);
                let mut members = Vec::from_iter(document.children(value));
                // Of members with the same key, the last one counts.
                members.sort_unstable_by(|one, other| key(one).cmp(key(other)).then(other.cmp(one)));
                members.dedup_by_key(|member| key(member));
                let member = |value| Member::new(document, value, document.node(value).key);
                self.members.extend(members.into_iter().map(member));
            }
            _ => self.column.get_or_insert_default().push(document, value),
        }
    }

    fn sorted(mut self, document: &Document) -> Self {
        self.members.sort_by_key(|member| document.text(member.word));
        self
    }
}

impl Member {
    /// `rest` is what is left of its key.
    fn new(document: &Document, value: NodeId, rest: Span) -> Self {
        let dot = document.text(rest).bytes().position(|byte| byte == b'.');
        let end = dot.map_or(rest.end, |at| rest.start + at as u32);
        Self { value, word: Span { end, ..rest }, below: OnceCell::new() }
    }
}
