//! The Secret with the console key. Every Broker of its namespace owns it, so it is deleted with the last one.

use cmq_crds::broker::Broker;
use cmq_crds::console::{KEY, SECRET};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::api::PostParams;
use kube::{Api, ResourceExt};
use serde_json::json;

use super::keys::random_hex;
use crate::labels::{COMPONENT, FIELD_MANAGER, MANAGED_BY, MANAGED_BY_VALUE, PART_OF, PART_OF_VALUE};
use crate::{apply, common_metadata};

/// Random bytes in the key.
const KEY_BYTES: usize = 16;
const LABELS: [(&str, &str); 3] =
    [(COMPONENT, "console"), (PART_OF, PART_OF_VALUE), (MANAGED_BY, MANAGED_BY_VALUE)];

/// Creates the Secret, or adds the Broker to its owners. An existing key is never changed, nor is a Secret that a user created.
pub(super) async fn ensure_key(secrets: &Api<Secret>, broker: &Broker) -> kube::Result<()> {
    let owner =
        OwnerReference { controller: None, block_owner_deletion: None, ..apply::owner_reference(broker) };
    let result = match apply::metadata(secrets, SECRET).await? {
        Some(secret) => add_owner(secrets, &secret, owner).await,
        None => create(secrets, broker, owner).await,
    };
    match result {
        // Another Broker wrote at the same time, so the key exists. The next reconcile adds this owner.
        Err(kube::Error::Api(status)) if status.is_conflict() || status.is_already_exists() => Ok(()),
        result => result,
    }
}

async fn create(secrets: &Api<Secret>, broker: &Broker, owner: OwnerReference) -> kube::Result<()> {
    let mut secret = Secret {
        metadata: ObjectMeta {
            name: Some(SECRET.into()),
            labels: Some(LABELS.map(|(key, value)| (key.to_owned(), value.to_owned())).into()),
            owner_references: Some(vec![owner]),
            ..ObjectMeta::default()
        },
        data: Some([(KEY.to_owned(), ByteString(random_hex(KEY_BYTES).into_bytes()))].into()),
        ..Secret::default()
    };
    common_metadata::add(&broker.spec, &mut secret.metadata);
    let parameters = PostParams { field_manager: Some(FIELD_MANAGER.into()), ..PostParams::default() };
    secrets.create(&parameters, &secret).await.map(drop)
}

async fn add_owner(
    secrets: &Api<Secret>,
    secret: &impl ResourceExt,
    owner: OwnerReference,
) -> kube::Result<()> {
    let is_ours = LABELS.iter().all(|(key, value)| secret.labels().get(*key).is_some_and(|set| set == value));
    let mut owners = secret.owner_references().to_vec();
    if !is_ours || owners.iter().any(|known| known.uid == owner.uid) {
        return Ok(());
    }
    owners.push(owner);
    owners.sort_by(|a, b| a.name.cmp(&b.name));
    let metadata = json!({ "resourceVersion": secret.resource_version(), "ownerReferences": owners });
    apply::merge(secrets, SECRET, json!({ "metadata": metadata })).await
}
