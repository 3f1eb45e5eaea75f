//! One message of a publish request.

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_engine::head::Attribute;
use cmq_topics::{Publication, TopicSettings};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::attributes;
use crate::sns::{Error, Parameters};

const SUBJECT_CHARS_MAX: usize = 100;
const FIFO_ID_CHARS_MAX: usize = 128;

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
    let members: BTreeMap<Protocol, &RawValue> = serde_json::from_slice(&publication.body)
        .map_err(|_| Error::invalid("Message Structure - JSON message body failed to parse"))?;
    let [default, queue_body, http_body, https_body] =
        [Protocol::Default, Protocol::Sqs, Protocol::Http, Protocol::Https]
            .map(|name| serde_json::from_str::<String>(members.get(&name)?.get()).ok().map(Bytes::from));
    let body =
        default.ok_or_else(|| Error::invalid("Message Structure - No default entry in JSON message body"))?;
    // The default may be empty, even if all other texts are for protocols that this broker lacks.
    let queue_body = queue_body.or_else(|| Some(body.clone()));
    Ok(Publication { body, queue_body, http_body, https_body, ..publication })
}

/// The name of a member of a structured message. A derived struct would refuse a repeated name, which SNS accepts.
#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(field_identifier, rename_all = "lowercase")]
enum Protocol {
    Default,
    Sqs,
    Http,
    Https,
    /// All other members share one entry of the map, because there may be a hundred thousand.
    #[serde(other)]
    Other,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(body: &'static str) -> Result<Publication, Error> {
        split_by_protocol(Publication { body: body.into(), ..Publication::default() })
    }

    #[test]
    fn a_structured_message_is_an_object_whose_last_text_for_a_protocol_counts() {
        let body = r#"{"default": "a", "sms": [], "sq\u0073": "q", "http": 1, "HTTPS": "s", "default": "b"}"#;
        let message = split(body).unwrap();
        assert_eq!((message.body, message.queue_body), (Bytes::from("b"), Some(Bytes::from("q"))));
        assert_eq!((message.http_body, message.https_body), (None, None));
        assert!(split(r#"["a", "b", "c", "d"]"#).is_err());
    }
}
