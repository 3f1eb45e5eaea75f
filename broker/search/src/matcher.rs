//! Decides by body and head whether a message has what a selection asks for.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_engine::head::{AttributeValue, MessageHead};
use memchr::memmem::{self, Finder};

use crate::decode::{Decoder, sns_attribute};

/// Deduplication ids and trace headers are mostly random, so a shorter text would select messages by chance, also for a purge.
const ID_SEARCH_BYTES_MIN: usize = 16;

/// The conditions on the content of a message. All of them must hold.
#[derive(Clone, Debug, Default)]
pub struct Matcher {
    /// Of the text of `search`, in lower case.
    finder: Option<Finder<'static>>,
    contains: Option<String>,
    attribute: Option<String>,
}

/// What a [`Matcher`] says of one message.
#[derive(Debug, Default)]
pub struct Verdict {
    /// Whether all conditions hold.
    pub is_match: bool,
    /// The part that has the text of `search`, such as `decoded body`.
    pub found_in: Option<String>,
    /// Bytes that the search decoded.
    pub decoded_bytes: usize,
    /// The search found nothing, but a limit of the [`Decoder`] kept it from a part of the message.
    pub is_partial: bool,
}

impl Matcher {
    /// `search` may be anywhere, in any letter case and encoding. `contains` must be in the body as it is stored.
    /// `attribute` is `NAME`, or `NAME=VALUE`.
    pub fn new(search: Option<&str>, contains: Option<&str>, attribute: Option<&str>) -> Self {
        Self {
            finder: search.map(|text| Finder::new(&folded(text.as_bytes())).into_owned()),
            contains: contains.map(Into::into),
            attribute: attribute.map(Into::into),
        }
    }

    /// Tries the conditions on a message, the cheapest first.
    pub fn examine(&self, body: &[u8], head: &MessageHead) -> Verdict {
        let is_match =
            self.contains.as_ref().is_none_or(|text| memmem::find(body, text.as_bytes()).is_some())
                && self.attribute.as_ref().is_none_or(|wanted| has_attribute(wanted, body, head));
        match &self.finder {
            Some(finder) if is_match => find(finder, body, head),
            _ => Verdict { is_match, ..Verdict::default() },
        }
    }
}

/// Looks for the text of `finder` in every part of a message.
fn find(finder: &Finder<'_>, body: &[u8], head: &MessageHead) -> Verdict {
    let has = |bytes: &[u8]| has_folded(finder, bytes);
    if has(body) {
        return Verdict { is_match: true, found_in: Some("body".into()), ..Verdict::default() };
    }
    let mut decoder = Decoder::default();
    let attribute = head.attributes.iter().find(|attribute| {
        let value = attribute.value.bytes();
        has(attribute.name.as_bytes()) || has(value) || decoder.any_layer(value, has)
    });
    let ids = head
        .deduplication_id
        .iter()
        .chain(&head.trace)
        .filter(|_| finder.needle().len() >= ID_SEARCH_BYTES_MIN);
    let mut metadata = ids.chain(&head.group).chain(&head.tags);
    let found_in = attribute
        .map(|attribute| format!("attribute {}", attribute.name))
        .or_else(|| decoder.any_layer(body, has).then(|| "decoded body".into()))
        .or_else(|| metadata.any(|text| has(text.as_bytes())).then(|| "metadata".into()));
    let is_match = found_in.is_some();
    Verdict {
        is_match,
        found_in,
        decoded_bytes: decoder.spent_bytes(),
        is_partial: !is_match && decoder.is_truncated(),
    }
}

/// `wanted` is `NAME` or `NAME=VALUE`, with the value as lists show it.
fn has_attribute(wanted: &str, body: &[u8], head: &MessageHead) -> bool {
    let (name, value) = wanted.split_once('=').map_or((wanted, None), |(name, value)| (name, Some(value)));
    let found = match head.attributes.iter().find(|it| &*it.name == name).map(|it| &it.value) {
        Some(AttributeValue::Text(text)) => Some(text.to_string()),
        Some(AttributeValue::Binary(bytes)) => Some(STANDARD.encode(bytes)),
        None => sns_attribute(body, name),
    };
    found.is_some_and(|found| value.is_none_or(|value| value == found))
}

fn has_folded(finder: &Finder<'_>, bytes: &[u8]) -> bool {
    // Folding binary data as Unicode would take most of the time of a search.
    if finder.needle().is_ascii() && str::from_utf8(bytes).is_err() {
        finder.find(&bytes.to_ascii_lowercase()).is_some()
    } else {
        finder.find(folded(bytes).as_bytes()).is_some()
    }
}

fn folded(bytes: &[u8]) -> String {
    let lower = str::from_utf8(bytes)
        .map_or_else(|_| String::from_utf8_lossy(bytes).to_lowercase(), str::to_lowercase);
    // The lower case of sigma depends on its place in the word.
    if lower.is_ascii() { lower } else { lower.replace('ς', "σ") }
}
