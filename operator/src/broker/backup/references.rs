//! The claim, Secrets and ServiceAccount that a backup or a restore names: whether they exist, and may be used.

use cmq_crds::annotation::BACKUPS_OF;
use cmq_crds::broker::backup::{Place, Restore};
use cmq_crds::reference::SecretKeyRef;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret, ServiceAccount};
use kube::ResourceExt;

use crate::broker::refusal::Refusal;
use crate::broker::render::backup::CREDENTIALS;
use crate::broker::render::store::{AZURE_KEYS, GCS_KEY};
use crate::broker::render::{Model, overrides};
use crate::context::Context;
use crate::reason::Reason;

/// What the restore of a Broker waits for.
pub(crate) async fn check_restore(context: &Context, model: &Model<'_>) -> kube::Result<Option<Refusal>> {
    let Some(restore) = model.restore else { return Ok(None) };
    let key = restore.decryption_key_secret_ref.as_ref();
    let missing = missing(context, model.namespace, &restore.place, key).await?;
    Ok(check_role(context, model, &restore.place).await?.or(missing))
}

/// The restore that pods begin with, without a role that is refused.
pub(crate) async fn permitted_restore(context: &Context, model: &Model<'_>) -> kube::Result<Option<Restore>> {
    let Some(mut restore) = model.restore.cloned() else { return Ok(None) };
    drop_refused_role(context, model, &mut restore.place).await?;
    Ok(Some(restore))
}

/// Keeps a refused role out of every pod template, so that no pod gets it, whatever starts one.
pub(super) async fn drop_refused_role(
    context: &Context,
    model: &Model<'_>,
    place: &mut Place,
) -> kube::Result<Option<Refusal>> {
    let refusal = check_role(context, model, place).await?;
    if refusal.is_some() {
        place.service_account_name = None;
        place.instance_metadata = false;
    }
    Ok(refusal)
}

/// The operator can run a pod as any ServiceAccount. So the account's owner must allow that, and not the author of the spec.
async fn check_role(context: &Context, model: &Model<'_>, place: &Place) -> kube::Result<Option<Refusal>> {
    if let Some(key) = place.pod_labels.keys().find(|key| overrides::is_own_key(key)) {
        let message = format!("podLabels[{key}] is the operator's; allowed are other keys");
        return Ok(Some(Refusal::new(Reason::Invalid, message)));
    }
    let Some(name) = &place.service_account_name else { return Ok(None) };
    let account = context.api::<ServiceAccount>(model.namespace).get_opt(name).await?;
    let brokers = account.as_ref().and_then(|account| account.annotations().get(BACKUPS_OF));
    let is_listed = brokers.is_some_and(|list| list.split(',').any(|broker| broker.trim() == model.name));
    let message = format!(
        "serviceAccountName is {name}; that ServiceAccount must exist, and list {} in its annotation {BACKUPS_OF}",
        model.name
    );
    Ok((!is_listed).then(|| Refusal::waiting(Reason::Invalid, message)))
}

/// A claim or a key of a Secret that is named, and is not there.
pub(super) async fn missing(
    context: &Context,
    namespace: &str,
    place: &Place,
    decryption_key: Option<&SecretKeyRef>,
) -> kube::Result<Option<Refusal>> {
    if let Some(name) = &place.volume_claim_name {
        let claims = context.api::<PersistentVolumeClaim>(namespace);
        if claims.get_opt(name).await?.is_none_or(|claim| claim.metadata.deletion_timestamp.is_some()) {
            let message =
                format!("PersistentVolumeClaim {name} for backups does not exist, or is being deleted");
            return Ok(Some(Refusal::waiting(Reason::ClaimMissing, message)));
        }
    }
    let secrets = context.api::<Secret>(namespace);
    for (name, keys) in needed_secrets(place, decryption_key) {
        let data = secrets.get_opt(name).await?.and_then(|secret| secret.data).unwrap_or_default();
        if !keys.iter().any(|key| data.contains_key(*key)) {
            let message =
                format!("Secret {name} with the key {} for backups does not exist yet", keys.join(" or "));
            return Ok(Some(Refusal::waiting(Reason::SecretMissing, message)));
        }
    }
    Ok(None)
}

/// Names of Secrets, each with keys of which it must have one.
fn needed_secrets<'a>(
    place: &'a Place,
    decryption_key: Option<&'a SecretKeyRef>,
) -> Vec<(&'a str, Vec<&'a str>)> {
    let mut needed = Vec::new();
    if let Some(secret) = place.s3.as_ref().and_then(|s3| s3.credentials_secret_ref.as_ref()) {
        needed.extend(CREDENTIALS.map(|key| (secret.name.as_str(), vec![key])));
    }
    if let Some(secret) = place.gcs.as_ref().and_then(|gcs| gcs.credentials_secret_ref.as_ref()) {
        needed.push((secret.name.as_str(), vec![GCS_KEY]));
    }
    if let Some(secret) = place.azure.as_ref().and_then(|azure| azure.credentials_secret_ref.as_ref()) {
        needed.push((secret.name.as_str(), AZURE_KEYS.to_vec()));
    }
    let authorities = place.s3.as_ref().and_then(|s3| s3.ca_secret_ref.as_ref());
    for secret in [authorities, place.proxy_secret_ref.as_ref(), decryption_key].into_iter().flatten() {
        needed.push((secret.name.as_str(), vec![secret.key.as_str()]));
    }
    needed
}
