//! Holds each namespace to its share of the catalogue. Only growth is refused.

use cmq_admin::names::Naming;
use cmq_cluster::types::{QuotaExceeded, ServiceError};
use cmq_engine::catalogue::{CatalogueCommand, QueueEntry};

use super::holdings::{Charge, Reservation, Resource};
use crate::QueueCore;

impl QueueCore {
    /// Whether namespaces are held to shares. They are opt-in, because they refuse what a broker without them accepts.
    pub fn has_shares(&self) -> bool {
        self.cluster.node.has_shares()
    }

    /// Follows a change of the two settings that ask for shares.
    pub fn update_shares(&self) {
        let has_quotas = self.quotas.ledger().is_some_and(|ledger| ledger.policy().entry_count() > 0);
        self.cluster.node.set_shares(has_quotas || self.naming() == Naming::PerNamespace);
    }

    /// Reserves what a command adds to a queue of a namespace. None: it can add nothing.
    pub(crate) fn reserve_for_queue(
        &self,
        command: &CatalogueCommand,
    ) -> Result<Option<Reservation<'_>>, ServiceError> {
        let name = command.queue().unwrap_or_default();
        let old = self.any_queue(name);
        let kept = old.as_ref().map(|old| old.labels.clone()).unwrap_or_default();
        let (tenant, labels) = match (command, old.as_ref().and_then(|old| old.namespace())) {
            (CatalogueCommand::IfOwned { command, .. }, _) => return self.reserve_for_queue(command),
            (CatalogueCommand::Put { owner: Some(owner), labels, .. }, _) => {
                let kept = kept.with_grants(labels.grants()).with_trace(labels.is_traced());
                (&*owner.object.namespace, kept.with_schedules_of(labels, self.cluster.clock().0))
            }
            (CatalogueCommand::Put { labels, .. }, _) if old.is_none() => match labels.creator_namespace() {
                Some(namespace) => (namespace, labels.clone()),
                None => return Ok(None),
            },
            (CatalogueCommand::Patch { labels, .. }, Some(namespace)) => (namespace, kept.with(labels)),
            _ => return Ok(None),
        };
        match self.reserve(tenant, Resource::Queues, labels.bytes(), old.as_deref()) {
            Ok(reservation) => Ok(Some(reservation)),
            Err((Resource::Queues, share)) => Err(QuotaExceeded::Queues(tenant.into(), share as u32).into()),
            Err(_) => Err(ServiceError::LabelsTooLarge(name.into())),
        }
    }

    /// Reserves one entry of a `kind` with `bytes` of settings, less what the tenant holds by the `old` entry that it replaces.
    ///
    /// # Errors
    /// A resource would grow beyond the tenant's share, which comes with it. A quota of queues takes the place of their share.
    pub fn reserve(
        &self,
        tenant: &str,
        kind: Resource,
        bytes: usize,
        old: Option<&QueueEntry>,
    ) -> Result<Reservation<'_>, (Resource, usize)> {
        let (holdings, limits) =
            (&self.holdings, self.quotas.ledger().map(|ledger| ledger.policy().limits(tenant)));
        let has_quota =
            |resource| resource == Resource::Queues && limits.is_some_and(|limits| limits.queues.is_some());
        let charge = Charge::new(Some(tenant), kind, bytes).beyond(old);
        let entries_max = self.cluster.replica.queues_max() as usize;
        holdings.reserve(charge, entries_max, |resource| self.has_shares() && !has_quota(resource))
    }
}
