//! The objects that the operator watches: of the whole cluster, or of some namespaces with a watch each.

mod cache;
mod guarded;

use std::fmt::Debug;
use std::sync::Arc;

use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt, TryStreamExt, future, stream};
use k8s_openapi::NamespaceResourceScope;
use kube::core::{ObjectMeta, PartialObjectMeta};
use kube::runtime::reflector::store::Writer;
use kube::runtime::reflector::{ObjectRef, Store};
use kube::runtime::watcher::{self, Event, watcher};
use kube::runtime::{Predicate, WatchStreamExt, predicates};
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;

use crate::consent::InForce;
use crate::labels;
pub(crate) use cache::Cache;
pub(crate) use guarded::Guarded;

/// Seconds after which a watch is opened anew: some load balancers drop idle connections silently after four minutes.
pub(crate) const WATCH_SECONDS: u32 = 200;

/// Which objects the operator looks after.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Those of every namespace.
    Cluster,
    /// Those of these namespaces; at least one.
    Namespaces(Vec<String>),
}

impl Scope {
    /// Whether objects of a namespace belong to it.
    pub(crate) fn covers(&self, namespace: &str) -> bool {
        match self {
            Self::Cluster => true,
            Self::Namespaces(names) => names.iter().any(|name| name == namespace),
        }
    }

    /// The parts of the scope, each with a watch of its own; nothing stands for every namespace.
    pub(crate) fn parts(&self) -> Vec<Option<&str>> {
        match self {
            Self::Cluster => vec![None],
            Self::Namespaces(names) => names.iter().map(|name| Some(name.as_str())).collect(),
        }
    }
}

/// The API of a kind in one part of a scope.
pub(crate) fn api<K>(client: &Client, part: Option<&str>) -> Api<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
{
    match part {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    }
}

/// An object of a watch as it is now, for a watch may be minutes behind. Nothing if it is gone, or cannot be read.
///
/// # Errors
/// As the API server says.
pub(crate) async fn current<K>(client: &Client, watched: &K) -> kube::Result<Option<InForce<K>>>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned,
{
    let ObjectMeta { namespace, name, uid, .. } = watched.meta();
    let objects = api::<Guarded<K>>(client, namespace.as_deref());
    let now = objects.get_opt(name.as_deref().unwrap_or_default()).await?;
    Ok(now.and_then(Guarded::in_force).filter(|now| now.meta().uid == *uid))
}

/// A kind whose objects can be watched and cached.
pub(crate) trait Watchable:
    Resource<Scope = NamespaceResourceScope, DynamicType = ()>
    + Clone
    + Debug
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
}

impl<K> Watchable for K where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
        + Clone
        + Debug
        + DeserializeOwned
        + Send
        + Sync
        + 'static
{
}

/// Fills the cache of a kind for one part of the scope.
pub(crate) struct Feed<K: Watchable> {
    writer: Writer<InForce<K>>,
}

impl<K: Watchable> Feed<K> {
    pub(crate) fn store(&self) -> Store<InForce<K>> {
        self.writer.as_reader()
    }

    /// Fills the store, shows every event to `seen`, and yields the objects whose spec, labels, annotations, finalizers or review changed.
    /// An object that cannot be read is logged and left out, so that it does not stop the others.
    pub(crate) fn watch(
        self,
        client: &Client,
        part: Option<&str>,
        seen: impl FnMut(&Event<InForce<K>>) + Send + 'static,
    ) -> BoxStream<'static, watcher::Result<InForce<K>>> {
        let store = self.store();
        events(client, part, self.writer)
            .inspect_ok(seen)
            .flat_map(move |event| {
                stream::iter(match event {
                    Ok(Event::Apply(object)) => vec![Ok(object)],
                    // The store shows a list only when it is complete, and a controller drops what the store lacks.
                    Ok(Event::InitDone) => {
                        let mut all = store.state();
                        // In the order of the list, so that every start does the same.
                        all.sort_by_cached_key(|object| {
                            (object.meta().namespace.clone(), object.meta().name.clone())
                        });
                        all.into_iter().map(Arc::unwrap_or_clone).map(Ok).collect()
                    }
                    Ok(Event::Init | Event::InitApply(_) | Event::Delete(_)) => Vec::new(),
                    Err(error) => vec![Err(error)],
                })
            })
            .predicate_filter(
                predicates::generation
                    .combine(predicates::finalizers)
                    .combine(predicates::labels)
                    .combine(predicates::annotations)
                    .combine(|object: &InForce<K>| Some(object.review().fingerprint())),
                Default::default(),
            )
            .boxed()
    }
}

