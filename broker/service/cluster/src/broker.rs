//! What any caller may know of this broker, the rate of its management calls, and its leaving.

use std::sync::atomic::Ordering;

use cmq_replication::membership::upgrade::EngineWait;

use crate::types::ServiceError;
use crate::uuid::Uuids;
use crate::{AccountId, Cluster, Rules, refusals};

impl<'a> Cluster<'a> {
    /// Counts a client's call that is about queues rather than messages.
    ///
    /// # Errors
    /// There are more of them than the broker is meant to take.
    pub fn admit_management(self) -> Result<(), ServiceError> {
        if self.core.limiter.manage() {
            return Ok(());
        }
        self.core.note_refusal(refusals::Limit::ManageRate);
        Err(ServiceError::ManageRate)
    }

    /// Sends clients to the other brokers with their next calls; says whether there are any.
    pub fn leave(self) -> bool {
        let has_others = !self.caller.directory.wanted_beside(self.core.node.id()).is_empty();
        self.core.is_leaving.store(has_others, Ordering::Relaxed);
        has_others
    }

    /// Whether clients should call other brokers, because this one leaves or cannot serve them.
    pub fn sends_clients_away(self) -> bool {
        self.core.is_leaving.load(Ordering::Relaxed) || self.core.node.sends_clients_away()
    }

    /// Shards of the broker, as far as this node has heard.
    pub fn shards(self) -> u16 {
        self.caller.directory.shards()
    }

    /// The time of queues, in Unix milliseconds, and whether it only moves when it is turned.
    pub fn clock(self) -> (u64, bool) {
        self.core.node.clock()
    }

    /// What holds for the calls of clients.
    pub fn rules(self) -> &'a Rules {
        &self.core.rules
    }

    /// Identity of the cluster, which its volumes remember; None: the catalogue of this volume was never founded.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn founded(self) -> Result<Option<u128>, ServiceError> {
        let id =
            self.core.replica.cluster_id().await?.ok_or(ServiceError::Busy("the catalogue is not here"))?;
        Ok(Some(id).filter(|id| *id != 0))
    }

    /// Identity of the cluster.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn cluster_id(self) -> Result<u128, ServiceError> {
        self.founded().await?.ok_or(ServiceError::Busy("the cluster is being founded"))
    }

    /// The engine version that rules, and what a newer one waits for.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn engine(self) -> Result<(u32, Option<EngineWait>), ServiceError> {
        Ok(self.core.replica.engine().await?)
    }

    /// What makes UUIDs of numbers.
    ///
    /// # Errors
    /// The cluster is not founded yet.
    pub fn uuids(self) -> Result<Uuids, ServiceError> {
        self.core.uuids()
    }

    /// Waits until this broker has everything that any of its cluster answered before.
    ///
    /// # Errors
    /// No majority answers in time, or the broker cannot take the call now.
    pub async fn catch_up(self) -> Result<(), ServiceError> {
        self.core.catch_up().await
    }

    /// The account in URLs and ARNs.
    pub fn account(self) -> AccountId {
        self.core.rules.account
    }
}
