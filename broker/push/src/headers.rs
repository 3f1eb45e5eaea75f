//! The headers of a push: those of the subscription's protocol, and its credentials.

use base64::prelude::{BASE64_STANDARD, Engine};
use cmq_cluster::types::PublishId;
use cmq_topics::{Dialect, HttpTarget, MessageKind, PushMessage, PushSettings};
use hmac::{Hmac, KeyInit, Mac};
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use sha2::Sha256;

const SNS_AGENT: &str = "Amazon Simple Notification Service Agent";
const CMQ_AGENT: &str = "Qcloud Notification Service Agent";
/// Every `User-Agent` that a push can have.
pub const USER_AGENTS: [&str; 2] = [SNS_AGENT, CMQ_AGENT];

pub(super) fn of_protocol(settings: &PushSettings, message: &PushMessage) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let mut set = |name: &'static str, text: &str| drop(headers.insert(name, value(text)));
    let content_type = settings.content_type.as_deref();
    let message_type = match message.kind {
        MessageKind::Raw | MessageKind::Envelope => "Notification",
        MessageKind::SubscriptionConfirmation => "SubscriptionConfirmation",
        MessageKind::UnsubscribeConfirmation => "UnsubscribeConfirmation",
    };
    match settings.dialect {
        Dialect::Sns => {
            set("user-agent", SNS_AGENT);
            set("content-type", content_type.unwrap_or("text/plain; charset=UTF-8"));
            set("x-amz-sns-message-type", message_type);
            set("x-amz-sns-message-id", &message.id.to_string());
            let topic_arn = message.topic_arn().unwrap_or(&settings.topic_arn);
            set("x-amz-sns-topic-arn", topic_arn);
            if message.kind != MessageKind::SubscriptionConfirmation {
                let arn = settings.subscription_arn.replacen(&settings.topic_arn, topic_arn, 1);
                set("x-amz-sns-subscription-arn", &arn);
            }
            if message.kind == MessageKind::Raw {
                set("x-amz-sns-rawdelivery", "true");
            }
        }
        Dialect::Cmq => {
            set("user-agent", CMQ_AGENT);
            set("content-type", content_type.unwrap_or("text/plain"));
            set("x-cmq-request-id", &PublishId::random().number().to_string());
            set("x-cmq-message-id", &message.id.number().to_string());
            set("x-cmq-message-tag", &message.tags.join(", "));
        }
    }
    headers
}

/// Publishers choose tags, so control characters become spaces. The conversion is from bytes, because that from text takes only ASCII.
fn value(text: &str) -> HeaderValue {
    HeaderValue::try_from(text.replace(char::is_control, " ").into_bytes())
        .expect("only control characters are invalid")
}

/// How an endpoint can tell that a push comes from its broker.
pub(super) struct Credentials {
    authorization: Option<HeaderValue>,
    signing_key: Option<Vec<u8>>,
}

impl Credentials {
    /// Secrets are trimmed, because those made from a file end with a newline.
    pub(super) fn new(target: &HttpTarget) -> Result<Self, String> {
        let header = |text: &str| {
            HeaderValue::from_bytes(text.as_bytes())
                .map_err(|_| "the authorization secret must be one line, such as `Bearer TOKEN`")
        };
        let key = |text: &str| {
            let key = BASE64_STANDARD.decode(text.strip_prefix("whsec_").unwrap_or(text)).ok();
            key.filter(|key| !key.is_empty())
                .ok_or("the signing secret must be base64; make one with `openssl rand -base64 32`")
        };
        Ok(Self {
            authorization: target.authorization.as_ref().map(|secret| header(secret.0.trim())).transpose()?,
            signing_key: target.signing_secret.as_ref().map(|secret| key(secret.0.trim())).transpose()?,
        })
    }

    /// Adds `Authorization`, and the signature of Standard Webhooks.
    pub(super) fn add_to(&self, headers: &mut HeaderMap, id: &str, body: &[u8], unix_seconds: u64) {
        if let Some(authorization) = &self.authorization {
            headers.insert(AUTHORIZATION, authorization.clone());
        }
        if let Some(key) = &self.signing_key {
            let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
            let signature =
                mac.chain_update(format!("{id}.{unix_seconds}.")).chain_update(body).finalize().into_bytes();
            headers.insert("webhook-id", value(id));
            headers.insert("webhook-timestamp", unix_seconds.into());
            headers.insert("webhook-signature", value(&format!("v1,{}", BASE64_STANDARD.encode(signature))));
        }
    }
}

#[cfg(test)]
mod tests {
    use cmq_topics::Secret;

    use super::*;

    fn credentials(authorization: &str, signing: &str) -> Result<Credentials, String> {
        let [authorization, signing_secret] = [authorization, signing].map(|text| Some(Secret(text.into())));
        Credentials::new(&HttpTarget { authorization, signing_secret, ..HttpTarget::default() })
    }

    /// The expected signature is from the Python package `standardwebhooks`.
    #[test]
    fn a_push_is_signed_as_standard_webhooks_says() {
        let mut headers = HeaderMap::new();
        credentials("Bearer t\n", "whsec_c2VjcmV0\n").unwrap().add_to(
            &mut headers,
            "id",
            b"tea",
            1_700_000_000,
        );
        assert_eq!(headers["authorization"], "Bearer t");
        assert_eq!(headers["webhook-timestamp"], "1700000000");
        assert_eq!(headers["webhook-signature"], "v1,3lk2oEM2fSlcr9CO7wBpHxmAnd8EY7+4Qjoi8IkdC7U=");
    }

    #[test]
    fn malformed_secrets_are_refused() {
        assert!(credentials("a\r\nb: c", "c2VjcmV0").is_err());
        assert!(credentials("a", "not base64").is_err());
        assert!(credentials("a", "whsec_").is_err());
    }
}
