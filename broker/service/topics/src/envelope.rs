//! The JSON documents that subscribers receive: SNS notifications and confirmations, and CMQ notifications.

mod contents;
pub mod key;
mod layout;
mod signer;

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_engine::head::{Attribute, AttributeValue};
use serde::Serialize;
use time::OffsetDateTime;
use time::macros::format_description;

use signer::SignatureMembers;

pub(crate) use contents::Contents;
pub use signer::{Signature, Signer};

/// A published message, for subscribers that receive the SNS envelope.
#[derive(Clone, Copy, Debug)]
pub struct Notification<'a> {
    /// The id that the publisher was given.
    pub message_id: &'a str,
    /// Present for FIFO topics.
    pub sequence_number: Option<&'a str>,
    /// The topic's ARN in the subscriber's region.
    pub topic_arn: &'a str,
    /// The publisher's subject line.
    pub subject: Option<&'a str>,
    /// The message body.
    pub message: &'a str,
    /// Unix time of the publish.
    pub timestamp_ms: u64,
    /// The message attributes, which the signature does not cover.
    pub attributes: &'a [Attribute],
    /// Whether it comes from the topic's archive, which the signature does not cover either.
    pub is_replayed: bool,
}

impl Notification<'_> {
    const TYPE: &'static str = "Notification";

    /// Signs the notification, if there is a key. This is an RSA operation, and its result is valid for every subscription.
    pub fn sign(&self, signer: &Signer) -> Option<Signature> {
        signer.sign(&[
            ("Message", Some(self.message)),
            ("MessageId", Some(self.message_id)),
            ("Subject", self.subject),
            ("Timestamp", Some(&timestamp(self.timestamp_ms))),
            ("TopicArn", Some(self.topic_arn)),
            ("Type", Some(Self::TYPE)),
        ])
    }

    /// The envelope for one subscription. Its links begin with `base_url`: the scheme, host and port of the broker.
    pub fn render(&self, base_url: &str, subscription_arn: &str, signature: Option<&Signature>) -> Vec<u8> {
        self.render_with_token(base_url, subscription_arn, None, signature)
    }

    /// [`Notification::render`], with a token in the `UnsubscribeURL`. The ARN stays at its end, where consumers cut it out.
    pub(crate) fn render_with_token(
        &self,
        base_url: &str,
        subscription_arn: &str,
        token: Option<&str>,
        signature: Option<&Signature>,
    ) -> Vec<u8> {
        #[derive(Serialize)]
        #[serde(rename_all = "PascalCase")]
        struct Document<'a> {
            r#type: &'a str,
            message_id: &'a str,
            #[serde(skip_serializing_if = "Option::is_none")]
            sequence_number: Option<&'a str>,
            topic_arn: &'a str,
            #[serde(skip_serializing_if = "Option::is_none")]
            subject: Option<&'a str>,
            message: &'a str,
            timestamp: String,
            #[serde(flatten)]
            signature: Option<SignatureMembers<'a>>,
            #[serde(rename = "UnsubscribeURL")]
            unsubscribe_url: String,
            #[serde(skip_serializing_if = "BTreeMap::is_empty")]
            message_attributes: BTreeMap<&'a str, TypedValue<'a>>,
            #[serde(skip_serializing_if = "std::ops::Not::not")]
            replayed: bool,
        }
        let token = token.map(|token| format!("&Token={token}")).unwrap_or_default();
        layout::json(&Document {
            r#type: Self::TYPE,
            message_id: self.message_id,
            sequence_number: self.sequence_number,
            topic_arn: self.topic_arn,
            subject: self.subject,
            message: self.message,
            timestamp: timestamp(self.timestamp_ms),
            signature: signature.map(|signature| signature.members(base_url)),
            unsubscribe_url: format!(
                "{base_url}/?Action=Unsubscribe{token}&SubscriptionArn={subscription_arn}"
            ),
            message_attributes: self.attributes.iter().map(typed_value).collect(),
            replayed: self.is_replayed,
        })
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct TypedValue<'a> {
    r#type: &'a str,
    value: Cow<'a, str>,
}

/// The member `MessageAttributes` of a notification.
pub fn attributes_json(attributes: &[Attribute]) -> String {
    serde_json::to_string(&BTreeMap::from_iter(attributes.iter().map(typed_value)))
        .expect("it has only text keys")
}

fn typed_value(attribute: &Attribute) -> (&str, TypedValue<'_>) {
    let value = match &attribute.value {
        AttributeValue::Text(text) => Cow::Borrowed(&**text),
        AttributeValue::Binary(bytes) => Cow::Owned(STANDARD.encode(bytes)),
    };
    (&attribute.name, TypedValue { r#type: &attribute.data_type, value })
}

/// The change that a [`Confirmation`] is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfirmationKind {
    /// The endpoint was subscribed, and has to consent.
    Subscribe,
    /// The endpoint was unsubscribed.
    Unsubscribe,
}

impl ConfirmationKind {
    /// The `Type` of the document, and the value of the header `x-amz-sns-message-type`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Subscribe => "SubscriptionConfirmation",
            Self::Unsubscribe => "UnsubscribeConfirmation",
        }
    }
}

