//! Creating, changing and deleting subscriptions.

use std::collections::BTreeSet;
use std::sync::Arc;

use cmq_admin::topics::SubscriptionDeletion;
use cmq_cluster::grants::subscriber_namespace;
use cmq_engine::catalogue::{Labels, ObjectRef};
use cmq_engine::limits::{FAN_OUT_BYTES_MAX, TOPIC_SUBSCRIPTIONS_MAX, tenant_share};
use tokio::sync::MutexGuard;

use crate::agreement::subscribed_by;
use crate::entry::Draft;
use crate::labels::SHORT_TOPIC_NAME;
use crate::manage::{CONTENDED, Commit, TRIES_MAX, check_undeclared};
use crate::removal::Removal;
use crate::{Subscription, SubscriptionSettings, Target, Topic, TopicCore, TopicError, Topics, validate};

/// How a caller names a subscription of a topic.
#[derive(Clone, Copy, Debug)]
pub enum SubscriptionKey<'a> {
    /// As CMQ does.
    Name(&'a str),
    /// By the last part of its ARN.
    Uuid(&'a str),
}

/// What [`Topics::subscribe`] found or made.
#[derive(Clone, Debug)]
pub struct Subscribed {
    /// The subscription.
    pub subscription: Arc<Subscription>,
    /// False: it existed, and may have other settings than the call.
    pub is_new: bool,
}

impl Topics<'_> {
    /// One subscription, with every change that any broker has acknowledged.
    ///
    /// # Errors
    /// Topic or subscription missing, or the broker cannot take the call now.
    pub async fn subscription(
        self,
        topic: &str,
        key: SubscriptionKey<'_>,
    ) -> Result<Arc<Subscription>, TopicError> {
        let topic = self.topic(topic).await?;
        self.known_subscription(&topic, key)
    }

    /// The subscriptions of a topic, or of all, in the order of topics and names.
    ///
    /// # Errors
    /// Topic missing, or the broker cannot take the call now.
    pub async fn subscriptions(self, topic: Option<&str>) -> Result<Vec<Arc<Subscription>>, TopicError> {
        let topics = match topic {
            Some(name) => vec![self.topic(name).await?],
            None => self.all().await?,
        };
        Ok(topics.iter().flat_map(|topic| self.visible_subscriptions(topic)).collect())
    }

    /// Creates a subscription, unless there is one of this name; without a name, one with this target. If it is pending, its endpoint is
    /// asked to confirm it.
    ///
    /// # Errors
    /// Topic missing, not valid or not allowed, a limit, or the broker cannot take the call now.
    pub async fn subscribe(
        self,
        topic: &str,
        name: Option<&str>,
        mut settings: SubscriptionSettings,
        labels: Labels,
    ) -> Result<Subscribed, TopicError> {
        self.core.cluster.refresh().await?;
        self.resolve_destinations(&mut settings, None);
        let is_wanted = |subscription: &Arc<Subscription>| match name {
            Some(name) if subscription.owner.is_none() || subscription.name == name => {
                subscription.name == name
            }
            // Unless it was adopted, a declared subscription has no name that a client could choose.
            _ => {
                !subscription.is_draining()
                    && self.core.leads_to(subscription, settings.target.endpoint())
                    && subscription.has_credentials_of(&settings.target)
            }
        };
        name.map_or(Ok(()), |name| validate::name("subscription", name))?;
        let (topic_name, mut is_new) = (topic, false);
        for _ in 0..TRIES_MAX {
            let topic = self.topic_to_repeat(topic_name).await?;
            topic.check_not_draining()?;
            let name = name.map_or_else(|| self.core.default_name(&topic, &settings, &labels), str::to_owned);
            if self.restore_credentials(&topic, &name, &settings.target).await? == Commit::Conflict {
                continue;
            }
            let found = self
                .visible_subscriptions(&topic)
                .into_iter()
                .find(is_wanted)
                .or_else(|| self.declared_at_home(&topic, &settings.target));
            if found.as_ref().is_none_or(|found| found.owner.is_none()) {
                self.queues().authorize(&topic.entry)?;
            }
            if let Some(subscription) = found {
                if subscription.is_deactivated() {
                    is_new =
                        self.resubscribe(&topic, &subscription, &settings, &labels).await? == Commit::Done;
                    continue;
                }
                if self.core.leads_to(&subscription, settings.target.endpoint())
                    && self.renew(&topic, &subscription).await? == Commit::Conflict
                {
                    continue;
                }
                if subscription.settings.is_pending {
                    self.core.copy_sender().request_confirmation(&subscription).await?;
                }
                return Ok(Subscribed { subscription, is_new });
            }
            match self.caller.directory.identity() {
                Some(_) => self.core.check_calls_may_create()?,
                None if topic.admits(self.check_may_create()?.map(|key| key.namespace)) => {}
                None => {
                    return Err(TopicError::Forbidden(
                        "the topic does not admit this key's namespace; ask its owner to grant receive to all of that",
                    ));
                }
            }
            let short_name = (topic_name.len() < topic.name.len()).then(|| topic_name.into());
            let labels = SHORT_TOPIC_NAME.with(&subscribed_by(self.subscriber(), &labels), short_name);
            let draft = Draft { settings: settings.clone(), labels, owner: None };
            is_new = self.put_subscription(&topic, &name, None, draft).await? == Commit::Done;
        }
        Err(CONTENDED)
    }

    /// Gives the caller's agreement to a client's subscription that has lost it. Otherwise `Subscribe` would succeed, and nothing arrive.
    /// It also records an identity that 0.2.0 did not, so that it can be revoked.
    async fn renew(self, topic: &Topic, old: &Subscription) -> Result<Commit, TopicError> {
        let lacks_agreement = self.core.lacks_agreement(topic, old);
        let names_subscriber = self.caller.directory.identity().is_some() && old.has_unknown_subscriber();
        if old.owner.is_some() || !(lacks_agreement || names_subscriber) {
            return Ok(Commit::Done);
        }
        let draft = Draft { labels: subscribed_by(self.subscriber(), &old.labels), ..old.draft() };
        let outcome = self.put_subscription(topic, &old.name, Some(old), draft).await;
        // Repeating a subscription that delivers needs neither `send` on its queues nor room.
        if lacks_agreement { outcome } else { outcome.or(Ok(Commit::Done)) }
    }

    /// Changes a subscription. `edit` is called again if somebody else changed it meanwhile.
    ///
    /// # Errors
    /// That of `edit`; topic or subscription missing, declared and not as edited, not valid, or the broker cannot take the call now.
    pub async fn update_subscription<E: From<TopicError>>(
        self,
        topic: &str,
        key: SubscriptionKey<'_>,
        edit: impl Fn(&mut SubscriptionSettings, &mut Labels) -> Result<(), E>,
    ) -> Result<(), E> {
        for _ in 0..TRIES_MAX {
            let topic = self.topic_to_repeat(topic).await?;
            let authorized = self.queues().authorize(&topic.entry).map_err(TopicError::from);
            let old = self
                .known_subscription(&topic, key)
                .map_err(|missing| authorized.clone().err().unwrap_or(missing))?;
            let mut draft = old.draft();
            edit(&mut draft.settings, &mut draft.labels)?;
            self.resolve_destinations(&mut draft.settings, Some(&old.settings));
            // The labels hold only how a client spelled the settings.
            if old.owner.is_some() && draft.settings == old.settings {
                return Ok(());
            }
            authorized?;
            check_undeclared("Subscription", old.owner.as_ref())?;
            if self.put_subscription(&topic, &old.name, Some(&old), draft).await? == Commit::Done {
                return Ok(());
            }
        }
        Err(CONTENDED.into())
    }

    /// Deletes a subscription at once. Its copies are dropped, and counted.
    ///
    /// # Errors
    /// Topic or subscription missing, it is declared, or the broker cannot take the call now.
    pub async fn unsubscribe(self, topic: &str, key: SubscriptionKey<'_>) -> Result<(), TopicError> {
        self.unsubscribe_with(topic, key, SubscriptionDeletion::Delete).await.map(drop)
    }

    /// Deletes a subscription by a policy, and says whether it is gone. If not, it takes no new copies, and goes when it has none.
    ///
    /// # Errors
    /// Those of [`Topics::unsubscribe`].
    pub async fn unsubscribe_with(
        self,
        topic: &str,
        key: SubscriptionKey<'_>,
        policy: SubscriptionDeletion,
    ) -> Result<bool, TopicError> {
        for _ in 0..TRIES_MAX {
            let topic = self.topic(topic).await?;
            let subscription = self.known_subscription(&topic, key)?;
            check_undeclared("Subscription", subscription.owner.as_ref())?;
            self.authorize_change(&topic, &subscription)?;
            match self.core.remove_subscription(&subscription, policy).await? {
                Removal::Deleted { .. } => {
                    self.core.announce_unsubscription(&topic, &subscription);
                    return Ok(true);
                }
                Removal::Draining => return Ok(false),
                Removal::Conflict => {}
            }
        }
        Err(CONTENDED)
    }

    /// Creates a subscription, or replaces `old`. Writes nothing if it is as drafted.
    pub(crate) async fn put_subscription(
        self,
        topic: &Topic,
        name: &str,
        old: Option<&Subscription>,
        mut draft: Draft<SubscriptionSettings>,
    ) -> Result<Commit, TopicError> {
        self.core.confine_to_realm(&mut draft, old);
        self.core.complete_order(topic, old, &mut draft).await?;
        if old.is_some_and(|old| old.draft() == draft) {
            return Ok(Commit::Done);
        }
        self.caller
            .add_destinations_to_trail(&draft.settings.target, draft.settings.dead_letter_queue.as_deref());
        validate::subscription(&topic.settings, &draft.settings)?;
        if draft.owner.is_some() {
            validate::declared_pause(&draft.settings)?;
        }
        validate::require(
            !draft.settings.pauses_queue() || old.is_some(),
            "the subscription of a queue can be paused once it exists",
        )?;
        let _admission = match old {
            Some(old) => self.authorize_change(topic, old).map(|()| None)?,
            None => self.core.check_share_of_topic(topic, &draft).await?,
        };
        self.authorize_targets(&mut draft, old)?;
        if draft.owner.is_none() {
            draft.labels = self.core.with_queue_owners(&draft, old);
        }
        let has_new_target = old.is_none_or(|old| old.settings.target != draft.settings.target);
        if has_new_target {
            self.core.check_target(&draft.settings.target, draft.owner.as_ref())?;
        }
        let commit =
            self.core.put_within_share(draft.into_put(topic, name, old), old.map(|old| &*old.entry)).await?;
        if let Some(old) = old.filter(|_| has_new_target && commit == Commit::Done) {
            old.activity.clear_failure(self.cluster().clock().0);
        }
        Ok(commit)
    }
}

