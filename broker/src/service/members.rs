//! Which brokers and how many shards the cluster has.

use cmq_engine::catalogue::{CatalogueCommand, Growth, Member, Seat};

use super::Service;
use super::types::ServiceError;

/// A node, how many groups have its vote, and how many it only follows.
pub type Standing = (Seat, u16, u16);

impl Service {
    /// Wants these members and no others. The groups go there by themselves after the answer; see [`Service::members`].
    ///
    /// # Errors
    /// A slot is named twice, no member with data would stay, most voters would change, or the broker cannot take the call now.
    pub async fn set_members(&self, members: Vec<Member>) -> Result<(), ServiceError> {
        self.change_catalogue(CatalogueCommand::SetMembers { members }, "", "").await.map(drop)
    }

    /// Adds shards until there are so many, up to [`SHARDS_MAX`](cmq_engine::limits::SHARDS_MAX). None is ever taken away.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub(crate) async fn grow(&self, shards: u16) -> Result<(), ServiceError> {
        self.change_catalogue(CatalogueCommand::Grow(Growth::to(shards)), "", "").await.map(drop)
    }

    /// The members that are wanted, and those that have not left yet; and whether nothing is on its way any more.
    ///
    /// # Errors
    /// No majority answers, or the broker cannot take the call now.
    pub async fn members(&self) -> Result<(Vec<Standing>, bool), ServiceError> {
        // As far as it knew before, somebody who still votes may have left.
        self.catch_up().await?;
        Ok(self.inner.node.query(|driver| driver.membership()).await?)
    }
}
