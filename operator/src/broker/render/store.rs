//! How a pod reaches the volume or object store of backups.

use cmq_crds::broker::backup::Place;
use cmq_crds::reference::SecretRef;
use k8s_openapi::api::core::v1::{
    EnvVar, EnvVarSource, PersistentVolumeClaimVolumeSource, PodTemplateSpec, SecretKeySelector, Volume,
    VolumeMount,
};

use super::backup::CREDENTIALS;
use super::pod;

/// Where the volume of a place is mounted.
const PLACE_DIR: &str = "/backup";
/// The key in the Secret of `gcs`, and its variable.
pub(crate) const GCS_KEY: &str = "GOOGLE_SERVICE_ACCOUNT_KEY";
/// The Secret of `azure` has one of these.
pub(crate) const AZURE_KEYS: [&str; 2] = ["AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_SAS_TOKEN"];
const PROXY: &str = "CMQ_BACKUP_PROXY";

/// What a container needs for a place.
pub(super) struct Reach {
    /// As `--to` and `--from` take it, with a slash at the end.
    pub(super) folder: String,
    pub(super) flag: Option<String>,
    pub(super) variables: Vec<EnvVar>,
    /// The claim, or the authorities of the bucket's server.
    pub(super) volume: Option<Volume>,
    pub(super) mount: Option<VolumeMount>,
}

/// How a place is reached, by a volume of this name if it takes one.
pub(super) fn reach(place: &Place, name: &str) -> Reach {
    let claim = place.volume_claim_name.clone().map(|claim_name| Volume {
        name: name.into(),
        persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource { claim_name, read_only: None }),
        ..Volume::default()
    });
    let authorities = place.s3.as_ref().and_then(|s3| s3.ca_secret_ref.clone());
    let volume = claim.or(authorities.map(|secret| pod::secret_volume(name, secret.name, Some(secret.key))));
    let top = match (&place.s3, &place.gcs, &place.azure) {
        (Some(s3), ..) => format!("s3://{}", s3.bucket),
        (_, Some(gcs), _) => format!("gs://{}", gcs.bucket),
        (.., Some(azure)) => format!("az://{}", azure.container),
        _ => PLACE_DIR.into(),
    };
    let mount = VolumeMount { name: name.into(), mount_path: PLACE_DIR.into(), ..VolumeMount::default() };
    Reach {
        folder: [&top].into_iter().chain(&place.folder).flat_map(|part| [part.as_str(), "/"]).collect(),
        flag: place.instance_metadata.then(|| "--instance-metadata".into()),
        variables: variables(place),
        mount: volume.is_some().then_some(mount),
        volume,
    }
}

/// Gives a pod the ServiceAccount and labels of its cloud role. The cloud injects its own token, so none for the API server is mounted.
pub(super) fn assume_role(place: &Place, template: &mut PodTemplateSpec) {
    let Some(account) = &place.service_account_name else { return };
    let pod = template.spec.get_or_insert_default();
    pod.service_account_name = Some(account.clone());
    pod.automount_service_account_token = Some(false);
    template.metadata.get_or_insert_default().labels.get_or_insert_default().extend(place.pod_labels.clone());
}

/// Key by key, so that whoever writes a Secret cannot set other variables, such as an endpoint.
fn variables(place: &Place) -> Vec<EnvVar> {
    let mut all = Vec::new();
    if let Some(s3) = &place.s3 {
        let authorities = s3.ca_secret_ref.as_ref().map(|secret| format!("{PLACE_DIR}/{}", secret.key));
        all.extend([
            plain("AWS_ENDPOINT_URL_S3", s3.endpoint.as_deref()),
            plain("AWS_REGION", s3.region.as_deref()),
            plain("AWS_CA_BUNDLE", authorities.as_deref()),
            plain("AWS_EC2_METADATA_DISABLED", (!place.instance_metadata).then_some("true")),
        ]);
        all.extend(CREDENTIALS.map(|key| required(s3.credentials_secret_ref.as_ref(), key)));
        all.push(optional(s3.credentials_secret_ref.as_ref(), "AWS_SESSION_TOKEN"));
    }
    if let Some(gcs) = &place.gcs {
        all.push(plain("GOOGLE_BASE_URL", gcs.endpoint.as_deref()));
        all.push(required(gcs.credentials_secret_ref.as_ref(), GCS_KEY));
    }
    if let Some(azure) = &place.azure {
        all.push(plain("AZURE_STORAGE_ACCOUNT_NAME", Some(azure.account.as_str())));
        all.push(plain("AZURE_STORAGE_ENDPOINT", azure.endpoint.as_deref()));
        all.extend(AZURE_KEYS.map(|key| optional(azure.credentials_secret_ref.as_ref(), key)));
    }
    all.push(plain(PROXY, place.proxy.as_deref()));
    all.push(
        place.proxy_secret_ref.as_ref().map(|secret| from_secret(PROXY, &secret.name, &secret.key, false)),
    );
    all.into_iter().flatten().collect()
}

