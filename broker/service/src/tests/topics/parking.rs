//! Copies that are given up, and their way back.

use cmq_admin::topics::{Format, Retry};
use cmq_cluster::walk::{BodyPart, MessageQuery};
use cmq_topics::{DELIVER_WITHIN, Dialect, GiveUpReason, LEASE, Publication};
use cmq_triage::{MessageName, MessageOrder};

use super::*;
use crate::tests::dispatch;
use crate::tests::topics::start;

pub(super) fn everything() -> MessageQuery {
    MessageQuery { body: BodyPart::Prefix(10), ..MessageQuery::all(100) }
}

#[tokio::test]
async fn a_parked_copy_keeps_its_origin_and_goes_back_to_its_subscriber_alone() {
    let (service, node) = start(3, "t").await;
    let (mut outboxes, _dispatchers) = intercept(&service);
    queue(&service, "q", ROOMY).await;
    subscribe(&service, "t", "q", |_| ()).await;
    subscribe(&service, "t", "hook", |settings| settings.target = endpoint("")).await;
    let published =
        publish(&service, "t", Publication { tags: vec!["red".into()], ..message("m") }).await.unwrap();
    let (outbox, _) = outboxes.recv().await.unwrap();
    outbox.retry(next(&outbox).await, Duration::ZERO).await;
    let second = next(&outbox).await;
    let pushed = second.message.clone();
    outbox.give_up_after(second, GiveUpReason::RetriesExhausted, "404\n").await;

    let hook = subscription(&service, "t", "hook").await;
    let parked =
        service.triage().parked_messages(&hook, everything(), MessageOrder::Stored).await.unwrap().messages;
    let origin = json!({
        "topic": "t", "subscription": "hook", "publishId": published.id.to_string(),
        "attempts": 2, "reason": "retries_exhausted", "lastError": "404\u{fffd}",
    });
    assert_eq!(json!(parked[0].origin), origin);
    let shown = status(&service, "t", "hook").await;
    assert_eq!((shown.parked, shown.backlog, shown.dropped), (1, 0, 0));

    assert_eq!(service.triage().redrive_parked(&hook, everything()).await.unwrap().done, 1);
    let again = next(&outbox).await;
    assert_eq!((&again.message, again.receive_count), (&pushed, 1));
    assert_eq!(bodies(&service, "q", 0).await, ["m"]);
    outbox.give_up(again, GiveUpReason::Expired).await;
    assert_eq!(service.triage().purge_parked(&hook, everything()).await.unwrap().done, 1);
    assert_eq!(status(&service, "t", "hook").await.parked, 0);
    node.end().await;
}

#[tokio::test]
async fn a_copy_waits_for_its_dead_letter_queue_and_can_come_back_from_it() {
    let (service, _node) = start_with_clock("t").await;
    let (mut outboxes, _dispatchers) = intercept(&service);
    subscribe(&service, "t", "hook", |settings| {
        (settings.target, settings.dead_letter_queue) = (endpoint(""), Some("dead".into()))
    })
    .await;
    publish(&service, "t", message("m")).await.unwrap();
    let (outbox, _) = outboxes.recv().await.unwrap();
    outbox.give_up(next(&outbox).await, GiveUpReason::RetriesExhausted).await;
    assert_eq!(status(&service, "t", "hook").await.backlog, 1);

    queue(&service, "dead", ROOMY).await;
    service.advance_clock(4 * LEASE).await.unwrap();
    outbox.give_up(next(&outbox).await, GiveUpReason::RetriesExhausted).await;
    let id = service.triage().messages("dead", everything()).await.unwrap().messages[0].id;
    let dead = service.triage().listed_message("dead", MessageName::Id(id), BodyPart::Whole).await.unwrap();
    assert_eq!((&*dead.origin.unwrap().subscription, dead.message.metadata), ("hook", Default::default()));
    service.queues().send("dead", vec![Outgoing::text("of nobody")]).await.unwrap();
    service.triage().redrive_message("dead", MessageName::Id(id), None).await.unwrap();
    assert_eq!(next(&outbox).await.message.body, "m");
    assert_eq!(service.triage().redrive_dead_copies("dead", None, everything()).await.unwrap().done, 0);
    assert_eq!(bodies(&service, "dead", 0).await, ["of nobody"]);
}

#[tokio::test]
async fn a_draining_subscription_parks_if_its_dead_letter_queue_is_gone() {
    let (service, node) = start(1, "t").await;
    let (mut outboxes, _dispatchers) = intercept(&service);
    subscribe(&service, "t", "hook", |it| {
        (it.target, it.dead_letter_queue) = (endpoint(""), Some("gone".into()))
    })
    .await;
    publish(&service, "t", message("m")).await.unwrap();
    _ = service
        .cores
        .topics
        .remove_subscription(&*subscription(&service, "t", "hook").await, Default::default())
        .await
        .unwrap();
    let (outbox, _) = outboxes.recv().await.unwrap();
    outbox.give_up(next(&outbox).await, GiveUpReason::RetriesExhausted).await;
    service.cores.topics.finish_removals().await.unwrap();
    let shown = status(&service, "t", "hook").await;
    assert_eq!((shown.draining, shown.parked), (true, 1));
    node.end().await;
}

#[tokio::test]
async fn the_day_of_retries_counts_from_the_first_attempt() {
    let (service, _node) = start_with_clock("t").await;
    let (mut outboxes, _dispatchers) = intercept(&service);
    subscribe(&service, "t", "hook", |settings| {
        (settings.target, settings.dialect) = (endpoint(""), Dialect::Sns)
    })
    .await;
    publish(&service, "t", message("m")).await.unwrap();
    let (outbox, settings) = outboxes.recv().await.unwrap();
    assert_eq!(settings.retry, Retry::ExponentialDecay);
    for is_expired in [false, true] {
        service.advance_clock(2 * DELIVER_WITHIN).await.unwrap();
        assert_eq!(next(&outbox).await.is_expired(), is_expired);
    }
}

#[tokio::test]
async fn the_limit_of_a_queue_applies_to_the_message_as_published() {
    for (name, target, format) in [("t", "q", Format::Cmq), ("t.fifo", "q.fifo", Format::Sns)] {
        let (service, node) = start(1, name).await;
        let _dispatchers = dispatch::start(&service);
        queue(&service, target, ROOMY).await;
        subscribe(&service, name, target, |settings| settings.format = format).await;
        for size in [4_097, 4_096] {
            publish(&service, name, message(&"\"".repeat(size))).await.unwrap();
        }
        assert!(matches!(&bodies(&service, target, 1).await[..], [envelope] if envelope.len() > 8_000));
        until_status(&service, name, target, |status| (status.parked, status.backlog) == (1, 0)).await;
        node.end().await;
    }
}
