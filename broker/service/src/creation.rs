//! What a caller with `mayCreate` creates belongs to its namespace.
//!
//! The entry records its creator, and [`QueueEntry::namespace`] then answers as for a declared one. So names, quotas, alerts and the trash
//! need no rules of their own. Its grants are those of the tag [`GRANTS_TAG`], and change in the same command.

use std::collections::HashSet;
use std::sync::Arc;

use cmq_admin::access::{GRANTS_TAG, Grant, Right};
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, Creator, Labels, QueueEntry};
use parking_lot::Mutex;

use crate::types::ServiceError;
use crate::{Core, Scope, Service, grants, run_to_end};

/// The end of a sentence that begins with "may not".
const NO_CREATION: &str = "create queues; declare a Queue, or allow it by mayCreate: true in the key's entry, or for a \
    token by spec.access.mayCreate of the Broker";

/// The namespace and the name of each queue that is on its way to the catalogue, so that concurrent calls do not pass a quota together.
#[derive(Debug, Default)]
pub(crate) struct Creations(Mutex<Vec<(String, String)>>);

/// Keeps an entry in [`Creations`].
struct Pending<'a>(&'a Creations, (String, String));

impl Creations {
    fn admit(&self, core: &Core, namespace: &str, name: &str) -> Result<Pending<'_>, ServiceError> {
        let (mut pending, queues) = (self.0.lock(), core.directory.all());
        let stored =
            queues.iter().filter(|queue| queue.tenant() == Some(namespace)).map(|queue| &*queue.name);
        let coming = pending.iter().filter(|(own, _)| own == namespace).map(|(_, name)| name.as_str());
        let names = HashSet::<_>::from_iter(stored.chain(coming));
        if !names.contains(name) {
            core.quotas.admit_queue(namespace, names.len() as u64)?;
        }
        let entry = (namespace.to_owned(), name.to_owned());
        pending.push(entry.clone());
        Ok(Pending(self, entry))
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        let mut pending = self.0.0.lock();
        if let Some(at) = pending.iter().position(|entry| *entry == self.1) {
            pending.swap_remove(at);
        }
    }
}

impl Service {
    /// Whether the caller may change the settings of a queue, and delete it. Nobody may do that to a declared one.
    pub fn may_change(&self, entry: &QueueEntry) -> bool {
        let is_own = |scope: &Scope| {
            let owners = [entry.labels.creator(), entry.labels.creator_namespace().map(Creator::key)];
            scope.creator().is_some_and(|caller| owners.contains(&Some(caller)))
        };
        entry.owner.is_none() && self.directory.scope().is_none_or(is_own)
    }

    /// Refuses a caller that may not change an undeclared queue or topic.
    pub(crate) fn check_may_change(&self, entry: &QueueEntry) -> Result<(), ServiceError> {
        if self.may_change(entry) {
            return Ok(());
        }
        let namespace = entry.namespace().unwrap_or_default();
        let creator = entry.labels.creator().filter(|creator| creator.service_account.is_some());
        Err(ServiceError::AccessDenied(format!(
            "to change or delete it, or to set its tag {GRANTS_TAG}, call with mayCreate and {}a key with namespaces: [{namespace}]",
            creator.map(|identity| format!("as {identity}, or with ")).unwrap_or_default()
        )))
    }

    /// The queue of a stored name, if the caller may change it.
    pub(crate) async fn queue_to_change(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        let queue = self.find_stored(name).await?;
        match &queue.owner {
            Some(owner) => Err(ServiceError::Declared(name.into(), owner.object.to_string())),
            None => self.check_may_change(&queue).map(|()| queue),
        }
    }

    /// Dead letters stay in their namespace, and go only where the caller could send them.
    pub(crate) async fn check_dead_letter_target(
        &self,
        namespace: Option<&str>,
        target: &str,
    ) -> Result<(), ServiceError> {
        match self.needing(Right::Send).find_stored(target).await {
            Ok(queue) if queue.namespace() == namespace => Ok(()),
            Ok(_) => Err(ServiceError::AccessDenied(format!(
                "dead-letter queue {target} is of another namespace; name one of the queue's own"
            ))),
            Err(ServiceError::QueueMissing(name)) => Err(ServiceError::DeadLetterQueueMissing(name)),
            Err(error) => Err(error),
        }
    }

    /// Carries out the `Put` of a `creator`. It goes on when the caller leaves, and so counts against the quota until it is done.
    pub(crate) async fn create_for_namespace(
        &self,
        creator: Creator<'_>,
        mut put: CatalogueCommand,
    ) -> Result<Option<QueueId>, ServiceError> {
        self.core.refresh().await?;
        let CatalogueCommand::Put { name, labels, .. } = &mut put else {
            return Err(ServiceError::internal("a creation is no Put"));
        };
        let stored = self.name_to_create(creator.namespace, name, Core::any_queue, |name| {
            self.directory.find(name).is_some()
        })?;
        if self.core.any_queue(&stored).is_some() {
            return Err(self.refusal_of_existing(&stored));
        }
        self.check_inherits_nothing(&stored)?;
        (*name, *labels) = (stored.as_str().into(), created_by(creator, labels));
        let (service, namespace) = (self.clone(), creator.namespace.to_owned());
        run_to_end(async move {
            let pending = service.overseers.creations.admit(&service.core, &namespace, &stored)?;
            let outcome = service.change_and_log(put, |queue| tracing::info!(queue, "queue created")).await;
            drop(pending);
            match outcome {
                Ok(_) => service.core.note_queue_owners().await,
                Err(ServiceError::QueueExists(_)) => return Err(service.refusal_of_existing(&stored)),
                Err(_) => {}
            }
            outcome
        })
        .await?
    }

