//! One message of a publish request.

use std::fmt;

use bytes::Bytes;
use cmq_engine::head::Attribute;
use cmq_topics::{Publication, TopicSettings};
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::attributes;
use crate::sns::{Error, Parameters};

const SUBJECT_CHARS_MAX: usize = 100;
const FIFO_ID_CHARS_MAX: usize = 128;
/// The members of a structured message that have a use.
const PROTOCOLS: [&str; 4] = ["default", "sqs", "http", "https"];

/// A message that passed the checks which do not depend on the topic.
pub(in crate::sns) struct Message {
    publication: Publication,
    /// Whether the body is a JSON object with a text for each protocol.
    is_structured: bool,
}

impl Message {
    /// `path` locates a batch entry in validation errors.
    pub(in crate::sns) fn read(parameters: &mut Parameters, path: &str) -> Result<Self, Error> {
        let body = parameters.optional("Message").ok_or_else(|| Error::invalid("Empty message"))?;
        let subject = parameters.take("Subject");
        let is_line = |text: &str| {
            (1..=SUBJECT_CHARS_MAX).contains(&text.chars().count()) && !text.contains(char::is_control)
        };
        if !subject.as_deref().is_none_or(is_line) {
            return Err(Error::invalid("Subject"));
        }
        let publication = Publication {
            body: body.into(),
            subject: subject.map(Into::into),
            attributes: attributes::read(parameters, path)?,
            group: fifo_id(parameters, "MessageGroupId")?,
            deduplication_id: fifo_id(parameters, "MessageDeduplicationId")?,
            ..Publication::default()
        };
        // Applications also send `string` and `raw`, which mean a plain message.
        let is_structured =
            parameters.optional("MessageStructure").is_some_and(|structure| structure == "json");
        Ok(Self { publication, is_structured })
    }

    /// The bytes that count against the size limit.
    pub(super) fn size(&self) -> usize {
        self.publication.body.len() + self.publication.attributes.iter().map(Attribute::size).sum::<usize>()
    }

    pub(in crate::sns) fn into_publication(
        self,
        topic: &TopicSettings,
        trace: Option<Box<str>>,
    ) -> Result<Publication, Error> {
        let publication = Publication { trace, ..self.publication };
        match (topic.fifo, &publication.group, &publication.deduplication_id) {
            (Some(_), None, _) => {
                Err(Error::invalid("The MessageGroupId parameter is required for FIFO topics"))
            }
            (Some(_), _, None) if !topic.content_based_deduplication => Err(Error::invalid(
                "The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly",
            )),
            (None, _, Some(_)) => Err(Error::invalid(
                "MessageDeduplicationId Reason: The request includes MessageDeduplicationId parameter that is not valid for \
                 this topic type",
            )),
            _ if self.is_structured => split_by_protocol(publication),
            _ => Ok(publication),
        }
    }
}

fn fifo_id(parameters: &mut Parameters, name: &str) -> Result<Option<Box<str>>, Error> {
    match parameters.optional(name) {
        Some(id) if id.len() > FIFO_ID_CHARS_MAX || !id.bytes().all(|byte| byte.is_ascii_graphic()) => {
            Err(Error::invalid(format_args!(
                "{name} Reason: up to {FIFO_ID_CHARS_MAX} ASCII letters, digits and punctuation marks"
            )))
        }
        id => Ok(id.map(Into::into)),
    }
}

fn split_by_protocol(publication: Publication) -> Result<Publication, Error> {
    let ByProtocol(members) = serde_json::from_slice(&publication.body)
        .map_err(|_| Error::invalid("Message Structure - JSON message body failed to parse"))?;
    let [default, queue_body, http_body, https_body] =
        members.map(|member| serde_json::from_str::<String>(member?.get()).ok().map(Bytes::from));
    let body =
        default.ok_or_else(|| Error::invalid("Message Structure - No default entry in JSON message body"))?;
    // The default may be empty, even if all other texts are for protocols that this broker lacks.
    let queue_body = queue_body.or_else(|| Some(body.clone()));
    Ok(Publication { body, queue_body, http_body, https_body, ..publication })
}

/// The last member with each name of [`PROTOCOLS`]. The others, of which there may be a hundred thousand, take no memory.
struct ByProtocol<'a>([Option<&'a RawValue>; PROTOCOLS.len()]);

impl<'de> Deserialize<'de> for ByProtocol<'de> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Self(Default::default()))
    }
}

impl<'de> Visitor<'de> for ByProtocol<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<Self, A::Error> {
        while let Some((name, value)) = members.next_entry::<String, &RawValue>()? {
            if let Some(at) = PROTOCOLS.iter().position(|protocol| *protocol == name) {
                self.0[at] = Some(value);
            }
        }
        Ok(self)
    }
}
