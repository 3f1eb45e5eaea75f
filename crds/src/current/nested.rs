//! `storage`, `service` and `access` with all their fields.
//!
//! Released programs reach these blocks through [`OwnBrokerSpec`], and expect the released types there. A public field of the same name
//! would hide those. So the further fields are private, have methods, and join their blocks only in JSON and in the schema.

use std::ops::{Deref, DerefMut};

use kube::core::Rule;
use schemars::JsonSchema;
use serde::ser::Error;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::json;

use super::OwnBrokerSpec;
use crate::bounds::{DENIED_MAX, IDENTITY_LENGTH_MAX, IDENTITY_PATTERN, STORAGE_IOPS};
use crate::broker::{self, network, security, storage};
use crate::rule::rule;

/// Which pods the client Service prefers for a new connection.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TrafficDistribution {
    /// Those in the client's zone.
    PreferSameZone,
    /// The one on the client's node, and then those in its zone.
    PreferSameNode,
    /// The older name of `PreferSameZone`.
    PreferClose,
}

impl TrafficDistribution {
    /// The value as Kubernetes spells it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::PreferSameZone => "PreferSameZone",
            Self::PreferSameNode => "PreferSameNode",
            Self::PreferClose => "PreferClose",
        }
    }
}

impl OwnBrokerSpec {
    /// `storage.iops`: the write operations a second that each volume sustains.
    pub fn storage_iops(&self) -> Option<i32> {
        self.base.iops
    }

    /// Sets or removes `storage.iops`. The API server refuses a value outside of [`STORAGE_IOPS`].
    pub fn set_storage_iops(&mut self, iops: Option<i32>) {
        self.base.iops = iops;
    }

    /// `service.trafficDistribution`. A spec without `service` has none.
    pub fn traffic_distribution(&self) -> Option<TrafficDistribution> {
        self.service.as_ref().and(self.base.traffic_distribution)
    }

    /// Sets or removes `service.trafficDistribution`. Setting it adds a default `service` if there is none.
    pub fn set_traffic_distribution(&mut self, distribution: Option<TrafficDistribution>) {
        if distribution.is_some() {
            self.service.get_or_insert_default();
        }
        self.base.traffic_distribution = distribution;
    }

    /// `access.mayCreate`. A spec without `access` has none.
    pub fn may_create(&self) -> &[String] {
        if self.access.is_some() { &self.base.may_create } else { &[] }
    }

    /// Sets `access.mayCreate`, which counts only beside `access`.
    pub fn set_may_create(&mut self, service_accounts: Vec<String>) {
        self.base.may_create = service_accounts;
    }
}

// The released spec, and what its blocks lack. A doc comment would become a part of the schema.
#[derive(JsonSchema, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(from = "Written")]
pub(super) struct Base {
    released: broker::BrokerSpec,
    iops: Option<i32>,
    traffic_distribution: Option<TrafficDistribution>,
    may_create: Vec<String>,
}

impl From<broker::BrokerSpec> for Base {
    fn from(released: broker::BrokerSpec) -> Self {
        Self { released, iops: None, traffic_distribution: None, may_create: Vec::new() }
    }
}

impl Deref for Base {
    type Target = broker::BrokerSpec;

    fn deref(&self) -> &broker::BrokerSpec {
        &self.released
    }
}

impl DerefMut for Base {
    fn deref_mut(&mut self) -> &mut broker::BrokerSpec {
        &mut self.released
    }
}

impl From<Written> for Base {
    fn from(Written { rest, storage, service, access }: Written) -> Self {
        let (access, may_create) = access.map(|access| (access.base, access.may_create)).unzip();
        Self {
            may_create: may_create.unwrap_or_default(),
            iops: storage.iops,
            traffic_distribution: service.as_ref().and_then(|service| service.traffic_distribution),
            released: broker::BrokerSpec {
                storage: storage.base,
                service: service.map(|service| service.base),
                access,
                ..rest
            },
        }
    }
}

/// Not by way of [`Written`], which would have the key `storage` twice: the released spec never leaves it out.
impl Serialize for Base {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut spec = serde_json::to_value(&self.released).map_err(S::Error::custom)?;
        if let Some(iops) = self.iops {
            spec["storage"]["iops"] = json!(iops);
        }
        if let (Some(service), Some(distribution)) = (spec.get_mut("service"), self.traffic_distribution) {
            service["trafficDistribution"] = json!(distribution);
        }
        if let Some(access) = spec.get_mut("access").filter(|_| !self.may_create.is_empty()) {
            access["mayCreate"] = json!(self.may_create);
        }
        spec.serialize(serializer)
    }
}

