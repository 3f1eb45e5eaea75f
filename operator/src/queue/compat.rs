//! The released entry points for Queues, which take the released Queue and Broker types.

use std::collections::BTreeMap;
use std::sync::Arc;

use cmq_admin::AccessKey;
use cmq_crds::broker::Broker;
use cmq_crds::current;
use cmq_crds::queue::Queue;
use kube::runtime::reflector::store::Writer;
use kube::runtime::watcher::Event;

use super::binding::target;
use super::status::stored_name;
use crate::compat::HasReleased;
use crate::context::Context;
use crate::neighbours::{Concerned, Neighbours, Part};
use crate::queue_state;
use crate::wakes::Key;
use crate::watch::map_event;

/// Runs until `stop`, then ends once running reconciles have ended.
pub async fn controller(
    context: Arc<Context>,
    writers: Vec<Writer<Queue>>,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let feeds = context.queue_cache.mirrored_feeds(writers);
    super::run(context, feeds, stop).await;
}

/// What the Secret holds for programs that authenticate with an access key. Pure.
pub fn entries(
    queue: &Queue,
    broker: &Broker,
    key: Option<&AccessKey>,
    authorities: Option<String>,
) -> BTreeMap<String, String> {
    let (queue, broker) = (current::Queue::from_released(queue), current::Broker::from_released(broker));
    target(&queue, &broker, stored_name(&queue)).entries(key, authorities)
}

/// What the Secret holds for programs that authenticate with their ServiceAccount token. Pure.
pub fn token_entries(
    queue: &Queue,
    broker: &Broker,
    authorities: Option<String>,
) -> BTreeMap<String, String> {
    let (queue, broker) = (current::Queue::from_released(queue), current::Broker::from_released(broker));
    target(&queue, &broker, stored_name(&queue)).token_entries(authorities)
}

/// What Queues have to do with each other: who shares a Broker, a name on the wire, a dead-letter queue.
pub mod neighbours {
    use super::{HasReleased, Key, Queue, current, queue_state};
    pub use crate::neighbours::{Concerned, Facts, Neighbours, Part};

    /// The Broker that a Queue is on: the one that it refers to, or its own.
    pub fn broker_of(queue: &Queue) -> Key {
        queue_state::broker_of(&current::Queue::from_released(queue))
    }
}

impl Neighbours {
    /// Takes an event of the watch of Queues, and says whom it concerns beside the object itself.
    pub fn queue_event(&self, part: &mut Part, event: &Event<Queue>) -> Concerned {
        self.note_queue(part, &map_event(event, current::Queue::from_released))
    }

    /// Takes an event of the watch of Brokers, and says whom it concerns beside the object itself.
    pub fn broker_event(&self, part: &mut Part, event: &Event<Broker>) -> Concerned {
        self.note_broker(part, &map_event(event, current::Broker::from_released))
    }
}
