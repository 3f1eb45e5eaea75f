//! FIFO topics.

use std::sync::Arc;

use cmq_admin::DeduplicationScope;
use cmq_admin::topics::FailureCause;
use cmq_cluster::{Rules, types};
use cmq_topics::{DELIVER_WITHIN, FifoTopic, Publication, Topic, TopicError};
use futures_util::future::join_all;

use super::*;
use crate::tests::dispatch;
use crate::tests::topics::start;

#[tokio::test]
async fn targets_agree_in_order_whichever_broker_is_asked() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    let _dispatchers = Vec::from_iter(nodes.iter().map(|node| dispatch::start(&node.service)));
    let service = &nodes[0].service;
    topic(service, "t.fifo").await;
    for name in ["a.fifo", "b.fifo"] {
        queue(service, name, ROOMY).await;
        subscribe(service, "t.fifo", name, |_| ()).await;
    }
    let publishes = nodes.iter().cycle().zip(0..60).map(|(node, number)| async move {
        let body = format!("message {number}");
        (publish(&node.service, "t.fifo", message(&body)).await.unwrap().sequence_number, body)
    });
    let mut published = join_all(publishes).await;
    published.sort();
    let in_order = Vec::from_iter(published.into_iter().map(|(_, body)| body));
    assert_eq!(bodies(service, "a.fifo", 60).await, in_order);
    assert_eq!(bodies(service, "b.fifo", 60).await, in_order);
}

#[tokio::test]
async fn a_repeated_fan_out_of_what_engine_2_has_stored_makes_no_duplicate() {
    holds_unless(Fault::CopyWithoutHash, async || {
        let dir = tempfile::tempdir().unwrap();
        let config = Config { engines: 1..=2, ..Config::standalone(3, (1, [7; 32])) };
        let old = TestNode::start_as(dir.path(), config, Rules::default()).await;
        topic(&old.service, "t.fifo").await;
        for name in ["q.fifo", "standard"] {
            queue(&old.service, name, ROOMY).await;
            subscribe(&old.service, "t.fifo", name, |_| ()).await;
        }
        let first = publish(&old.service, "t.fifo", message("m")).await.unwrap();
        assert_eq!(publish(&old.service, "t.fifo", message("m")).await, Ok(first));
        old.end().await;

        let node = TestNode::start_in(dir.path(), 3, Rules::default()).await;
        let service = node.service.clone();
        service.cluster().finish_earlier_upgrades().await.unwrap();
        let (_keep_open, open) = watch::channel(());
        let topic = FifoTopic::new(
            service.cores.topics.copy_sender(),
            service.topics().topic("t.fifo").await.unwrap().id,
            open,
        );
        for _ in 0..2 {
            let mut group = topic.receive().await.unwrap().remove(0);
            assert!(topic.fan_out(&mut group).await);
            topic.hold(&group, Duration::ZERO).await;
        }
        topic.finish(topic.receive().await.unwrap().remove(0)).await;
        let backlog = async |name| status(&service, "t.fifo", name).await.backlog;
        let is_single = backlog("q.fifo").await == 1 && backlog("standard").await == 1;
        let _dispatchers = dispatch::start(&service);
        let (fifo, standard) = (take(&service, "q.fifo", 1).await, take(&service, "standard", 1).await);
        assert_eq!((fifo[0].head.group.as_deref(), standard[0].head.group.as_deref()), (Some("group"), None));
        is_single
    })
    .await;
}

#[tokio::test]
async fn a_fan_out_that_is_repeated_after_a_day_makes_no_duplicate() {
    holds_unless(Fault::TransferWithoutWatermark, async || {
        let (service, _node) = start_with_clock("t.fifo").await;
        queue(&service, "q.fifo", ROOMY).await;
        subscribe(&service, "t.fifo", "q.fifo", |_| ()).await;
        let (_keep_open, open) = watch::channel(());
        let topic = FifoTopic::new(
            service.cores.topics.copy_sender(),
            service.topics().topic("t.fifo").await.unwrap().id,
            open,
        );
        publish(&service, "t.fifo", Publication { deduplication_id: Some("a b".into()), ..message("1") })
            .await
            .unwrap();
        assert!(topic.fan_out(&mut topic.receive().await.unwrap().remove(0)).await);
        service.advance_clock(DELIVER_WITHIN).await.unwrap();
        publish(&service, "t.fifo", message("2")).await.unwrap();
        let _dispatchers = dispatch::start(&service);
        let arrived = take(&service, "q.fifo", 2).await;
        assert_eq!(arrived[0].head.deduplication_id.as_deref(), Some("a b"));
        arrived.iter().map(|copy| &copy.body).eq(["1", "2"].iter())
    })
    .await;
}

#[tokio::test]
async fn a_full_queue_holds_up_no_other_and_later_subscribers_are_skipped() {
    let (service, node) = start(1, "t.fifo").await;
    for (name, room) in [("small.fifo", 3), ("large.fifo", ROOMY)] {
        queue(&service, name, room).await;
        subscribe(&service, "t.fifo", name, |_| ()).await;
    }
    service.queues().send("small.fifo", vec![types::Outgoing::text("0")]).await.unwrap();
    for body in ["1", "2", "3"] {
        publish(&service, "t.fifo", message(body)).await.unwrap();
    }
    queue(&service, "late.fifo", ROOMY).await;
    subscribe(&service, "t.fifo", "late.fifo", |_| ()).await;

    let _dispatchers = dispatch::start(&service);
    publish(&service, "t.fifo", message("4")).await.unwrap();
    assert_eq!(bodies(&service, "large.fifo", 4).await, ["1", "2", "3", "4"]);
    assert_eq!(bodies(&service, "late.fifo", 1).await, ["4"]);
    let is_full =
        |row: &SubscriptionStatus| row.failure.as_ref().is_some_and(|it| it.cause == FailureCause::QueueFull);
    until_status(&service, "t.fifo", "small.fifo", |it| it.backlog == 2 && is_full(it)).await;
    assert_eq!(bodies(&service, "small.fifo", 5).await, ["0", "1", "2", "3", "4"]);
    node.end().await;
}

#[tokio::test]
async fn a_new_deduplication_scope_moves_no_group() {
    let (service, node) = start(3, "t.fifo").await;
    let homes = |topic: Arc<Topic>| [0, 1, 2].map(|group| topic.entry.home(Some(group)));
    let before = homes(service.topics().topic("t.fifo").await.unwrap());
    let change = service.topics().update_topic::<TopicError>("t.fifo", |settings, _| {
        settings.fifo = Some(DeduplicationScope::MessageGroup);
        Ok(())
    });
    change.await.unwrap();
    assert_eq!(homes(service.topics().topic("t.fifo").await.unwrap()), before);
    let in_other_group = Publication { group: Some("other".into()), ..message("m") };
    assert_ne!(
        publish(&service, "t.fifo", message("m")).await,
        publish(&service, "t.fifo", in_other_group).await
    );
    node.end().await;
}