/// The events of a watch, each after `writer` has stored it.
fn events<K: Watchable>(
    client: &Client,
    part: Option<&str>,
    writer: Writer<InForce<K>>,
) -> impl Stream<Item = watcher::Result<Event<InForce<K>>>> + use<K> {
    let guarded = api::<Guarded<K>>(client, part);
    let (part, mut listed) = (part.map(str::to_owned), false);
    let store = writer.as_reader();
    let known = move |meta: &ObjectMeta| {
        let key = ObjectRef::new(meta.name.as_deref()?).within(meta.namespace.as_deref()?);
        store.get(&key).map(Arc::unwrap_or_clone)
    };
    watcher(guarded, watcher::Config::default().timeout(WATCH_SECONDS))
        .default_backoff()
        .filter_map(move |event| future::ready(readable(event, Guarded::in_force, &known)))
        .flat_map(move |event| {
            let refused = !listed && part.is_some() && event.as_ref().is_err_and(is_refusal);
            listed |= refused || matches!(event, Ok(Event::InitDone));
            if refused {
                let kind = <K as Resource>::kind(&());
                tracing::warn!(namespace = part, %kind, "the API server refuses to list objects, which are not looked after");
            }
            // A namespace that was deleted took our rights along. It counts as empty, for what is in the others waits for all lists.
            let empty = refused.then(|| [Ok(Event::Init), Ok(Event::InitDone)]);
            stream::iter(empty.into_iter().flatten().chain([event]))
        })
        .reflect(writer)
}

/// The same event with another form of its object.
pub(crate) fn map_event<'a, A, B>(event: &'a Event<A>, map: impl FnOnce(&'a A) -> B) -> Event<B> {
    match event {
        Event::Apply(object) => Event::Apply(map(object)),
        Event::Delete(object) => Event::Delete(map(object)),
        Event::InitApply(object) => Event::InitApply(map(object)),
        Event::Init => Event::Init,
        Event::InitDone => Event::InitDone,
    }
}

/// Metadata of the children of a kind, whenever one changes or goes.
pub(crate) fn children<K>(
    client: &Client,
    part: Option<&str>,
) -> impl Stream<Item = watcher::Result<PartialObjectMeta<K>>> + Send + use<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    let api = api::<Guarded<PartialObjectMeta<K>>>(client, part);
    let config =
        watcher::Config::default().labels(&labels::managed_text()).any_semantic().timeout(WATCH_SECONDS);
    watcher(api, config)
        .filter_map(|event| future::ready(readable(event, Guarded::read, |_| None)))
        .touched_objects()
        // Not earlier: each attempt to list begins with an event, which would count as a success.
        .default_backoff()
        // A controller would pause for an error too, and all its other watches with it.
        .filter(|child| {
            future::ready(
                child.as_ref().inspect_err(|error| tracing::debug!(%error, "a watch failed")).is_ok(),
            )
        })
}

/// Whether the API server said that we may not.
fn is_refusal(error: &watcher::Error) -> bool {
    matches!(error, watcher::Error::InitialListFailed(kube::Error::Api(status)) if status.is_forbidden())
}

/// An object that cannot be read counts as gone, as it will after the next list. `known` gives its last state that could.
fn readable<K, T>(
    event: watcher::Result<Event<Guarded<K>>>,
    read: fn(Guarded<K>) -> Option<T>,
    known: impl Fn(&ObjectMeta) -> Option<T>,
) -> Option<watcher::Result<Event<T>>> {
    let or_gone = |guarded: Guarded<K>, event: fn(T) -> Event<T>| {
        let before = if let Guarded::Unreadable(meta, _) = &guarded { known(meta) } else { None };
        read(guarded).map(event).or(before.map(Event::Delete))
    };
    let event = event.map(|event| match event {
        Event::Apply(guarded) => or_gone(guarded, Event::Apply),
        Event::Delete(guarded) => or_gone(guarded, Event::Delete),
        Event::InitApply(guarded) => read(guarded).map(Event::InitApply),
        Event::Init => Some(Event::Init),
        Event::InitDone => Some(Event::InitDone),
    });
    event.transpose()
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::ConfigMap;

    use super::*;

    #[test]
    fn an_object_that_cannot_be_read_any_more_is_gone() {
        let unreadable = || Guarded::<ConfigMap>::Unreadable(Box::default(), String::new());
        for event in [Event::Apply, Event::Delete] {
            assert!(matches!(
                readable(Ok(event(unreadable())), Guarded::read, |_| Some(ConfigMap::default())),
                Some(Ok(Event::Delete(_)))
            ));
            assert!(readable(Ok(event(unreadable())), Guarded::read, |_| None).is_none());
        }
    }
}
