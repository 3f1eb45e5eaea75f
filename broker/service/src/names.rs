//! Names for each namespace. The catalogue has one set of *stored* names, and a short name is an alias that works at home only.
//!
//! What predates the switch is stored under its short name, and has the qualified one as an alias. So a stored name must not be
//! resolved again: the caller's own queue of that short name would stand in for it.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::Arc;

use cmq_admin::names::{Naming, qualify, split};
use cmq_admin::topics::{DeclareTopicsRequest, Target};
use cmq_engine::attributes::DeadLetterChange;
use cmq_engine::catalogue::{CatalogueCommand, QueueEntry, Realm};

use crate::topics::SubscriptionSettings;
use crate::types::ServiceError;
use crate::{Core, Scope, Service};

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
        // A queue stays with its namespace after `Retain`. What manifests declare may move, unless its name is qualified.
        let is_free = match &old.owner {
            None => old.tenant().is_none(),
            Some(owner) => {
                owner.object.realm != Realm::Cluster && qualify(&owner.object.namespace, name) != name
            }
        };
        old.tenant() == Some(namespace) || adopts && is_free && find(&new_name).is_none()
    });
    if keeps_name { name.to_owned() } else { new_name }
}

impl Service {
    /// Sets where names are unique. The first call decides.
    pub fn set_naming(&self, naming: Naming) {
        _ = self.core.naming.set(naming);
        self.core.update_shares();
    }

    /// Where names are unique.
    pub fn naming(&self) -> Naming {
        self.core.naming()
    }

