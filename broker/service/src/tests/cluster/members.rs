//! Changes of the members, and who may order them.

use std::collections::BTreeMap;
use std::sync::Arc;

use cmq_admin::{Backfill, Resources};
use cmq_cluster::members::Misfit;
use cmq_cluster::types::{Outgoing, ServiceError};
use cmq_cluster::upgrade::FinishError;
use cmq_cluster::{Rules, Scope};
use cmq_engine::catalogue::{CatalogueCommand, CatalogueEvent, Member, Seat};
use cmq_replication::GroupId;
use cmq_storage::options::RESERVE_BYTES;

use crate::testing::TestNode;
use crate::testing::topics::queue;

/// In the log it would end every broker that reads it.
#[tokio::test]
async fn an_order_that_cannot_be_read_again_does_not_reach_the_log() {
    let node = TestNode::start(1, Rules::default()).await;
    let member = |slot: u8| Member { slot: slot.min(9), volume: 1, address: "".into(), zone: "".into() };
    let members = Vec::from_iter((1..=10).map(member));
    node.service.cluster().catch_up().await.unwrap();
    let applied = async || node.handle.query(|driver| driver.hash(GroupId::CATALOGUE)).await.unwrap();
    let before = applied().await;
    assert_eq!(
        node.service.cluster().order(members.clone(), None, None).await,
        Err(ServiceError::MembersWrong)
    );
    assert!(node.service.queues().change_catalogue(CatalogueCommand::SetMembers { members }).await.is_err());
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
        node.service.caller.directory.apply(CatalogueEvent::Members((1..=3).map(seat).collect()));
        assert_eq!(node.service.cluster().leave(), has_others, "{wanted:?}");
    }
    node.end().await;
}

#[tokio::test]
async fn a_caller_with_a_scope_changes_neither_the_members_nor_the_engine() {
    let node = TestNode::start(1, Rules::default()).await;
    let team = node.service.within(Arc::new(Scope::of_console("shop")));
    let refusal = ServiceError::OutOfScope("change the broker");
    assert_eq!(team.cluster().order(Vec::new(), None, Some(2)).await, Err(refusal.clone()));
    assert_eq!(team.cluster().finish_upgrade().await, Err(FinishError::Service(refusal)));
    assert_eq!(node.service.cluster().shards(), 1);
    node.end().await;
}

#[tokio::test]
async fn a_newcomer_needs_room_for_the_backlog_above_its_reserve() {
    let node = TestNode::start(1, Rules::default()).await;
    let service = &node.service;
    let member = |slot: u8| Member { slot, volume: slot.into(), address: "".into(), zone: "".into() };
    service.cluster().order(vec![member(1)], None, None).await.unwrap();
    queue(service, "q", 100).await;
    service.queues().send("q", vec![Outgoing::text("x".repeat(4_000))]).await.unwrap();
    let fit = async |room_bytes: Option<u64>| {
        let resources = |room| Resources { free_bytes: RESERVE_BYTES + room, state_memory_bytes: u64::MAX };
        let newcomers = BTreeMap::from_iter(room_bytes.map(|room| (2, resources(room))));
        service.cluster().fit(&[member(1), member(2)], None, None, &newcomers).await
    };

    let unchecked = fit(None).await.unwrap();
    let [Backfill { slot: 2, bytes, room_bytes: None }] = unchecked[..] else { panic!("{unchecked:?}") };
    assert!((4_000..5_000).contains(&bytes), "{bytes}");
    assert_eq!(fit(Some(bytes)).await, Ok(vec![Backfill { slot: 2, bytes, room_bytes: Some(bytes) }]));
    assert_eq!(fit(Some(bytes - 1)).await, Err(Misfit::Volume { slot: 2, bytes, room_bytes: bytes - 1 }));
}
