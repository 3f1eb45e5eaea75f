//! Full backlogs, old ones, and what a deletion waits for.

use cmq_admin::topics::{FailureCause, SubscriptionDeletion, WhenBacklogFull};
use cmq_cluster::types;
use cmq_cluster::walk::MessageQuery;
use cmq_monitor::problems;
use cmq_topics::removal::Removal;
use cmq_topics::{
    BACKLOG_RETENTION, DELIVER_WITHIN, Dialect, GiveUpReason, IfSubscribed, LEASE, SubscriptionKey,
    TopicError, with_backlog_policy,
};

use super::*;
use crate::Service;
use crate::testing::topics::set_bounds;
use crate::tests::dispatch;
use crate::tests::topics::start;

async fn publish_numbers(service: &Service, topic: &str, count: usize) -> Vec<String> {
    let bodies = Vec::from_iter((0..count).map(|number| number.to_string()));
    for body in &bodies {
        publish(service, topic, message(body)).await.unwrap();
    }
    service.cores.topics.measure_backlogs().await.unwrap();
    bodies
}

async fn set_policy(service: &Service, policy: WhenBacklogFull) {
    let change = service.topics().update_topic::<TopicError>("t", |_, labels| {
        *labels = with_backlog_policy(labels, Some(policy));
        Ok(())
    });
    change.await.unwrap();
    service.cores.topics.measure_backlogs().await.unwrap();
}

#[tokio::test]
async fn a_full_backlog_refuses_before_any_copy_or_suspends_its_subscription() {
    let (service, node) = start(2, "t").await;
    set_bounds(&service, 2, u64::MAX);
    subscribe(&service, "t", "slow", |_| ()).await;
    let waiting = publish_numbers(&service, "t", 2).await;
    queue(&service, "healthy", ROOMY).await;
    subscribe(&service, "t", "healthy", |_| ()).await;
    let refusal = ServiceError::BacklogFull("subscription t/slow".into());
    assert_eq!(publish(&service, "t", message("refused")).await, Err(refusal));
    assert_eq!(cause(&service, "t", "slow").await, Some(FailureCause::BacklogFull));

    set_policy(&service, WhenBacklogFull::Suspend).await;
    publish(&service, "t", message("missed")).await.unwrap();
    assert_eq!(bodies(&service, "healthy", 0).await, ["missed"]);
    let shown = status(&service, "t", "slow").await;
    assert_eq!((shown.missed, shown.dropped, shown.suspended_since_ms.is_some()), (1, 1, true));

    let _dispatchers = dispatch::start(&service);
    queue(&service, "slow", ROOMY).await;
    assert_eq!(bodies(&service, "slow", 2).await.len(), waiting.len());
    until_status(&service, "t", "slow", |status| (status.suspended_since_ms, status.missed) == (None, 1))
        .await;
    let query = problems::ProblemQuery { limit: 1, ..Default::default() };
    let problems = service.monitor().problems("broker".into(), &query).await.unwrap().problems;
    assert!(
        problems.iter().any(|it| it.summary.starts_with("t/slow has missed 1 message in all")),
        "{problems:?}"
    );
    node.end().await;
}

#[tokio::test]
async fn a_subscription_that_was_left_behind_fails_no_publish_and_fills_no_quota() {
    let (service, node) = start(1, "t").await;
    set_bounds(&service, ROOMY, 200);
    subscribe(&service, "t", "temporary", |settings| settings.dialect = Dialect::Sns).await;
    publish_numbers(&service, "t", 5).await;
    publish_numbers(&service, "t", 3).await;
    let shown = status(&service, "t", "temporary").await;
    assert_eq!((shown.abandoned, shown.backlog, shown.missed), (true, 5, 3));
    assert_eq!(charged(&service).await.len(), 1, "the topic alone");

    set_policy(&service, WhenBacklogFull::Refuse).await;
    publish_numbers(&service, "t", 1).await;
    assert_eq!(status(&service, "t", "temporary").await.backlog, 6);
    node.end().await;
}

#[tokio::test]
async fn the_oldest_copies_go_to_the_dead_letter_queue_for_room_and_by_age() {
    let (service, _node) = start_with_clock("t").await;
    set_bounds(&service, 10, u64::MAX);
    queue(&service, "dead", ROOMY).await;
    subscribe(&service, "t", "paused", |settings| {
        (settings.target, settings.is_paused, settings.dead_letter_queue) =
            (endpoint(""), true, Some("dead".into()));
    })
    .await;
    let published = publish_numbers(&service, "t", 11).await;
    service.cores.topics.copy_sender().dead_letter_overflows().await;
    assert_eq!(bodies(&service, "dead", 0).await, published[..2]);

    service.advance_clock(BACKLOG_RETENTION + DELIVER_WITHIN).await.unwrap();
    service.cores.topics.measure_backlogs().await.unwrap();
    publish(&service, "t", message("new")).await.unwrap();
    service.cores.topics.copy_sender().dead_letter_overflows().await;
    assert_eq!(bodies(&service, "dead", 0).await, published[2..]);
    let row = status(&service, "t", "paused").await;
    assert_eq!((row.backlog, row.dead_lettered, row.dropped), (1, 11, 0));
    assert_eq!(removed(&service, RemovalCause::Removed).await, 0);
}

