//! `backup` and `restore` with all their fields.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    ADDRESS_LENGTH_MAX, AGE_RECIPIENT_LENGTH, AGE_RECIPIENT_PATTERN, AGE_RECIPIENTS_MAX, BACKUP_AGE_SECONDS,
    OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN,
};
use crate::broker::backup;
use crate::reference::{SecretKeyRef, SecretRef};
use crate::rule::rule;

/// Backups, on a schedule or on demand.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [
    one_store(), some_credentials(), role_has_account(), one_proxy(), some_recipient()
]))]
#[serde(rename_all = "camelCase")]
pub struct Backup {
    #[serde(flatten)]
    base: backup::Backup,
    /// What `place` lacks.
    #[serde(flatten)]
    pub store: Store,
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

extends!(Backup, backup::Backup, [store, encrypt_to, max_age_seconds]);

/// The backup with which a new Broker begins.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [one_store(), some_credentials(), role_has_account(), one_proxy(), one_ageing()]))]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    #[serde(flatten)]
    base: backup::Restore,
    /// What `place` lacks.
    #[serde(flatten)]
    pub store: Store,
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

extends!(Restore, backup::Restore, [store, decryption_key_secret_ref, drop_expired, keep_expired]);

/// The object stores other than S3, and how a pod reaches any of them.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Store {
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

/// A bucket of Google Cloud Storage.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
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
#[non_exhaustive]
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
