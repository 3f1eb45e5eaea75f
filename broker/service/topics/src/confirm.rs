//! SNS confirmations: an endpoint gets messages only after it has returned a token.
//!
//! A token is the subscription's number, an expiry and an HMAC of both, in hex digits. So every broker can check it, and none stores it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::topics::SubscriptionDeletion;
use cmq_cluster::types::{PublishId, ServiceError};
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::Labels;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use subtle::ConstantTimeEq;

use crate::copy::MessageCopy;
use crate::envelope::{Confirmation, ConfirmationKind};
use crate::labels::{ACTIVATION, Activation};
use crate::{
    CopySender, Dialect, MessageKind, PushMessage, PushSettings, Subscription, SubscriptionKey, Topic,
    TopicCore, TopicError, Topics,
};

/// How long a token is valid, and a pending subscription stays.
pub const CONFIRM_WITHIN: Duration = Duration::from_secs(2 * 86_400);

/// Makes and checks tokens with the catalogue's key.
#[derive(Clone)]
pub struct Tokens([u8; 32]);

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tokens(..)")
    }
}

impl Tokens {
    pub(crate) fn new(key: [u8; 32]) -> Self {
        Self(key)
    }

    pub fn issue(&self, subscription: QueueId, expires_ms: u64) -> String {
        let claim = format!("{:08x}{expires_ms:016x}", subscription.0);
        format!("{claim}{}", self.mac(&claim))
    }

    /// The token in the `UnsubscribeURL` of a subscription. It confirms nothing, and does not expire, because copies can wait for days.
    pub(crate) fn for_unsubscribe(&self, uuid: &str) -> String {
        self.mac(&format!("unsubscribe:{uuid}"))
    }

    fn mac(&self, claim: &str) -> String {
        let mac = Hmac::<Sha256>::new_from_slice(&self.0).expect("HMAC takes keys of any length");
        base16ct::lower::encode_string(&mac.chain_update(claim).finalize().into_bytes())
    }

    /// The subscription that a valid token names.
    pub(crate) fn verify(&self, token: &str, now_ms: u64) -> Option<QueueId> {
        let subscription = QueueId(u32::from_str_radix(token.get(..8)?, 16).ok()?);
        let expires_ms = u64::from_str_radix(token.get(8..24)?, 16).ok()?;
        let is_ours = self.issue(subscription, expires_ms).as_bytes().ct_eq(token.as_bytes());
        (bool::from(is_ours) && now_ms < expires_ms).then_some(subscription)
    }
}

impl Topics<'_> {
    /// Confirms or restores the subscription that a token names. It may be confirmed already.
    ///
    /// # Errors
    /// Topic missing, token not valid, or the broker cannot take the call now.
    pub async fn confirm_subscription(
        self,
        topic: &str,
        token: &str,
    ) -> Result<Arc<Subscription>, TopicError> {
        self.confirm_and_label(topic, token, |_, _| ()).await
    }

    /// [`Topics::confirm_subscription`], with a change of the labels in the same step. `edit` is told whether it was pending.
    ///
    /// # Errors
    /// The same.
    pub async fn confirm_and_label(
        self,
        topic: &str,
        token: &str,
        edit: impl Fn(&mut Labels, bool),
    ) -> Result<Arc<Subscription>, TopicError> {
        let stored = self.topic(topic).await?;
        let named = self
            .core
            .tokens()?
            .verify(token, self.cluster().clock().0)
            .and_then(|id| self.core.index.subscription(id));
        let named = named.filter(|named| named.topic_name == stored.name).ok_or(TopicError::TokenInvalid)?;
        let key = SubscriptionKey::Uuid(&named.uuid);
        self.update_subscription::<TopicError>(topic, key, |settings, labels| {
            edit(labels, settings.is_pending);
            settings.is_pending = false;
            ACTIVATION.write(labels, Activation::Active);
            Ok(())
        })
        .await?;
        self.subscription(topic, key).await
    }
}

impl TopicCore {
    /// Deletes the subscriptions that were not confirmed or restored in time.
    pub async fn expire_pending_subscriptions(&self) -> Result<(), TopicError> {
        let expired_before_ms = self.cluster.clock().0.saturating_sub(CONFIRM_WITHIN.as_millis() as u64);
        for subscription in self.index.subscriptions() {
            if subscription.settings.is_pending && subscription.modified_ms < expired_before_ms {
                // In a conflict it was confirmed, or another broker was faster.
                _ = self.remove_subscription(&subscription, SubscriptionDeletion::Delete).await?;
            }
        }
        Ok(())
    }

    /// Tells a confirmed SNS endpoint that its subscription is gone.
    pub(crate) fn announce_unsubscription(&self, topic: &Topic, subscription: &Subscription) {
        if !subscription.settings.is_pending {
            self.push_unsubscription(topic, subscription);
        }
    }

    pub(crate) fn push_unsubscription(&self, topic: &Topic, subscription: &Subscription) {
        if subscription.settings.dialect == Dialect::Sns
            && !self.are_pushes_paused()
            && let Some(endpoints) = self.endpoints.get()
            && let Some(settings) = PushSettings::of(self, topic, subscription)
            && let Ok(message) = self.confirmation(subscription, ConfirmationKind::Unsubscribe)
        {
            endpoints.push_once(settings, message);
        }
    }

    fn confirmation(
        &self,
        subscription: &Subscription,
        kind: ConfirmationKind,
    ) -> Result<PushMessage, ServiceError> {
        let (id, now_ms) = (PublishId::random(), self.cluster.clock().0);
        let confirmation = Confirmation {
            kind,
            message_id: &id.to_string(),
            token: &self.tokens()?.issue(subscription.id, now_ms + CONFIRM_WITHIN.as_millis() as u64),
            topic_arn: &self.topic_arn_of(subscription),
            subscription_arn: &self.subscription_arn(subscription),
            timestamp_ms: now_ms,
        };
        let (can_restore, base_url) = (subscription.is_deactivated(), self.base_url(subscription));
        let body = confirmation.render_offering(can_restore, base_url, &self.signer).into();
        let kind = match kind {
            ConfirmationKind::Subscribe => MessageKind::SubscriptionConfirmation,
            ConfirmationKind::Unsubscribe => MessageKind::UnsubscribeConfirmation,
        };
        Ok(PushMessage { id, kind, body, tags: Vec::new() })
    }

    pub(crate) fn tokens(&self) -> Result<Tokens, ServiceError> {
        self.index.tokens().ok_or(ServiceError::Busy("the cluster is being founded"))
    }
}

impl CopySender {
    pub(crate) async fn request_confirmation(&self, subscription: &Subscription) -> Result<(), ServiceError> {
        let request = self.core.confirmation(subscription, ConfirmationKind::Subscribe)?;
        self.store_in_outbox(subscription, &[MessageCopy::new(request)]).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_own_unexpired_tokens_are_valid() {
        let tokens = Tokens::new([7; 32]);
        let token = tokens.issue(QueueId(5), 1_000);
        assert_eq!(tokens.verify(&token, 999), Some(QueueId(5)));
        assert_eq!(tokens.verify(&token, 1_000), None);
        assert_eq!(Tokens::new([8; 32]).verify(&token, 0), None);
        for at in 0..token.len() {
            let other = if &token[at..=at] == "1" { "2" } else { "1" };
            for tail in [format!("{other}{}", &token[at + 1..]), "é".repeat(50), String::new()] {
                assert_eq!(tokens.verify(&format!("{}{tail}", &token[..at]), 0), None, "{at} {tail}");
            }
        }
    }
}