impl Topics<'_> {
    /// The subscription that an identity's namespace declares for a target. Whoever names a URL may learn that it is subscribed.
    fn declared_at_home(self, topic: &Topic, target: &Target) -> Option<Arc<Subscription>> {
        let (home, _) = self.caller.directory.identity()?.parts();
        self.core.index.subscriptions_of(topic).into_iter().find(|it| {
            it.namespace() == Some(home)
                && !it.is_draining()
                && it.settings.target.endpoint() == target.endpoint()
        })
    }

    pub(crate) fn known_subscription(
        self,
        topic: &Topic,
        key: SubscriptionKey<'_>,
    ) -> Result<Arc<Subscription>, TopicError> {
        let found = self.visible_subscriptions(topic).into_iter().find(|subscription| match key {
            SubscriptionKey::Name(name) => subscription.name == name,
            SubscriptionKey::Uuid(uuid) => subscription.uuid == uuid,
        });
        found.ok_or(TopicError::SubscriptionMissing)
    }

    pub(crate) fn visible_subscriptions(self, topic: &Topic) -> Vec<Arc<Subscription>> {
        let mut subscriptions = self.core.index.subscriptions_of(topic);
        subscriptions.retain(|subscription| self.sees_subscription(topic, subscription));
        subscriptions
    }
}

