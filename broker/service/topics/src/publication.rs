//! A message as it is published, and how it is rendered for each subscription.

use bytes::Bytes;
use cmq_cluster::types::{MessageId, PublishId};
use cmq_engine::attributes::MAX_MESSAGE_BYTES;
use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, AttributeValue, MessageHead};
use cmq_engine::limits::LABELS_BYTES_MAX;
use cmq_queues::send::content_id;
use parking_lot::Mutex;

use crate::copy::{MessageCopy, Source};
use crate::envelope::{CmqNotification, Notification, Signature, Signer};
use crate::{Format, MessageKind, PushMessage, Subscription, Target, Topic, TopicCore, TopicError};

/// What an envelope has beside the body and the attributes, at most. Its ARNs and links repeat texts from the labels of its
/// subscription twice, and the rest is a few KiB.
const ENVELOPE_BYTES_MAX: usize = 4 * LABELS_BYTES_MAX;
/// What an attribute takes in an envelope beside its name, type and value.
const ATTRIBUTE_LAYOUT_BYTES: usize = 64;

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

    /// Bytes that the largest body and the attributes take in an envelope, at most.
    fn escaped_bytes(&self) -> usize {
        let others = [&self.queue_body, &self.http_body, &self.https_body].into_iter().flatten();
        let body = others.map(|body| escaped_bytes(body)).fold(escaped_bytes(&self.body), usize::max);
        let attribute = |Attribute { name, data_type, value }: &Attribute| {
            let value = match value {
                AttributeValue::Text(text) => escaped_bytes(text.as_bytes()),
                AttributeValue::Binary(bytes) => bytes.len().div_ceil(3) * 4,
            };
            ATTRIBUTE_LAYOUT_BYTES
                + escaped_bytes(name.as_bytes())
                + escaped_bytes(data_type.as_bytes())
                + value
        };
        body + self.attributes.iter().map(attribute).sum::<usize>()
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

/// Bytes of a text in a JSON string, at most.
fn escaped_bytes(text: &[u8]) -> usize {
    // A byte that is no UTF-8 becomes a replacement character.
    let beyond_ascii = if str::from_utf8(text).is_ok() { 0 } else { 2 };
    let extra = |byte: &u8| -> u8 {
        let is_short = matches!(byte, b'"' | b'\\' | b'\n' | b'\r' | b'\t');
        if is_short { 1 } else { 5 * u8::from(*byte < b' ') + beyond_ascii * u8::from(!byte.is_ascii()) }
    };
    // The sum of so few fits a byte, and compilers make it a few vector instructions.
    text.len() + text.chunks(32).map(|chunk| usize::from(chunk.iter().map(extra).sum::<u8>())).sum::<usize>()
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
    /// What its body and attributes take in an envelope, at most.
    pub(crate) escaped_bytes: usize,
    pub(crate) timestamp_ms: u64,
    /// The message in the queue of a FIFO topic.
    pub(crate) source: Option<Source>,
    may_sign: bool,
    is_replayed: bool,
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
        let (escaped_bytes, signatures) = (message.escaped_bytes(), Mutex::default());
        Self {
            id,
            message,
            region,
            escaped_bytes,
            timestamp_ms,
            source,
            may_sign: true,
            is_replayed: false,
            signatures,
        }
    }

    /// Whether every copy is small enough for a queue, whatever its subscription.
    pub(crate) fn surely_fits(&self) -> bool {
        self.escaped_bytes + ENVELOPE_BYTES_MAX <= *MAX_MESSAGE_BYTES.end() as usize
    }

    /// For a message that the topic cannot vouch for.
    pub(crate) fn unsigned(self) -> Self {
        Self { may_sign: false, ..self }
    }

    /// For a message from the archive, whose SNS envelopes say so.
    pub(crate) fn replayed(self) -> Self {
        Self { is_replayed: true, ..self }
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
                let is_signed = is_signed(topic, &settings.target);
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

    /// Makes the signature that the copy for a subscription needs, so that the fan-out finds it. Returns whether that was a further one:
    /// most messages need a single one, but each subscription can name its own ARN for the topic.
    pub(crate) fn sign_ahead(&self, topic: &Topic, subscription: &Subscription, core: &TopicCore) -> bool {
        let (target, format) = (&subscription.settings.target, subscription.settings.format);
        let has_envelope =
            format == Format::Sns || format == Format::Raw && self.message.attributes.len() > ATTRIBUTES_MAX;
        if !(has_envelope && is_signed(topic, target) && core.signer.has_key()) {
            return false;
        }
        let arn = core.topic_arn_in_copy(subscription, &topic.name, self.region.as_deref());
        if self.known_signature(&arn, self.message.body_for(target)).is_some() {
            return false;
        }
        let before = self.signatures.lock().len();
        self.render(topic, subscription, core);
        before > 0 && self.signatures.lock().len() > before
    }

    /// Refuses a message whose copy no queue could store. Returns the bytes that it had to render to know.
    pub(crate) fn check_size(
        &self,
        topic: &Topic,
        subscription: &Subscription,
        core: &TopicCore,
    ) -> Result<usize, TopicError> {
        // Another team's copy is parked if it is unfit, so its format fails no publish.
        if core.is_foreign(topic, subscription) {
            return Ok(0);
        }
        let settings = &subscription.settings;
        if settings.format == Format::Raw
            && self.message.body_for(&settings.target).is_empty()
            && settings.queues().next().is_some()
        {
            return Err(TopicError::Invalid("raw delivery could put an empty message into a queue; give a text for default, or for each protocol".into()));
        }
        if self.surely_fits() {
            return Ok(0);
        }
        let (size, limit) = (self.render(topic, subscription, core).size(), *MAX_MESSAGE_BYTES.end());
        if size > limit as usize { Err(TopicError::MessageTooLarge { size, limit }) } else { Ok(size) }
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
            is_replayed: self.is_replayed,
        };
        let signature =
            if is_signed && self.may_sign { self.signature(&notification, body, &core.signer) } else { None };
        let arn = format!("{topic_arn}:{}", subscription.uuid);
        let (base_url, token) = (core.base_url(subscription), core.unsubscribe_token(subscription));
        notification.render_with_token(base_url, &arn, token.as_deref(), signature.as_ref()).into()
    }

    fn signature(&self, notification: &Notification<'_>, body: &Bytes, signer: &Signer) -> Option<Signature> {
        self.known_signature(notification.topic_arn, body).or_else(|| {
            let signature = notification.sign(signer)?;
            self.signatures.lock().push((notification.topic_arn.into(), body.clone(), signature.clone()));
            Some(signature)
        })
    }

    fn known_signature(&self, topic_arn: &str, body: &[u8]) -> Option<Signature> {
        // The addresses go first, because a thousand subscriptions would each compare the same megabyte with itself.
        let is_same = |other: &[u8]| std::ptr::eq(other, body) || other == body;
        let made = self.signatures.lock();
        made.iter().find(|(arn, of, _)| arn == topic_arn && is_same(of)).map(|(.., it)| it.clone())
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

/// Whether the SNS envelopes for a target have a signature, if the broker has a key.
fn is_signed(topic: &Topic, target: &Target) -> bool {
    topic.settings.fifo.is_none() && (!matches!(target, Target::Queue(_)) || topic.signs_for_queues())
}

/// Always twenty digits, so that the order as texts is that as numbers.
pub(crate) fn sequence_number(message: MessageId) -> String {
    (10_u128.pow(19) + u128::from(message.0)).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_takes_more_in_json_than_its_bound() {
        for byte in 0..=u8::MAX {
            let text = [byte; 100];
            let json = serde_json::to_string(&String::from_utf8_lossy(&text)).unwrap();
            assert!(json.len() - 2 <= escaped_bytes(&text), "{byte}");
        }
        assert_eq!(escaped_bytes("é \"\u{1}".as_bytes()), 11);
    }
}
