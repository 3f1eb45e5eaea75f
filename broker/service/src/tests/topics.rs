//! Topics on whole nodes, by subject. Tests run on one thread, so a planted [`Fault`] reaches their dispatchers too.

mod archiving;
mod barrier;
mod bounding;
mod declaring;
mod managing;
mod ordering;
mod outboxes;
mod parking;
mod publishing;
mod redriving;
mod replaying;
mod sharing;

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::topics::{FailureCause, SubscriptionStatus};
use cmq_base::testing::{SOON, share, until};
use cmq_cluster::Rules;
use cmq_cluster::types::{Outgoing, ServiceError};
use cmq_engine::catalogue::{Labels, QueueEntry};
use cmq_engine::ledger::RemovalCause;
use cmq_replication::driver::Config;
use cmq_topics::faults::{self, Fault};
use cmq_topics::{Leased, Outbox, PushSettings, Subscription, SubscriptionKey};
use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};

use crate::Service;
use crate::testing::TestNode;
use crate::testing::topics::{bodies, endpoint, message, publish, queue, subscribe, take, topic};

const ROOMY: u64 = 1_000;

/// A node with one topic.
async fn start(shards: u16, name: &str) -> (Service, TestNode) {
    let node = TestNode::start(shards, Rules::default()).await;
    topic(&node.service, name).await;
    (node.service.clone(), node)
}

/// The same with one shard and a clock that the test turns.
async fn start_with_clock(name: &str) -> (Service, (TestNode, tempfile::TempDir)) {
    let dir = tempfile::tempdir().unwrap();
    let config = Config { is_clock_manual: true, ..Config::standalone(1, (1, [7; 32])) };
    let node = TestNode::start_as(dir.path(), config, Rules::default()).await;
    topic(&node.service, name).await;
    (node.service.clone(), (node, dir))
}

/// Runs dispatchers that hand the outbox of each HTTP subscription to the test.
fn intercept(service: &Service) -> (mpsc::UnboundedReceiver<(Outbox, PushSettings)>, watch::Sender<bool>) {
    let ((started, outboxes), (stop, stopped)) = (mpsc::unbounded_channel(), watch::channel(false));
    let push = move |outbox, settings| {
        _ = started.send((outbox, settings));
        async {}
    };
    tokio::spawn(service.clone().run(push, stopped));
    (outboxes, stop)
}

async fn next(outbox: &Outbox) -> Leased {
    outbox.receive(1).await.unwrap().remove(0)
}

async fn subscription(service: &Service, topic: &str, name: &str) -> Arc<Subscription> {
    service.topics().subscription(topic, SubscriptionKey::Name(name)).await.unwrap()
}

/// The status, with all that this broker has observed.
async fn status(service: &Service, topic: &str, name: &str) -> SubscriptionStatus {
    service.cores.topics.report_health().await;
    service
        .topics()
        .subscription_statuses(&[subscription(service, topic, name).await])
        .await
        .unwrap()
        .remove(0)
}

async fn until_status(
    service: &Service,
    topic: &str,
    name: &str,
    holds: impl Fn(&SubscriptionStatus) -> bool,
) {
    let deadline = tokio::time::Instant::now() + SOON;
    while let Some(status) = Some(status(service, topic, name).await).filter(|status| !holds(status)) {
        assert!(tokio::time::Instant::now() < deadline, "{status:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn cause(service: &Service, topic: &str, name: &str) -> Option<FailureCause> {
    status(service, topic, name).await.failure.map(|failure| failure.cause)
}

/// What the ledgers of all queues count for a cause.
async fn removed(service: &Service, cause: RemovalCause) -> u64 {
    service.cluster().catch_up().await.unwrap();
    let count =
        service.cores.cluster.node.query(move |driver| {
            driver.shard_machines().map(|shard| shard.removals().of(cause).messages).sum()
        });
    count.await.unwrap()
}

/// Asserts that a property holds, and that its check finds the planted bug.
async fn holds_unless(fault: Fault, holds: impl AsyncFn() -> bool) {
    assert!(holds().await);
    faults::activate(Some(fault));
    let is_found = !holds().await;
    faults::activate(None);
    assert!(is_found, "{fault:?} was not found");
}

/// The payer of each hidden queue that counts against a quota.
async fn charged(service: &Service) -> Vec<Option<String>> {
    let mut payers = Vec::new();
    service.cores.topics.index.for_each_charged_queue(|_, payer| payers.push(payer.map(str::to_owned))).await;
    payers
}
