//! Names for each namespace. The catalogue has one set of *stored* names, and a short name is an alias that works at home only.
//!
//! What predates the switch is stored under its short name, and has the qualified one as an alias. So a stored name must not be
//! resolved again: the caller's own queue of that short name would stand in for it.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::Arc;

use cmq_admin::names::{Naming, qualify, split};
use cmq_cluster::Scope;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::DeadLetterChange;
use cmq_engine::catalogue::{CatalogueCommand, QueueEntry, Realm};

use crate::{QueueCore, Queues};

/// Qualified names that an error suggests.
const SUGGESTED_MAX: usize = 3;

/// The qualified name of the queue or topic `stored`, if its tenant calls it `name`.
pub fn namesake(tenant: Option<&str>, stored: &str, name: &str) -> Option<String> {
    let tenant = tenant.filter(|_| stored.ends_with(name))?;
    Some(qualify(tenant, stored)).filter(|qualified| *qualified == qualify(tenant, name))
}

/// Words that follow "does not exist", and name these [namesakes](namesake). The caller must have a right on each.
pub fn suggest(namesakes: impl Iterator<Item = String>) -> Option<String> {
    let names = Vec::from_iter(namesakes.take(SUGGESTED_MAX)).join(" or ");
    (!names.is_empty()).then(|| format!("Each namespace has its own names here; did you mean {names}?"))
}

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

impl<'a> Queues<'a> {
    /// Sets where names are unique. The first call decides.
    pub fn set_naming(self, naming: Naming) {
        _ = self.core.naming.set(naming);
        self.core.update_shares();
    }

    /// Where names are unique.
    pub fn naming(self) -> Naming {
        self.core.naming()
    }

    /// The stored name of the queue that the caller means.
    pub fn stored_queue_name<'n>(self, name: &'n str) -> Cow<'n, str> {
        self.resolve(name, &|name| self.core.any_queue(name))
    }

    /// What the caller calls a queue. Frameworks search lists for the names that they know.
    pub fn local_queue_name<'n>(self, stored: &'n str) -> Cow<'n, str> {
        self.localize(stored, &|name| self.core.any_queue(name))
    }

    /// For the error about a missing queue: the qualified names of the caller's queues that other namespaces call `name`.
    pub fn suggest_queues(self, name: &str) -> Option<String> {
        if self.naming() != Naming::PerNamespace {
            return None;
        }
        let qualified = |entry: &QueueEntry| namesake(entry.tenant(), &entry.name, name);
        let (seen, _) =
            self.caller.directory.page_after(None, SUGGESTED_MAX, |entry| qualified(entry).is_some());
        suggest(seen.iter().filter_map(|entry| qualified(entry)))
    }

    /// The stored name of the queue that `namespace` declares as `name`.
    pub fn declared_queue_name(self, namespace: &str, name: &str) -> String {
        declared_name(self.naming(), namespace, name, false, |name| self.core.any_queue(name))
    }

    /// Resolves the queues of the commands that clients give.
    pub(crate) fn resolve_command(self, command: &mut CatalogueCommand) {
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
    pub fn name_to_create(
        self,
        namespace: &str,
        name: &str,
        find: Find<'_>,
        sees: impl Fn(&str) -> bool,
    ) -> Result<String, ServiceError> {
        let meant = self.resolve(name, find);
        let is_taken = find(&meant).is_some_and(|entry| {
            self.naming() == Naming::Shared || entry.tenant() == Some(namespace) || sees(&meant)
        });
        if is_taken {
            return Ok(meant.into());
        }
        let short = split(name).filter(|(prefix, _)| *prefix == namespace).map_or(name, |(_, short)| short);
        match split(short).filter(|(prefix, _)| self.core.holdings.has_tenant(prefix)) {
            Some((other, _)) => Err(ServiceError::AccessDenied(format!(
                "the name {short} is that of namespace {other}; ask that team for a grant, or choose another name"
            ))),
            None => Ok(self.naming().new_name(namespace, name)),
        }
    }

    /// The namespace whose short names the caller uses.
    pub(crate) fn home(self) -> Option<&'a str> {
        let scope = self.caller.directory.scope().filter(|_| self.naming() == Naming::PerNamespace)?;
        match (scope.identity(), scope.namespaces()) {
            (Some(identity), _) => Some(identity.parts().0),
            (None, [only]) => Some(only),
            (None, _) => None,
        }
    }

    /// The stored name that the caller means by `name`. Grants play no part, or another team could redirect a name by granting a right.
    pub fn resolve<'n>(self, name: &'n str, find: Find<'_>) -> Cow<'n, str> {
        // Teams can move to qualified names before the switch. A caller without a scope may be about to create a queue of that form.
        if self.naming() != Naming::PerNamespace && self.caller.directory.scope().is_none() {
            return name.into();
        }
        let has = |tenant: &str, name: &str| find(name).is_some_and(|entry| entry.tenant() == Some(tenant));
        let mut own = None;
        if let Some(home) = self.home() {
            if has(home, name) {
                return name.into();
            }
            let qualified = qualify(home, name);
            if has(home, &qualified) {
                return qualified.into();
            }
            own = (!self.caller.directory.scope().is_some_and(Scope::uses_stored_names)).then_some(qualified);
        }
        match split(name) {
            Some((tenant, short)) if find(name).is_none() => {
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
    pub fn localize<'n>(self, stored: &'n str, find: Find<'_>) -> Cow<'n, str> {
        let mut names = split(stored).map(|(_, short)| short).into_iter().chain([stored]);
        match names.find(|name| self.resolve(name, find) == stored) {
            Some(name) => name.into(),
            None => find(stored)
                .and_then(|entry| Some(qualify(entry.tenant()?, stored)))
                .map_or(stored.into(), Cow::Owned),
        }
    }

    /// Keeps the alias by which the caller found another namespace's queue. Protocols pass the entry's name on, and the stored one
    /// could mean the caller's own queue.
    pub(crate) fn keep_alias(self, mut entry: Arc<QueueEntry>, name: &str) -> Arc<QueueEntry> {
        if self.home().is_some_and(|home| entry.tenant() != Some(home)) && *entry.name != *name {
            Arc::make_mut(&mut entry).name = name.into();
        }
        entry
    }
}

impl QueueCore {
    /// Where names are unique. The default holds until [`Queues::set_naming`] is called.
    pub fn naming(&self) -> Naming {
        self.naming.get().copied().unwrap_or_default()
    }

    /// The queue of a stored name, in whichever scope.
    pub fn any_queue(&self, name: &str) -> Option<Arc<QueueEntry>> {
        self.cluster.directory.find(name)
    }
}

/// Looks a stored name up among the queues, or among the topics.
pub type Find<'a> = &'a dyn Fn(&str) -> Option<Arc<QueueEntry>>;
