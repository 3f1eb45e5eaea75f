//! The objects of one of our kinds as the watch last saw them, each with the spec that is in force.

use std::sync::Arc;
use std::time::Duration;

use kube::runtime::reflector::store::WriterDropped;
use kube::runtime::reflector::{self, ObjectRef, Store};
use parking_lot::Mutex;
use tokio::time::timeout;

use super::{Feed, Scope, Watchable};
use crate::consent::InForce;
use crate::wakes::Key;

/// Time between two looks at whether a store is filled.
const FILLED_LOOKS_EVERY: Duration = Duration::from_millis(100);

/// A store for each part of the scope. It may be behind the API server, so whatever decides about a deletion is read there.
pub(crate) struct Cache<K: Watchable> {
    stores: Vec<Store<InForce<K>>>,
    feeds: Mutex<Vec<Feed<K>>>,
}

impl<K: Watchable> Cache<K> {
    pub(crate) fn new(scope: &Scope) -> Self {
        let parts = scope.parts().into_iter().map(|_| reflector::store());
        let (stores, feeds) = parts.map(|(store, writer)| (store, Feed { writer })).unzip();
        Self { stores, feeds: Mutex::new(feeds) }
    }

    /// What fills the store of each part. Only the first caller gets any.
    pub(crate) fn feeds(&self) -> Vec<Feed<K>> {
        std::mem::take(&mut *self.feeds.lock())
    }

    pub(crate) fn get(&self, key: &Key) -> Option<InForce<K>> {
        let key = ObjectRef::new(&key.name).within(&key.namespace);
        self.stores.iter().find_map(|store| store.get(&key)).map(Arc::unwrap_or_clone)
    }

    pub(crate) fn all(&self) -> Vec<InForce<K>> {
        self.filter(|_| true)
    }

    pub(crate) fn filter(&self, predicate: impl Fn(&K) -> bool) -> Vec<InForce<K>> {
        let found = self.stores.iter().flat_map(|store| store.state_filter(|object| predicate(object)));
        found.map(Arc::unwrap_or_clone).collect()
    }

    pub(crate) fn any(&self, predicate: impl Fn(&K) -> bool) -> bool {
        self.stores.iter().any(|store| store.find(|object| predicate(object)).is_some())
    }

    /// Returns once every part was listed. Fails if a feed is gone.
    pub(crate) async fn filled(&self) -> Result<(), WriterDropped> {
        for store in &self.stores {
            // A store wakes only the last of the tasks that wait for it.
            loop {
                if let Ok(ready) = timeout(FILLED_LOOKS_EVERY, store.wait_until_ready()).await {
                    break ready?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use cmq_crds::queue::Queue;
    use futures_util::{StreamExt, future};
    use kube::Client;
    use kube::client::Body;
    use kube::runtime::watcher::Event;
    use serde_json::json;

    use super::*;
    use crate::fixtures;

    #[tokio::test(start_paused = true)]
    async fn all_who_wait_go_on_when_it_is_filled() {
        let cache = Arc::new(Cache::<Queue>::new(&Scope::Cluster));
        let waiting = [(); 3].map(|()| cache.clone());
        let waiting = waiting.map(|cache| tokio::spawn(async move { cache.filled().await }));
        tokio::task::yield_now().await;
        let mut feeds = cache.feeds();
        feeds[0].writer.apply_watcher_event(&Event::InitDone);
        timeout(Duration::from_secs(1), future::join_all(waiting)).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_second_list_gives_no_queue_that_the_cache_lacks() {
        // Every watch has expired, and every list has one more Queue.
        let mut queues = Vec::new();
        let server = tower::service_fn(move |request: hyper::Request<Body>| {
            let body = if request.uri().query().unwrap_or_default().contains("watch=true") {
                let status =
                    json!({ "status": "Failure", "message": "too old", "reason": "Expired", "code": 410 });
                json!({ "type": "ERROR", "object": status })
            } else {
                queues.push(fixtures::queue(&format!("queue-{}", queues.len()), 0, json!({})));
                json!({ "apiVersion": "cmq.dev/v1alpha1", "kind": "QueueList", "metadata": { "resourceVersion": "1" }, "items": queues })
            };
            future::ok::<_, kube::Error>(hyper::Response::new(Body::from(format!("{body}\n").into_bytes())))
        });
        let cache = Cache::<Queue>::new(&Scope::Cluster);
        let given = cache.feeds().remove(0).watch(&Client::new(server, "shop"), None, |_| {});
        let mut given = given.filter_map(|queue| future::ready(queue.ok()));
        for name in ["queue-0", "queue-1"] {
            let queue = timeout(Duration::from_secs(600), given.next()).await.unwrap().unwrap();
            assert_eq!(Key::of(&queue), Key::new("shop", name));
            assert!(cache.get(&Key::of(&queue)).is_some(), "the controller drops what the cache lacks");
        }
    }
}
