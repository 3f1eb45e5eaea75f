//! The rules of a queue that another one drains.

use std::time::Duration;

use cmq_admin::topics::Secret;
use cmq_cluster::Scope;
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::catalogue::QueueEntry;

use crate::Queues;

/// The longest wait of a long poll that is shut out. It keeps consumers from spinning, and delays no shutdown.
pub(crate) const SHUT_OUT_WAIT: Duration = Duration::from_secs(1);

impl Queues<'_> {
    /// The secret of the drain key of this id, while a queue has that key.
    pub fn drain_secret(self, key_id: &str) -> Option<Secret> {
        self.caller.directory.drain_secret(key_id)
    }

    pub(crate) fn is_draining(self) -> bool {
        self.caller.directory.scope().is_some_and(Scope::is_drain)
    }

    /// Whether the caller gets no messages, because it would handle them out of order with those that have moved.
    ///
    /// Its receives are empty and do not fail: consumers still run when a move begins, and a crash would fail their rollout.
    pub(crate) fn is_shut_out(self, queue: &QueueEntry) -> bool {
        queue.attributes.kind != QueueKind::Standard
            && queue.labels.drain_key().is_some()
            && !self.is_draining()
    }

    /// Ends when the caller is shut out of a queue.
    pub(crate) async fn until_shut_out(self, queue: QueueId) {
        loop {
            let rights_change = self.caller.directory.rights_change();
            if self.caller.directory.find_id(queue).is_some_and(|latest| self.is_shut_out(&latest)) {
                return;
            }
            rights_change.await;
        }
    }

    /// The name of a queue whose dead letters the caller drains, so that a redrive finds their origin after the move.
    pub(crate) fn name_of_drained_origin(self, origin: QueueId) -> Option<String> {
        let origin = self.is_draining().then(|| self.core.cluster.directory.find_id(origin))??;
        let drained = self.caller.directory.find_id(origin.attributes.dead_letter?.queue)?;
        (drained.namespace() == origin.namespace()).then(|| origin.name.to_string())
    }
}
