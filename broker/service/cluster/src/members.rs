//! Which brokers and how many shards the cluster has.

mod fit;

use cmq_engine::catalogue::{CatalogueCommand, Growth, MEMBERS_MAX, Member};
use cmq_model::memory::QueueMemory;
use cmq_replication::figures::Standing;

use crate::types::ServiceError;
use crate::{Cluster, run_to_end};

pub use fit::Misfit;

/// Who belongs to the cluster.
#[derive(Debug, Default)]
pub struct Membership {
    /// The members that are wanted, and those that have not left yet.
    pub members: Vec<Standing>,
    /// Whether nothing is on its way any more.
    pub is_settled: bool,
    /// Whether some group still has the vote of a volume that was replaced.
    pub is_degraded: bool,
    /// How many members store each message, where there are so many.
    pub replication_factor: u8,
    /// What queues take of each member's memory.
    pub queue_memory: Option<QueueMemory>,
}

impl Cluster<'_> {
    /// Wants these members and no others; each message stored by so many of them, one of
    /// [`REPLICATION_FACTORS`](cmq_engine::catalogue::REPLICATION_FACTORS); and at least so many shards, up to
    /// [`SHARDS_MAX`](cmq_engine::limits::SHARDS_MAX). The groups go there by themselves after the answer; see [`Cluster::members`].
    /// [`Cluster::fit`] says before whether they have the room.
    ///
    /// # Errors
    /// A slot is named twice, no member with data would stay, most voters would change, the shards do not fit into memory, or the
    /// broker cannot take the call now.
    pub async fn order(
        self,
        members: Vec<Member>,
        factor: Option<u8>,
        shards: Option<u16>,
    ) -> Result<(), ServiceError> {
        if members.len() > MEMBERS_MAX {
            return Err(ServiceError::MembersWrong);
        }
        let commands = [
            Some(CatalogueCommand::SetMembers { members }),
            factor.map(CatalogueCommand::SetReplicationFactor),
            shards.map(|shards| CatalogueCommand::Grow(Growth::to(shards))),
        ];
        self.caller.check_has_no_scope()?;
        if let Some(shards) = shards {
            self.core.check_shards(shards).await?;
        }
        let core = self.core.clone();
        let changes = async move {
            for command in commands.into_iter().flatten() {
                core.carry_out(command).await?;
            }
            Ok(())
        };
        run_to_end(changes).await?
    }

    /// Who belongs to the cluster.
    ///
    /// # Errors
    /// No majority answers, or the broker cannot take the call now.
    pub async fn members(self) -> Result<Membership, ServiceError> {
        // As far as it knew before, somebody who still votes may have left.
        self.catch_up().await?;
        let members = self.core.replica.members().await?;
        Ok(Membership {
            members: members.standings,
            is_settled: members.is_settled,
            is_degraded: members.has_lost_voter,
            replication_factor: members.replication_factor.unwrap_or(0),
            queue_memory: Some(self.core.replica.queue_memory().await?),
        })
    }
}
