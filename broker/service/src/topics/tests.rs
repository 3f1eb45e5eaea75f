//! Topics on whole nodes, by subject. Tests run on one thread, so a planted [`Fault`] reaches their dispatchers too.

mod declaring;
mod managing;
mod ordering;
mod outboxes;
mod publishing;

use cmq_admin::topics::SubscriptionRow;
use cmq_base::testing::until;
use cmq_engine::catalogue::Labels;
use cmq_replication::driver::Config;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::faults::{self, Fault};
use super::testing::{bodies, endpoint, message, publish, queue, subscribe, take, topic};
use super::*;
use crate::Rules;
use crate::dispatch;
use crate::testing::TestNode;
use crate::types::ServiceError;

const ROOMY: u64 = 1_000;

/// A node with one topic.
async fn start(shards: u16, name: &str) -> (Service, TestNode) {
    let node = TestNode::start(shards, Rules::default()).await;
    topic(&node.service, name).await;
    (node.service.clone(), node)
}

async fn subscription(service: &Service, topic: &str, name: &str) -> Arc<Subscription> {
    service.subscription(topic, SubscriptionKey::Name(name)).await.unwrap()
}

/// The status, with all that this broker has observed.
async fn status(service: &Service, topic: &str, name: &str) -> SubscriptionRow {
    service.report_health().await;
    service.subscription_rows(&[subscription(service, topic, name).await]).await.unwrap().remove(0)
}

async fn cause(service: &Service, topic: &str, name: &str) -> Option<FailureCause> {
    status(service, topic, name).await.failure.map(|failure| failure.cause)
}

/// Asserts that a property holds, and that its check finds the planted bug.
async fn holds_unless(fault: Fault, holds: impl AsyncFn() -> bool) {
    assert!(holds().await);
    faults::ACTIVE.set(Some(fault));
    let is_found = !holds().await;
    faults::ACTIVE.set(None);
    assert!(is_found, "{fault:?} was not found");
}
