//! Scalars in an order in which those that meet a condition are neighbours.
//!
//! Each [`Form`] writes a scalar as a key of bytes. Every operator then is a range of keys: a suffix, for example, is a prefix of the
//! reversed text.

use std::net::IpAddr;
use std::ops::Range;

use ipnet::IpNet;

use super::document::{Scalar, Span};
use super::pattern::lowercase;

/// Ends a text, so that an equal text is a prefix too. UTF-8 never has this byte.
const END: u8 = 0xFF;
/// Bytes of a key of [`Form::Infix`] at most, which bounds the cost of a comparison.
const INFIX_BYTES: usize = 16;

/// The first byte of a key.
enum Tag {
    Null,
    Bool,
    Number,
    Text,
    Ipv4,
    Ipv6,
}

/// How the texts of an index are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Plain,
    Reversed,
    Lowercase,
    LowercaseReversed,
    Address,
    /// A key for each position in a text.
    Infix,
}

impl Form {
    pub(super) const COUNT: usize = Self::Infix as usize + 1;

    fn write(self, scalar: Scalar<'_>, key: &mut Vec<u8>) {
        match scalar {
            Scalar::Null => key.push(Tag::Null as u8),
            Scalar::Bool(truth) => key.extend([Tag::Bool as u8, truth.into()]),
            Scalar::Number(number) => {
                key.push(Tag::Number as u8);
                key.extend(number.sortable_bytes());
            }
            Scalar::Text(text) if self == Self::Address => match text.parse() {
                Ok(address) => write_address(address, key),
                Err(_) => key.push(Tag::Text as u8),
            },
            Scalar::Text(text) => {
                match self {
                    Self::Lowercase | Self::LowercaseReversed => {
                        self.write_text(&String::from_iter(lowercase(text)), key);
                    }
                    _ => self.write_text(text, key),
                }
                key.push(END);
            }
        }
    }

    /// Writes a text that has the case of this form already.
    fn write_text(self, text: &str, key: &mut Vec<u8>) {
        key.push(Tag::Text as u8);
        match self {
            Self::Reversed | Self::LowercaseReversed => key.extend(text.bytes().rev()),
            _ => key.extend(text.as_bytes()),
        }
    }
}

fn write_address(address: IpAddr, key: &mut Vec<u8>) {
    match address {
        IpAddr::V4(address) => key.extend([Tag::Ipv4 as u8].into_iter().chain(address.octets())),
        IpAddr::V6(address) => key.extend([Tag::Ipv6 as u8].into_iter().chain(address.octets())),
    }
}

/// The keys from `first` to the last one that begins with `last`.
#[derive(Debug)]
pub(super) struct Keys {
    pub(super) form: Form,
    first: Vec<u8>,
    last: Vec<u8>,
}

impl Keys {
    /// Those of the scalars from `first` to `last`.
    pub(super) fn between(first: Scalar<'_>, last: Scalar<'_>) -> Self {
        let [first, last] = [first, last].map(|scalar| written(|key| Form::Plain.write(scalar, key)));
        Self { form: Form::Plain, first, last }
    }

    /// Those of the texts that begin with `text`, or end with it in a reversed form.
    pub(super) fn of_affix(form: Form, text: &str) -> Self {
        Self::beginning_with(form, written(|key| form.write_text(text, key)))
    }

    /// Those of the texts that equal `text`.
    pub(super) fn of_text(form: Form, text: &str) -> Self {
        let mut key = written(|key| form.write_text(text, key));
        key.push(END);
        Self::beginning_with(form, key)
    }

    /// Ranges each of which has a key of every text that contains `text`.
    pub(super) fn of_infix(text: &str) -> impl Iterator<Item = Self> {
        text.as_bytes().chunks(INFIX_BYTES).map(|piece| Self::beginning_with(Form::Infix, piece.to_vec()))
    }

    pub(super) fn of_block(block: &IpNet) -> Self {
        let [first, last] =
            [block.network(), block.broadcast()].map(|it| written(|key| write_address(it, key)));
        Self { form: Form::Address, first, last }
    }

    fn beginning_with(form: Form, start: Vec<u8>) -> Self {
        Self { form, first: start.clone(), last: start }
    }
}

fn written(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut key = Vec::new();
    write(&mut key);
    key
}

/// Keys in order, each with the number of its scalar.
#[derive(Debug)]
pub(super) struct Index {
    keys: Vec<u8>,
    entries: Vec<(Span, u32)>,
}

impl Index {
    pub(super) fn new<'a>(form: Form, scalars: impl Iterator<Item = Scalar<'a>>) -> Self {
        let (mut keys, mut entries) = (Vec::new(), Vec::new());
        for (scalar, group) in scalars.zip(0..) {
            let start = keys.len();
            match (form, scalar) {
                (Form::Infix, Scalar::Text(text)) => {
                    keys.extend(text.as_bytes());
                    let end = keys.len();
                    entries.extend((start..end).map(|at| (Span::new(at, end.min(at + INFIX_BYTES)), group)));
                }
                (Form::Infix, _) => {}
                _ => {
                    form.write(scalar, &mut keys);
                    entries.push((Span::new(start, keys.len()), group));
                }
            }
        }
        entries.sort_unstable_by_key(|(key, _)| &keys[key.range()]);
        Self { keys, entries }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The positions of the entries with these keys.
    pub(super) fn find(&self, Keys { first, last, .. }: &Keys) -> Range<usize> {
        let start = self.entries.partition_point(|(key, _)| self.keys[key.range()] < first[..]);
        let is_within = |(key, _): &(Span, u32)| {
            let key = &self.keys[key.range()];
            key[..key.len().min(last.len())] <= last[..]
        };
        start..start + self.entries[start..].partition_point(is_within)
    }

    /// The numbers of the scalars at some positions.
    pub(super) fn groups(&self, positions: Range<usize>) -> impl Iterator<Item = usize> {
        self.entries[positions].iter().map(|(_, group)| *group as usize)
    }
}
