//! The volume of a broker pod.

use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    BYTE_SIZE_LENGTH_MAX, BYTE_SIZE_PATTERN, OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN, STORAGE_BYTES_MIN,
    STORAGE_IOPS,
};
use crate::rule::rule;

/// The volume of each pod.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [size_large_enough()]))]
#[serde(rename_all = "camelCase", default)]
pub struct Storage {
    /// Size of the volume, at least 1Gi. Volumes grow, if the storage class allows it. With 3 pods or more, each gets
    /// a new volume where it does not, or where the size becomes smaller.
    #[schemars(length(max = BYTE_SIZE_LENGTH_MAX), regex(pattern = BYTE_SIZE_PATTERN))]
    pub size: String,
    /// Storage class. Default: that of the cluster. When it changes, each pod gets a new volume, with the data of the
    /// others. That takes 3 pods or more.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub storage_class_name: Option<String>,
    /// What happens to the volumes when the Broker is deleted. `Retain`: they stay, and the same Broker takes them back.
    /// `Delete`: they are deleted with all messages.
    pub deletion_policy: VolumeDeletionPolicy,
    /// States that the volumes are encrypted. It encrypts nothing: the storage class must. Without it, a Broker that is not
    /// anonymous refuses attributes that promise encryption, such as `KmsMasterKeyId`. A change restarts the pods.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub encrypted: bool,
    /// Write operations a second that each volume sustains without burst credits. The broker spaces its syncs to 90 % of that. It
    /// provisions nothing. A change restarts the pods. Images before 0.5.0 ignore it. Default: the broker assumes no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = STORAGE_IOPS.min, max = STORAGE_IOPS.max))]
    pub iops: Option<i32>,
}

impl Default for Storage {
    fn default() -> Self {
        Self {
            size: "10Gi".into(),
            storage_class_name: None,
            deletion_policy: VolumeDeletionPolicy::default(),
            encrypted: false,
            iops: None,
        }
    }
}

/// What becomes of the volumes of a Broker that is deleted.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum VolumeDeletionPolicy {
    /// They stay, labelled for a later Broker that adopts them.
    #[default]
    Retain,
    /// They are deleted with all messages.
    Delete,
}

fn size_large_enough() -> Rule {
    let least = STORAGE_BYTES_MIN >> 30;
    rule(
        &format!("quantity(self.size).compareTo(quantity('{least}Gi')) >= 0"),
        &format!("size is at least {least}Gi"),
    )
    .field_path(".size")
}