    fn refusal_of_existing(&self, stored: &str) -> ServiceError {
        match self.directory.find(stored) {
            Some(_) => ServiceError::QueueExists(stored.into()),
            None => name_taken(stored),
        }
    }

    /// Subscriptions and dead-letter policies outlive their queue, and deliver to the next one of its name. An identity must not get
    /// messages by that which it has no right to read. A key reads all of its namespace anyway.
    fn check_inherits_nothing(&self, stored: &str) -> Result<(), ServiceError> {
        let Some(identity) = self.directory.identity() else { return Ok(()) };
        let is_closed_source = |source: &Arc<QueueEntry>| {
            source.labels.detached_dead_letter().is_some_and(|(target, _)| target == stored)
                && source.tenant() == Some(identity.parts().0)
                && !grants::allow(source, identity, Right::Receive)
        };
        let (link, right) = if self.core.directory.all().iter().any(is_closed_source) {
            ("the dead-letter policy of a queue", Right::Receive)
        } else if self.core.would_inherit_copies(identity, stored) {
            ("a subscription of a topic", Right::Manage)
        } else {
            return Ok(());
        };
        Err(ServiceError::AccessDenied(format!(
            "{link} on which {identity} lacks the right {right} still delivers to the name {stored}; choose another name, or ask \
             for that right"
        )))
    }

    /// The part of [`Service::confine`] that is about a new queue.
    pub(crate) async fn confine_creation(
        &self,
        scope: &Scope,
        put: CatalogueCommand,
    ) -> Result<CatalogueCommand, ServiceError> {
        let name = put.queue().unwrap_or_default();
        match self.find_stored(name).await {
            Ok(_) => return Err(ServiceError::QueueExists(name.into())),
            Err(ServiceError::QueueMissing(_)) => {}
            Err(error) => return Err(error),
        }
        let namespace = match &put {
            CatalogueCommand::Put { labels, owner: None, .. } if labels.creator() == scope.creator() => {
                labels.creator_namespace()
            }
            _ => None,
        };
        let namespace = namespace.ok_or_else(|| scope.refusal(NO_CREATION))?;
        let Some(target) = put.target() else { return Ok(put) };
        self.check_dead_letter_target(Some(namespace), target).await?;
        Ok(CatalogueCommand::IfOwned {
            owners: vec![(target.into(), namespace.into())],
            note: None,
            command: put.into(),
        })
    }

    /// Adds the grants to a command that sets or removes their tag on a queue with a creator.
    pub(crate) fn with_tagged_grants(&self, mut command: CatalogueCommand) -> CatalogueCommand {
        let CatalogueCommand::Patch { name, labels: changes, .. } = &mut command else { return command };
        let Some(queue) =
            self.directory.find(name).filter(|_| changes.iter().any(|(key, _)| is_grants_tag(key)))
        else {
            return command;
        };
        let Some(namespace) = queue.labels.creator_namespace() else { return command };
        changes.push(Labels::grants_change(with_grants_of_tag(&queue.labels.with(changes)).grants()));
        if self.directory.scope().is_some() {
            return command;
        }
        // No scope confines this caller, and the name may pass to a queue on which the tag has no effect.
        CatalogueCommand::IfOwned {
            owners: vec![(name.clone(), namespace.into())],
            note: None,
            command: command.into(),
        }
    }
}

impl Core {
    /// The creator of a queue or topic, if it is on the deny list. Whoever stole its token could have written the grants.
    pub(crate) fn denied_creator<'a>(&self, entry: &'a QueueEntry) -> Option<Creator<'a>> {
        let is_denied = |creator: &Creator| match creator.service_account {
            Some(_) => self.denied.has(&creator.to_string()),
            None => self.denied.has_namespace(creator.namespace),
        };
        entry.labels.creator().filter(|_| !self.denied.is_empty()).filter(is_denied)
    }
}

/// The labels of a new queue or topic of `creator`.
pub(crate) fn created_by(creator: Creator, labels: &Labels) -> Labels {
    with_grants_of_tag(&labels.with_creator(Some(creator)))
}

/// The labels with the grants that their tag states, if they have a creator. A malformed tag, which protocols refuse, grants nothing.
pub(crate) fn with_grants_of_tag(labels: &Labels) -> Labels {
    let Some(namespace) = labels.creator_namespace() else { return labels.clone() };
    let tag = labels.iter().find(|(key, _)| is_grants_tag(key));
    let stated = tag.and_then(|(_, text)| Grant::parse_tag(text).ok()).unwrap_or_default();
    labels.with_grants(grants::encode(&stated, namespace).as_deref())
}

fn is_grants_tag(label: &str) -> bool {
    label.strip_prefix("tag:") == Some(GRANTS_TAG)
}

pub(crate) fn name_taken(name: &str) -> ServiceError {
    ServiceError::AccessDenied(format!(
        "the name {name} is taken, and the caller has no right there; choose another name, or ask its owner for a grant"
    ))
}
