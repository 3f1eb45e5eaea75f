//! The message that a POST stands for: its body, and the headers that its query names.

use std::collections::BTreeMap;
use std::fmt::Display;

use bytes::Bytes;
use cmq_cluster::types::Outgoing;
use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, AttributeValue, MessageHead};
use cmq_queues::send::content_id;
use cmq_topics::Publication;
use hyper::header::{AUTHORIZATION, CONTENT_ENCODING};
use hyper::http::request::Parts;

use super::error::{Error, Kind};
use crate::sqs;
use crate::sqs::send::checked_id;
use crate::sqs::value::{is_allowed, is_word};

/// The attribute that every message gets, if its request has the header.
const CONTENT_TYPE: &str = "Content-Type";
const HEADER_CHARS_MAX: usize = 256;

pub(super) struct Message {
    body: Bytes,
    attributes: Vec<Attribute>,
    group: Option<Box<str>>,
    deduplication_id: Option<Box<str>>,
    trace: Option<Box<str>>,
}

impl Message {
    pub(super) fn read(head: &Parts, body: Bytes) -> Result<Self, Error> {
        // Consumers of SQS and SNS can get only what XML can hold.
        if body.is_empty() || !str::from_utf8(&body).is_ok_and(is_allowed) {
            let advice =
                if head.headers.contains_key(CONTENT_ENCODING) { "; turn compression off" } else { "" };
            return Err(invalid(format_args!(
                "the body must be text in UTF-8, not empty and without control characters{advice}"
            )));
        }
        let (mut names, mut group, mut deduplication_id) = (vec![CONTENT_TYPE.to_owned()], None, None);
        for (parameter, value) in form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes()) {
            let id = |text: &str| checked_id(&parameter, text.into()).map_err(|error| invalid(error.text));
            match &*parameter {
                "header" => names.push(value.into_owned()),
                "group" => group = Some(id(&value)?),
                "deduplicationHeader" => deduplication_id = header(head, &value)?.map(id).transpose()?,
                _ => {
                    return Err(invalid(
                        "unknown parameter; allowed are header, group and deduplicationHeader",
                    ));
                }
            }
        }
        Ok(Self {
            body,
            attributes: attributes(head, names)?,
            group,
            deduplication_id,
            trace: sqs::trace(&head.headers),
        })
    }

    /// Checks that the message asks a standard queue or topic for no deduplication.
    pub(super) fn check_standard(&self) -> Result<(), Error> {
        match self.deduplication_id {
            Some(_) => Err(invalid("only a FIFO queue or topic deduplicates; leave out deduplicationHeader")),
            None => Ok(()),
        }
    }

    /// Checks that the message has what a FIFO queue or topic needs for order and deduplication.
    pub(super) fn check_fifo(&self, is_content_based: bool) -> Result<(), Error> {
        match (&self.group, &self.deduplication_id) {
            (None, _) => {
                Err(invalid("a FIFO queue or topic needs a message group; add group=NAME to the query"))
            }
            (_, None) if !is_content_based => Err(invalid(
                "a FIFO queue or topic needs contentBasedDeduplication, or the header that deduplicationHeader=NAME names",
            )),
            _ => Ok(()),
        }
    }

    pub(super) fn into_outgoing(self, is_fifo: bool, sender: Option<&str>) -> Outgoing {
        let Self { body, attributes, group, deduplication_id, trace } = self;
        let deduplication_id = deduplication_id.or_else(|| is_fifo.then(|| content_id(&body).into()));
        let head = MessageHead {
            attributes,
            group,
            deduplication_id,
            sender: sender.map(Into::into),
            trace,
            ..MessageHead::default()
        };
        Outgoing { head: (head != MessageHead::default()).then(|| Box::new(head)), ..Outgoing::text(body) }
    }

    pub(super) fn into_publication(self) -> Publication {
        let Self { body, attributes, group, deduplication_id, trace } = self;
        Publication { body, attributes, group, deduplication_id, trace, ..Publication::default() }
    }
}

/// The headers of these names that the request has, sorted and spelled as the names are.
fn attributes(head: &Parts, names: Vec<String>) -> Result<Vec<Attribute>, Error> {
    let mut values = BTreeMap::new();
    for name in names {
        values.extend(header(head, &name)?.map(|value| (name, value)));
    }
    if values.len() > ATTRIBUTES_MAX {
        return Err(invalid(format_args!(
            "a message has {ATTRIBUTES_MAX} attributes at most; name fewer headers"
        )));
    }
    let attribute = |(name, value): (String, &str)| Attribute {
        name: name.into(),
        data_type: "String".into(),
        value: AttributeValue::Text(value.into()),
    };
    Ok(values.into_iter().map(attribute).collect())
}

/// The value of a header that the query names. Without a dot, no name is one of the attributes that the broker interprets.
fn header<'a>(head: &'a Parts, name: &str) -> Result<Option<&'a str>, Error> {
    if !is_word(name, HEADER_CHARS_MAX) || name.eq_ignore_ascii_case(AUTHORIZATION.as_str()) {
        return Err(invalid("name a header other than Authorization, with only letters, digits, - and _"));
    }
    let Some(value) = head.headers.get(name).filter(|value| !value.is_empty()) else { return Ok(None) };
    let text = str::from_utf8(value.as_bytes()).ok().filter(|text| is_allowed(text));
    text.map(Some).ok_or_else(|| invalid(format_args!("the header {name} must be text in UTF-8")))
}

fn invalid(message: impl Display) -> Error {
    Error::new(Kind::Invalid, message)
}
