//! At twice its quota, the rewind history of `bank` gives way before its subscription to a topic of `shop` misses a message.

use cmq_engine::attributes::QueueSettings;
use cmq_queues::quotas::{ESTIMATE_TRUSTED_AFTER, HISTORY_DROPPED_AFTER, LOWERED_QUOTA_GRACE};
use cmq_topics::SubscriptionKey;

use super::*;
use crate::Service;
use crate::testing::topics::set_quotas;

const QUOTAS: &str = "[{namespace: bank, backlog: 5000}]";

/// The queues `q`, `old` and `new` of `bank` keep history, and `q` subscribes.
async fn start_with_history() -> (Service, (TestNode, tempfile::TempDir)) {
    let (service, node) = start_shared().await;
    declare_topic(&service, Realm::Cluster, json!({"subscribers": ["bank"]})).await;
    let mut queues = ["q", "old", "new"].map(|name| wanted("bank", name));
    for queue in &mut queues {
        queue.definition.settings = QueueSettings { rewind_seconds: 86_400, ..QueueSettings::default() };
    }
    assert_eq!(
        service.declarations().declare_queues(Realm::Cluster, &queues, Leaving::Others).await.problems,
        []
    );
    subscribe(&service, "t", "q", |_| ()).await;
    service.queues().set_naming(Naming::PerNamespace);
    set_quotas(&service, QUOTAS);
    (service, node)
}

/// Sends and consumes one message, later than all before it.
async fn add_history(service: &Service, queue: &str, bytes: usize) {
    service.queues().send(queue, vec![Outgoing::text("m".repeat(bytes))]).await.unwrap();
    let sent_ms = take(service, queue, 1).await[0].sent_ms;
    until("the clock has moved on", || service.cluster().clock().0 > sent_ms + 1).await;
}

/// What a broker does in so many seconds.
async fn measure(service: &Service, seconds: u32) {
    for _ in 0..seconds {
        service.cores.topics.measure_backlogs().await.unwrap();
        service.topics().refresh_quota_usage().await;
        service.cores.topics.measure_backlogs().await.unwrap();
        service.cores.topics.drop_excess_history().await.unwrap();
    }
}

async fn is_subscribed(service: &Service) -> bool {
    publish(service, "t", message("m")).await.unwrap().matched == 1
}

async fn history(service: &Service, queue: &str) -> u64 {
    service.queues().describe_queue(queue).await.unwrap().counts.rewindable
}

#[tokio::test]
async fn history_gives_way_oldest_first_and_suspends_nobody() {
    holds_unless(Fault::HistorySuspends, async || {
        let (service, _node) = start_with_history().await;
        add_history(&service, "old", 6_000).await;
        add_history(&service, "new", 6_000).await;
        measure(&service, 1).await;
        let is_served = is_subscribed(&service).await;
        measure(&service, HISTORY_DROPPED_AFTER).await;
        let left = [history(&service, "old").await, history(&service, "new").await];
        is_served && left == [0, 1] && removed(&service, RemovalCause::HistoryDropped).await == 1
    })
    .await;
}

#[tokio::test]
async fn a_lowered_quota_drops_history_only_after_a_grace_period() {
    let (service, _node) = start_with_history().await;
    add_history(&service, "old", 6_000).await;
    measure(&service, 1).await;
    set_quotas(&service, "[{namespace: bank, backlog: 5}]");
    measure(&service, LOWERED_QUOTA_GRACE - 1).await;
    assert_eq!(history(&service, "old").await, 1);
    measure(&service, 1).await;
    assert_eq!(history(&service, "old").await, 0);
}

#[tokio::test]
async fn history_stays_if_no_subscription_is_at_risk() {
    let (service, _node) = start_with_history().await;
    add_history(&service, "old", 12_000).await;
    service.topics().unsubscribe("t", SubscriptionKey::Name("q")).await.unwrap();
    measure(&service, HISTORY_DROPPED_AFTER).await;
    assert_eq!(removed(&service, RemovalCause::HistoryDropped).await, 0);
}

#[tokio::test]
async fn only_undeleted_messages_suspend_even_if_their_estimate_is_wrong() {
    let (service, _node) = start_with_history().await;
    add_history(&service, "q", 20_000).await;
    for _ in 0..9 {
        assert!(is_subscribed(&service).await);
    }
    // By the ratio of messages, nine tenths of the bytes are undeleted.
    for _ in 0..=ESTIMATE_TRUSTED_AFTER {
        measure(&service, 1).await;
        assert!(is_subscribed(&service).await);
    }
    assert_eq!(history(&service, "q").await, 0);

    publish(&service, "t", message(&"m".repeat(10_000))).await.unwrap();
    measure(&service, ESTIMATE_TRUSTED_AFTER).await;
    assert!(!is_subscribed(&service).await);
}