// The spec as users write it. The blocks come after `rest`, because the later schema wins.
#[derive(JsonSchema, Deserialize)]
struct Written {
    #[serde(flatten)]
    rest: broker::BrokerSpec,
    /// The volume of each pod.
    #[serde(default)]
    storage: Storage,
    /// How clients reach the pods. Default: from inside the cluster only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    service: Option<ClientService>,
    /// Who may call. Default: those with a key from the Secret `BROKER-cmq-keys`, which the operator generates. It has one key
    /// for each admitted namespace, and binding Secrets pass it on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    access: Option<Access>,
}

#[derive(JsonSchema, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    security::some_credentials(),
    security::anonymous_stands_alone(),
    creators_have_tokens()
]))]
struct Access {
    #[serde(flatten)]
    base: security::Access,
    /// ServiceAccounts whose tokens may create queues, topics and subscriptions for their namespace, such as `shop/terraform` or
    /// `billing/*`. A change takes effect in about a minute. `apiQueues: Deny` still refuses them. Images before 0.5.0 ignore it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = DENIED_MAX),
        inner(length(min = 1, max = IDENTITY_LENGTH_MAX), regex(pattern = IDENTITY_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    may_create: Vec<String>,
}

fn creators_have_tokens() -> Rule {
    rule(
        "!has(self.mayCreate) || has(self.serviceAccounts)",
        "mayCreate needs serviceAccounts; an access key gets mayCreate: true in its entry",
    )
    .field_path(".mayCreate")
}

#[derive(JsonSchema, Serialize, Deserialize, Default)]
struct Storage {
    #[serde(flatten)]
    base: storage::Storage,
    /// Write operations a second that each volume sustains without burst credits. The broker spaces its syncs to 90 % of that. It
    /// provisions nothing. A change restarts the pods. Images before 0.5.0 ignore it. Default: the broker assumes no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = STORAGE_IOPS.min, max = STORAGE_IOPS.max))]
    iops: Option<i32>,
}

#[derive(JsonSchema, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ClientService {
    #[serde(flatten)]
    base: network::ClientService,
    /// Which pods get a new connection, while one of them serves. `PreferSameZone`, or its older name `PreferClose`: those in the
    /// client's zone. `PreferSameNode`: the one on its node, and then those in its zone. A Kubernetes that lacks the value gets
    /// `PreferClose`, and one that lacks the field gets nothing. Default: all pods alike.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // With the schema of an `Option`, the description of the enum would replace this one.
    #[schemars(with = "TrafficDistribution")]
    traffic_distribution: Option<TrafficDistribution>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_further_fields_are_read_and_written_inside_their_blocks() {
        let service = json!({ "type": "NodePort", "trafficDistribution": "PreferSameNode" });
        let access = json!({ "serviceAccounts": {}, "mayCreate": ["shop/*"] });
        let written =
            json!({ "storage": { "size": "50Gi", "iops": 240 }, "service": service, "access": access });
        let spec: OwnBrokerSpec = serde_json::from_value(written).unwrap();
        assert_eq!((spec.storage.size.as_str(), spec.storage_iops()), ("50Gi", Some(240)));
        assert_eq!(spec.traffic_distribution(), Some(TrafficDistribution::PreferSameNode));
        assert_eq!((&json!(spec)["service"], &json!(spec)["access"]), (&service, &access));
        assert_eq!(spec.may_create(), ["shop/*"]);
        // Text, because a `Value` would hide a key that is written twice.
        let text = serde_json::to_string(&spec).unwrap();
        assert_eq!(serde_json::from_str::<OwnBrokerSpec>(&text).unwrap(), spec);
    }

    #[test]
    fn a_spec_without_them_is_written_as_the_released_one() {
        assert_eq!(json!(OwnBrokerSpec::default()), json!(broker::BrokerSpec::default()));
    }

    #[test]
    fn the_blocks_keep_their_released_types() {
        let mut spec = OwnBrokerSpec::default();
        spec.set_storage_iops(Some(240));
        spec.set_traffic_distribution(Some(TrafficDistribution::PreferClose));
        assert_eq!(spec.service, Some(network::ClientService::default()));

        spec.storage = storage::Storage { size: "2Gi".into(), ..storage::Storage::default() };
        spec.service = None;
        assert_eq!(json!(spec)["storage"], json!({ "size": "2Gi", "deletionPolicy": "Retain", "iops": 240 }));
        assert_eq!((json!(spec).get("service"), spec.traffic_distribution()), (None, None));
    }
}
