//! Backups of a Broker: when they are made, where they are, and with which one a new Broker begins.

use std::collections::BTreeMap;

use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    ADDRESS_LENGTH_MAX, AGE_RECIPIENT_LENGTH, AGE_RECIPIENT_PATTERN, AGE_RECIPIENTS_MAX, BACKUP_AGE_SECONDS,
    BACKUPS_KEPT, FILE_PATH_LENGTH_MAX, FILE_PATH_PATTERN, OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN,
};
use crate::reference::{SecretKeyRef, SecretRef};
use crate::rule::rule;

/// Backups, on a schedule or on demand.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [
    one_store(), some_credentials(), role_has_account(), one_proxy(), some_recipient()
]))]
#[serde(rename_all = "camelCase")]
pub struct Backup {
    /// When backups are made, as in a CronJob, in UTC: `0 3 * * *` is every day at 03:00. Default: only on demand, by
    /// `kubectl create job --from=cronjob/BROKER-cmq NAME`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(min = 1, max = 128))]
    pub schedule: String,
    /// Where they go.
    #[serde(flatten)]
    pub place: Place,
    /// How many backups to keep. Older ones are deleted after each backup. Those of other and of former Brokers stay.
    /// Default: none is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = BACKUPS_KEPT.min, max = BACKUPS_KEPT.max))]
    pub keep: Option<i32>,
    /// While this is true, the schedule starts no backup.
    #[serde(default)]
    pub suspend: bool,
    /// Public keys of `age-keygen`. The private key of any one restores a backup, and nothing else does. Default: backups are
    /// not encrypted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = AGE_RECIPIENTS_MAX),
        inner(length(max = AGE_RECIPIENT_LENGTH), regex(pattern = AGE_RECIPIENT_PATTERN))
    )]
    pub encrypt_to: Vec<String>,
    /// Seconds without a successful backup until the status shows `BackupStale`, also while suspended or stopped. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = BACKUP_AGE_SECONDS.min, max = BACKUP_AGE_SECONDS.max))]
    pub max_age_seconds: Option<i32>,
}

/// The backup with which a new Broker begins.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [one_store(), some_credentials(), role_has_account(), one_proxy(), one_ageing()]))]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    /// Where it is.
    #[serde(flatten)]
    pub place: Place,
    /// Name of the backup in the folder. Default: the newest, of whichever Broker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = FILE_PATH_LENGTH_MAX), regex(pattern = FILE_PATH_PATTERN))]
    pub name: Option<String>,
    /// A file of `age-keygen` with one or more private keys. With it, a backup that is not encrypted is refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decryption_key_secret_ref: Option<SecretKeyRef>,
    /// Lets retention count from the send, so that messages that are past it are deleted when the broker starts. Default: each message
    /// gets a full retention, counted from the restore. Needs a broker of 0.6.0 or later.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drop_expired: bool,
    /// Makes a broker of 0.4 or 0.5 keep every message, as later ones do without it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_expired: bool,
}

/// A folder of backups in a volume or an object store, and how a pod reaches it.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct Place {
    /// PersistentVolumeClaim of this namespace for the backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub volume_claim_name: Option<String>,
    /// Bucket of S3 for the backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3>,
    /// Folder in the volume or bucket, such as `shop/orders`. Give each Broker its own. Default: the top.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = FILE_PATH_LENGTH_MAX), regex(pattern = FILE_PATH_PATTERN))]
    pub folder: Option<String>,
    /// Bucket of Google Cloud Storage for the backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gcs: Option<Gcs>,
    /// Container of Azure Blob Storage for the backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub azure: Option<Azure>,
    /// ServiceAccount with a cloud role for the store. Its annotation `cmq.dev/backups-of` must list this Broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub service_account_name: Option<String>,
    /// Labels that the pod needs for its cloud role.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub pod_labels: BTreeMap<String, String>,
    /// Lets the pod get credentials from the instance metadata service.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub instance_metadata: bool,
    /// Proxy for HTTPS requests to the store, as `http://HOST:PORT`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = ADDRESS_LENGTH_MAX), regex(pattern = "^http://[^ $@?]+$"))]
    pub proxy: Option<String>,
    /// The URL of a proxy that needs a user and a password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_secret_ref: Option<SecretKeyRef>,
}

