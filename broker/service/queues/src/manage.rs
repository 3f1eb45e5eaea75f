//! Lists, describes, changes, purges and deletes queues.

use std::sync::Arc;

use cmq_admin::names::{Naming, split};
use cmq_cluster::trail::Object;
use cmq_cluster::types::{IfInUse, NAME_BYTES_MAX, QueueDescription, QueuePage, ServiceError};
use cmq_cluster::{failure, run_to_end};
use cmq_engine::attributes::{AttributesPatch, DEAD_LETTER_SOURCES_MAX, QueueId};
use cmq_engine::catalogue::{CatalogueCommand, LabelChange, PutMode, QueueEntry};
use cmq_engine::limits::LABELS_BYTES_MAX;
use cmq_replication::{Reply, Request};

use crate::Queues;

/// Bytes of the labels in one call: all that a queue has may go, and as many come.
const CHANGED_LABELS_BYTES_MAX: usize = 2 * LABELS_BYTES_MAX;

impl Queues<'_> {
    /// All queues, in the order of their names.
    pub fn all(self) -> Vec<Arc<QueueEntry>> {
        self.caller.directory.all()
    }

    /// Whether there is a queue whose name differs from this one only in upper and lower case.
    pub fn has_other_case(self, name: &str) -> bool {
        self.caller.directory.has_folded(name) && self.caller.directory.find(name).is_none()
    }

    /// Changes single attributes and labels of a queue, all in one step or none; what is not named stays, also what
    /// somebody else changes at the same time. A label without a text is removed.
    ///
    /// # Errors
    /// Queue missing or declared, attributes that do not go together, labels too large, dead-letter rules, or the broker cannot take the
    /// call now.
    pub async fn change_queue(
        self,
        name: &str,
        patch: AttributesPatch,
        labels: Vec<LabelChange>,
    ) -> Result<QueueId, ServiceError> {
        self.patch(name, patch, labels, None).await
    }

    /// Changes a label whose new text was made from the queue as it was `read`.
    ///
    /// # Errors
    /// As [`Queues::change_queue`], or the queue has changed since.
    pub async fn rewrite_label(self, read: &QueueEntry, label: LabelChange) -> Result<(), ServiceError> {
        self.patch(&read.name, AttributesPatch::default(), vec![label], Some(read.revision)).await.map(drop)
    }

    async fn patch(
        self,
        name: &str,
        patch: AttributesPatch,
        labels: Vec<LabelChange>,
        revision: Option<u64>,
    ) -> Result<QueueId, ServiceError> {
        let sources_max = self.caller.sources_max;
        let command = CatalogueCommand::Patch { name: name.into(), patch, labels, sources_max, revision };
        let id = self.change_and_log(command, |queue| tracing::info!(queue, "queue changed")).await?;
        id.ok_or_else(|| ServiceError::internal("a queue without a number"))
    }

    /// Deletes a queue with everything in it.
    ///
    /// # Errors
    /// Queue missing, in use as dead-letter queue, declared elsewhere, or the broker cannot take the call now.
    pub async fn delete_queue(self, name: &str, if_in_use: IfInUse) -> Result<(), ServiceError> {
        let command = CatalogueCommand::Delete { name: name.into(), unbinds: if_in_use == IfInUse::Unbind };
        self.change_and_log(command, |queue| tracing::info!(queue, "queue deleted")).await?;
        Ok(())
    }

    /// Drops every message of a queue, in whatever state; also of a declared one. Handles of before are stale. Messages
    /// sent after the answer stay.
    ///
    /// # Errors
    /// Queue missing, purged a moment ago (`--purge-wait`), or the broker cannot take the call now.
    pub async fn purge_queue(self, name: &str) -> Result<(), ServiceError> {
        let wait_ms = self.core.cluster.rules.waits.purge.as_millis() as u64;
        let command = CatalogueCommand::Purge { name: name.into(), wait_ms };
        self.change_and_log(command, |queue| tracing::info!(queue, "queue purged")).await?;
        Ok(())
    }

    /// Brings back the deleted messages of a queue that were sent at `start` (Unix seconds) or later, for all consumers;
    /// also of a declared one.
    ///
    /// # Errors
    /// Queue missing, rewinding off, a start before the reach of rewinding or in the future, or the broker cannot take
    /// the call now.
    pub async fn rewind_queue(self, name: &str, start: u64) -> Result<(), ServiceError> {
        let command = CatalogueCommand::Rewind { name: name.into(), start_ms: start.saturating_mul(1_000) };
        self.change_and_log(command, move |queue| tracing::info!(queue, start, "queue rewound")).await?;
        Ok(())
    }

    /// Changes a queue, and then calls `log` with its name. Both go on when the caller leaves.
    pub async fn change_and_log(
        self,
        mut command: CatalogueCommand,
        log: impl FnOnce(&str) + Send + 'static,
    ) -> Result<Option<QueueId>, ServiceError> {
        if self.naming() == Naming::PerNamespace {
            // Another broker may just have declared the queue that a short name means.
            self.core.cluster.refresh().await?;
            self.resolve_command(&mut command);
        }
        let (core, caller) = (self.core.clone(), self.caller.clone());
        let queue = command.queue().unwrap_or_default().to_owned();
        let change = async move {
            let queues = Queues::new(&core, &caller);
            let before = core.any_queue(&queue);
            let outcome = queues.change_catalogue(queues.with_tagged_grants(command)).await;
            if outcome.is_ok() {
                let after = core.any_queue(&queue);
                core.report_grants(Object::Queue(&queue), before.as_deref(), after.as_deref());
            }
            match outcome {
                Ok(_) => log(&queue),
                Err(ServiceError::Unknown) => {
                    tracing::warn!(queue, "a change of the queue may have been done")
                }
                Err(_) => {}
            }
            outcome
        };
        run_to_end(change).await?
    }

    /// Applies a command with stored names, within the caller's scope and its namespace's share. Returns the queue that it is about.
    pub async fn change_catalogue(self, command: CatalogueCommand) -> Result<Option<QueueId>, ServiceError> {
        let name = command.queue().unwrap_or_default().to_owned();
        let target = command.target().unwrap_or_default().to_owned();
        [command.queue(), command.target()]
            .into_iter()
            .flatten()
            .for_each(|name| self.caller.add_to_trail(Object::Queue(name)));
        // The size of a log entry is bounded by its labels, and by how many commands it has.
        if let Some(long) = [&name, &target].into_iter().find(|name| name.len() > NAME_BYTES_MAX) {
            return Err(ServiceError::QueueMissing(format!(
                "{}…",
                &long[..long.floor_char_boundary(NAME_BYTES_MAX)]
            )));
        }
        if command.label_bytes() > CHANGED_LABELS_BYTES_MAX {
            return Err(ServiceError::LabelsTooLarge(name));
        }
        // Apart, so that calls about messages do not hold what this needs.
        let command = Box::pin(self.confine(command)).await?;
        if may_fill_trash(&command) {
            self.core.cluster.pass_on_undo_time().await?;
        }
        let _reserved = self.core.reserve_for_queue(&command)?;
        let _creation = Box::pin(self.core.cluster.reserve_memory(&command)).await?;
        self.core.cluster.carry_out(command).await
    }

    /// Lists queues whose name contains `search`, in the order of names.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn list_queues(
        self,
        search: &str,
        offset: usize,
        limit: usize,
    ) -> Result<QueuePage, ServiceError> {
        self.core.cluster.refresh().await?;
        Ok(self.with_local_names(self.caller.directory.list(search, offset, limit)))
    }

    /// Lists the queues whose name contains `search` and whose dead-letter queue is `name`, in the order of names.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn list_sources(
        self,
        name: &str,
        search: &str,
        offset: usize,
        limit: usize,
    ) -> Result<QueuePage, ServiceError> {
        let target = self.find_latest(name).await?.id;
        Ok(self.with_local_names(self.caller.directory.list_sources(target, search, offset, limit)))
    }

    fn with_local_names(self, mut page: QueuePage) -> QueuePage {
        for queue in &mut page.queues {
            queue.name = self.local_queue_name(&queue.name).into();
        }
        page
    }

    /// Names of up to `limit` queues that begin with `prefix` and come behind `after`, in their order; and whether there are more.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn list_names(
        self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), ServiceError> {
        self.core.cluster.refresh().await?;
        let home = self.home();
        let matches = |entry: &QueueEntry| {
            entry.name.starts_with(prefix)
                || split(&entry.name)
                    .is_some_and(|(namespace, short)| home == Some(namespace) && short.starts_with(prefix))
        };
        let (entries, has_more) = self.caller.directory.page_after(after, limit, matches);
        Ok((names(&entries), has_more))
    }

    /// As [`Queues::list_names`], of the queues whose dead letters go to `queue`.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn list_source_names(
        self,
        queue: QueueId,
        after: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), ServiceError> {
        self.core.cluster.refresh().await?;
        let (entries, has_more) =
            self.caller.directory.page_after(after, limit, |entry| entry.is_source_of(queue));
        Ok((names(&entries), has_more))
    }

    /// Says everything about one queue.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn describe_queue(self, name: &str) -> Result<QueueDescription, ServiceError> {
        let entry = self.find_latest(name).await?;
        let counts = match self.core.cluster.node.request(Request::Count(entry.id)).await {
            Reply::Counted(counts) => counts,
            other => return Err(failure(other)),
        };
        let dead_letter = entry.attributes.dead_letter;
        // A program repeats the redrive policy at its start, also without a grant on its namespace's dead-letter queue.
        let is_own = |target: &Arc<QueueEntry>| {
            self.caller
                .directory
                .identity()
                .is_some_and(|identity| target.namespace() == Some(identity.parts().0))
        };
        let dead_letter_queue = dead_letter.and_then(|policy| {
            self.caller
                .directory
                .find_id(policy.queue)
                .or_else(|| self.core.cluster.directory.find_id(policy.queue).filter(is_own))
        });
        Ok(QueueDescription {
            id: entry.id,
            name: entry.name.to_string(),
            attributes: entry.attributes.clone(),
            labels: entry.labels.clone(),
            dead_letter_queue: dead_letter_queue.map(|queue| queue.name.to_string()),
            created_ms: entry.created_ms,
            modified_ms: entry.modified_ms,
            counts,
        })
    }
}

