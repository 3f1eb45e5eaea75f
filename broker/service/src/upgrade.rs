//! Finishes an upgrade before its timer does.

use std::time::Duration;

use cmq_engine::catalogue::CatalogueCommand;
use cmq_engine::version::EngineVersion;
use cmq_replication::NodeId;
use cmq_replication::membership::upgrade::EngineWait;
use tokio::time::{Instant, sleep};

use super::types::ServiceError;
use super::{Core, Service};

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

impl Service {
    /// Puts the newest engine version of this program into force in all groups, and returns it. Idempotent.
    ///
    /// # Errors
    /// A member does not know that version or is unreachable, or the broker cannot take the call now.
    pub async fn finish_upgrade(&self) -> Result<u32, FinishError> {
        // A stale catalogue could lack a member.
        self.core.refresh().await?;
        let version = match self.engine().await? {
            (ruling, None) => ruling,
            (_, Some(EngineWait { version, members, .. })) if members.is_empty() => {
                let next = EngineVersion { number: version, program: env!("CARGO_PKG_VERSION").into() };
                self.change_catalogue(CatalogueCommand::Raise(next)).await?;
                tracing::info!(engine_version = version, "the upgrade was finished on request");
                version
            }
            (_, Some(wait)) => return Err(FinishError::MembersNotReady(wait.members)),
        };
        self.core.wait_for_engine(version).await?;
        Ok(version)
    }
}

impl Core {
    async fn wait_for_engine(&self, version: u32) -> Result<(), ServiceError> {
        let deadline = Instant::now() + SHARDS_FOLLOW_WITHIN;
        while !self.replica.all_groups_support(version).await? {
            if Instant::now() > deadline {
                return Err(ServiceError::Busy("the upgrade is final, but some shards have yet to follow"));
            }
            sleep(POLL_PAUSE).await;
        }
        Ok(())
    }
}