/// A bucket of Amazon S3, or of a server with the same API.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct S3 {
    /// Name of the bucket. It must exist.
    #[schemars(length(min = 3, max = 63), regex(pattern = "^[-.0-9A-Z_a-z]+$"))]
    pub bucket: String,
    /// Another server than Amazon's: `https://HOST`, or `https://{bucket}.HOST` if it wants the bucket in the host name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = ADDRESS_LENGTH_MAX), regex(pattern = "^https?://[^ $@?]+$"))]
    pub endpoint: Option<String>,
    /// Region of the bucket. Default: `us-east-1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = "^[-0-9A-Z_a-z]+$"))]
    pub region: Option<String>,
    /// Secret with the keys `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, and `AWS_SESSION_TOKEN` if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<SecretRef>,
    /// The authorities that vouch for the server, in PEM. Default: the public ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretKeyRef>,
}

/// A bucket of Google Cloud Storage.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Gcs {
    /// Name of the bucket. It must exist.
    #[schemars(length(min = 3, max = 222), regex(pattern = "^[-.0-9A-Z_a-z]+$"))]
    pub bucket: String,
    /// URL of the server. Default: Google's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = ADDRESS_LENGTH_MAX), regex(pattern = "^https?://[^ $@?]+$"))]
    pub endpoint: Option<String>,
    /// Secret with the JSON of a key in `GOOGLE_SERVICE_ACCOUNT_KEY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<SecretRef>,
}

/// A container of Azure Blob Storage.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Azure {
    /// Name of the storage account.
    #[schemars(length(min = 3, max = 24), regex(pattern = "^[0-9a-z]+$"))]
    pub account: String,
    /// Name of the container. It must exist.
    #[schemars(length(min = 3, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub container: String,
    /// URL of the account. Default: that in Azure's public cloud.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = ADDRESS_LENGTH_MAX), regex(pattern = "^https?://[^ $@?]+$"))]
    pub endpoint: Option<String>,
    /// Secret with the key `AZURE_STORAGE_ACCOUNT_KEY` or `AZURE_STORAGE_SAS_TOKEN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<SecretRef>,
}

fn one_store() -> Rule {
    let terms = ["volumeClaimName", "s3", "gcs", "azure"].map(|field| format!("(has(self.{field}) ? 1 : 0)"));
    rule(
        &format!("{} == 1", terms.join(" + ")),
        "backups are either in volumeClaimName or in s3, gcs or azure",
    )
}

fn some_credentials() -> Rule {
    rule(
        "(!has(self.s3) || has(self.s3.credentialsSecretRef) || has(self.serviceAccountName)) && \
         (!has(self.azure) || has(self.azure.credentialsSecretRef) || has(self.serviceAccountName)) && \
         (!has(self.gcs) || has(self.gcs.credentialsSecretRef) || (has(self.instanceMetadata) && self.instanceMetadata))",
        "without credentialsSecretRef, s3 and azure need serviceAccountName, and gcs needs instanceMetadata",
    )
}

/// Every way to a cloud role depends on the permission that the ServiceAccount's annotation gives.
fn role_has_account() -> Rule {
    rule(
        "has(self.serviceAccountName) || !(has(self.podLabels) || (has(self.instanceMetadata) && self.instanceMetadata))",
        "podLabels and instanceMetadata need serviceAccountName",
    )
}

fn one_proxy() -> Rule {
    rule("!has(self.proxy) || !has(self.proxySecretRef)", "at most one of proxy and proxySecretRef is set")
}

fn one_ageing() -> Rule {
    rule(
        "!(has(self.dropExpired) && self.dropExpired && has(self.keepExpired) && self.keepExpired)",
        "at most one of dropExpired and keepExpired is true",
    )
}

/// An empty list, as a template without values renders it, would end the encryption without consent.
fn some_recipient() -> Rule {
    rule(
        "!has(self.encryptTo) || self.encryptTo.size() > 0",
        "encryptTo has at least one key; for plain backups, leave it out",
    )
}
