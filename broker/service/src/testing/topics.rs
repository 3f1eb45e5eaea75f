//! Short forms of calls about topics, for tests.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

use std::time::Duration;

use cmq_base::testing::{SOON, share};
use cmq_cluster::types::{ReceivedMessage, ServiceError};
use cmq_engine::attributes::{self, QueueAttributes, QueueKind, QueueSettings};
use cmq_engine::catalogue::Labels;
use cmq_engine::command::StaleHandle;
use cmq_queues::quotas;
use cmq_topics::{
    DeduplicationScope, Dialect, HttpTarget, Publication, Published, SubscriptionSettings, Target,
    TopicSettings, bounds, validate,
};
use tokio::time::timeout;

use crate::Service;

/// Creates a topic, FIFO if its name says so.
pub async fn topic(service: &Service, name: &str) {
    let is_fifo = validate::is_fifo_name(name);
    let settings = TopicSettings {
        fifo: is_fifo.then_some(DeduplicationScope::Queue),
        content_based_deduplication: is_fifo,
        ..TopicSettings::default()
    };
    service.topics().create_topic(name, settings, Labels::default()).await.unwrap();
}

/// Creates a queue with room for so many messages, FIFO if its name says so.
pub async fn queue(service: &Service, name: &str, max_messages: u64) {
    let fifo = QueueKind::Fifo { deduplication: attributes::DeduplicationScope::Queue };
    let kind = if validate::is_fifo_name(name) { fifo } else { QueueKind::Standard };
    let attributes = QueueAttributes {
        kind,
        settings: QueueSettings { max_messages, max_message_bytes: 4_096, ..QueueSettings::default() },
        ..QueueAttributes::default()
    };
    service.declarations().create_queue(name, attributes, Labels::default(), None).await.unwrap();
}

/// Makes a CMQ subscription that has the name of its target queue.
pub async fn subscribe(
    service: &Service,
    topic: &str,
    name: &str,
    edit: impl FnOnce(&mut SubscriptionSettings),
) {
    let mut settings = SubscriptionSettings::new(
        Dialect::Cmq,
        service.topics().default_origin(),
        Target::Queue(name.into()),
    );
    edit(&mut settings);
    assert!(service.topics().subscribe(topic, Some(name), settings, Labels::default()).await.unwrap().is_new);
}

/// Lowers the bounds of a backlog in messages, and of the pool in bytes.
pub fn set_bounds(service: &Service, messages: u64, pool_bytes: u64) {
    service.cores.topics.bounds.set(bounds::Bounds { messages, pool_bytes }).unwrap();
}

/// Puts in force what a file of `--quotas` would hold. Usage is measured by [`cmq_topics::Topics::refresh_quota_usage`].
pub fn set_quotas(service: &Service, text: &str) {
    service.cores.queues.quotas.set_policy(quotas::Policy::parse(text).unwrap());
    service.cores.queues.update_shares();
}

/// An endpoint for tests that push nothing.
pub fn endpoint(path: &str) -> Target {
    Target::Http(HttpTarget { url: format!("http://127.0.0.1:1/{path}"), ..HttpTarget::default() })
}

/// A message that standard and FIFO topics take.
pub fn message(body: &str) -> Publication {
    Publication { body: body.to_owned().into(), group: Some("group".into()), ..Publication::default() }
}

pub async fn publish(
    service: &Service,
    topic: &str,
    message: Publication,
) -> Result<Published, ServiceError> {
    service.topics().publisher(topic).await.unwrap().publish(vec![message]).await.unwrap().remove(0)
}

/// Receives and deletes until the queue is empty, and at least so many messages.
pub async fn take(service: &Service, queue: &str, at_least: usize) -> Vec<ReceivedMessage> {
    let mut taken = Vec::new();
    let take_all = async {
        loop {
            let wait = Duration::from_secs((taken.len() < at_least).into());
            let batch =
                service.queues().receive(queue, 16, Some(wait), Some(SOON), &mut share()).await.unwrap();
            if batch.is_empty() && wait.is_zero() {
                return;
            }
            let handles = Vec::from_iter(batch.iter().map(|message| message.receipt_handle.as_str()));
            service.queues().delete(queue, &handles, StaleHandle::Refuse).await.unwrap();
            taken.extend(batch);
        }
    };
    timeout(SOON, take_all).await.expect("the messages arrive");
    taken
}

/// The bodies of what [`take`] gets.
pub async fn bodies(service: &Service, queue: &str, at_least: usize) -> Vec<String> {
    let taken = take(service, queue, at_least).await;
    taken.into_iter().map(|message| String::from_utf8(message.body.into()).unwrap()).collect()
}
