//! Finishes an upgrade before its timer does: on request, or because the version in force is too old to serve under.

use std::time::Duration;

use cmq_engine::catalogue::CatalogueCommand;
use cmq_engine::version::{EngineVersion, SERVED_SINCE};
use cmq_replication::NodeId;
use tokio::time::{Instant, sleep};

use crate::types::ServiceError;
use crate::{Cluster, ClusterCore};

/// Time for the shards to follow the catalogue to a new engine version.
const SHARDS_FOLLOW_WITHIN: Duration = Duration::from_secs(3);
const POLL_PAUSE: Duration = Duration::from_millis(10);

/// Why an upgrade is not finished.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum FinishError {
    /// These members could not read the new version, or cannot say so.
    #[error(
        "nodes {0:?} are unreachable or run an older version: start, upgrade or remove them, and retry. Nothing was changed"
    )]
    MembersNotReady(Vec<NodeId>),
    /// The broker cannot take the call now.
    #[error(transparent)]
    Service(#[from] ServiceError),
}

impl Cluster<'_> {
    /// Puts the newest engine version of this program into force in all groups, and returns it. Idempotent.
    ///
    /// # Errors
    /// A member does not know that version or is unreachable, or the broker cannot take the call now.
    pub async fn finish_upgrade(self) -> Result<u32, FinishError> {
        let (ruling, wait) = self.engine().await?;
        let number = wait.map_or(ruling, |wait| wait.version);
        if self.raise_engine(EngineVersion { number, program: env!("CARGO_PKG_VERSION").into() }).await? {
            tracing::info!(engine_version = number, "the upgrade was finished on request");
        }
        Ok(number)
    }

    /// Brings all groups to [`SERVED_SINCE`], unless they have reached it.
    ///
    /// No other method asks for an engine version up to that one. So this one must succeed before anything else changes the state.
    ///
    /// # Errors
    /// As [`Cluster::finish_upgrade`].
    pub async fn finish_earlier_upgrades(self) -> Result<(), FinishError> {
        let is_done = self.core.replica.all_groups_have_reached(SERVED_SINCE).await;
        if !is_done.map_err(ServiceError::from)? && self.raise_engine(EngineVersion::oldest_served()).await? {
            tracing::info!(
                engine_version = SERVED_SINCE,
                "the data was raised to the oldest engine version under which this broker serves"
            );
        }
        Ok(())
    }

    /// Ends when all groups have reached the version. Returns whether this call has raised it.
    async fn raise_engine(self, next: EngineVersion) -> Result<bool, FinishError> {
        self.caller.check_has_no_scope()?;
        // A stale catalogue could lack a member.
        self.core.refresh().await?;
        let version = next.number;
        let is_new = self.engine().await?.0 < version;
        if is_new {
            let unready =
                self.core.replica.members_without_engine(version).await.map_err(ServiceError::from)?;
            if !unready.is_empty() {
                return Err(FinishError::MembersNotReady(unready));
            }
            self.core.carry_out(CatalogueCommand::Raise(next)).await?;
        }
        self.core.wait_for_engine(version).await?;
        Ok(is_new)
    }
}

impl ClusterCore {
    async fn wait_for_engine(&self, version: u32) -> Result<(), ServiceError> {
        let deadline = Instant::now() + SHARDS_FOLLOW_WITHIN;
        while !self.replica.all_groups_have_reached(version).await? {
            if Instant::now() > deadline {
                return Err(ServiceError::Busy("the upgrade is final, but some shards have yet to follow"));
            }
            sleep(POLL_PAUSE).await;
        }
        Ok(())
    }
}