impl TopicCore {
    /// Keeps a namespace from taking all subscriptions of another's topic. The guard keeps concurrent calls from passing together.
    async fn check_share_of_topic<'a>(
        &self,
        topic: &'a Topic,
        new: &Draft<SubscriptionSettings>,
    ) -> Result<Option<MutexGuard<'a, ()>>, TopicError> {
        let tenant =
            new.owner.as_ref().map(|owner| &*owner.namespace).or_else(|| subscriber_namespace(&new.labels));
        if !self.queues.has_shares() || tenant.is_none() || tenant == topic.namespace() {
            return Ok(None);
        }
        let admission = topic.activity.lock_admission().await;
        let capacity = TOPIC_SUBSCRIPTIONS_MAX
            .min((FAN_OUT_BYTES_MAX / u64::from(topic.settings.max_message_bytes)) as usize);
        let all = self.index.subscriptions_of(topic);
        let own = all.iter().filter(|it| it.tenant() == tenant).count();
        let tenants = BTreeSet::from_iter(all.iter().map(|it| it.tenant())).len();
        if own < tenant_share(capacity, all.len() - own, tenants).max(1) {
            Ok(Some(admission))
        } else {
            Err(TopicError::TooManySubscriptions)
        }
    }

    /// Refuses an endpoint that the subscription of an owner may not push to.
    pub fn check_target(&self, target: &Target, owner: Option<&ObjectRef>) -> Result<(), TopicError> {
        match (target, self.endpoints.get()) {
            (Target::Http(http), Some(endpoints)) => {
                let old = owner.and_then(|owner| self.index.subscription_declared_by(owner));
                let same = old.as_deref().filter(|old| old.settings.target.endpoint() == http.url);
                endpoints.check(http, self.push_reach(owner, same)).map_err(TopicError::Endpoint)
            }
            _ => Ok(()),
        }
    }
}
