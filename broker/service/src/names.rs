//! Names for each namespace. The catalogue has one set of *stored* names, and a short name is an alias that works at home only.
//!
//! Resolving a resolved name changes nothing. But a name that was read from the catalogue must not be resolved: the caller's own queue
//! of that short name would stand in for it.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::Arc;

use cmq_admin::names::{Naming, qualify, split};
use cmq_admin::topics::{Declarations, Target};
use cmq_engine::catalogue::{CatalogueCommand, QueueEntry, Realm};

use crate::Service;
use crate::topics::SubscriptionSettings;

/// The stored name of what an object of `namespace` declares as `name`. What the namespace has, or `adopts`, keeps its name.
pub fn declared_name<E: Deref<Target = QueueEntry>>(
    naming: Naming,
    namespace: &str,
    name: &str,
    adopts: bool,
    find: impl Fn(&str) -> Option<E>,
) -> String {
    let new_name = naming.new_name(namespace, name);
    let keeps_name = find(name).is_some_and(|old| {
        // A qualified name stays with its namespace, also after `Retain`.
        let is_free = old.owner.as_ref().is_none_or(|owner| owner.object.realm != Realm::Cluster)
            && old.tenant().is_none_or(|tenant| qualify(tenant, name) != name);
        old.tenant() == Some(namespace) || adopts && is_free && find(&new_name).is_none()
    });
    if keeps_name { name.to_owned() } else { new_name }
}

impl Service {
    /// Sets where names are unique. The first call decides.
    pub fn set_naming(&self, naming: Naming) {
        _ = self.inner.naming.set(naming);
    }

    /// Where names are unique.
    pub fn naming(&self) -> Naming {
        self.inner.naming.get().copied().unwrap_or_default()
    }

    /// The stored name of the queue that the caller means.
    pub fn stored_queue_name<'a>(&self, name: &'a str) -> Cow<'a, str> {
        self.resolve(name, Self::any_queue)
    }

    pub(crate) fn stored_topic_name<'a>(&self, name: &'a str) -> Cow<'a, str> {
        self.resolve(name, Self::any_topic)
    }

    /// What the caller calls a queue. Frameworks search lists for the names that they know.
    pub fn local_queue_name<'a>(&self, stored: &'a str) -> &'a str {
        self.shorten(stored, Self::any_queue)
    }

    /// What the caller calls a topic.
    pub fn local_topic_name<'a>(&self, stored: &'a str) -> &'a str {
        self.shorten(stored, Self::any_topic)
    }

    /// The stored name of the queue that `namespace` declares as `name`.
    pub fn declared_queue_name(&self, namespace: &str, name: &str) -> String {
        declared_name(self.naming(), namespace, name, false, |name| self.any_queue(name))
    }

    /// Replaces the names of topics and queues in declarations by their stored names.
    pub fn resolve_declarations(&self, realm: Realm, declarations: &mut Declarations) {
        for topic in declarations.topics.iter_mut().map(|item| &mut item.base) {
            // Manifests always adopt, so several namespaces would compete for a client's topic.
            let (namespace, adopts) = (&topic.object.namespace, topic.adopt && realm == Realm::Cluster);
            topic.topic_name = declared_name(self.naming(), namespace, &topic.topic_name, adopts, |name| {
                self.any_topic(name)
            });
        }
        for subscription in declarations.subscriptions.iter_mut().map(|item| &mut item.base) {
            let target = if let Target::Queue(name) = &mut subscription.target { Some(name) } else { None };
            for name in target.into_iter().chain(&mut subscription.dead_letter_queue) {
                *name = self.declared_queue_name(&subscription.object.namespace, name);
            }
        }
    }

    /// Resolves the queues that the caller has named in `settings`: those that differ from the `old` ones.
    pub fn resolve_destinations(
        &self,
        settings: &mut SubscriptionSettings,
        old: Option<&SubscriptionSettings>,
    ) {
        if old.is_none_or(|old| old.target != settings.target)
            && let Target::Queue(name) = &mut settings.target
        {
            *name = self.stored_queue_name(name).into_owned();
        }
        if old.is_none_or(|old| old.dead_letter_queue != settings.dead_letter_queue)
            && let Some(name) = &mut settings.dead_letter_queue
        {
            *name = self.stored_queue_name(name).into_owned();
        }
    }

    /// Resolves the queues of the commands that a caller with a scope may give.
    pub(crate) fn resolve_command(&self, command: &mut CatalogueCommand) {
        use CatalogueCommand as C;
        let (name, target) = match command {
            C::Purge { name, .. }
            | C::Rewind { name, .. }
            | C::StopRedrive { name, .. }
            | C::Patch { name, .. } => (name, None),
            C::Redrive { name, target, .. } => (name, target.as_mut()),
            _ => return,
        };
        for name in [name].into_iter().chain(target) {
            *name = self.stored_queue_name(name).into();
        }
    }

    /// The namespace whose short names the caller uses.
    pub(crate) fn home(&self) -> Option<&str> {
        let scope = self.directory.scope().filter(|_| self.naming() == Naming::PerNamespace)?;
        match (scope.identity(), scope.namespaces()) {
            (Some(identity), _) => Some(identity.parts().0),
            (None, [only]) => Some(only),
            (None, _) => None,
        }
    }

    /// Grants play no part, or another team could redirect a name by granting a right.
    fn resolve<'a>(&self, name: &'a str, find: Find) -> Cow<'a, str> {
        let Some(home) = self.home() else { return name.into() };
        let is_own = |name: &str| find(self, name).is_some_and(|entry| entry.tenant() == Some(home));
        if is_own(name) {
            return name.into();
        }
        Some(qualify(home, name)).filter(|qualified| is_own(qualified)).map_or(name.into(), Cow::Owned)
    }

    fn shorten<'a>(&self, stored: &'a str, find: Find) -> &'a str {
        split(stored)
            .map(|(_, short)| short)
            .filter(|short| self.resolve(short, find) == stored)
            .unwrap_or(stored)
    }

    /// The queue of a stored name, whatever the caller's scope.
    pub(crate) fn any_queue(&self, name: &str) -> Option<Arc<QueueEntry>> {
        self.directory.unscoped().find(name)
    }

    fn any_topic(&self, name: &str) -> Option<Arc<QueueEntry>> {
        Some(self.directory.topics().topic(name)?.entry().clone())
    }
}

type Find = fn(&Service, &str) -> Option<Arc<QueueEntry>>;