/// An SNS message that tells an HTTP endpoint about its subscription.
#[derive(Clone, Copy, Debug)]
pub struct Confirmation<'a> {
    /// What happened to the subscription.
    pub kind: ConfirmationKind,
    /// A UUID.
    pub message_id: &'a str,
    /// The token for `ConfirmSubscription`. It goes into a URL without escaping.
    pub token: &'a str,
    /// The topic's ARN in the subscriber's region.
    pub topic_arn: &'a str,
    /// Shown only after unsubscribing.
    pub subscription_arn: &'a str,
    /// Unix time of the change.
    pub timestamp_ms: u64,
}

impl Confirmation<'_> {
    /// The document, signed if there is a key. Its links begin with `base_url`.
    pub fn render(&self, base_url: &str, signer: &Signer) -> Vec<u8> {
        self.render_offering(false, base_url, signer)
    }

    /// `can_restore`: the token undoes an unsubscription.
    pub(crate) fn render_offering(&self, can_restore: bool, base_url: &str, signer: &Signer) -> Vec<u8> {
        #[derive(Serialize)]
        #[serde(rename_all = "PascalCase")]
        struct Document<'a> {
            r#type: &'a str,
            message_id: &'a str,
            token: &'a str,
            topic_arn: &'a str,
            message: &'a str,
            #[serde(rename = "SubscribeURL")]
            subscribe_url: &'a str,
            timestamp: &'a str,
            #[serde(flatten)]
            signature: Option<SignatureMembers<'a>>,
        }
        let Self { kind, message_id, token, topic_arn, subscription_arn, timestamp_ms } = *self;
        let message = match kind {
            ConfirmationKind::Subscribe => format!(
                "You have chosen to subscribe to the topic {topic_arn}.\n\
                 To confirm the subscription, visit the SubscribeURL included in this message."
            ),
            ConfirmationKind::Unsubscribe if can_restore => format!(
                "You have chosen to deactivate subscription {subscription_arn}.\n\
                 To cancel this operation and restore the subscription, visit the SubscribeURL included in this message."
            ),
            ConfirmationKind::Unsubscribe => format!(
                "You have chosen to deactivate subscription {subscription_arn}.\n\
                 To restore the subscription, subscribe again."
            ),
        };
        let url = format!("{base_url}/?Action=ConfirmSubscription&TopicArn={topic_arn}&Token={token}");
        let timestamp = timestamp(timestamp_ms);
        let signed = [
            ("Message", Some(message.as_str())),
            ("MessageId", Some(message_id)),
            ("SubscribeURL", Some(url.as_str())),
            ("Timestamp", Some(timestamp.as_str())),
            ("Token", Some(token)),
            ("TopicArn", Some(topic_arn)),
            ("Type", Some(kind.name())),
        ];
        let signature = signer.sign(&signed);
        let signature = signature.as_ref().map(|signature| signature.members(base_url));
        layout::json(&Document {
            r#type: kind.name(),
            message_id,
            token,
            topic_arn,
            message: &message,
            subscribe_url: &url,
            timestamp: &timestamp,
            signature,
        })
    }
}

/// A published message, for CMQ subscribers with the content format `JSON`.
#[derive(Clone, Copy, Debug)]
pub struct CmqNotification<'a> {
    /// The account id.
    pub topic_owner: &'a str,
    /// The topic that the message was published to.
    pub topic_name: &'a str,
    /// The subscription that receives it.
    pub subscription_name: &'a str,
    /// The id that the publisher was given.
    pub message_id: u64,
    /// The message body.
    pub body: &'a str,
    /// Unix time of the publish.
    pub timestamp_ms: u64,
}

impl CmqNotification<'_> {
    /// The document.
    pub fn render(&self) -> Vec<u8> {
        let document = serde_json::json!({
            "TopicOwner": self.topic_owner,
            "topicName": self.topic_name,
            "subscriptionName": self.subscription_name,
            "msgId": self.message_id.to_string(),
            "msgBody": self.body,
            "publishTime": self.timestamp_ms / 1_000,
        });
        document.to_string().into_bytes()
    }
}

/// RFC 3339 with exactly three decimals, the only form that the SDK for .NET reads.
pub fn timestamp(unix_ms: u64) -> String {
    OffsetDateTime::from_unix_timestamp_nanos(i128::from(unix_ms) * 1_000_000)
        .unwrap_or(OffsetDateTime::UNIX_EPOCH)
        .format(format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z"))
        .expect("a date and time has all of these components")
}

#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
