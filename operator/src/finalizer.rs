//! Our finalizer, put and taken by JSON patches that test what they change: an Update of an old object would fight with
//! whoever else writes it, and could bring back or drop the finalizers of others.

use std::fmt::Debug;

use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::apply;
use crate::labels::FINALIZER;

/// Whether an object has our finalizer.
pub(crate) fn is_set<K: Resource>(object: &K) -> bool {
    object.meta().finalizers.iter().flatten().any(|name| name == FINALIZER)
}

/// Whether the garbage collector has yet to set the children of an object free, as `--cascade=orphan` asks.
pub(crate) fn orphans<K: Resource>(object: &K) -> bool {
    object.finalizers().iter().any(|name| name == "orphan")
}

/// Puts our finalizer on an object that does not have it. Nothing may be done that needs cleaning up before this succeeded.
///
/// # Errors
/// As the API server says; a conflict of any form means that the object changed, and is to be looked at again.
pub(crate) async fn put<K>(api: &Api<K>, object: &K) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    if is_set(object) {
        return Ok(());
    }
    let known = object.finalizers();
    let operations = if known.is_empty() {
        json!([
            { "op": "test", "path": "/metadata/uid", "value": object.uid() },
            { "op": "test", "path": "/metadata/finalizers", "value": Value::Null },
            { "op": "add", "path": "/metadata/finalizers", "value": [FINALIZER] },
        ])
    } else {
        json!([
            { "op": "test", "path": "/metadata/uid", "value": object.uid() },
            { "op": "test", "path": "/metadata/finalizers", "value": known },
            { "op": "add", "path": "/metadata/finalizers/-", "value": FINALIZER },
        ])
    };
    apply::operations(api, object, operations).await
}

/// Takes our finalizer from an object; one that is gone already is as good.
///
/// # Errors
/// As the API server says; a conflict of any form means that the object changed, and is to be looked at again.
pub(crate) async fn take<K>(api: &Api<K>, object: &K) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    remove(api, object, FINALIZER).await
}

/// Makes a deletion in the foreground one in the background: the garbage collector takes children first in the former, whatever our
/// finalizer still has to do with them.
///
/// # Errors
/// As [`take`].
pub(crate) async fn take_from_foreground<K>(api: &Api<K>, object: &K) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    remove(api, object, "foregroundDeletion").await
}

async fn remove<K>(api: &Api<K>, object: &K, finalizer: &str) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let Some(index) = object.finalizers().iter().position(|name| name == finalizer) else { return Ok(()) };
    let path = format!("/metadata/finalizers/{index}");
    let operations = json!([
        { "op": "test", "path": "/metadata/uid", "value": object.uid() },
        { "op": "test", "path": path, "value": finalizer },
        { "op": "remove", "path": path },
    ]);
    match apply::operations(api, object, operations).await {
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
        result => result,
    }
}
