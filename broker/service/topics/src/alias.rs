//! What people call a subscription that an SDK made. Its name is a hash of its target, which nobody recognizes.

use std::cell::LazyCell;
use std::collections::HashMap;

use sha2::{Digest, Sha256};

use crate::{Index, Subscription, Target, Topics};

impl<'a> Topics<'a> {
    /// As [`Index::alias_of`], for a subscription that the caller sees.
    pub fn alias_by_name(self, topic: &str, subscription: &str) -> Option<String> {
        self.core.index.alias_of(&*self.visible_subscription(topic, subscription)?)
    }

    /// The same for deleted subscriptions, by topic and name. Their settings are gone, so it takes the alias of a successor, or else the
    /// queue whose hash is the name.
    pub fn former_aliases(self) -> impl Fn(&str, &str) -> Option<String> {
        let by_name = move || {
            HashMap::from_iter(self.caller.directory.all().into_iter().map(|it| (made_up_name(&it.name), it)))
        };
        let queues = LazyCell::<HashMap<_, _>, _>::new(by_name);
        move |topic, name| {
            let name = Some(name).filter(|name| is_made_up(name))?;
            self.alias_by_name(topic, name).or_else(|| Some(queues.get(name)?.name.to_string()))
        }
    }
}

/// The name of a subscription to this queue or URL that was given none.
pub(crate) fn made_up_name(endpoint: &str) -> String {
    format!("sns-{}", base16ct::lower::encode_string(&Sha256::digest(endpoint)[..16]))
}

fn is_made_up(name: &str) -> bool {
    let hash = name.strip_prefix("sns-").and_then(|rest| rest.get(..32));
    hash.is_some_and(|hash| hash.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// An alias goes into the log, and the path of a webhook may be its secret. So only the host stands for a URL.
fn short_target(subscription: &Subscription) -> &str {
    match &subscription.settings.target {
        Target::Queue(name) => name,
        Target::Http(http) => http.url.split(['/', '?', '#']).nth(2).unwrap_or(&http.url),
    }
}

/// Whether `cmq` would take `name` for this subscription.
fn answers_to(subscription: &Subscription, name: &str) -> bool {
    let is_object = subscription.owner.as_ref().is_some_and(|object| {
        *object.name == *name || name.split_once('.') == Some((&*object.namespace, &*object.name))
    });
    is_object || subscription.name == name || short_target(subscription) == name
}

impl Index {
    /// The queue or host of a subscription with a made-up name. None if `TOPIC/ALIAS` could also mean another subscription, because
    /// remedies print it in commands.
    pub fn alias_of(&self, subscription: &Subscription) -> Option<String> {
        let alias = is_made_up(&subscription.name).then(|| short_target(subscription))?;
        let is_plain = alias.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte));
        let is_rival = |other: &Subscription| other.id != subscription.id && answers_to(other, alias);
        (is_plain && !self.any_of_same_topic(subscription, is_rival)).then(|| alias.into())
    }
}
