//! `PublishMessage` and `BatchPublishMessage`.

use bytes::Bytes;
use cmq_cluster::types::{MessageId, ServiceError};
use cmq_topics::filter::{self, FilterError, KEY_BYTES_MAX, TAG_CHARS_MAX};
use cmq_topics::{FilterType, Publication, Publisher};

use crate::cmq::answer::Outcome;
use crate::cmq::error::Error;
use crate::cmq::{Action, Parameters, call};

/// Messages that share their tags and routing key.
#[derive(Debug)]
pub(in crate::cmq) struct Publish {
    bodies: Vec<Bytes>,
    tags: Vec<Box<str>>,
    routing_key: Box<str>,
    is_batch: bool,
}

impl Publish {
    pub(super) fn read(action: Action, parameters: &mut Parameters<'_>) -> Result<Self, Error> {
        let is_batch = action == Action::BatchPublishMessage;
        let bodies = if is_batch { call::bodies(parameters)? } else { call::body(parameters)? };
        if bodies.iter().any(Bytes::is_empty) {
            return Err(Error::BODY_EMPTY);
        }
        let tags = super::texts(parameters, "msgTag", Error::MESSAGE_TAGS)?;
        let routing_key = parameters.text("routingKey")?;
        filter::check_tags(&tags).and(routing_key.map_or(Ok(()), filter::check_key)).map_err(|error| {
            match error {
                FilterError::TooManyTags => Error::MESSAGE_TAGS.because(&error),
                FilterError::TagLength => Error::too_long("msgTag", TAG_CHARS_MAX),
                FilterError::KeyLength => Error::too_long("routingKey", KEY_BYTES_MAX),
                other => other.into(),
            }
        })?;
        let tags = tags.into_iter().map(Into::into).collect();
        Ok(Self { bodies, tags, routing_key: routing_key.unwrap_or_default().into(), is_batch })
    }

    pub(super) async fn execute(self, publisher: Publisher) -> Result<Outcome, Error> {
        let Self { bodies, tags, routing_key, is_batch } = self;
        if publisher.topic().settings.filter_type == FilterType::RoutingKey && routing_key.is_empty() {
            return Err(Error::ROUTING_KEY_LACKING);
        }
        let unmatched = if publisher.has_subscriptions() { Error::NO_MATCH } else { Error::NO_SUBSCRIPTION };
        // An archive keeps what no subscription takes. After an error, the publisher would send it again.
        let is_kept = publisher.has_archive();
        let shared = Publication { tags, routing_key, ..Publication::default() };
        let messages = bodies.into_iter().map(|body| Publication { body, ..shared.clone() }).collect();
        let published: Result<Vec<_>, _> = publisher.publish(messages).await?.into_iter().collect();
        let published = published.map_err(|error| match error {
            ServiceError::Internal(_) => Error::INTERNAL,
            // Whatever kept a copy from being stored, even a full queue, the publisher has to retry.
            other => Error::INTERNAL.because(&other),
        })?;
        if !is_kept && published.iter().all(|message| message.matched == 0) {
            return Err(unmatched);
        }
        let ids: Vec<_> = published.iter().map(|message| MessageId(message.id.number())).collect();
        Ok(if is_batch { Outcome::SentBatch(ids) } else { Outcome::Sent(ids[0]) })
    }
}
