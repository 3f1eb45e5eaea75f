//! The objects of one of our kinds as the watch last saw them, each with the spec that is in force.
//!
//! A [`Cache`] has a store for each watched namespace, and a [`Feed`] is the watch that fills one. Programs that use the released API also get a
//! copy in the released type, or fill that copy themselves.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use kube::runtime::reflector::store::{Writer, WriterDropped};
use kube::runtime::reflector::{ObjectRef, Store};
use parking_lot::Mutex;

use super::{Feed, Scope, View, Watchable, filled};
use crate::consent::InForce;
use crate::wakes::Key;

/// A store for each part of the scope.
pub(crate) struct Cache<K: Watchable> {
    view: View<InForce<K>>,
    /// Fill the stores, once a controller has taken them.
    writers: Mutex<Vec<Writer<InForce<K>>>>,
    /// How many parts have a controller.
    watched: AtomicUsize,
}

impl<K: Watchable> Cache<K> {
    pub(crate) fn new(scope: &Scope) -> Self {
        let (view, writers) = View::new(scope);
        Self { view, writers: Mutex::new(writers), watched: AtomicUsize::new(0) }
    }

    /// A feed for each part of the scope. Only the first caller gets any.
    pub(crate) fn feeds(&self) -> Vec<Feed<K>> {
        self.take_writers(Feed::new, usize::MAX)
    }

    /// Makes feeds of the first `parts` writers. Readers turn to those stores only afterwards, so `feed` may put objects into them.
    pub(super) fn take_writers(
        &self,
        feed: impl FnMut(Writer<InForce<K>>) -> Feed<K>,
        parts: usize,
    ) -> Vec<Feed<K>> {
        let writers = std::mem::take(&mut *self.writers.lock());
        let feeds = Vec::from_iter(writers.into_iter().take(parts).map(feed));
        self.watched.fetch_max(feeds.len(), Ordering::SeqCst);
        feeds
    }

    pub(crate) fn objects(&self) -> Objects<'_, K, InForce<K>> {
        Objects { watched: &self.view.stores, by_hand: &[], convert: InForce::clone }
    }

    /// [`Self::objects`], but parts without a controller are read from `released`, which a program may fill itself.
    pub(crate) fn objects_or<'a, R: Watchable>(
        &'a self,
        released: &'a View<R>,
        convert: fn(&R) -> InForce<K>,
    ) -> Objects<'a, K, R> {
        let parts = self.watched.load(Ordering::SeqCst);
        Objects {
            watched: &self.view.stores[..parts],
            by_hand: released.stores.get(parts..).unwrap_or_default(),
            convert,
        }
    }
}

/// Reads a [`Cache`]. It may be behind the API server, so whatever decides about a deletion is read there.
pub(crate) struct Objects<'a, K: Watchable, R: Watchable> {
    watched: &'a [Store<InForce<K>>],
    by_hand: &'a [Store<R>],
    convert: fn(&R) -> InForce<K>,
}

impl<K: Watchable, R: Watchable> Objects<'_, K, R> {
    pub(crate) fn get(&self, key: &Key) -> Option<InForce<K>> {
        find(self.watched, key)
            .map(Arc::unwrap_or_clone)
            .or_else(|| Some((self.convert)(&*find(self.by_hand, key)?)))
    }

    pub(crate) fn all(&self) -> Vec<InForce<K>> {
        self.filter(|_| true)
    }

    pub(crate) fn filter(&self, predicate: impl Fn(&K) -> bool) -> Vec<InForce<K>> {
        let watched = self.watched.iter().flat_map(|store| store.state_filter(|object| predicate(object)));
        watched.map(Arc::unwrap_or_clone).chain(self.converted().filter(|object| predicate(object))).collect()
    }

    pub(crate) fn any(&self, predicate: impl Fn(&K) -> bool) -> bool {
        self.watched.iter().any(|store| store.find(|object| predicate(object)).is_some())
            || self.converted().any(|object| predicate(&object))
    }

    /// Returns once every part was listed. Fails if a writer is gone.
    pub(crate) async fn filled(self) -> Result<(), WriterDropped> {
        filled(self.watched).await?;
        filled(self.by_hand).await
    }

    fn converted(&self) -> impl Iterator<Item = InForce<K>> {
        self.by_hand.iter().flat_map(Store::state).map(|object| (self.convert)(&object))
    }
}

fn find<K: Watchable>(stores: &[Store<K>], key: &Key) -> Option<Arc<K>> {
    let key = ObjectRef::new(&key.name).within(&key.namespace);
    stores.iter().find_map(|store| store.get(&key))
}
