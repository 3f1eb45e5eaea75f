//! Decides by body and head which messages belong on a page, and what the page shows of them. No I/O.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_cluster::Caller;
use cmq_cluster::origin::take_origin;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{BodyPart, Findings, MessageQuery, Page, Sieve, Spent};
use cmq_engine::browse::MessageView;
use cmq_engine::head::{AttributeValue, MessageHead};
use memchr::memmem::{self, Finder};

use crate::decode::{Decoder, sns_attribute};
use crate::{Triage, TriageCore};

/// Stands for the source of a message that has none, or none that the caller sees. No queue has this name.
const NO_SOURCE: &str = ".";
/// Deduplication ids and trace headers are mostly random, so a shorter text would select messages by chance, also for a purge.
const ID_SEARCH_BYTES_MIN: usize = 16;

/// Which messages are wanted.
#[derive(Clone, Debug)]
pub struct Selection {
    /// States, times, the cursor, and the size of the page.
    pub query: MessageQuery,
    /// Messages whose body contains this.
    pub contains: Option<String>,
    /// Messages that have this text anywhere, in any letter case and encoding.
    pub search: Option<String>,
    /// Messages with an attribute: `NAME`, or `NAME=VALUE`.
    pub attribute: Option<String>,
    /// Dead letters of this queue or `TOPIC/SUBSCRIPTION`; `.` for those of an unknown source.
    pub source: Option<String>,
    /// Dead letters with this cause.
    pub cause: Option<String>,
    /// Whether bodies and attributes are also shown decoded.
    pub decodes: bool,
}

impl From<MessageQuery> for Selection {
    fn from(query: MessageQuery) -> Self {
        Self {
            query,
            contains: None,
            search: None,
            attribute: None,
            source: None,
            cause: None,
            decodes: false,
        }
    }
}

impl Selection {
    /// Whether the outcome tells something about bodies or attributes.
    pub fn filters_by_content(&self) -> bool {
        self.contains.is_some() || self.search.is_some() || self.attribute.is_some()
    }
}

impl<'a> Triage<'a> {
    /// An empty page for a selection.
    pub(crate) fn begin_page(self, selection: Selection) -> Result<Page<'a>, ServiceError> {
        let finder = selection.search.as_ref().map(|text| Finder::new(&folded(text.as_bytes())).into_owned());
        let query = selection.query.clone();
        let search = Search { core: self.core.clone(), caller: self.caller.clone(), selection, finder };
        self.core.cluster.begin_page(query, Some(Box::new(search)))
    }
}

/// A selection at work, possibly on a thread of its own.
struct Search {
    core: Arc<TriageCore>,
    /// Decides which sources of dead letters have a name.
    caller: Caller,
    selection: Selection,
    /// Of the text of `search`, in lower case.
    finder: Option<Finder<'static>>,
}

impl Sieve for Search {
    fn searches(&self) -> bool {
        self.selection.filters_by_content()
            || self.selection.source.is_some()
            || self.selection.cause.is_some()
    }

    fn decodes(&self) -> bool {
        self.selection.decodes
    }

    fn examine(
        &self,
        view: &MessageView,
        body: Option<&[u8]>,
        mut head: MessageHead,
        spent: &mut Spent,
    ) -> Option<Findings> {
        let Selection { query, contains, attribute, source, cause, decodes, .. } = &self.selection;
        let require = |wanted: &Option<String>, holds: &dyn Fn(&str) -> bool| {
            wanted.as_deref().is_none_or(holds).then_some(())
        };
        let origin = take_origin(&mut head);
        if source.is_some() || cause.is_some() {
            let triage = Triage::new(&self.core, &self.caller);
            let (found_source, found_cause) = triage.source_and_cause(view, origin.as_ref());
            let found_source = found_source.as_deref().unwrap_or(NO_SOURCE);
            require(source, &|source| {
                source == found_source || triage.source_alias(found_source).as_deref() == Some(source)
            })?;
            require(cause, &|cause| cause == found_cause)?;
        }
        let Some(body) = body else { return (!self.selection.filters_by_content()).then(Findings::default) };
        require(contains, &|text| memmem::find(body, text.as_bytes()).is_some())?;
        require(attribute, &|attribute| has_attribute(attribute, body, &head))?;
        let found_in = match &self.finder {
            Some(finder) => Some(find(finder, body, &head, spent)?),
            None => None,
        };
        let decoded = if *decodes { decode(query.body, body, &head, spent) } else { Findings::default() };
        Some(Findings { found_in, ..decoded })
    }
}

/// The part of a message that has the text of `finder`.
fn find(finder: &Finder<'_>, body: &[u8], head: &MessageHead, spent: &mut Spent) -> Option<String> {
    let has = |bytes: &[u8]| has_folded(finder, bytes);
    if has(body) {
        return Some("body".into());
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
    let place = attribute
        .map(|attribute| format!("attribute {}", attribute.name))
        .or_else(|| decoder.any_layer(body, has).then(|| "decoded body".into()))
        .or_else(|| metadata.any(|text| has(text.as_bytes())).then(|| "metadata".into()));
    spent.searched_bytes += decoder.spent_bytes();
    spent.partly_searched += usize::from(place.is_none() && decoder.is_truncated());
    place
}

fn decode(part: BodyPart, body: &[u8], head: &MessageHead, spent: &mut Spent) -> Findings {
    let (bytes_max, attributes) = match part {
        BodyPart::None => return Findings::default(),
        BodyPart::Prefix(bytes) => (bytes, &[][..]),
        BodyPart::Whole => (usize::MAX, &head.attributes[..]),
    };
    let mut decoder = Decoder::default();
    let body = decoder.show(body, bytes_max);
    let attributes = BTreeMap::from_iter(attributes.iter().filter_map(|attribute| {
        let text = match (decoder.show(attribute.value.bytes(), bytes_max), &attribute.value) {
            (Some(shown), _) => shown.text,
            (None, AttributeValue::Binary(bytes)) => decoder.readable(bytes)?,
            (None, AttributeValue::Text(_)) => return None,
        };
        Some((attribute.name.to_string(), text))
    }));
    let texts =
        body.iter().flat_map(|body| body.payload.iter().chain([&body.text])).chain(attributes.values());
    spent.shown_bytes += texts.map(String::len).sum::<usize>();
    spent.searched_bytes += decoder.spent_bytes();
    Findings { found_in: None, body, attributes }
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
