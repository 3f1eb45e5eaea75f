//! Measures what each namespace stores and passes through its queues, by the replicas of this broker.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::Arc;

use cmq_admin::quotas::{NamespaceTraffic, NamespaceUsage, QuotaList, Usage};
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_queues::quotas::Policy;
use cmq_queues::quotas::ledger::Footprint;
use cmq_replication::figures::SURVEY_QUEUES;
use cmq_replication::runtime::{HANGS_AFTER, QueryError};
use tokio::task::coop::consume_budget;
use tokio::time::timeout;

use crate::{TopicCore, Topics};

impl Topics<'_> {
    /// Usage and quota of each namespace in the caller's scope.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn quota_usage(self) -> Result<QuotaList, ServiceError> {
        let policy = self.core.quota_policy();
        let is_visible = |namespace: &str| {
            self.caller
                .directory
                .scope()
                .is_none_or(|scope| scope.namespaces().iter().any(|own| own == namespace))
        };
        let mut footprints = self.core.measure(&policy, is_visible).await?;
        footprints.retain(|namespace, _| is_visible(namespace));
        let traffic = self.core.traffic_by_namespace(is_visible).await?;
        let topics = self.core.index.topics();
        let mut topic_counts: BTreeMap<&str, u64> = BTreeMap::new();
        for namespace in topics.iter().filter_map(|topic| topic.namespace()) {
            *topic_counts.entry(namespace).or_default() += 1;
        }
        let row = |(namespace, footprint): (String, Footprint)| {
            let limits = policy.limits(&namespace);
            NamespaceUsage {
                queues: Usage { used: footprint.queues, limit: limits.queues.map(u64::from) },
                backlog_bytes: Usage { used: footprint.bytes, limit: limits.backlog_bytes },
                sends_per_second: limits.sends_per_second.map(NonZeroU32::get),
                topics: Some(topic_counts.get(namespace.as_str()).copied().unwrap_or(0)),
                traffic: Some(traffic.get(&namespace).copied().unwrap_or_default()),
                namespace,
            }
        };
        Ok(QuotaList { namespaces: footprints.into_iter().map(row).collect() })
    }

    /// Updates the usage by which sends are admitted. If the driver does not respond, the last measurement stays in force.
    pub async fn refresh_quota_usage(self) {
        let Some(policy) = self.core.queues.quotas.ledger().map(|ledger| ledger.policy()) else { return };
        let measured =
            self.core.measure(&policy, |namespace| policy.limits(namespace).backlog_bytes.is_some()).await;
        if let (Ok(footprints), Some(mut ledger)) = (measured, self.core.queues.quotas.ledger()) {
            ledger.record(&footprints);
        }
    }
}

impl TopicCore {
    /// Checks that a namespace is below its backlog quota, by a new measurement and so many bytes that are on their way to it.
    pub async fn check_present_backlog(&self, namespace: &str, more_bytes: u64) -> Result<(), ServiceError> {
        let policy = self.quota_policy();
        if policy.limits(namespace).backlog_bytes.is_none() {
            return Ok(());
        }
        let footprints = self.measure(&policy, |other| other == namespace).await?;
        let bytes = footprints.get(namespace).map_or(0, |footprint| footprint.bytes) + more_bytes;
        Ok(self
            .queues
            .quotas
            .ledger()
            .map_or(Ok(()), |mut ledger| ledger.check_backlog_of(namespace, bytes))?)
    }

    pub(crate) fn quota_policy(&self) -> Arc<Policy> {
        self.queues.quotas.ledger().map(|ledger| ledger.policy()).unwrap_or_default()
    }

    async fn traffic_by_namespace(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<BTreeMap<String, NamespaceTraffic>, ServiceError> {
        let mut queues = Vec::new();
        for queue in self.cluster.directory.all() {
            consume_budget().await;
            if let Some(namespace) = queue.tenant().filter(|namespace| is_wanted(namespace)) {
                queues.push((queue.id, namespace.to_owned()));
            }
        }
        let mut sums: BTreeMap<String, NamespaceTraffic> = BTreeMap::new();
        for page in queues.chunks(SURVEY_QUEUES) {
            let ids = Vec::from_iter(page.iter().map(|(id, _)| *id));
            let query = self.cluster.replica.turnovers(&ids);
            let turnovers = timeout(HANGS_AFTER, query).await.unwrap_or(Err(QueryError::Hangs))?;
            for ((_, namespace), (entered, consumed)) in page.iter().zip(turnovers) {
                let sum = sums.entry(namespace.clone()).or_default();
                sum.entered += entered;
                sum.consumed += consumed;
            }
        }
        Ok(sums)
    }

    pub(crate) async fn measure(
        &self,
        policy: &Policy,
        needs_bytes: impl Fn(&str) -> bool,
    ) -> Result<BTreeMap<String, Footprint>, ServiceError> {
        let mut footprints =
            BTreeMap::from_iter(policy.namespaces().map(|name| (name.to_owned(), Footprint::default())));
        let mut charged: BTreeMap<String, Vec<QueueId>> = BTreeMap::new();
        let mut charge = |id, payer: Option<&str>| match payer.map(|payer| (payer, charged.get_mut(payer))) {
            Some((_, Some(ids))) => ids.push(id),
            Some((payer, None)) => _ = charged.insert(payer.to_owned(), vec![id]),
            None => {}
        };
        self.index.for_each_charged_queue(&mut charge).await;
        for queue in self.cluster.directory.all() {
            consume_budget().await;
            let Some(namespace) = queue.tenant() else { continue };
            let footprint = footprints.entry(namespace.to_owned()).or_default();
            footprint.queues += 1;
            footprint.can_rewind |= queue.attributes.settings.rewind_seconds > 0;
            charge(queue.id, Some(namespace));
        }
        let mut to_measure = Vec::new();
        for (namespace, ids) in &charged {
            footprints.entry(namespace.clone()).or_default();
            if needs_bytes(namespace) {
                to_measure.extend(ids.iter().map(|id| (*id, namespace)));
            }
        }
        for page in to_measure.chunks(SURVEY_QUEUES) {
            let ids = Vec::from_iter(page.iter().map(|(id, _)| *id));
            let query = self.cluster.replica.counts(&ids);
            let counted = timeout(HANGS_AFTER, query).await.unwrap_or(Err(QueryError::Hangs))?;
            for ((_, namespace), counts) in page.iter().zip(counted) {
                footprints.get_mut(*namespace).expect("it was inserted above").add(&counts);
            }
        }
        Ok(footprints)
    }
}
