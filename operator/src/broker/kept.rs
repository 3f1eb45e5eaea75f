//! The CA that clients trust and the generated keys stay with the volumes that outlive their Broker, so that adopting them locks no
//! client out.
//!
//! The claims become the owners of these Secrets, so the garbage collector deletes them with the last claim.

use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Api, Resource, ResourceExt};
use serde_json::json;

use super::certificates::signs_for_clients;
use crate::{apply, names};

/// Hands the Secrets of a Broker that ends to its claims, which are given by name and UID.
pub(super) async fn leave_to_claims(
    secrets: &Api<Secret>,
    broker: &Broker,
    claims: &[(String, String)],
) -> kube::Result<()> {
    if claims.is_empty() {
        return Ok(());
    }
    let owners = Vec::from_iter(claims.iter().map(|(name, uid)| OwnerReference {
        api_version: PersistentVolumeClaim::api_version(&()).into(),
        kind: PersistentVolumeClaim::kind(&()).into(),
        name: name.clone(),
        uid: uid.clone(),
        ..OwnerReference::default()
    }));
    let authority = signs_for_clients(&broker.spec).then(|| names::authority_secret(&broker.name_any()));
    for name in authority.into_iter().chain([names::keys_secret(&broker.name_any())]) {
        let Some(secret) = apply::metadata(secrets, &name).await? else { continue };
        let Ok(uid) = apply::owned(&secret.metadata, "Secret", &apply::owner_reference(broker)) else {
            continue;
        };
        let metadata = json!({ "uid": uid, "ownerReferences": owners });
        match apply::merge(secrets, &name, json!({ "metadata": metadata })).await {
            Err(error) if apply::is_absent(&error) => {}
            result => result?,
        }
    }
    Ok(())
}

/// Whether a former Broker of this name has left a Secret to its claims.
pub(super) fn is_left_to_claims(secret: &Secret, broker: &str) -> bool {
    let is_claim = |owner: &OwnerReference| {
        owner.kind == PersistentVolumeClaim::kind(&()) && names::claim_ordinal(broker, &owner.name).is_some()
    };
    let owners = secret.owner_references();
    !owners.is_empty() && owners.iter().all(is_claim)
}
