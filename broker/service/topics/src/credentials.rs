//! The credentials of a client's endpoint. With other credentials, the same URL is another subscriber.

use cmq_engine::catalogue::Labels;

use crate::labels::MASKED_USER;
use crate::manage::Commit;
use crate::{
    Secret, Subscription, SubscriptionKey, SubscriptionSettings, Target, Topic, TopicCore, TopicError, Topics,
};

fn authorization(target: &Target) -> Option<&Secret> {
    match target {
        Target::Http(http) => http.authorization.as_ref(),
        Target::Queue(_) => None,
    }
}

impl Subscription {
    /// A declared one has the credentials that its owner chose, whatever a call repeats.
    pub(crate) fn has_credentials_of(&self, target: &Target) -> bool {
        self.owner.is_some() || authorization(&self.settings.target) == authorization(target)
    }

    /// Whether a client made it for this target, and a backup omitted the credentials.
    fn lacks_credentials_of(&self, target: &Target) -> bool {
        let Target::Http(http) = target else { return false };
        self.owner.is_none()
            && http.without_credentials().map(Target::Http).as_ref() == Some(&self.settings.target)
    }
}

impl Topics<'_> {
    /// Completes a client's subscription from a backup that omitted the credentials of this target.
    pub(crate) async fn restore_credentials(
        self,
        topic: &Topic,
        name: &str,
        target: &Target,
    ) -> Result<Commit, TopicError> {
        if let Ok(old) = self.known_subscription(topic, SubscriptionKey::Name(name))
            && old.lacks_credentials_of(target)
        {
            self.queues().authorize(&topic.entry)?;
            let mut draft = old.draft();
            draft.settings.target = target.clone();
            return self.put_subscription(topic, name, Some(&old), draft).await;
        }
        Ok(Commit::Done)
    }
}

impl TopicCore {
    /// The name of a subscription that was given none. Those of one URL are numbered, because a hash would let others guess the password.
    pub(crate) fn default_name(
        &self,
        topic: &Topic,
        settings: &SubscriptionSettings,
        labels: &Labels,
    ) -> String {
        let (stem, target) = (settings.default_name(), &settings.target);
        if matches!(target, Target::Queue(_)) {
            return stem;
        }
        let mut taken = self.index.subscriptions_of(topic);
        taken.retain(|it| it.name.starts_with(&stem));
        let same = taken.iter().find(|it| it.owner.is_none() && it.settings.target == *target);
        let restored = taken.iter().find(|it| {
            it.lacks_credentials_of(target) && MASKED_USER.read(&it.labels) == MASKED_USER.read(labels)
        });
        if let Some(known) = same.or(restored) {
            return known.name.clone();
        }
        let mut names = [stem.clone()].into_iter().chain((2..).map(|number| format!("{stem}-{number}")));
        names
            .find(|name| taken.iter().all(|it| it.name != *name))
            .expect("a topic has a limited number of subscriptions")
    }
}
