//! The status of an object that comes without the review of its spec.

use std::fmt::Debug;

use k8s_openapi::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::consent::InForce;
use crate::watch;

/// Writes the status of an object, with the record of its accepted spec. One that is gone has no need of it.
///
/// An object of our kinds is first read again, because its type has no place for that record.
///
/// # Errors
/// As the API server says; a conflict when the object was made anew under its name.
pub async fn status<K>(client: &Client, object: &K, status: &impl Serialize) -> kube::Result<()>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + Debug + DeserializeOwned,
{
    let mut record = None;
    if K::group(&()) == cmq_crds::GROUP {
        // An object that cannot be read is an error here, because a status without the record would erase it.
        let objects = watch::api::<InForce<K>>(client, object.namespace().as_deref());
        record = objects.get_opt(&object.name_any()).await?.and_then(|now| now.accepted().cloned());
    }
    super::patch_status(client, object, record.as_ref(), status).await
}
