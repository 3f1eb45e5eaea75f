//! The watches and work queues of one kind.

use std::sync::Arc;
use std::time::Duration;

use kube::runtime::watcher::Event;

use super::PubSubKind;
use crate::consent::InForce;
use crate::context::Context;
use crate::retry::Failures;
use crate::succession::Renamable;
use crate::verdict::Verdict;
use crate::wakes::{Key, Wakes};
use crate::watch::{Cache, Scope};
use crate::{finalizer, reconcile};

/// Concurrent reconciles in one part of the scope.
const CONCURRENCY: u16 = 32;

/// What the operator keeps in memory about the objects of a kind.
pub(crate) struct Tracked<K: PubSubKind> {
    pub(super) cache: Cache<K>,
    /// A work queue for each part of the scope.
    wakes: Vec<Arc<Wakes>>,
    failures: Failures,
}

impl<K: PubSubKind> Tracked<K> {
    pub(super) fn new(scope: &Scope) -> Self {
        let wakes = scope.parts().iter().map(|_| Arc::default()).collect();
        Self { cache: Cache::new(scope), wakes, failures: Failures::default() }
    }

    pub(super) fn wakes(&self) -> &[Arc<Wakes>] {
        &self.wakes
    }

    pub(super) fn failures(&self) -> &Failures {
        &self.failures
    }

    /// For how long the broker of an object has been failing or down.
    pub(super) fn failing_for(&self, object: &K, outcome: &Result<K::Row, Verdict>) -> Duration {
        let verdict = outcome.as_ref().err();
        verdict.map(|verdict| verdict.failing_for(&self.failures, &Key::of(object))).unwrap_or_default()
    }

    pub(super) fn namespaces_on(&self, broker: &Key) -> Vec<String> {
        let objects = self.cache.filter(|object| object.bound_broker().as_ref() == Some(broker));
        objects.iter().filter_map(|object| object.meta().namespace.clone()).collect()
    }

    pub(super) fn has_finalizers_in(&self, namespace: &str) -> bool {
        self.cache
            .any(|object| object.meta().namespace.as_deref() == Some(namespace) && finalizer::is_set(object))
    }
}

/// Schedules a reconcile of an object.
pub(super) fn requeue<K: PubSubKind>(context: &Context, key: Key) {
    context.wake(&K::tracked(context).wakes, key);
}

/// Runs a controller for each part of the scope until `stop`.
pub(super) async fn run<K: PubSubKind>(
    context: Arc<Context>,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let observer = |_: Option<&str>| {
        let context = context.clone();
        move |event: &Event<InForce<K>>| {
            if let Event::Delete(object) = event {
                // Their deletion may have waited for this object.
                object.queues().into_iter().for_each(|queue| context.wake_queue(queue));
                for successor in K::namesakes(object, &context) {
                    requeue::<K>(&context, Key::of(&successor));
                }
            }
        }
    };
    reconcile::run(&context, &K::tracked(&context).cache, CONCURRENCY, observer, stop).await;
}
