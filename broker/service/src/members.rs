//! Which brokers and how many shards the cluster has.

use cmq_engine::catalogue::{CatalogueCommand, Growth, MEMBERS_MAX, Member};
use cmq_replication::figures::Standing;

use super::types::ServiceError;
use super::{Service, run_to_end};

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
}

impl Service {
    /// Wants these members and no others; each message stored by so many of them, one of
    /// [`REPLICATION_FACTORS`](cmq_engine::catalogue::REPLICATION_FACTORS); and at least so many shards, up to
    /// [`SHARDS_MAX`](cmq_engine::limits::SHARDS_MAX). The groups go there by themselves after the answer; see [`Service::members`].
    ///
    /// # Errors
    /// A slot is named twice, no member with data would stay, most voters would change, or the broker cannot take the call now.
    pub async fn order(
        &self,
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
        let service = self.clone();
        let changes = async move {
            for command in commands.into_iter().flatten() {
                service.change_catalogue(command).await?;
            }
            Ok(())
        };
        run_to_end(changes).await?
    }

    /// Who belongs to the cluster.
    ///
    /// # Errors
    /// No majority answers, or the broker cannot take the call now.
    pub async fn members(&self) -> Result<Membership, ServiceError> {
        // As far as it knew before, somebody who still votes may have left.
        self.catch_up().await?;
        let members = self.core.replica.members().await?;
        Ok(Membership {
            members: members.standings,
            is_settled: members.is_settled,
            is_degraded: members.has_lost_voter,
            replication_factor: members.replication_factor.unwrap_or(0),
        })
    }
}

#[cfg(test)]
mod tests {
    use cmq_engine::catalogue::{CatalogueEvent, Seat};
    use cmq_replication::GroupId;

    use super::*;
    use crate::Rules;
    use crate::testing::TestNode;

    /// In the log it would end every broker that reads it.
    #[tokio::test]
    async fn an_order_that_cannot_be_read_again_does_not_reach_the_log() {
        let node = TestNode::start(1, Rules::default()).await;
        let member = |slot: u8| Member { slot: slot.min(9), volume: 1, address: "".into(), zone: "".into() };
        let members = Vec::from_iter((1..=10).map(member));
        node.service.catch_up().await.unwrap();
        let applied = async || node.handle.query(|driver| driver.hash(GroupId::CATALOGUE)).await.unwrap();
        let before = applied().await;
        assert_eq!(node.service.order(members.clone(), None, None).await, Err(ServiceError::MembersWrong));
        assert!(node.service.change_catalogue(CatalogueCommand::SetMembers { members }).await.is_err());
        assert_eq!(applied().await, before);
    }

    #[tokio::test]
    async fn clients_are_sent_only_to_members_that_stay() {
        let node = TestNode::start(1, Rules::default()).await;
        // It has slot 1.
        for (wanted, has_others) in [(&[1, 2, 3][..], true), (&[2], true), (&[1], false)] {
            let seat = |slot| {
                let member = Member { slot, volume: 1, address: "".into(), zone: "".into() };
                Seat { member, life: 0, former: None, is_wanted: wanted.contains(&slot) }
            };
            node.service.directory.apply(CatalogueEvent::Members((1..=3).map(seat).collect()));
            assert_eq!(node.service.leave(), has_others, "{wanted:?}");
        }
        node.end().await;
    }
}
