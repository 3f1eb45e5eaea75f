//! Creates queues for clients. One that a caller with `mayCreate` creates belongs to its namespace, and counts against its quota.

use std::collections::HashSet;
use std::sync::Arc;

use cmq_admin::access::Right;
use cmq_cluster::types::ServiceError;
use cmq_cluster::{Scope, grants, run_to_end};
use cmq_engine::attributes::{QueueAttributes, QueueId};
use cmq_engine::catalogue::{CatalogueCommand, Creator, Labels, PutMode, QueueEntry};
use cmq_queues::creators::{self, name_taken};
use parking_lot::Mutex;

use crate::{DeclarationCore, Declarations};

impl Declarations<'_> {
    /// Creates a queue. `labels` are texts that are kept with it. `dead_letter_queue` names the queue that
    /// `attributes.dead_letter` means; its id there is ignored.
    ///
    /// # Errors
    /// Name taken, limit reached, labels too large, dead-letter rules, calls may create none, or the broker cannot take the call now.
    pub async fn create_queue(
        self,
        name: &str,
        attributes: QueueAttributes,
        labels: Labels,
        dead_letter_queue: Option<&str>,
    ) -> Result<QueueId, ServiceError> {
        if !self.core.cluster.rules.creates_queues {
            self.core.cluster.refresh().await?;
            return Err(if self.caller.directory.has_folded(&self.queues().stored_queue_name(name)) {
                ServiceError::QueueExists(name.into())
            } else {
                ServiceError::QueuesAreDeclared(name.into())
            });
        }
        let command = CatalogueCommand::Put {
            name: name.into(),
            mode: PutMode::Create,
            attributes,
            labels,
            dead_letter_queue: dead_letter_queue.map(Into::into),
            sources_max: self.caller.sources_max,
            owner: None,
            recreate_wait_ms: self.core.cluster.rules.waits.recreate.as_millis() as u64,
        };
        let id = match self.caller.directory.scope().and_then(Scope::creator) {
            Some(creator) => self.create_for_namespace(creator, command).await?,
            None => {
                self.queues().change_and_log(command, |queue| tracing::info!(queue, "queue created")).await?
            }
        };
        id.ok_or_else(|| ServiceError::internal("a queue without a number"))
    }

    /// Carries out the `Put` of a `creator`. It goes on when the caller leaves, and so counts against the quota until it is done.
    pub(crate) async fn create_for_namespace(
        self,
        creator: Creator<'_>,
        mut put: CatalogueCommand,
    ) -> Result<Option<QueueId>, ServiceError> {
        self.core.cluster.refresh().await?;
        let CatalogueCommand::Put { name, labels, .. } = &mut put else {
            return Err(ServiceError::internal("a creation is no Put"));
        };
        let stored = self.queues().name_to_create(
            creator.namespace,
            name,
            &|name| self.core.queues.any_queue(name),
            |name| self.caller.directory.find(name).is_some(),
        )?;
        if self.core.queues.any_queue(&stored).is_some() {
            return Err(self.refusal_of_existing(&stored));
        }
        self.check_inherits_nothing(&stored)?;
        (*name, *labels) = (stored.as_str().into(), creators::created_by(creator, labels));
        let (core, caller, namespace) =
            (self.core.clone(), self.caller.clone(), creator.namespace.to_owned());
        run_to_end(async move {
            let declarations = Declarations::new(&core, &caller);
            let pending = core.creations.admit(&core, &namespace, &stored)?;
            let outcome = declarations
                .queues()
                .change_and_log(put, |queue| tracing::info!(queue, "queue created"))
                .await;
            drop(pending);
            match outcome {
                Ok(_) => core.topics.note_queue_owners().await,
                Err(ServiceError::QueueExists(_)) => return Err(declarations.refusal_of_existing(&stored)),
                Err(_) => {}
            }
            outcome
        })
        .await?
    }

    fn refusal_of_existing(self, stored: &str) -> ServiceError {
        match self.caller.directory.find(stored) {
            Some(_) => ServiceError::QueueExists(stored.into()),
            None => name_taken(stored),
        }
    }

    /// Subscriptions and dead-letter policies outlive their queue, and deliver to the next one of its name. An identity must not get
    /// messages by that which it has no right to read. A key reads all of its namespace anyway.
    fn check_inherits_nothing(self, stored: &str) -> Result<(), ServiceError> {
        let Some(identity) = self.caller.directory.identity() else { return Ok(()) };
        let is_closed_source = |source: &Arc<QueueEntry>| {
            source.labels.detached_dead_letter().is_some_and(|(target, _)| target == stored)
                && source.tenant() == Some(identity.parts().0)
                && !grants::allow(source, identity, Right::Receive)
        };
        let (link, right) = if self.core.cluster.directory.all().iter().any(is_closed_source) {
            ("the dead-letter policy of a queue", Right::Receive)
        } else if self.core.topics.would_inherit_copies(identity, stored) {
            ("a subscription of a topic", Right::Manage)
        } else {
            return Ok(());
        };
        Err(ServiceError::AccessDenied(format!(
            "{link} on which {identity} lacks the right {right} still delivers to the name {stored}; choose another name, or ask \
             for that right"
        )))
    }
}

/// The namespace and the name of each queue that is on its way to the catalogue, so that concurrent calls do not pass a quota together.
#[derive(Debug, Default)]
pub(crate) struct Creations(Mutex<Vec<(String, String)>>);

/// Keeps an entry in [`Creations`].
struct Pending<'a>(&'a Creations, (String, String));

impl Creations {
    fn admit(
        &self,
        core: &DeclarationCore,
        namespace: &str,
        name: &str,
    ) -> Result<Pending<'_>, ServiceError> {
        let (mut pending, queues) = (self.0.lock(), core.cluster.directory.all());
        let stored =
            queues.iter().filter(|queue| queue.tenant() == Some(namespace)).map(|queue| &*queue.name);
        let coming = pending.iter().filter(|(own, _)| own == namespace).map(|(_, name)| name.as_str());
        let names = HashSet::<_>::from_iter(stored.chain(coming));
        if !names.contains(name) {
            core.queues.quotas.admit_queue(namespace, names.len() as u64)?;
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
