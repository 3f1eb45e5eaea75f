//! A message as it is published, and how it is rendered for each subscription.

use bytes::Bytes;
use cmq_cluster::types::{MessageId, PublishId};
use cmq_engine::attributes::MAX_MESSAGE_BYTES;
use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, MessageHead};
use cmq_queues::send::content_id;
use parking_lot::Mutex;

use crate::copy::{MessageCopy, Source};
use crate::envelope::{CmqNotification, Notification, Signature, Signer};
use crate::{Format, MessageKind, PushMessage, Subscription, Target, Topic, TopicCore, TopicError};

/// Bytes of a message up to which its envelope is surely small enough, however much of it JSON escapes.
const SURELY_FITS_BYTES: usize = 64 << 10;

/// A message to publish.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Publication {
    /// Not empty, unless another body is given. Filters read this one.
    pub body: Bytes,
    /// Replaces the body for queues.
    pub queue_body: Option<Bytes>,
    /// Replaces the body for `http` endpoints.
    pub http_body: Option<Bytes>,
    /// Replaces the body for `https` endpoints.
    pub https_body: Option<Bytes>,
    /// Shown in SNS envelopes.
    pub subject: Option<Box<str>>,
    /// Attributes of SNS.
    pub attributes: Vec<Attribute>,
    /// Tags of CMQ.
    pub tags: Vec<Box<str>>,
    /// Routing key of CMQ; may be empty.
    pub routing_key: Box<str>,
    /// Message group; a FIFO topic needs one.
    pub group: Option<Box<str>>,
    /// For FIFO topics.
    pub deduplication_id: Option<Box<str>>,
    /// Becomes the `AWSTraceHeader` of the copies.
    pub trace: Option<Box<str>>,
}

impl Publication {
    /// Bytes that count against the limit of the topic: the largest body, and the attributes.
    pub(crate) fn size(&self) -> usize {
        let others = [&self.queue_body, &self.http_body, &self.https_body].into_iter().flatten();
        let body = others.map(Bytes::len).fold(self.body.len(), usize::max);
        body + self.attributes.iter().map(Attribute::size).sum::<usize>()
    }

    pub(crate) fn has_body(&self) -> bool {
        !self.body.is_empty()
            || [&self.queue_body, &self.http_body, &self.https_body].iter().any(|own| own.is_some())
    }

    /// The content-based deduplication id. Messages that differ only in what queues get are no duplicates.
    pub(crate) fn content_id(&self) -> String {
        let id = content_id(&self.body);
        match self.queue_body.as_ref().filter(|own| !own.is_empty() && **own != self.body) {
            Some(own) => content_id(&[id.as_bytes(), own].concat()),
            None => id,
        }
    }

    /// What every copy carries beside its body and attributes.
    pub fn head(&self) -> MessageHead {
        MessageHead {
            group: self.group.clone(),
            deduplication_id: self.deduplication_id.clone(),
            trace: self.trace.clone(),
            ..MessageHead::default()
        }
    }

    fn body_for(&self, target: &Target) -> &Bytes {
        let own = match target {
            Target::Queue(_) => &self.queue_body,
            Target::Http(http) if http.url.starts_with("https:") => &self.https_body,
            Target::Http(_) => &self.http_body,
        };
        own.as_ref().filter(|own| !own.is_empty()).unwrap_or(&self.body)
    }
}

/// A message that is published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// Subscribers find it in envelopes and push headers.
    pub id: PublishId,
    /// Of a FIFO topic: rises within a group.
    pub sequence_number: Option<String>,
    /// Subscriptions that get it.
    pub matched: usize,
}

/// Makes the copies of one message.
#[derive(Debug)]
pub(crate) struct Original {
    pub(crate) id: PublishId,
    pub(crate) message: Publication,
    /// That of the ARN which its publisher named, if any.
    pub(crate) region: Option<Box<str>>,
    timestamp_ms: u64,
    /// The message in the queue of a FIFO topic.
    source: Option<Source>,
    may_sign: bool,
    /// By topic ARN and body, which most subscriptions have in common.
    signatures: Mutex<Vec<(String, Bytes, Signature)>>,
}

impl Original {
    pub(crate) fn new(
        id: PublishId,
        message: Publication,
        region: Option<Box<str>>,
        timestamp_ms: u64,
        source: Option<Source>,
    ) -> Self {
        Self { id, message, region, timestamp_ms, source, may_sign: true, signatures: Mutex::default() }
    }

    /// For a message that the topic cannot vouch for.
    pub(crate) fn unsigned(self) -> Self {
        Self { may_sign: false, ..self }
    }

    pub(crate) fn copy_for(
        &self,
        topic: &Topic,
        subscription: &Subscription,
        core: &TopicCore,
    ) -> MessageCopy {
        let copy = self.render(topic, subscription, core);
        if copy.is_storable() {
            return copy;
        }
        copy.without_envelope(self.message.body_for(&subscription.settings.target), &self.message.attributes)
    }

