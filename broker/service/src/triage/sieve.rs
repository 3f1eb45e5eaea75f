//! Decides by body and head which messages belong on a page, and what the page shows of them. No I/O.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cmq_admin::triage::Decoded;
use cmq_engine::browse::MessageView;
use cmq_engine::head::{AttributeValue, MessageHead};
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::LookedUp;
use memchr::memmem::{self, Finder};

use super::decode::{Decoder, sns_attribute};
use super::{
    BodyPart, MessageQuery, PAGE_BODY_BYTES_MAX, PAGE_MESSAGES_MAX, SEARCHED_BYTES_MAX,
    SEARCHED_MESSAGES_MAX, SeenMessage, StoredMessage,
};
use crate::directory::Directory;
use crate::topics::take_origin;

/// Stands for the source of a message that has none, or none that the caller sees. No queue has this name.
const NO_SOURCE: &str = ".";
/// Deduplication ids and trace headers are mostly random, so a shorter text would select messages by chance, also for a purge.
const ID_SEARCH_BYTES_MIN: usize = 16;

/// Which messages are wanted. It succeeds [`MessageQuery`], and can grow.
#[derive(Clone, Debug)]
pub struct Selection {
    /// States, times, the cursor, and the size of the page.
    pub query: MessageQuery,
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
        Self { query, search: None, attribute: None, source: None, cause: None, decodes: false }
    }
}

impl From<&MessageQuery> for Selection {
    fn from(query: &MessageQuery) -> Self {
        query.clone().into()
    }
}

impl Selection {
    /// Whether the outcome tells something about bodies or attributes.
    pub fn filters_by_content(&self) -> bool {
        self.query.contains.is_some() || self.search.is_some() || self.attribute.is_some()
    }

    /// Whether each message has to be read to know if it is wanted.
    pub(super) fn searches(&self) -> bool {
        self.filters_by_content() || self.source.is_some() || self.cause.is_some()
    }
}

/// What searching and decoding found out about a message.
#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) found_in: Option<String>,
    pub(super) body: Option<Decoded>,
    pub(super) attributes: BTreeMap<String, String>,
}

/// What one page has used of its limits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Spent {
    pub(super) picked: usize,
    pub(super) shown_bytes: usize,
    pub(super) searched: usize,
    pub(super) partly_searched: usize,
    /// Read and decoded.
    searched_bytes: usize,
}

pub(super) struct Sieve {
    /// Decides which sources of dead letters have a name.
    directory: Directory,
    pub(super) selection: Selection,
    /// Of the text of `search`, in lower case.
    finder: Option<Finder<'static>>,
}

impl Sieve {
    pub(super) fn new(directory: Directory, selection: Selection) -> Self {
        let finder = selection.search.as_ref().map(|text| Finder::new(&folded(text.as_bytes())).into_owned());
        Self { directory, selection, finder }
    }

    pub(super) fn limit(&self) -> usize {
        self.selection.query.limit.clamp(1, PAGE_MESSAGES_MAX)
    }

    /// Whether sifting may take so long that it needs a thread of its own.
    pub(super) fn is_slow(&self) -> bool {
        self.selection.searches() || self.selection.decodes
    }

    pub(super) fn is_full(&self, spent: Spent) -> bool {
        spent.picked >= self.limit()
            || self.selection.decodes && spent.shown_bytes >= PAGE_BODY_BYTES_MAX
            || self.is_searched_enough(spent)
    }

    fn is_searched_enough(&self, spent: Spent) -> bool {
        (self.is_slow() || spent.searched > spent.picked)
            && (spent.searched >= SEARCHED_MESSAGES_MAX || spent.searched_bytes >= SEARCHED_BYTES_MAX)
    }

    /// Picks from messages with their bodies and heads, until the page is full.
    pub(super) fn sift(
        &self,
        shard: GroupId,
        messages: Vec<(MessageView, (LookedUp, Bytes))>,
        mut spent: Spent,
    ) -> (Vec<(StoredMessage, Findings)>, Spent) {
        let mut picked = Vec::new();
        for (mut view, (body, encoded_head)) in messages {
            spent.searched += 1;
            spent.searched_bytes += view.slot.bytes as usize;
            let head = MessageHead::decode(&encoded_head).unwrap_or_default();
            view.group = view.group.or_else(|| head.group.clone());
            if let Some(findings) = self.examine(&view, &body, head, &mut spent) {
                let (body, head) = self.shown_part(body, encoded_head);
                let message = StoredMessage { seen: SeenMessage::new(shard, view, body), head };
                spent.picked += 1;
                spent.shown_bytes += message.head.len() + message.body().map_or(0, |body| body.len());
                picked.push((message, findings));
            }
            if self.is_full(spent) {
                break;
            }
        }
        (picked, spent)
    }

    /// None: the message does not belong on the page.
    fn examine(
        &self,
        view: &MessageView,
        body: &LookedUp,
        mut head: MessageHead,
        spent: &mut Spent,
    ) -> Option<Findings> {
        let Selection { query, attribute, source, cause, decodes, .. } = &self.selection;
        let require = |wanted: &Option<String>, holds: &dyn Fn(&str) -> bool| {
            wanted.as_deref().is_none_or(holds).then_some(())
        };
        require(&query.group, &|group| view.group.as_deref() == Some(group))?;
        let origin = take_origin(&mut head);
        if source.is_some() || cause.is_some() {
            let (found_source, found_cause) = self.directory.source_and_cause(view, origin.as_ref());
            let found_source = found_source.as_deref().unwrap_or(NO_SOURCE);
            require(source, &|source| {
                source == found_source || self.directory.source_alias(found_source).as_deref() == Some(source)
            })?;
            require(cause, &|cause| cause == found_cause)?;
        }
        let body = match body {
            LookedUp::Gone => return None,
            LookedUp::Damaged(_) => return (!self.selection.filters_by_content()).then(Findings::default),
            LookedUp::Found(body) => body,
        };
        require(&query.contains, &|text| memmem::find(body, text.as_bytes()).is_some())?;
        require(attribute, &|attribute| has_attribute(attribute, body, &head))?;
        let found_in = match &self.finder {
            Some(finder) => Some(find(finder, body, &head, spent)?),
            None => None,
        };
        let decoded = if *decodes { decode(query.body, body, &head, spent) } else { Findings::default() };
        Some(Findings { found_in, ..decoded })
    }

    fn shown_part(&self, body: LookedUp, head: Bytes) -> (Option<LookedUp>, Bytes) {
        match (self.selection.query.body, body) {
            (BodyPart::None, LookedUp::Found(_)) => (None, Bytes::new()),
            // A copy, so that the page does not hold the whole body.
            (BodyPart::Prefix(bytes), LookedUp::Found(body)) => {
                let prefix = Bytes::copy_from_slice(&body[..bytes.min(body.len())]);
                (Some(LookedUp::Found(prefix)), only_tags(&head))
            }
            (_, body) => (Some(body), head),
        }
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

/// A head with nothing but its tags, which hold the origin of a copy. Attributes can be as large as a body.
fn only_tags(head: &[u8]) -> Bytes {
    let tags = MessageHead::decode(head).unwrap_or_default().tags;
    MessageHead { tags, ..MessageHead::default() }.encode().into()
}
