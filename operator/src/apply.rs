//! One child: who owns it, and server-side apply. Nothing is ever written over, or deleted from, an object that is not ours.

use std::fmt::Debug;

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions, PropagationPolicy};
use kube::core::PartialObjectMeta;
use kube::{Api, Client, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::consent::InForce;
use crate::labels::{FIELD_MANAGER, STATUS_MANAGER};
use crate::watch::Watchable;

/// Why a child was not applied or removed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApplyError {
    /// An object of that name belongs to somebody else.
    #[error("{kind} {name} exists and {owner}")]
    NotOurs {
        /// Kind of the child.
        kind: String,
        /// Name of the child.
        name: String,
        /// What is known of its owner, as the end of a sentence.
        owner: String,
    },
    /// The object of that name belongs to a former owner of the same name and is about to go.
    #[error("{kind} {name} of a former object of this name is still being removed")]
    Leaving {
        /// Kind of the child.
        kind: String,
        /// Name of the child.
        name: String,
    },
    /// The API server refused or failed.
    #[error(transparent)]
    Api(#[from] kube::Error),
}

/// Makes `object` a child of `owner`, whose controller it becomes, and gives it as it is then.
///
/// # Errors
/// [`ApplyError::NotOurs`] for an object of somebody else, which is not touched; else as the API server says.
pub(crate) async fn child<O, K>(client: &Client, owner: &O, object: K) -> Result<K, ApplyError>
where
    O: Resource<DynamicType = ()>,
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + Debug + DeserializeOwned + Serialize,
{
    let api = Api::namespaced(client.clone(), &owner.namespace().unwrap_or_default());
    child_at(&api, &K::kind(&()), owner, object).await
}

/// [`child`] by an API at hand, for kinds that are known only while running.
///
/// # Errors
/// As [`child`].
pub(crate) async fn child_at<O, K>(api: &Api<K>, kind: &str, owner: &O, object: K) -> Result<K, ApplyError>
where
    O: Resource<DynamicType = ()>,
    K: Resource + Clone + Debug + DeserializeOwned + Serialize,
{
    child_of(api, kind, owner_reference(owner), object).await
}

/// [`child_at`] with the owner reference that the child is to have.
pub(crate) async fn child_of<K>(
    api: &Api<K>,
    kind: &str,
    reference: OwnerReference,
    mut object: K,
) -> Result<K, ApplyError>
where
    K: Resource + Clone + Debug + DeserializeOwned + Serialize,
{
    let name = object.name_any();
    let existing = metadata(api, &name).await?;
    // An object of ours that vanished meanwhile must not come back under a new UID with half of what it was.
    let uid = match &existing {
        Some(existing) => Some(owned(existing.meta(), kind, &reference)?),
        None => None,
    };
    let meta = object.meta_mut();
    meta.uid = uid;
    meta.owner_references = Some(vec![reference]);
    let parameters = PatchParams::apply(FIELD_MANAGER);
    let parameters = if existing.is_some() { parameters.force() } else { parameters };
    Ok(api.patch(&name, &parameters, &Patch::Apply(&object)).await?)
}

/// Writes the status of an object, with the record of its accepted spec. One that is gone has no need of it.
pub(crate) async fn write_status<K: Watchable>(
    client: &Client,
    object: &InForce<K>,
    status: &impl Serialize,
) -> kube::Result<()> {
    let api: Api<K> = Api::namespaced(client.clone(), &object.namespace().unwrap_or_default());
    let mut body = json!({
        "apiVersion": K::api_version(&()),
        "kind": K::kind(&()),
        "metadata": { "name": object.name_any(), "uid": object.uid() },
        "status": status,
    });
    // The review decides about the record, whatever a step has copied from the stored status.
    if let Some(record) = object.accepted() {
        body["status"]["accepted"] = json!(record);
    } else if let Some(status) = body["status"].as_object_mut() {
        status.remove("accepted");
    }
    let parameters = PatchParams::apply(STATUS_MANAGER).force();
    loop {
        match api.patch_status(&object.name_any(), &parameters, &Patch::Apply(&body)).await {
            Ok(_) => return Ok(()),
            Err(error) if is_absent(&error) => return Ok(()),
            Err(error) if drop_stays_open(&mut body["status"], &error) => tracing::warn!(
                kind = %K::kind(&()),
                "open pods close if their StatefulSet is created again until the CRD is upgraded"
            ),
            Err(error) => return Err(error),
        }
    }
}

/// Takes `staysOpen` out of a status if the CRD of 0.5.0 has refused it for that. Returns whether it did.
fn drop_stays_open(status: &mut Value, error: &kube::Error) -> bool {
    let (kube::Error::Api(refusal), Value::Object(fields)) = (error, status) else { return false };
    refusal.message.contains(".staysOpen: field not declared") && fields.remove("staysOpen").is_some()
}

/// Changes some fields of an object by a merge patch.
///
/// # Errors
/// As the API server says.
pub(crate) async fn merge<K>(api: &Api<K>, name: &str, patch: Value) -> kube::Result<()>
where
    K: Clone + Debug + DeserializeOwned,
{
    let parameters = PatchParams { field_manager: Some(FIELD_MANAGER.into()), ..PatchParams::default() };
    api.patch(name, &parameters, &Patch::Merge(patch)).await.map(drop)
}

/// Changes an object by the operations of a JSON patch.
///
/// # Errors
/// As the API server says.
pub(crate) async fn operations<K>(api: &Api<K>, object: &K, operations: Value) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let operations: json_patch::Patch =
        serde_json::from_value(operations).map_err(kube::Error::SerdeError)?;
    api.patch_metadata(&object.name_any(), &PatchParams::default(), &Patch::<()>::Json(operations))
        .await
        .map(drop)
}

