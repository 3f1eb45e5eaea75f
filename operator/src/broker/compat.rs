//! The released entry points for Brokers, which take the released Broker type.

use std::sync::Arc;

use cmq_crds::broker::Broker;
use kube::runtime::reflector::store::Writer;

use crate::context::Context;

pub mod build;
pub mod model;

/// Runs until `stop`, then ends once running reconciles have ended.
pub async fn controller(
    context: Arc<Context>,
    writers: Vec<Writer<Broker>>,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let feeds = context.broker_cache.mirrored_feeds(writers);
    super::run(context, feeds, stop).await;
}