#[tokio::test]
async fn a_dead_letter_of_a_subscription_lives_as_long_as_its_backlog_would_have() {
    let (service, _node) = start_with_clock("t").await;
    queue(&service, "dead", ROOMY).await;
    subscribe(&service, "t", "missing", |settings| settings.dead_letter_queue = Some("dead".into())).await;
    let own_retention = service.queues().find("dead").await.unwrap().attributes.settings.retention_seconds;
    publish_numbers(&service, "t", 2).await;
    service.advance_clock(DELIVER_WITHIN).await.unwrap();
    service.cores.topics.measure_backlogs().await.unwrap();
    service.cores.topics.copy_sender().dead_letter_overflows().await;
    assert_eq!(status(&service, "t", "missing").await.dead_lettered, 2);
    assert_eq!(
        service.queues().find("dead").await.unwrap().attributes.settings.retention_seconds,
        own_retention
    );

    service.cores.cluster.catch_up().await.unwrap();
    service.advance_clock(2 * BACKLOG_RETENTION - DELIVER_WITHIN).await.unwrap();
    assert_eq!(removed(&service, RemovalCause::Expired).await, 0);
    service.advance_clock(DELIVER_WITHIN).await.unwrap();
    assert_eq!(bodies(&service, "dead", 0).await, [""; 0]);
    assert_eq!(removed(&service, RemovalCause::Expired).await, 2);
}

#[tokio::test]
async fn a_queue_gets_its_own_retention_back_when_its_dead_copies_have_gone() {
    let (service, _node) = start_with_clock("t").await;
    queue(&service, "dead", ROOMY).await;
    subscribe(&service, "t", "missing", |settings| settings.dead_letter_queue = Some("dead".into())).await;
    publish_numbers(&service, "t", 1).await;
    service.advance_clock(DELIVER_WITHIN).await.unwrap();
    service.queues().send("dead", vec![types::Outgoing::text("ordinary"); 3]).await.unwrap();
    service.cores.topics.measure_backlogs().await.unwrap();
    service.cores.topics.copy_sender().dead_letter_overflows().await;
    let days_after_a_day = async || {
        service.advance_clock(DELIVER_WITHIN).await.unwrap();
        service.cores.topics.end_dead_copies().await.unwrap();
        service.cores.cluster.catch_up().await.unwrap();
        service.declarations().retentions_of(&[service.queues().find("dead").await.unwrap()]).await.unwrap()
            [0]
            / 86_400
    };
    assert_eq!(days_after_a_day().await, 28);
    service.triage().redrive_dead_copies("dead", None, MessageQuery::all(10)).await.unwrap();
    assert_eq!(service.queues().describe_queue("dead").await.unwrap().counts.active, 3);
    assert_eq!(days_after_a_day().await, 4);
}

#[tokio::test]
async fn a_full_pool_takes_only_a_little_for_a_subscription_that_was_just_left_behind() {
    let (service, node) = start(1, "t").await;
    set_bounds(&service, ROOMY, 200_000);
    for name in ["first", "second", "third"] {
        subscribe(&service, "t", name, |settings| settings.dialect = Dialect::Sns).await;
    }
    publish(&service, "t", message(&"x".repeat(100_000))).await.unwrap();
    service.cores.topics.measure_backlogs().await.unwrap();
    subscribe(&service, "t", "newcomer", |settings| settings.dialect = Dialect::Sns).await;
    publish_numbers(&service, "t", 8).await;
    let shown = status(&service, "t", "newcomer").await;
    assert_eq!((shown.backlog, shown.missed, shown.suspended_since_ms.is_some()), (5, 3, true));
    node.end().await;
}

/// Parks three copies, with a backlog of two and no pool at all.
async fn park_beyond_the_bounds(service: &Service) -> watch::Sender<bool> {
    set_bounds(service, 2, 0);
    let (mut outboxes, dispatchers) = intercept(service);
    subscribe(service, "t", "hook", |settings| settings.target = endpoint("")).await;
    let (outbox, _) = outboxes.recv().await.unwrap();
    for _ in 0..3 {
        assert_eq!(publish(service, "t", message("m")).await.unwrap().matched, 1);
        outbox.give_up(next(&outbox).await, GiveUpReason::RetriesExhausted).await;
        service.cores.topics.measure_backlogs().await.unwrap();
        service.cores.topics.copy_sender().dead_letter_overflows().await;
    }
    dispatchers
}

fn dropped_in_metrics(service: &Service) -> u64 {
    service.cores.topics.index.totals().read().given_up.iter().map(|it| it.dropped).sum()
}

#[tokio::test]
async fn no_bound_takes_out_a_parked_copy() {
    let (service, _node) = start_with_clock("t").await;
    let _dispatchers = park_beyond_the_bounds(&service).await;
    let shown = status(&service, "t", "hook").await;
    assert_eq!((shown.parked, shown.dropped, shown.suspended_since_ms), (3, 0, None));
}

