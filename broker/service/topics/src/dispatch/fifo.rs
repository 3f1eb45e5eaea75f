//! From a FIFO topic to its subscriptions.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{PAUSE_MAX, PAUSE_MIN, drain_to};
use crate::{FifoGroup, FifoTopic, LEASE};

/// Receives of one topic whose messages are on their way at once.
const BATCHES_AT_ONCE: usize = 8;

/// Fans out until the topic is closed.
pub(super) async fn run(topic: FifoTopic) {
    let mut batches = JoinSet::new();
    while let Some(groups) = topic.receive().await {
        let topic = topic.clone();
        batches.spawn(async move {
            join_all(groups.into_iter().map(|group| fan_out(&topic, group))).await;
        });
        drain_to(&mut batches, BATCHES_AT_ONCE - 1).await;
    }
    drain_to(&mut batches, 0).await;
}

/// Keeps the lease until all subscriptions have the messages. A new receive would send to all of them again.
async fn fan_out(topic: &FifoTopic, mut group: FifoGroup) {
    let mut pause = PAUSE_MIN;
    while !topic.fan_out(&mut group).await {
        if timeout(pause, topic.closed()).await.is_ok() {
            topic.hold(&group, Duration::ZERO).await;
            return;
        }
        if !topic.hold(&group, LEASE).await {
            return;
        }
        pause = PAUSE_MAX.min(2 * pause);
    }
    topic.finish(group).await;
}
