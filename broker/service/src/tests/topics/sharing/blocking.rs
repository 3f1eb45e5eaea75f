//! A declared subscription of the topic's own team misses nothing: at its bound it blocks the topic.

use std::path::Path;

use cmq_admin::DeduplicationScope;
use cmq_admin::problems::{ProblemKind, Subject};
use cmq_admin::topics::{FailureCause, Target};
use cmq_cluster::Rules;
use cmq_monitor::problems::ProblemQuery;
use cmq_topics::{DELIVER_WITHIN, LEASE};

use super::*;
use crate::Service;
use crate::testing::topics::set_quotas;
use crate::tests::dispatch;

const POOL_BYTES: u64 = 20_000;
const HOOK: &str = "shop.hook";

async fn start_in(dir: &Path, engine: u32) -> (Service, TestNode) {
    let config = Config { is_clock_manual: true, engines: 1..=engine, ..Config::standalone(3, (1, [7; 32])) };
    let node = TestNode::start_as(dir, config, Rules { has_manifests: false, ..Rules::default() }).await;
    set_bounds(&node.service, ROOMY, POOL_BYTES);
    (node.service.clone(), node)
}

async fn start_with_hook(dir: &Path, engine: u32, topic: Value) -> (Service, TestNode) {
    let (service, node) = start_in(dir, engine).await;
    declare_topic(&service, Realm::Cluster, topic).await;
    declare(&service, Realm::Cluster, "subscriptions", declared("shop", "hook", &endpoint(""))).await;
    (service, node)
}

/// Has the endpoints of all subscriptions fail for more than a day, with one copy waiting.
async fn outage(service: &Service) {
    assert!(offer(service).await.is_ok());
    for one in service.cores.topics.index.subscriptions() {
        one.activity.failed(FailureCause::EndpointFailing, "status 503", service.cluster().clock().0);
    }
    service.cores.topics.report_health().await;
    service.advance_clock(DELIVER_WITHIN + LEASE).await.unwrap();
}

/// Publishes a twentieth of the pool after a measurement, and returns how many subscriptions took it.
async fn offer(service: &Service) -> Result<usize, ServiceError> {
    service.cluster().catch_up().await.unwrap();
    service.cores.topics.measure_backlogs().await.unwrap();
    service.cores.topics.report_health().await;
    Ok(publish(service, "t", message(&"m".repeat(1_000))).await?.matched)
}

/// Counts the publishes that are acknowledged, of more than the pool takes.
async fn flood(service: &Service) -> u64 {
    let mut acknowledged = 0;
    for _ in 0..25 {
        acknowledged += u64::from(offer(service).await.is_ok());
    }
    acknowledged
}

fn blocked() -> Result<usize, ServiceError> {
    Err(ServiceError::BacklogFull(format!("subscription t/{HOOK}")))
}

async fn deliver_all(service: &Service) {
    let (mut outboxes, _dispatchers) = intercept(service);
    let (outbox, _) = outboxes.recv().await.unwrap();
    for _ in 0..status(service, "t", HOOK).await.backlog {
        outbox.ack(next(&outbox).await).await;
    }
    until_status(service, "t", HOOK, |it| it.backlog == 0).await;
}

#[tokio::test]
async fn a_webhook_that_is_down_for_a_day_holds_every_acknowledged_publish() {
    let dir = tempfile::tempdir().unwrap();
    let (service, _node) = start_with_hook(dir.path(), 6, json!({})).await;
    outage(&service).await;
    let acknowledged = 1 + flood(&service).await;
    assert_eq!(offer(&service).await, blocked());
    let shown = status(&service, "t", HOOK).await;
    assert_eq!((shown.backlog, shown.missed, shown.suspended_since_ms), (acknowledged, 0, None));
    assert!(shown.abandoned && shown.blocks_topic, "{shown:?}");

    let query = ProblemQuery { limit: 1, ..ProblemQuery::default() };
    let problem = service.monitor().problems("broker".into(), &query).await.unwrap().problems.remove(0);
    assert_eq!(problem.kind, ProblemKind::TopicBlocked);
    assert_eq!(problem.subject, Subject::topic(Some("shop"), "t", Some(HOOK)));
    assert!(problem.summary.ends_with("status 503."), "{problem}");

    deliver_all(&service).await;
    assert_eq!(offer(&service).await, Ok(1));
    assert!(!status(&service, "t", HOOK).await.blocks_topic);
}