#[tokio::test]
async fn parked_copies_expire_after_14_days_and_are_counted() {
    let (service, _node) = start_with_clock("t").await;
    let _dispatchers = park_beyond_the_bounds(&service).await;
    service.advance_clock(BACKLOG_RETENTION).await.unwrap();
    until_status(&service, "t", "hook", |status| (status.parked, status.dropped) == (0, 3)).await;
    for _ in 0..2 {
        service.cores.topics.measure_backlogs().await.unwrap();
        assert_eq!(dropped_in_metrics(&service), 3);
    }
}

#[tokio::test]
async fn a_backlog_without_a_dead_letter_queue_expires_after_28_days_and_is_counted() {
    let (service, _node) = start_with_clock("t").await;
    subscribe(&service, "t", "missing", |_| ()).await;
    publish_numbers(&service, "t", 2).await;
    service.advance_clock(2 * BACKLOG_RETENTION - DELIVER_WITHIN).await.unwrap();
    service.cores.topics.measure_backlogs().await.unwrap();
    service.cores.topics.copy_sender().dead_letter_overflows().await;
    assert_eq!(status(&service, "t", "missing").await.backlog, 2);
    service.advance_clock(DELIVER_WITHIN).await.unwrap();
    until_status(&service, "t", "missing", |status| (status.backlog, status.dropped) == (0, 2)).await;
    assert_eq!(removed(&service, RemovalCause::Expired).await, 2);
}

#[tokio::test]
async fn what_expires_in_a_fifo_topic_counts_for_the_subscriptions_that_waited_for_it() {
    let (service, _node) = start_with_clock("t.fifo").await;
    subscribe(&service, "t.fifo", "early", |_| ()).await;
    publish_numbers(&service, "t.fifo", 2).await;
    service.advance_clock(BACKLOG_RETENTION).await.unwrap();
    until_status(&service, "t.fifo", "early", |status| status.dropped == 2).await;
    service.advance_clock(LEASE).await.unwrap();
    subscribe(&service, "t.fifo", "late", |_| ()).await;
    assert_eq!(status(&service, "t.fifo", "late").await.dropped, 0);
}

#[tokio::test]
async fn the_copies_of_a_deleted_subscription_are_counted() {
    let (service, _node) = start_with_clock("t").await;
    let _dispatchers = park_beyond_the_bounds(&service).await;
    publish_numbers(&service, "t", 1).await;
    service.topics().unsubscribe("t", SubscriptionKey::Name("hook")).await.unwrap();
    assert_eq!((removed(&service, RemovalCause::QueueDeleted).await, dropped_in_metrics(&service)), (4, 4));
}

#[tokio::test]
async fn a_draining_subscription_delivers_what_it_has_and_then_goes() {
    for (name, target) in [("t", "q"), ("t.fifo", "q.fifo")] {
        let (service, node) = start(1, name).await;
        subscribe(&service, name, target, |_| ()).await;
        subscribe(&service, name, "forced", |_| ()).await;
        let published = publish_numbers(&service, name, 3).await;
        let remove = async |which, policy| {
            service
                .cores
                .topics
                .remove_subscription(&*subscription(&service, name, which).await, policy)
                .await
        };
        assert_eq!(remove("forced", SubscriptionDeletion::Delete).await, Ok(Removal::Deleted { dropped: 3 }));
        assert_eq!(remove(target, SubscriptionDeletion::DeleteIfEmpty).await, Ok(Removal::Draining));
        assert_eq!(publish(&service, name, message("late")).await.unwrap().matched, 0);
        queue(&service, target, ROOMY).await;
        let _dispatchers = dispatch::start(&service);
        until("the subscription is gone", || service.cores.topics.index.subscriptions().is_empty()).await;
        assert_eq!(bodies(&service, target, 0).await, published);
        node.end().await;
    }
}

#[tokio::test]
async fn the_deletion_of_a_topic_waits_only_for_queues_that_can_take_their_copies() {
    let (service, node) = start(3, "t.fifo").await;
    queue(&service, "q.fifo", ROOMY).await;
    for name in ["q.fifo", "missing.fifo"] {
        subscribe(&service, "t.fifo", name, |_| ()).await;
    }
    let published = publish_numbers(&service, "t.fifo", 20).await;
    service.cores.topics.report_unfit(&*subscription(&service, "t.fifo", "q.fifo").await);
    assert_eq!(
        cause(&service, "t.fifo", "q.fifo").await,
        Some(FailureCause::QueueFull),
        "an outdated failure"
    );
    let _dispatchers = dispatch::start(&service);
    service.topics().delete_topic("t.fifo", IfSubscribed::Unsubscribe).await.unwrap();
    assert_eq!(bodies(&service, "q.fifo", 0).await, published);
    until("the other copies are counted", || dropped_in_metrics(&service) == 20).await;
    node.end().await;
}
