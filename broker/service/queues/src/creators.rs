//! What a caller with `mayCreate` creates belongs to its namespace.
//!
//! The entry records its creator, and [`QueueEntry::namespace`] then answers as for a declared one. So names, quotas, alerts and the trash
//! need no rules of their own. Its grants are those of the tag [`GRANTS_TAG`], and change in the same command.

use std::sync::Arc;

use cmq_admin::access::{GRANTS_TAG, Grant, Right};
use cmq_cluster::types::ServiceError;
use cmq_cluster::{Scope, grants};
use cmq_engine::catalogue::{CatalogueCommand, Creator, Labels, QueueEntry};

use crate::{QueueCore, Queues};

/// The end of a sentence that begins with "may not".
const NO_CREATION: &str = "create queues; declare a Queue, or allow it by mayCreate: true in the key's entry, or for a \
    token by spec.access.mayCreate of the Broker";

impl Queues<'_> {
    /// Whether the caller may change the settings of a queue, and delete it. Nobody may do that to a declared one.
    pub fn may_change(self, entry: &QueueEntry) -> bool {
        let is_own = |scope: &Scope| {
            let owners = [entry.labels.creator(), entry.labels.creator_namespace().map(Creator::key)];
            scope.creator().is_some_and(|caller| owners.contains(&Some(caller)))
        };
        entry.owner.is_none() && self.caller.directory.scope().is_none_or(is_own)
    }

    /// Refuses a caller that may not change an undeclared queue or topic.
    pub fn check_may_change(self, entry: &QueueEntry) -> Result<(), ServiceError> {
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
    pub(crate) async fn queue_to_change(self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        let queue = self.find_stored(name).await?;
        match &queue.owner {
            Some(owner) => Err(ServiceError::Declared(name.into(), owner.object.to_string())),
            None => self.check_may_change(&queue).map(|()| queue),
        }
    }

    /// Dead letters stay in their namespace, and go only where the caller could send them.
    pub(crate) async fn check_dead_letter_target(
        self,
        namespace: Option<&str>,
        target: &str,
    ) -> Result<(), ServiceError> {
        match Queues::new(self.core, &self.caller.needing(Right::Send)).find_stored(target).await {
            Ok(queue) if queue.namespace() == namespace => Ok(()),
            Ok(_) => Err(ServiceError::AccessDenied(format!(
                "dead-letter queue {target} is of another namespace; name one of the queue's own"
            ))),
            Err(ServiceError::QueueMissing(name)) => Err(ServiceError::DeadLetterQueueMissing(name)),
            Err(error) => Err(error),
        }
    }

    /// The part of [`Queues::confine`] that is about a new queue.
    pub(crate) async fn confine_creation(
        self,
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
    pub(crate) fn with_tagged_grants(self, mut command: CatalogueCommand) -> CatalogueCommand {
        let CatalogueCommand::Patch { name, labels: changes, .. } = &mut command else { return command };
        let Some(queue) =
            self.caller.directory.find(name).filter(|_| changes.iter().any(|(key, _)| is_grants_tag(key)))
        else {
            return command;
        };
        let Some(namespace) = queue.labels.creator_namespace() else { return command };
        changes.push(Labels::grants_change(with_grants_of_tag(&queue.labels.with(changes)).grants()));
        if self.caller.directory.scope().is_some() {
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

impl QueueCore {
    /// The creator of a queue or topic, if it is on the deny list. Whoever stole its token could have written the grants.
    pub fn denied_creator<'a>(&self, entry: &'a QueueEntry) -> Option<Creator<'a>> {
        let is_denied = |creator: &Creator| match creator.service_account {
            Some(_) => self.denied.has(&creator.to_string()),
            None => self.denied.has_namespace(creator.namespace),
        };
        entry.labels.creator().filter(|_| !self.denied.is_empty()).filter(is_denied)
    }
}

/// The labels of a new queue or topic of `creator`.
pub fn created_by(creator: Creator, labels: &Labels) -> Labels {
    with_grants_of_tag(&labels.with_creator(Some(creator)))
}

/// The labels with the grants that their tag states, if they have a creator. A malformed tag, which protocols refuse, grants nothing.
pub fn with_grants_of_tag(labels: &Labels) -> Labels {
    let Some(namespace) = labels.creator_namespace() else { return labels.clone() };
    let tag = labels.iter().find(|(key, _)| is_grants_tag(key));
    let stated = tag.and_then(|(_, text)| Grant::parse_tag(text).ok()).unwrap_or_default();
    labels.with_grants(grants::encode(&stated, namespace).as_deref())
}

fn is_grants_tag(label: &str) -> bool {
    label.strip_prefix("tag:") == Some(GRANTS_TAG)
}

/// The error for a caller that would create a queue or topic under the name of one that it cannot see.
pub fn name_taken(name: &str) -> ServiceError {
    ServiceError::AccessDenied(format!(
        "the name {name} is taken, and the caller has no right there; choose another name, or ask its owner for a grant"
    ))
}