    pub(crate) fn render(&self, topic: &Topic, subscription: &Subscription, core: &TopicCore) -> MessageCopy {
        let (message, settings, format) =
            (&self.message, &subscription.settings, subscription.settings.format);
        let body = message.body_for(&settings.target);
        let is_for_queue = matches!(settings.target, Target::Queue(_));
        let has_few_attributes = message.attributes.len() <= ATTRIBUTES_MAX;
        let is_unfit = format == Format::Raw && is_for_queue && !has_few_attributes;
        let mut head = message.head();
        let (kind, body) = match format {
            Format::Raw if !is_unfit => {
                if has_few_attributes {
                    head.attributes.clone_from(&message.attributes);
                }
                (MessageKind::Raw, body.clone())
            }
            // Only an envelope can keep all attributes of an unfit message until it is given up.
            Format::Raw | Format::Sns => {
                let is_signed = topic.settings.fifo.is_none() && (!is_for_queue || topic.signs_for_queues());
                (MessageKind::Envelope, self.sns_envelope(topic, subscription, body, is_signed, core))
            }
            Format::Cmq => (MessageKind::Envelope, self.cmq_notification(subscription, body)),
        };
        let region = self.region.as_deref().filter(|_| !is_for_queue);
        let arn_tag = region.and_then(|region| core.arn_tag(subscription, region));
        let tags = arn_tag.map_or_else(|| message.tags.clone(), |tag| vec![tag]);
        let message = PushMessage { id: self.id, kind, body, tags };
        MessageCopy { head, source: self.source, ..MessageCopy::new(message) }
    }

    /// Refuses a message whose copy no queue could store.
    pub(crate) fn check_size(
        &self,
        topic: &Topic,
        subscription: &Subscription,
        core: &TopicCore,
    ) -> Result<(), TopicError> {
        // Another team's copy is parked if it is unfit, so its format fails no publish.
        if core.is_foreign(topic, subscription) {
            return Ok(());
        }
        let settings = &subscription.settings;
        if settings.format == Format::Raw
            && self.message.body_for(&settings.target).is_empty()
            && settings.queues().next().is_some()
        {
            return Err(TopicError::Invalid("raw delivery could put an empty message into a queue; give a text for default, or for each protocol".into()));
        }
        if self.message.size() <= SURELY_FITS_BYTES {
            return Ok(());
        }
        let (size, limit) = (self.render(topic, subscription, core).size(), *MAX_MESSAGE_BYTES.end());
        if size > limit as usize { Err(TopicError::MessageTooLarge { size, limit }) } else { Ok(()) }
    }

    fn sns_envelope(
        &self,
        topic: &Topic,
        subscription: &Subscription,
        body: &Bytes,
        is_signed: bool,
        core: &TopicCore,
    ) -> Bytes {
        let name = if is_signed { &topic.name } else { subscription.topic_alias() };
        let topic_arn = core.topic_arn_in_copy(subscription, name, self.region.as_deref());
        let sequence_number = self.source.map(|source| sequence_number(source.id()));
        let notification = Notification {
            message_id: &self.id.to_string(),
            sequence_number: sequence_number.as_deref(),
            topic_arn: &topic_arn,
            subject: self.message.subject.as_deref(),
            message: &String::from_utf8_lossy(body),
            timestamp_ms: self.timestamp_ms,
            attributes: &self.message.attributes,
        };
        let signature =
            if is_signed && self.may_sign { self.signature(&notification, body, &core.signer) } else { None };
        let arn = format!("{topic_arn}:{}", subscription.uuid);
        let (base_url, token) = (core.base_url(subscription), core.unsubscribe_token(subscription));
        notification.render_with_token(base_url, &arn, token.as_deref(), signature.as_ref()).into()
    }

    fn signature(&self, notification: &Notification<'_>, body: &Bytes, signer: &Signer) -> Option<Signature> {
        let mut made = self.signatures.lock();
        if let Some((.., signature)) =
            made.iter().find(|(arn, of, _)| arn == notification.topic_arn && of == body)
        {
            return Some(signature.clone());
        }
        let signature = notification.sign(signer)?;
        made.push((notification.topic_arn.into(), body.clone(), signature.clone()));
        Some(signature)
    }

    fn cmq_notification(&self, subscription: &Subscription, body: &[u8]) -> Bytes {
        let notification = CmqNotification {
            topic_owner: &subscription.settings.origin.account,
            topic_name: &subscription.topic_name,
            subscription_name: &subscription.name,
            message_id: self.id.number(),
            body: &String::from_utf8_lossy(body),
            timestamp_ms: self.timestamp_ms,
        };
        notification.render().into()
    }
}

/// Always twenty digits, so that the order as texts is that as numbers.
pub(crate) fn sequence_number(message: MessageId) -> String {
    (10_u128.pow(19) + u128::from(message.0)).to_string()
}
