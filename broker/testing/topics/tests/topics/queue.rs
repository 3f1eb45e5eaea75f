//! What owners do to their queues. Each call is repeated until it is done.

use std::sync::Arc;

use cmq_cluster::types::{IfInUse, ServiceError};
use cmq_engine::attributes::{
    AttributesPatch, DeadLetterChange, DeadLetterRule, DeduplicationScope, QueueAttributes, QueueKind,
    QueueSettings, RETENTION_SECONDS,
};
use cmq_engine::catalogue::Labels;

use crate::cluster::Cluster;
use crate::plan::RECEIVES_MAX;

/// A limit of messages or of their size that no run reaches.
pub(crate) const AMPLE: u32 = 1_000_000;

pub(crate) struct Queue {
    cluster: Arc<Cluster>,
    name: String,
}

impl Queue {
    pub(crate) fn new(cluster: &Arc<Cluster>, name: String) -> Self {
        Self { cluster: cluster.clone(), name }
    }

    pub(crate) async fn create(&self, max_messages: u32) {
        let fifo = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
        let attributes = || QueueAttributes {
            kind: if self.name.ends_with(".fifo") { fifo } else { QueueKind::Standard },
            settings: QueueSettings {
                max_messages: max_messages.into(),
                retention_seconds: *RETENTION_SECONDS.end(),
                visibility_timeout_seconds: 1,
                ..QueueSettings::default()
            },
            ..QueueAttributes::default()
        };
        let create = self.cluster.retry(async |service| {
            match service.declarations().create_queue(&self.name, attributes(), Labels::default(), None).await
            {
                Err(ServiceError::QueueExists(_)) => Ok(()),
                other => other.map(drop),
            }
        });
        create.await;
    }

    pub(crate) async fn delete(&self) {
        let delete = self.cluster.retry(async |service| {
            match service.queues().delete_queue(&self.name, IfInUse::Refuse).await {
                Err(ServiceError::QueueMissing(_)) => Ok(()),
                other => other,
            }
        });
        delete.await;
    }

    pub(crate) async fn purge(&self) {
        self.cluster.retry(async |service| service.queues().purge_queue(&self.name).await).await;
    }

    pub(crate) async fn limit(&self, messages: u32, message_bytes: u32) {
        let (max_messages, max_message_bytes) = (Some(messages.into()), Some(message_bytes));
        self.change(AttributesPatch { max_messages, max_message_bytes, ..AttributesPatch::default() }).await;
    }

    pub(crate) async fn retain_for(&self, seconds: u32) {
        self.change(AttributesPatch { retention_seconds: Some(seconds), ..AttributesPatch::default() }).await;
    }

    pub(crate) async fn bind(&self, dead_letter_queue: String) {
        let rule = DeadLetterRule::MaxReceiveCount(RECEIVES_MAX);
        let dead_letter = DeadLetterChange::Bind { queue: dead_letter_queue.into(), rule };
        self.change(AttributesPatch { dead_letter, ..AttributesPatch::default() }).await;
    }

    async fn change(&self, patch: AttributesPatch) {
        self.cluster
            .retry(async |service| service.queues().change_queue(&self.name, patch.clone(), Vec::new()).await)
            .await;
    }

    pub(crate) async fn messages(&self) -> u64 {
        let counts = self
            .cluster
            .retry(async |service| service.queues().describe_queue(&self.name).await)
            .await
            .counts;
        counts.active + counts.in_flight + counts.delayed
    }
}
