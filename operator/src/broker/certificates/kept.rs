//! The CA that clients trust stays with the volumes that outlive their Broker, so that adopting them locks no client out.
//!
//! The claims become the owners of its Secret, so the garbage collector deletes it with the last of them.

use cmq_crds::current::Broker;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Api, Resource, ResourceExt};
use serde_json::json;

use crate::{apply, names};

/// Hands the CA of a Broker that ends to its claims, which are given by name and UID.
pub(in crate::broker) async fn leave_to_claims(
    secrets: &Api<Secret>,
    broker: &Broker,
    claims: &[(String, String)],
) -> kube::Result<()> {
    if claims.is_empty() || !super::signs_for_clients(&broker.spec) {
        return Ok(());
    }
    let name = names::authority_secret(&broker.name_any());
    let Some(secret) = apply::metadata(secrets, &name).await? else { return Ok(()) };
    let Ok(uid) = apply::owned(&secret.metadata, "Secret", &apply::owner_reference(broker)) else {
        return Ok(());
    };
    let owners = Vec::from_iter(claims.iter().map(|(name, uid)| OwnerReference {
        api_version: PersistentVolumeClaim::api_version(&()).into(),
        kind: PersistentVolumeClaim::kind(&()).into(),
        name: name.clone(),
        uid: uid.clone(),
        ..OwnerReference::default()
    }));
    match apply::merge(secrets, &name, json!({ "metadata": { "uid": uid, "ownerReferences": owners } })).await
    {
        Err(error) if apply::is_absent(&error) => Ok(()),
        result => result,
    }
}

/// Whether a former Broker of this name has left a Secret to its claims.
pub(super) fn is_left_to_claims(secret: &Secret, broker: &str) -> bool {
    let is_claim = |owner: &OwnerReference| {
        owner.kind == PersistentVolumeClaim::kind(&()) && names::claim_ordinal(broker, &owner.name).is_some()
    };
    let owners = secret.owner_references();
    !owners.is_empty() && owners.iter().all(is_claim)
}