/// What says that an object is this one's child.
///
/// # Panics
/// For an owner without a name or a UID, which none has that was read from the API server.
pub(crate) fn owner_reference<O: Resource<DynamicType = ()>>(owner: &O) -> OwnerReference {
    owner.controller_owner_ref(&()).expect("an object read from the API server has a name and a UID")
}

/// Deletes a child that is no longer wanted. One that is not there, or is not ours, is left as it is.
///
/// # Errors
/// As the API server says.
pub(crate) async fn remove<O, K>(api: &Api<K>, owner: &O, name: &str) -> kube::Result<()>
where
    O: Resource<DynamicType = ()>,
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let Some(existing) = metadata(api, name).await? else { return Ok(()) };
    let reference = owner_reference(owner);
    let Ok(uid) = owned(existing.meta(), "", &reference) else { return Ok(()) };
    if existing.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    delete(api, name, &uid).await
}

/// Metadata of an object; nothing where it, or its whole kind, does not exist.
///
/// # Errors
/// As the API server says.
pub(crate) async fn metadata<K>(api: &Api<K>, name: &str) -> kube::Result<Option<PartialObjectMeta<K>>>
where
    K: Clone + Debug + DeserializeOwned,
{
    match api.get_metadata(name).await {
        Ok(found) => Ok(Some(found)),
        Err(error) if is_absent(&error) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether an error says that there is no such object or no such kind. For a kind the API server answers without a reason.
pub(crate) fn is_absent(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 404)
}

/// Deletes exactly the object of this UID. One that is gone already is as good.
///
/// # Errors
/// As the API server says.
pub(crate) async fn delete<K>(api: &Api<K>, name: &str, uid: &str) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let seen = Preconditions { uid: Some(uid.to_owned()), resource_version: None };
    delete_if(api, name, seen, PropagationPolicy::Background).await
}

/// As [`delete`], but its children stay.
///
/// # Errors
/// As the API server says.
pub(crate) async fn delete_orphaning<K>(api: &Api<K>, name: &str, uid: &str) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let seen = Preconditions { uid: Some(uid.to_owned()), resource_version: None };
    delete_if(api, name, seen, PropagationPolicy::Orphan).await
}