#[tokio::test]
async fn a_fifo_topic_is_blocked_by_a_missing_queue_and_then_delivers_all_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let (service, _node) = start_in(dir.path(), 6).await;
    let topic = json!({
        "object": object("shop", "t"), "topicName": "t.fifo", "fifo": DeduplicationScope::Queue,
        "contentBasedDeduplication": true,
    });
    declare(&service, Realm::Cluster, "topics", topic).await;
    declare(&service, Realm::Cluster, "subscriptions", declared("shop", "q", &Target::Queue("q".into())))
        .await;
    let _dispatchers = dispatch::start(&service);
    let mut acknowledged = Vec::from_iter((0..3).map(|number| number.to_string().repeat(4_000)));
    for body in &acknowledged {
        publish(&service, "t.fifo", message(body)).await.unwrap();
    }
    until_status(&service, "t.fifo", "shop.q", |it| it.blocks_topic).await;
    service.cores.topics.measure_backlogs().await.unwrap();
    let refusal = ServiceError::BacklogFull("subscription t.fifo/shop.q".into());
    assert_eq!(publish(&service, "t.fifo", message("again")).await, Err(refusal));

    let mut queue = wanted("shop", "q");
    queue.definition.settings = QueueSettings::default();
    assert_eq!(
        service.declarations().declare_queues(Realm::Cluster, &[queue], Leaving::Others).await.problems,
        []
    );
    until_status(&service, "t.fifo", "shop.q", |it| it.backlog == 0).await;
    service.cores.topics.measure_backlogs().await.unwrap();
    publish(&service, "t.fifo", message("again")).await.unwrap();
    acknowledged.push("again".into());
    assert_eq!(bodies(&service, "q", 4).await, acknowledged);
}

#[tokio::test]
async fn the_backlogs_of_other_teams_neither_lower_the_bound_nor_block_the_topic() {
    let mut held = Vec::new();
    for others in [0, 4] {
        let dir = tempfile::tempdir().unwrap();
        let (service, _node) = start_with_hook(dir.path(), 6, json!({"subscribers": ["bank"]})).await;
        for name in (0..others).map(|number| format!("s{number}")) {
            declare(&service, Realm::Cluster, "subscriptions", declared("bank", &name, &endpoint(&name)))
                .await;
        }
        outage(&service).await;
        held.push(flood(&service).await);
        assert_eq!(offer(&service).await, blocked());
    }
    assert_eq!(held[0], held[1]);
}

#[tokio::test]
async fn a_refusal_names_only_the_namespace_of_another_teams_subscription() {
    let (service, _node) = start_shared().await;
    set_bounds(&service, 1, u64::MAX);
    declare_topic(&service, Realm::Cluster, json!({"subscribers": ["bank"], "whenBacklogFull": "Refuse"}))
        .await;
    declare(&service, Realm::Cluster, "subscriptions", declared("bank", "secret", &endpoint(""))).await;
    assert_eq!(offer(&service).await, Ok(1));
    let refusal = ServiceError::BacklogFull("a subscription of namespace bank".into());
    assert_eq!(offer(&service).await, Err(refusal));
}

#[tokio::test]
async fn the_queues_of_a_team_keep_room_in_its_quota() {
    let dir = tempfile::tempdir().unwrap();
    let (service, _node) = start_with_hook(dir.path(), 6, json!({})).await;
    set_queues(&service, &[("shop", "q")]).await;
    set_quotas(&service, "[{namespace: shop, backlog: 10000}]");
    flood(&service).await;
    service.topics().refresh_quota_usage().await;
    assert_eq!(offer(&service).await, blocked());
    service.queues().send("q", vec![Outgoing::text("m")]).await.unwrap();
}

#[tokio::test]
async fn a_written_suspend_counts_as_long_as_it_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let (service, _node) = start_with_hook(dir.path(), 6, json!({"whenBacklogFull": "Suspend"})).await;
    outage(&service).await;
    assert_eq!((flood(&service).await, offer(&service).await), (25, Ok(0)));
    declare_topic(&service, Realm::Cluster, json!({})).await;
    assert_eq!(offer(&service).await, blocked());
    assert_eq!(status(&service, "t", HOOK).await.suspended_since_ms, None);
}

#[tokio::test]
async fn a_suspension_of_the_last_release_stays_until_there_is_room() {
    let dir = tempfile::tempdir().unwrap();
    faults::activate(Some(Fault::DeclaredSuspended));
    let (service, node) = start_with_hook(dir.path(), 5, json!({})).await;
    outage(&service).await;
    assert_eq!((flood(&service).await, offer(&service).await), (25, Ok(0)));
    drop(service);
    node.end().await;
    faults::activate(None);

    let (service, _node) = start_in(dir.path(), 6).await;
    assert_eq!(offer(&service).await, Ok(0));
    service.cluster().finish_upgrade().await.unwrap();
    assert_eq!((flood(&service).await, offer(&service).await), (25, Ok(0)));
    deliver_all(&service).await;
    outage(&service).await;
    flood(&service).await;
    assert_eq!(offer(&service).await, blocked());
}
