//! Watches that also fill a store of the caller.

use std::fmt::Debug;
use std::sync::Arc;

use futures_util::{FutureExt, Stream, TryStreamExt};
use k8s_openapi::NamespaceResourceScope;
use kube::runtime::reflector::Lookup;
use kube::runtime::reflector::store::Writer;
use kube::runtime::watcher::{self, Event};
use kube::{Client, Resource};
use serde::de::DeserializeOwned;

use super::{Cache, Feed, Watchable, map_event};
use crate::compat::HasReleased;
use crate::consent::InForce;

/// Objects of one of our own kinds: fills the view, shows every event to `seen`, and gives those whose spec, labels,
/// annotations or finalizers changed. An object that cannot be read is logged and left out, so that it does not stop the others.
pub fn own_kind<K, F>(
    client: &Client,
    part: Option<&str>,
    writer: Writer<K>,
    mut seen: F,
) -> impl Stream<Item = watcher::Result<K>> + Send + use<K, F>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Lookup<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
    F: FnMut(&Event<K>) + Send + 'static,
{
    mirrored(Writer::default(), writer, K::clone)
        .watch(client, part, move |event| seen(&map_event(event, |object| K::clone(object))))
        .map_ok(|object| Arc::unwrap_or_clone(object.into_object()))
}

impl<K: Watchable + HasReleased<Released: Watchable>> Cache<K> {
    /// A feed for each of the `released` writers, which it fills too. The cache begins with what they hold already.
    pub(crate) fn mirrored_feeds(&self, released: Vec<Writer<K::Released>>) -> Vec<Feed<K>> {
        let (parts, mut released) = (released.len(), released.into_iter());
        let feed = |mut writer: Writer<InForce<K>>| {
            let released = released.next().expect("there is one for each part");
            let known = released.as_reader();
            if known.wait_until_ready().now_or_never().is_some() {
                writer.apply_watcher_event(&Event::InitDone);
            }
            for object in known.state() {
                writer.apply_watcher_event(&Event::Apply(InForce::from_released(&*object)));
            }
            mirrored(writer, released, K::to_released)
        };
        self.take_writers(feed, parts)
    }
}

fn mirrored<K: Watchable, R: Watchable>(
    writer: Writer<InForce<K>>,
    mut released: Writer<R>,
    project: fn(&K) -> R,
) -> Feed<K> {
    let mirror = move |event: &Event<InForce<K>>| {
        released.apply_watcher_event(&map_event(event, |object| project(object)))
    };
    Feed { writer, mirror: Some(Box::new(mirror)) }
}