fn plain(name: &str, value: Option<&str>) -> Option<EnvVar> {
    Some(EnvVar { name: name.into(), value: Some(value?.into()), value_from: None })
}

fn required(secret: Option<&SecretRef>, key: &str) -> Option<EnvVar> {
    Some(from_secret(key, &secret?.name, key, false))
}

fn optional(secret: Option<&SecretRef>, key: &str) -> Option<EnvVar> {
    Some(from_secret(key, &secret?.name, key, true))
}

fn from_secret(name: &str, secret: &str, key: &str, is_optional: bool) -> EnvVar {
    let selector = SecretKeySelector { name: secret.into(), key: key.into(), optional: Some(is_optional) };
    let source = EnvVarSource { secret_key_ref: Some(selector), ..EnvVarSource::default() };
    EnvVar { name: name.into(), value: None, value_from: Some(source) }
}

#[cfg(test)]
mod tests {
    use cmq_crds::broker::backup::Backup;
    use serde_json::{Value, json};

    use super::*;

    /// The folder, the flag and the variables. `SECRET/KEY` stands for the value of a Secret.
    fn reached(backup: Value) -> String {
        let backup: Backup = serde_json::from_value(backup).unwrap();
        let Reach { folder, flag, variables, .. } = reach(&backup.place, "backup");
        let variables = variables.into_iter().map(|variable| {
            let secret = variable.value_from.and_then(|source| source.secret_key_ref);
            let value = variable.value.or(secret.map(|secret| format!("{}/{}", secret.name, secret.key)));
            format!("{}={}", variable.name, value.unwrap())
        });
        Vec::from_iter([folder].into_iter().chain(flag).chain(variables)).join(" ")
    }

    #[test]
    fn instance_metadata_is_opt_in() {
        let mut backup = json!({ "s3": { "bucket": "b" }, "serviceAccountName": "backups" });
        assert_eq!(reached(backup.clone()), "s3://b/ AWS_EC2_METADATA_DISABLED=true");
        backup["instanceMetadata"] = json!(true);
        assert_eq!(reached(backup), "s3://b/ --instance-metadata");
    }

    #[test]
    fn each_store_gets_its_own_variables_and_the_proxy() {
        let gcs =
            json!({ "bucket": "b", "endpoint": "https://gcs.test", "credentialsSecretRef": { "name": "s" } });
        assert_eq!(
            reached(json!({ "gcs": gcs, "folder": "shop", "proxy": "http://proxy.test:3128" })),
            "gs://b/shop/ GOOGLE_BASE_URL=https://gcs.test GOOGLE_SERVICE_ACCOUNT_KEY=s/GOOGLE_SERVICE_ACCOUNT_KEY \
             CMQ_BACKUP_PROXY=http://proxy.test:3128"
        );
        let azure = json!({ "account": "a", "container": "c", "credentialsSecretRef": { "name": "s" } });
        assert_eq!(
            reached(json!({ "azure": azure, "proxySecretRef": { "name": "proxy", "key": "url" } })),
            "az://c/ AZURE_STORAGE_ACCOUNT_NAME=a AZURE_STORAGE_ACCOUNT_KEY=s/AZURE_STORAGE_ACCOUNT_KEY \
             AZURE_STORAGE_SAS_TOKEN=s/AZURE_STORAGE_SAS_TOKEN CMQ_BACKUP_PROXY=proxy/url"
        );
    }
}
