//! Decides by body and head which messages belong on a page, and what the page shows of them. No I/O.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cmq_cluster::Caller;
use cmq_cluster::origin::Stored;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{BodyPart, Findings, MessageQuery, Page, Sieve, Spent};
use cmq_engine::browse::MessageView;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::{AttributeValue, MessageHead};
use cmq_search::{Decoder, Matcher, Verdict};
use cmq_topics::{Publication, address};

use crate::records::has_records;
use crate::{Triage, TriageCore};

/// Stands for the source of a message that has none, or none that the caller sees. No queue has this name.
const NO_SOURCE: &str = ".";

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
    /// An empty page for a selection from a queue.
    pub(crate) fn begin_page(
        self,
        queue: &QueueEntry,
        selection: Selection,
    ) -> Result<Page<'a>, ServiceError> {
        let Selection { search, contains, attribute, .. } = &selection;
        let matcher = Matcher::new(search.as_deref(), contains.as_deref(), attribute.as_deref());
        let query = selection.query.clone();
        let has_records = has_records(queue);
        let search =
            Search { core: self.core.clone(), caller: self.caller.clone(), selection, matcher, has_records };
        self.core.cluster.begin_page(query, Some(Box::new(search)))
    }
}

/// A selection at work, possibly on a thread of its own.
struct Search {
    core: Arc<TriageCore>,
    /// Decides which sources of dead letters have a name.
    caller: Caller,
    selection: Selection,
    matcher: Matcher,
    /// Whether the bodies of the queue wrap what was published.
    has_records: bool,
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
        let Selection { query, source, cause, decodes, .. } = &self.selection;
        let require = |wanted: &Option<String>, holds: &dyn Fn(&str) -> bool| {
            wanted.as_deref().is_none_or(holds).then_some(())
        };
        let origin = Stored::take(&mut head).map(|stored| {
            head.tags = stored.tags;
            stored.origin
        });
        head.tags.retain(|tag| !tag.starts_with(address::ARN_TAG));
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
        let published =
            self.has_records.then(|| Publication::of_record(&Bytes::copy_from_slice(body))).flatten();
        let (body, verdict) = match &published {
            Some(published) => (&published.body[..], self.examine_published(published, &mut head)),
            None => (body, self.matcher.examine(body, &head)),
        };
        spent.searched_bytes += verdict.decoded_bytes;
        spent.partly_searched += usize::from(verdict.is_partial);
        verdict.is_match.then_some(())?;
        let decoded = if *decodes { decode(query.body, body, &head, spent) } else { Findings::default() };
        Some(Findings { found_in: verdict.found_in, ..decoded })
    }
}

impl Search {
    /// Looks at all that a subscriber can get of a publish, and leaves its attributes in `head`.
    fn examine_published(&self, message: &Publication, head: &mut MessageHead) -> Verdict {
        head.attributes.clone_from(&message.attributes);
        head.tags.extend(message.tags.iter().chain(&message.subject).chain([&message.routing_key]).cloned());
        let mut verdict = self.matcher.examine(&message.body, head);
        for body in [&message.queue_body, &message.http_body, &message.https_body].into_iter().flatten() {
            if verdict.is_match {
                break;
            }
            let next = self.matcher.examine(body, head);
            verdict = Verdict {
                decoded_bytes: verdict.decoded_bytes + next.decoded_bytes,
                is_partial: !next.is_match && (verdict.is_partial || next.is_partial),
                ..next
            };
        }
        verdict
    }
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
