//! Rewinds and redrives are numbered, in the catalogue and on each shard. Either may lose its numbers.

use std::time::Duration;

use cmq_base::testing::SOON;
use cmq_cluster::Rules;
use cmq_cluster::types::Outgoing;
use cmq_engine::attributes::QueueSettings;
use cmq_engine::command::StaleHandle;
use cmq_engine::message::LaneId;
use cmq_service::Service;
use cmq_service::testing::TestNode;

use super::*;

/// Receives and deletes what is ready, and answers the bodies in order.
async fn consume(service: &Service, queue: &str) -> Vec<Bytes> {
    let mut bodies = Vec::new();
    while let Some(message) =
        service.queues().receive(queue, 1, None, None, &mut share()).await.unwrap().pop()
    {
        let deleted = service.queues().delete(queue, &[&message.receipt_handle], StaleHandle::Refuse).await;
        assert_eq!(deleted, Ok(vec![Ok(())]));
        bodies.push(message.body);
    }
    bodies.sort();
    bodies
}

async fn wait_for_redrive(service: &Service, queue: &str) {
    let wait = async {
        while service.triage().redrive_progress(queue).await.unwrap().progress.is_running {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(SOON, wait).await.unwrap();
}

/// A node with the queues `orders`, which can be rewound, and `other`.
async fn with_two_queues(dir: &Path) -> TestNode {
    let node = TestNode::start_in(dir, 1, Rules::default()).await;
    let attributes =
        QueueAttributes::from(QueueSettings { rewind_seconds: 3_600, ..QueueSettings::default() });
    for name in ["orders", "other"] {
        node.service
            .declarations()
            .create_queue(name, attributes.clone(), Default::default(), None)
            .await
            .unwrap();
    }
    node
}

fn lost_row(group: KeyPrefix) -> Vec<Write> {
    vec![bad(Tree::State, group.row(&RowKey::Queue(EPOCH)))]
}

async fn damage_and_repair(node: TestNode, dir: &Path, damage: Vec<Write>) -> TestNode {
    node.end().await;
    edit_all(dir, damage);
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    TestNode::start_in(dir, 1, Rules::default()).await
}

#[tokio::test]
async fn an_old_segment_beside_a_newer_one_keeps_no_message_twice() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let node = with_two_queues(dir).await;
    let start = node.service.queues().find("orders").await.unwrap().created_ms / 1_000;
    node.service.queues().send("orders", vec![Outgoing::text("one")]).await.unwrap();
    consume(&node.service, "orders").await;
    node.end().await;
    let segment = SHARD.row(&RowKey::Lane(EPOCH, LaneId(2)));
    let old = store(dir).get(Tree::State, &segment).unwrap().expect("it is kept there");

    let node = TestNode::start_in(dir, 1, Rules::default()).await;
    node.service.queues().rewind_queue("orders", start).await.unwrap();
    node.service.queues().send("orders", vec![Outgoing::text("two")]).await.unwrap();
    consume(&node.service, "orders").await;
    let damage = vec![Write::Put(Tree::State, segment, old), bad(Tree::Meta, keys::hard_state(SHARD.group))];
    let node = damage_and_repair(node, dir, damage).await;
    assert_eq!(node.service.queues().describe_queue("orders").await.unwrap().counts.rewindable, 2);
    node.service.queues().rewind_queue("orders", start).await.unwrap();
    assert_eq!(consume(&node.service, "orders").await, ["one", "two"]);
    node.end().await;
}

/// Rewinds and redrives `orders`, sends one more message, and loses its row in a group. `name` is what it is called then.
async fn old_orders_are_not_repeated_and_new_ones_are_done(group: KeyPrefix, name: &str) {
    let dir = tempfile::tempdir().unwrap();
    let node = with_two_queues(dir.path()).await;
    let service = &node.service;
    let start = service.queues().find("orders").await.unwrap().created_ms / 1_000;
    service.queues().send("orders", vec![Outgoing::text("before")]).await.unwrap();
    assert_eq!(consume(service, "orders").await, ["before"]);
    service.queues().rewind_queue("orders", start).await.unwrap();
    assert_eq!(consume(service, "orders").await, ["before"]);
    service.triage().redrive("orders", Some("other"), None).await.unwrap();
    wait_for_redrive(service, "orders").await;
    service.queues().send("orders", vec![Outgoing::text("later")]).await.unwrap();

    let node = damage_and_repair(node, dir.path(), lost_row(group)).await;
    let service = &node.service;
    wait_for_redrive(service, name).await;
    assert_eq!(consume(service, name).await, ["later"]);
    service.queues().rewind_queue(name, start).await.unwrap();
    assert_eq!(service.queues().describe_queue(name).await.unwrap().counts.active, 2);
    service.triage().redrive(name, Some("other"), None).await.unwrap();
    wait_for_redrive(service, name).await;
    assert_eq!(consume(service, "other").await, ["before", "later"]);
    node.end().await;
}

#[tokio::test]
async fn a_shard_learns_from_the_catalogue_what_it_has_done() {
    old_orders_are_not_repeated_and_new_ones_are_done(SHARD, "orders").await;
}

#[tokio::test]
async fn a_row_that_is_older_than_a_redrive_moves_no_later_message() {
    let dir = tempfile::tempdir().unwrap();
    let node = with_two_queues(dir.path()).await;
    node.service.queues().describe_queue("orders").await.unwrap();
    node.end().await;
    let key = SHARD.row(&RowKey::Queue(EPOCH));
    let old = store(dir.path()).get(Tree::State, &key).unwrap().unwrap();
    let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
    node.service.triage().redrive("orders", Some("other"), None).await.unwrap();
    wait_for_redrive(&node.service, "orders").await;
    node.service.queues().send("orders", vec![Outgoing::text("later")]).await.unwrap();

    // As a gap in the log leaves it. Something else must be wrong for a repair to begin.
    let damage = vec![Write::Put(Tree::State, key, old), bad(Tree::Meta, keys::hard_state(SHARD.group))];
    let node = damage_and_repair(node, dir.path(), damage).await;
    wait_for_redrive(&node.service, "orders").await;
    assert_eq!(consume(&node.service, "orders").await, ["later"]);
    node.end().await;
}

#[tokio::test]
async fn the_catalogue_learns_from_the_shards_what_it_has_ordered() {
    old_orders_are_not_repeated_and_new_ones_are_done(CATALOGUE, "recovered-0").await;
}

#[tokio::test]
async fn a_redrive_that_runs_keeps_its_target_and_takes_no_later_message() {
    let dir = tempfile::tempdir().unwrap();
    let node = with_two_queues(dir.path()).await;
    node.service.queues().send("orders", ["a", "b", "c"].map(Outgoing::text).into()).await.unwrap();
    node.service.triage().redrive("orders", Some("other"), Some(1)).await.unwrap();
    node.service.queues().send("orders", vec![Outgoing::text("later")]).await.unwrap();

    let node = damage_and_repair(node, dir.path(), lost_row(SHARD)).await;
    wait_for_redrive(&node.service, "orders").await;
    assert_eq!(consume(&node.service, "other").await, ["a", "b", "c"]);
    assert_eq!(consume(&node.service, "orders").await, ["later"]);
    node.end().await;
}