fn may_fill_trash(command: &CatalogueCommand) -> bool {
    use CatalogueCommand::{Delete, Purge, Withdraw};
    matches!(command.unconditional(), Purge { .. } | Delete { .. } | Withdraw { .. })
}

/// The command that stores a declared queue with the owner and the grants that it has here. A closed one stays closed.
pub fn redeclaration(queue: &QueueEntry, queues: &[Arc<QueueEntry>]) -> CatalogueCommand {
    let target =
        queue.attributes.dead_letter.and_then(|policy| queues.iter().find(|it| it.id == policy.queue));
    let put = CatalogueCommand::Put {
        name: queue.name.clone(),
        mode: PutMode::Declare,
        attributes: queue.attributes.clone(),
        // An older engine may have stored schedules that were never in force.
        labels: queue.labels.with_schedules(queue.labels.schedules()),
        dead_letter_queue: target.map(|target| target.name.clone()),
        sources_max: DEAD_LETTER_SOURCES_MAX,
        owner: queue.owner.clone(),
        recreate_wait_ms: 0,
    };
    // A late command must neither recreate the queue, nor take another team's queue of this name.
    CatalogueCommand::IfOwned {
        owners: vec![(queue.name.clone(), queue.namespace().unwrap_or_default().into())],
        note: None,
        command: put.into(),
    }
}

fn names(entries: &[Arc<QueueEntry>]) -> Vec<String> {
    entries.iter().map(|entry| entry.name.to_string()).collect()
}