    /// The stored name of the queue that the caller means.
    pub fn stored_queue_name<'a>(&self, name: &'a str) -> Cow<'a, str> {
        self.resolve(name, Core::any_queue)
    }

    pub(crate) fn stored_topic_name<'a>(&self, name: &'a str) -> Cow<'a, str> {
        self.resolve(name, Core::any_topic)
    }

    /// What the caller calls a queue. Frameworks search lists for the names that they know.
    pub fn local_queue_name<'a>(&self, stored: &'a str) -> Cow<'a, str> {
        self.localize(stored, Core::any_queue)
    }

    /// What the caller calls a topic.
    pub fn local_topic_name<'a>(&self, stored: &'a str) -> Cow<'a, str> {
        self.localize(stored, Core::any_topic)
    }

    /// The stored name of the queue that `namespace` declares as `name`.
    pub fn declared_queue_name(&self, namespace: &str, name: &str) -> String {
        declared_name(self.naming(), namespace, name, false, |name| self.core.any_queue(name))
    }

    /// Replaces the names of topics and queues in declarations by their stored names.
    pub fn resolve_declarations(&self, realm: Realm, declarations: &mut DeclareTopicsRequest) {
        for topic in &mut declarations.topics {
            // Manifests always adopt, so several namespaces would compete for a client's topic.
            let (namespace, adopts) = (&topic.object.namespace, topic.adopt && realm == Realm::Cluster);
            topic.topic_name = declared_name(self.naming(), namespace, &topic.topic_name, adopts, |name| {
                self.core.any_topic(name)
            });
        }
        for subscription in &mut declarations.subscriptions {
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

    /// Resolves the queues of the commands that clients give.
    pub(crate) fn resolve_command(&self, command: &mut CatalogueCommand) {
        use CatalogueCommand as C;
        let (name, target) = match command {
            C::Purge { name, .. }
            | C::Rewind { name, .. }
            | C::StopRedrive { name, .. }
            | C::Delete { name, .. } => (name, None),
            C::Put { name, dead_letter_queue, .. } => (name, dead_letter_queue.as_mut()),
            C::Patch { name, patch, .. } => match &mut patch.dead_letter {
                DeadLetterChange::Bind { queue, .. } => (name, Some(queue)),
                DeadLetterChange::Keep | DeadLetterChange::Unbind => (name, None),
            },
            C::Redrive { name, target, .. } => (name, target.as_mut()),
            _ => return,
        };
        for name in [name].into_iter().chain(target) {
            *name = self.stored_queue_name(name).into();
        }
    }

    /// The stored name of what a caller of `namespace` creates as `name`. `sees` tells whether the caller has a right on a stored name.
    ///
    /// # Errors
    /// It has the form of another team's name, so the namespace's calls to that team would end up in it.
    pub(crate) fn name_to_create(
        &self,
        namespace: &str,
        name: &str,
        find: Find,
        sees: impl Fn(&str) -> bool,
    ) -> Result<String, ServiceError> {
        let meant = self.resolve(name, find);
        let is_taken = find(&self.core, &meant).is_some_and(|entry| {
            self.naming() == Naming::Shared || entry.tenant() == Some(namespace) || sees(&meant)
        });
        if is_taken {
            return Ok(meant.into());
        }
        let short = split(name).filter(|(prefix, _)| *prefix == namespace).map_or(name, |(_, short)| short);
        match split(short).filter(|(prefix, _)| self.directory.holdings().has_tenant(prefix)) {
            Some((other, _)) => Err(ServiceError::AccessDenied(format!(
                "the name {short} is that of namespace {other}; ask that team for a grant, or choose another name"
            ))),
            None => Ok(self.naming().new_name(namespace, name)),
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
        // Teams can move to qualified names before the switch. A caller without a scope may be about to create a queue of that form.
        if self.naming() != Naming::PerNamespace && self.directory.scope().is_none() {
            return name.into();
        }
        let has = |tenant: &str, name: &str| {
            find(&self.core, name).is_some_and(|entry| entry.tenant() == Some(tenant))
        };
        let mut own = None;
        if let Some(home) = self.home() {
            if has(home, name) {
                return name.into();
            }
            let qualified = qualify(home, name);
            if has(home, &qualified) {
                return qualified.into();
            }
            own = (!self.directory.scope().is_some_and(Scope::uses_stored_names)).then_some(qualified);
        }
        match split(name) {
            Some((tenant, short)) if find(&self.core, name).is_none() => {
                if has(tenant, short) {
                    short.into()
                } else {
                    name.into()
                }
            }
            Some((tenant, _)) if has(tenant, name) => name.into(),
            // A short name that the caller's namespace lacks must not fall through to another team's queue from before the switch.
            _ => own.map_or(name.into(), Cow::Owned),
        }
    }

    /// The shortest name that resolves to `stored`.
    fn localize<'a>(&self, stored: &'a str, find: Find) -> Cow<'a, str> {
        let mut names = split(stored).map(|(_, short)| short).into_iter().chain([stored]);
        match names.find(|name| self.resolve(name, find) == stored) {
            Some(name) => name.into(),
            None => find(&self.core, stored)
                .and_then(|entry| Some(qualify(entry.tenant()?, stored)))
                .map_or(stored.into(), Cow::Owned),
        }
    }

    /// Keeps the alias by which the caller found another namespace's queue. Protocols pass the entry's name on, and the stored one
    /// could mean the caller's own queue.
    pub(crate) fn keep_alias(&self, mut entry: Arc<QueueEntry>, name: &str) -> Arc<QueueEntry> {
        if self.home().is_some_and(|home| entry.tenant() != Some(home)) && *entry.name != *name {
            Arc::make_mut(&mut entry).name = name.into();
        }
        entry
    }
}

impl Core {
    pub(crate) fn naming(&self) -> Naming {
        self.naming.get().copied().unwrap_or_default()
    }

    /// The queue of a stored name.
    pub(crate) fn any_queue(&self, name: &str) -> Option<Arc<QueueEntry>> {
        self.directory.find(name)
    }

    pub(crate) fn any_topic(&self, name: &str) -> Option<Arc<QueueEntry>> {
        Some(self.directory.topics().topic(name)?.entry().clone())
    }
}

type Find = fn(&Core, &str) -> Option<Arc<QueueEntry>>;