/// As [`delete`], but the object stays until its children with `blockOwnerDeletion` are gone.
pub(crate) async fn delete_in_foreground<K>(api: &Api<K>, name: &str, uid: &str) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let seen = Preconditions { uid: Some(uid.to_owned()), resource_version: None };
    delete_if(api, name, seen, PropagationPolicy::Foreground).await
}

/// Deletes exactly the object of this UID, if it is still as it was seen; says whether it is gone or goes.
///
/// # Errors
/// As the API server says.
pub(crate) async fn delete_unchanged<K>(
    api: &Api<K>,
    name: &str,
    uid: &str,
    version: &str,
) -> kube::Result<bool>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let seen = Preconditions { uid: Some(uid.to_owned()), resource_version: Some(version.to_owned()) };
    match delete_if(api, name, seen, PropagationPolicy::Background).await {
        Err(kube::Error::Api(status)) if status.is_conflict() => Ok(false),
        result => result.map(|()| true),
    }
}

async fn delete_if<K>(
    api: &Api<K>,
    name: &str,
    preconditions: Preconditions,
    propagation: PropagationPolicy,
) -> kube::Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    debug_assert!(preconditions.uid.is_some(), "a delete without a UID could hit a newer object");
    let parameters = DeleteParams {
        preconditions: Some(preconditions),
        propagation_policy: Some(propagation),
        ..DeleteParams::default()
    };
    match api.delete(name, &parameters).await {
        Err(error) if is_absent(&error) => Ok(()),
        result => result.map(drop),
    }
}

/// The UID of an object whose controller is `reference`.
///
/// # Errors
/// When the controller is somebody else, or nobody.
pub(crate) fn owned(meta: &ObjectMeta, kind: &str, reference: &OwnerReference) -> Result<String, ApplyError> {
    let marked =
        |flag: bool| meta.owner_references.iter().flatten().find(|owner| owner.controller == Some(flag));
    // Operators up to 0.5.0 stored some ConfigMaps with `controller: false`.
    let controller = marked(true).or_else(|| marked(false).filter(|_| kind == "ConfigMap"));
    let (kind, name) = (kind.to_owned(), meta.name.clone().unwrap_or_default());
    match controller {
        Some(owner) if owner.uid == reference.uid => Ok(meta.uid.clone().unwrap_or_default()),
        Some(owner) if (&owner.kind, &owner.name) == (&reference.kind, &reference.name) => {
            Err(ApplyError::Leaving { kind, name })
        }
        Some(owner) => {
            let owner = format!("belongs to {} {}", owner.kind, owner.name);
            Err(ApplyError::NotOurs { kind, name, owner })
        }
        None => Err(ApplyError::NotOurs { kind, name, owner: "was not made by the operator".into() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reference(kind: &str, name: &str, uid: &str) -> OwnerReference {
        let (kind, name, uid) = (kind.into(), name.into(), uid.into());
        OwnerReference { kind, name, uid, controller: Some(true), ..OwnerReference::default() }
    }

    #[test]
    fn only_what_the_owner_made_is_its_own() {
        let ours = reference("Broker", "orders", "1");
        let meta = |owners: Vec<OwnerReference>| ObjectMeta {
            uid: Some("child".into()),
            owner_references: Some(owners),
            ..ObjectMeta::default()
        };
        let mut not_controller = ours.clone();
        not_controller.controller = None;

        assert_eq!(owned(&meta(vec![ours.clone()]), "Service", &ours).unwrap(), "child");
        assert!(matches!(
            owned(&meta(vec![reference("Broker", "orders", "0")]), "Service", &ours),
            Err(ApplyError::Leaving { .. })
        ));
        let marked = meta(vec![OwnerReference { controller: Some(false), ..ours.clone() }]);
        assert!(owned(&marked, "ConfigMap", &ours).is_ok() && owned(&marked, "Service", &ours).is_err());
        for foreign in [vec![], vec![reference("Broker", "other", "2")], vec![not_controller]] {
            assert!(matches!(owned(&meta(foreign), "Service", &ours), Err(ApplyError::NotOurs { .. })));
        }
    }
}
