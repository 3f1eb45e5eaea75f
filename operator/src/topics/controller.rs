//! The watches and work queues of one kind.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, future};
use kube::runtime::controller::{Config, Controller};
use kube::runtime::watcher::Event;

use super::reconcile::reconcile;
use super::{Declarable, twins};
use crate::consent::InForce;
use crate::context::Context;
use crate::finalizer;
use crate::retry::Failures;
use crate::verdict::Verdict;
use crate::wakes::{Key, Wakes};
use crate::watch::{Cache, Objects, Scope};

/// Concurrent reconciles in one part of the scope.
const CONCURRENCY: u16 = 32;
/// Changes of an object within this time cause one reconcile.
const DEBOUNCE: Duration = Duration::from_millis(200);

/// What the operator keeps in memory about the objects of a kind.
pub(crate) struct Tracked<K: Declarable> {
    cache: Cache<K>,
    /// A work queue for each part of the scope.
    wakes: Vec<Arc<Wakes>>,
    failures: Failures,
}

impl<K: Declarable> Tracked<K> {
    pub(super) fn new(scope: &Scope) -> Self {
        let wakes = scope.parts().iter().map(|_| Arc::default()).collect();
        Self { cache: Cache::new(scope), wakes, failures: Failures::default() }
    }

    pub(super) fn view(&self) -> Objects<'_, K, InForce<K>> {
        self.cache.objects()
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
        let objects = self.view().filter(|object| object.bound_broker().as_ref() == Some(broker));
        objects.iter().filter_map(|object| object.meta().namespace.clone()).collect()
    }

    pub(super) fn has_finalizers_in(&self, namespace: &str) -> bool {
        self.view()
            .any(|object| object.meta().namespace.as_deref() == Some(namespace) && finalizer::is_set(object))
    }
}

/// Schedules a reconcile of an object.
pub(super) fn requeue<K: Declarable>(context: &Context, key: Key) {
    context.wake(&K::tracked(context).wakes, key);
}

/// Runs a controller for each part of the scope until `stop`.
pub(super) async fn run<K: Declarable>(
    context: Arc<Context>,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let tracked = K::tracked(&context);
    let parts = context.settings.scope.parts().into_iter().zip(tracked.cache.feeds()).zip(&tracked.wakes);
    let controllers = parts.map(|((part, feed), wakes)| {
        let (store, watching) = (feed.store(), context.clone());
        let objects = feed.watch(&context.client, part, move |event| {
            if let Event::Delete(object) = event {
                K::tracked(&watching).failures.forget(&Key::of(object));
                // Their deletion may have waited for this object.
                object.queues().into_iter().for_each(|queue| watching.wake_queue(queue));
                for successor in twins::<K>(&watching, object, false) {
                    requeue::<K>(&watching, Key::of(&*successor));
                }
            }
        });
        Controller::for_stream(objects, store)
            .reconcile_on(wakes.clone().stream())
            .with_config(Config::default().concurrency(CONCURRENCY).debounce(DEBOUNCE))
            .graceful_shutdown_on(stop.clone())
            .run(reconcile::<K>, |_, error, _| match *error {}, context.clone())
            .for_each(|result| async {
                if let Err(error) = result {
                    tracing::debug!(kind = K::LABEL, %error, "an object was not reconciled");
                }
            })
    });
    future::join_all(controllers).await;
}
