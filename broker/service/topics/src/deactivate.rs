//! Whoever sees a message can fetch its `UnsubscribeURL`, also by accident. So that only deactivates the subscription of an endpoint: it is
//! pending again, and a token restores it with its backlog until it expires. A queue could not ask for that, so its link does nothing.
//!
//! Any other unsubscription is final. Otherwise an endpoint could undo its removal by the topic's owner.
//!
//! On a broker with access keys the link carries a token, since an ARN is no secret.

use cmq_engine::catalogue::Labels;
use subtle::ConstantTimeEq;

use crate::entry::Draft;
use crate::labels::{ACTIVATION, Activation, UNSUBSCRIBE_TOKEN};
use crate::manage::{CONTENDED, Commit, TRIES_MAX};
use crate::{
    Subscription, SubscriptionKey, SubscriptionSettings, Target, Topic, TopicCore, TopicError, Topics,
};

/// The labels of a subscription whose `UnsubscribeURL` carries a token.
pub fn with_unsubscribe_token(labels: &Labels) -> Labels {
    UNSUBSCRIBE_TOKEN.with(labels, true)
}

impl Subscription {
    /// Whether it is unsubscribed, and its endpoint can still undo that. It gets no copies, and delivers none.
    pub fn is_deactivated(&self) -> bool {
        self.state.activation == Activation::Deactivated
    }

    /// Whether it has ever been in force, and so may hold copies.
    pub fn was_confirmed(&self) -> bool {
        !self.settings.is_pending || self.state.activation != Activation::Active
    }

    fn can_be_deactivated(&self) -> bool {
        self.is_of_sns_client()
            && matches!(self.settings.target, Target::Http(_))
            && !self.settings.is_pending
    }
}

impl Topics<'_> {
    /// Gives a deactivated subscription the settings of a new call. Its backlog flows at once: the endpoint had consented to those messages.
    pub(crate) async fn resubscribe(
        self,
        topic: &Topic,
        old: &Subscription,
        settings: &SubscriptionSettings,
        labels: &Labels,
    ) -> Result<Commit, TopicError> {
        self.check_may_create()?;
        let labels = ACTIVATION.with(labels, Activation::Resubscribed);
        let draft = Draft { settings: settings.clone(), labels, owner: None };
        self.put_subscription(topic, &old.name, Some(old), draft).await
    }

    /// Checks the token of an `UnsubscribeURL`. It looks nothing up, so its caller does not learn what exists.
    ///
    /// # Errors
    /// It is not the token of the subscription with this UUID, or the broker cannot take the call now.
    pub fn check_unsubscribe_token(self, uuid: &str, token: &str) -> Result<(), TopicError> {
        let is_valid = self.core.tokens()?.for_unsubscribe(uuid).as_bytes().ct_eq(token.as_bytes());
        bool::from(is_valid).then_some(()).ok_or(TopicError::Forbidden(
            "the token is not that of this subscription; use the UnsubscribeURL as it is, or sign the request",
        ))
    }

    /// Deactivates a subscription, and sends its endpoint a token that restores it. False: no token could, so nothing was done.
    ///
    /// # Errors
    /// As [`Topics::unsubscribe`].
    pub async fn deactivate_subscription(
        self,
        name: &str,
        key: SubscriptionKey<'_>,
    ) -> Result<bool, TopicError> {
        for _ in 0..TRIES_MAX {
            let topic = self.topic(name).await?;
            let old = self.known_subscription(&topic, key)?;
            if old.is_deactivated() {
                return Ok(true);
            }
            if !old.can_be_deactivated() {
                return Ok(false);
            }
            self.authorize_change(&topic, &old)?;
            let mut draft = old.draft();
            ACTIVATION.write(&mut draft.labels, Activation::Deactivated);
            draft.settings.is_pending = true;
            if self.core.put_entry(draft.into_put(&topic, &old.name, Some(&old))).await? == Commit::Done {
                self.core
                    .index
                    .subscription(old.id)
                    .inspect(|new| self.core.push_unsubscription(&topic, new));
                return Ok(true);
            }
        }
        Err(CONTENDED)
    }
}

impl TopicCore {
    /// The token in the `UnsubscribeURL` of a subscription, if it has one.
    pub(crate) fn unsubscribe_token(&self, subscription: &Subscription) -> Option<String> {
        if !subscription.state.has_unsubscribe_token {
            return None;
        }
        Some(self.index.tokens()?.for_unsubscribe(&subscription.uuid))
    }
}
