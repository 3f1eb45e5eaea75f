//! Backups of a Broker: when they are made, where they are, and with which one a new Broker begins.

use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    ADDRESS_LENGTH_MAX, BACKUPS_KEPT, FILE_PATH_LENGTH_MAX, FILE_PATH_PATTERN, OBJECT_NAME_LENGTH_MAX,
    OBJECT_NAME_PATTERN,
};
use crate::reference::{SecretKeyRef, SecretRef};
use crate::rule::rule;

/// Backups, on a schedule or on demand.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [one_place()]))]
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
}

/// The backup with which a new Broker begins.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [one_place()]))]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    /// Where it is.
    #[serde(flatten)]
    pub place: Place,
    /// Name of the backup in the folder. Default: the newest, of whichever Broker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = FILE_PATH_LENGTH_MAX), regex(pattern = FILE_PATH_PATTERN))]
    pub name: Option<String>,
}

/// A folder of backups.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    /// PersistentVolumeClaim of this namespace for the backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub volume_claim_name: Option<String>,
    /// Bucket of S3 for the backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3>,
    /// Folder in the volume or bucket, such as `shop/orders`. Give each Broker its own. Default: the top.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = FILE_PATH_LENGTH_MAX), regex(pattern = FILE_PATH_PATTERN))]
    pub folder: Option<String>,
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
    // Not an `Option`, because programs written against 0.2.0 read the field. `S3::credentials` tells whether it is set.
    #[serde(default = "unset", skip_serializing_if = "is_unset")]
    pub credentials_secret_ref: SecretRef,
    /// The authorities that vouch for the server, in PEM. Default: the public ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretKeyRef>,
}

impl S3 {
    /// The Secret of the access key. `None`: the pod has a cloud role.
    pub fn credentials(&self) -> Option<&SecretRef> {
        Some(&self.credentials_secret_ref).filter(|secret| !is_unset(secret))
    }
}

fn unset() -> SecretRef {
    SecretRef { name: String::new() }
}

fn is_unset(secret: &SecretRef) -> bool {
    secret.name.is_empty()
}

fn one_place() -> Rule {
    rule("has(self.volumeClaimName) != has(self.s3)", "backups are either in volumeClaimName or in s3")
}
