//! Changes that would drop messages.

use cmq_admin::problems::ProblemKind;
use cmq_engine::attributes::QueueSettings;

use super::problems::listed;
use super::*;

const DELETE: &str = "  deletionPolicy: Delete\n";

/// A broker whose queue `a` has one message, with a grace period that outlasts the test.
async fn with_a_message(manifest: &str) -> (Place, Running) {
    let place = Place { grace: Duration::from_secs(86_400), ..Place::new() };
    place.write("a.yaml", manifest);
    let broker = place.start().await;
    broker.send("a").await.unwrap();
    (place, broker)
}

fn attributes(broker: &Running) -> QueueAttributes {
    broker.service.queues().all()[0].attributes.clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn restoring_the_file_cancels_a_removal_even_after_a_restart() {
    let manifest = source("a", "dead", DELETE) + &queue("dead", DELETE) + &queue("empty", DELETE);
    let (place, broker) = with_a_message(&manifest).await;
    let before = broker.queues();
    place.write("a.yaml", "# truncated");
    broker.until("the end of the empty queue", |it| it.names() == ["a", "dead"]).await;
    assert_eq!(broker.send("a").await, Err(ServiceError::QueueClosed("a".into())));
    broker.end().await;

    let broker = place.start().await;
    assert_eq!(broker.metrics.held.get(), 1);
    place.write("a.yaml", &manifest);
    broker.until("the reopening", |it| it.queues() == before && it.metrics.held.get() == 0).await;
    broker.receive_and_delete("a").await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_during_downtime_wait_and_then_apply() {
    let (mut place, broker) = with_a_message(&(queue("a", "") + &queue("b", DELETE))).await;
    broker.send("b").await.unwrap();
    broker.end().await;
    place.write("a.yaml", &queue("a", "  retentionSeconds: 3600\n  delaySeconds: 1\n"));
    let broker = place.start().await;
    assert_eq!(broker.names(), ["a", "b"]);
    assert_eq!(
        attributes(&broker),
        QueueAttributes::from(QueueSettings { delay_seconds: 1, ..QueueSettings::default() })
    );
    assert_eq!(broker.metrics.held.get(), 2);
    broker.end().await;

    place.grace = Duration::from_secs(1);
    let broker = place.start().await;
    broker
        .until("both changes", |it| it.names() == ["a"] && attributes(it).settings.retention_seconds == 3_600)
        .await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shorter_retention_applies_once_the_queue_is_empty() {
    let (place, broker) = with_a_message(&queue("a", "  retentionSeconds: 1209600\n")).await;
    place.write("a.yaml", &queue("a", "  retentionSeconds: 345600\n"));
    broker.until("the warning", |it| it.metrics.held.get() == 1).await;
    broker.receive_and_delete("a").await;
    broker.until("the change", |it| attributes(it) == QueueAttributes::default()).await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_takeover_keeps_the_retention_until_somebody_writes_one() {
    let place = Place::new();
    place.write("a.yaml", "# none");
    let broker = place.start().await;
    let long =
        QueueAttributes::from(QueueSettings { retention_seconds: 1_209_600, ..QueueSettings::default() });
    broker.service.declarations().create_queue("a", long.clone(), Default::default(), None).await.unwrap();
    broker.send("a").await.unwrap();
    place.write("a.yaml", &queue("a", "  delaySeconds: 1\n  retentionSeconds:\n"));
    broker.until("the rest of the spec", |it| attributes(it).settings.delay_seconds == 1).await;
    broker.receive_and_delete("a").await;
    broker.end().await;

    // Neither a restart, an empty queue nor a grace period of 0 is consent.
    let broker = place.start().await;
    assert_eq!(
        attributes(&broker),
        QueueAttributes { settings: QueueSettings { delay_seconds: 1, ..long.settings }, ..long }
    );
    let problem = listed(&broker.service, &[ProblemKind::NotAsDeclared]).await.remove(0);
    assert!(problem.summary.contains("without retentionSeconds it lowers"), "{problem}");
    assert_eq!((broker.metrics.pending.get(), broker.metrics.held.get()), (1, 0));

    place.write("a.yaml", &queue("a", "  retentionSeconds: 345600\n"));
    broker.until("the written value", |it| attributes(it) == QueueAttributes::default()).await;
    listed(&broker.service, &[]).await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_for_a_rewind_are_protected_too() {
    let (place, broker) = with_a_message(&queue("a", "  rewindSeconds: 3600\n")).await;
    broker.receive_and_delete("a").await;
    place.write("a.yaml", &queue("a", "  retentionSeconds: 60\n  delaySeconds: 1\n"));
    broker.until("the harmless part", |it| attributes(it).settings.delay_seconds == 1).await;
    assert_eq!(attributes(&broker).rewind_reach_ms(), 3_600_000);
    place.write("a.yaml", "# truncated");
    broker.until("closing", |it| it.metrics.closing.get() == 1).await;
    broker.end().await;
    let broker = place.start().await;
    assert_eq!(broker.service.queues().describe_queue("a").await.unwrap().counts.rewindable, 1);
    broker.end().await;
}
