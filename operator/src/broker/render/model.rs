//! A Broker as `render` sees it: checked, with what the cluster adds.

use std::collections::BTreeSet;

use cmq_admin::byte_size;
use cmq_crds::broker::backup::Restore;
use cmq_crds::broker::pods::Quantity;
use cmq_crds::broker::{Broker, BrokerSpec, DisruptionBudget};
use kube::ResourceExt;

use super::{overrides, people, pod};
use crate::broker::cluster::Told;
use crate::broker::refusal::Refusal;
use crate::common_metadata;
use crate::context::Settings;
use crate::labels::RESTART_AT;
use crate::reason::Reason;
use crate::wakes::Key;

/// Bytes of memory that the broker process needs at least.
const MEMORY_BYTES_MIN: u64 = 64 << 20;

/// All that the children of a Broker are made of.
#[derive(Clone)]
pub(crate) struct Model<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its namespace.
    pub namespace: &'a str,
    /// Its UID.
    pub uid: &'a str,
    /// What it asks for.
    pub spec: &'a BrokerSpec,
    /// What the operator is configured with.
    pub settings: &'a Settings,
    /// The id that its volumes must have, once known.
    pub cluster_id: Option<String>,
    /// The backup with which it begins; nothing once it has data, so that nobody ever begins anew from an old one.
    pub restore: Option<&'a Restore>,
    /// The last order to start on a fresh volume that was followed.
    pub replaced_volume: Option<String>,
    /// The request to found a new cluster on a surviving volume, while it is carried out.
    pub force_new_cluster: Option<&'a str>,
    /// The last order to restart.
    pub restart_at: Option<&'a str>,
    /// Whether messages may go with a pod that ends, because claims are being deleted. A stop and drains wait then.
    pub is_at_risk: bool,
    /// Whether messages are on too few pods until they are copied. Drains wait then.
    pub lacks_copies: bool,
    /// Whether pods may still start without keys, or go back to that, while a rollout closes them.
    pub has_open_revision: bool,
    /// Bytes of its volume that a pod may use, if the operator has `--cap-volumes`.
    pub volume_cap: Option<u64>,
    /// The DNS domain of the cluster, if the operator has detected another one than `cluster.local`.
    pub cluster_domain: Option<&'a str>,
    /// The Brokers that drain a Queue of its own namespace.
    pub pullers: BTreeSet<Key>,
}

impl<'a> Model<'a> {
    /// A Broker that is not checked yet: no pods may be built from it before [`check`].
    pub(crate) fn unchecked(broker: &'a Broker, settings: &'a Settings, told: Told) -> Self {
        let spec = &broker.spec;
        let has_data =
            told.id.is_some() || broker.status.as_ref().is_some_and(|status| status.cluster_id.is_some());
        Self {
            name: broker.metadata.name.as_deref().unwrap_or_default(),
            namespace: broker.metadata.namespace.as_deref().unwrap_or_default(),
            uid: broker.metadata.uid.as_deref().unwrap_or_default(),
            spec,
            settings,
            restore: spec.restore.as_ref().filter(|_| !has_data),
            cluster_id: told.id,
            replaced_volume: told.followed,
            force_new_cluster: None,
            restart_at: broker.annotations().get(RESTART_AT).map(String::as_str),
            is_at_risk: false,
            lacks_copies: false,
            has_open_revision: false,
            volume_cap: None,
            cluster_domain: None,
            pullers: BTreeSet::new(),
        }
    }

    /// Its namespace and name.
    pub(crate) fn key(&self) -> Key {
        Key::new(self.namespace, self.name)
    }

    /// Whether the disruption budget lets no pod go.
    pub(crate) fn blocks_evictions(&self) -> bool {
        self.is_at_risk || self.spec.disruption_budget == DisruptionBudget::Block
    }

    /// Pods that should run.
    pub(crate) fn replicas(&self) -> i32 {
        if self.spec.stopped && !self.is_at_risk { 0 } else { self.spec.replicas }
    }

    /// The address on which a pod listens to all.
    pub(super) fn any_address(&self) -> &'static str {
        if self.settings.ipv6 { "[::]" } else { "0.0.0.0" }
    }

    /// The broker's image.
    pub(crate) fn image(&self) -> &str {
        self.spec.image.as_deref().unwrap_or(&self.settings.broker_image)
    }
}

/// Checks what the schema cannot.
pub(crate) fn check(spec: &BrokerSpec) -> Result<(), Refusal> {
    let invalid = |message: String| Refusal::new(Reason::Invalid, message);
    let size = &spec.storage.size;
    byte_size(size)
        .ok_or_else(|| invalid(format!("spec.storage.size is {size:?}; allowed is a size such as 10Gi")))?;
    let limit = memory_limit(spec);
    if let Some(limit) = limit.filter(|limit| *limit < MEMORY_BYTES_MIN) {
        return Err(invalid(format!("spec.resources has {limit} bytes of memory; allowed is 64Mi or more")));
    }
    if let Some(text) = &spec.memory {
        let bytes = byte_size(text).unwrap_or_default();
        if bytes < MEMORY_BYTES_MIN || limit.is_some_and(|limit| bytes > limit) {
            let most = limit.map_or_else(
                || "the memory limit".into(),
                |limit| format!("{limit} bytes, the memory limit"),
            );
            return Err(invalid(format!("spec.memory is {text}; allowed is from 64Mi to {most}")));
        }
    }
    common_metadata::check(spec).map_err(invalid)?;
    people::check(spec).map_err(invalid)?;
    overrides::check(spec).map_err(invalid)
}

/// Bytes of the memory limit of each pod; nothing if it has one of the rarer forms.
pub(crate) fn memory_limit(spec: &BrokerSpec) -> Option<u64> {
    let limit = spec.resources.limits.get("memory").or_else(|| spec.resources.requests.get("memory"));
    limit.map_or(Some(pod::MEMORY_DEFAULT), whole_bytes)
}

/// Bytes of a quantity that is a whole number with a usual suffix; nothing for the rarer forms.
fn whole_bytes(quantity: &Quantity) -> Option<u64> {
    match quantity {
        Quantity::Number(bytes) => u64::try_from(*bytes).ok(),
        // Thousandths of a byte, which is most likely a slip for Mi.
        Quantity::Text(text) if text.ends_with('m') => {
            Some(text.strip_suffix('m')?.parse::<u64>().ok()? / 1_000)
        }
        Quantity::Text(text) => byte_size(text),
    }
}

#[cfg(test)]
mod tests {
    use cmq_crds::broker::BrokerStatus;
    use serde_json::{Value, json};

    use super::*;
    use crate::fixtures::settings;

    fn validate<'a>(broker: &'a Broker, settings: &'a Settings, told: Told) -> Result<Model<'a>, Refusal> {
        check(&broker.spec).map(|()| Model::unchecked(broker, settings, told))
    }

    fn broker(spec: Value) -> Broker {
        let metadata = json!({ "name": "orders", "namespace": "shop", "uid": "u" });
        let broker =
            json!({ "apiVersion": "cmq.dev/v1alpha1", "kind": "Broker", "metadata": metadata, "spec": spec });
        serde_json::from_value(broker).unwrap()
    }

    #[test]
    fn a_limit_in_which_no_broker_runs_is_refused() {
        for (limit, right) in [("64Mi", true), ("16Mi", false), ("512m", false), ("1.5e10", true)] {
            let checked = check(&broker(json!({ "resources": { "limits": { "memory": limit } } })).spec);
            assert_eq!(checked.is_ok(), right, "{limit}");
        }
    }

    #[test]
    fn memory_fits_into_its_limit() {
        for (spec, right) in [
            (json!({ "memory": "64Mi" }), true),
            (json!({ "memory": "1Gi" }), true),
            (json!({ "memory": "63Mi" }), false),
            (json!({ "memory": "2Gi" }), false),
            (json!({ "memory": "2Gi", "resources": { "limits": { "memory": "4Gi" } } }), true),
            (json!({ "memory": "2Gi", "resources": { "requests": { "memory": "2Gi" } } }), true),
            (json!({ "memory": "2Gi", "resources": { "limits": { "memory": 100_000_000 } } }), false),
            (json!({ "memory": "2Gi", "resources": { "limits": { "memory": "1.5e10" } } }), true),
        ] {
            let (broker, settings) = (broker(spec.clone()), settings());
            let checked = validate(&broker, &settings, Told::default());
            assert_eq!(checked.is_ok(), right, "{spec}");
            assert!(checked.err().is_none_or(|r| r.message.starts_with("spec.memory is ")), "{spec}");
        }
    }

    #[test]
    fn the_port_of_people_is_reserved_only_for_them() {
        let roles = json!([{ "group": "a", "role": "view" }]);
        let people = json!({ "issuer": "https://login.example.com", "clientId": "cmq", "roles": roles });
        for port in [json!({ "containerPort": 9328 }), json!({ "containerPort": 80, "name": "people" })] {
            let template = json!({ "spec": { "containers": [{ "name": "side", "ports": [port] }] } });
            assert!(check(&broker(json!({ "podTemplate": template })).spec).is_ok());
            let refusal = check(&broker(json!({ "podTemplate": template, "people": people })).spec);
            assert!(refusal.unwrap_err().message.contains("containers[side].ports: 9328"), "{port}");
        }
    }

    #[test]
    fn openshift_assigns_the_ids_of_pods() {
        let (broker, settings) = (broker(json!({})), Settings { openshift: true, ..settings() });
        let template = pod::template(&validate(&broker, &settings, Told::default()).unwrap()).unwrap();
        let context = template.spec.unwrap().security_context.unwrap();
        assert_eq!([context.run_as_user, context.run_as_group, context.fs_group], [None; 3]);
        assert_eq!(context.run_as_non_root, Some(true));
    }

    #[test]
    fn the_domain_of_the_cluster_reaches_certificates_and_pushes() {
        use crate::broker::render::{certificates, config};
        let (broker, settings) = (crate::fixtures::broker("bus"), settings());
        let model =
            Model { cluster_domain: Some("corp"), ..Model::unchecked(&broker, &settings, Told::default()) };
        assert!(certificates::client_names(&model).contains(&"bus-cmq.shop.svc.corp".to_owned()));
        assert_eq!(config::config_map(&model).data.unwrap()["CMQ_PUSH_CLUSTER_DOMAIN"], "corp");
    }

    #[test]
    fn a_backup_is_for_an_empty_broker() {
        let settings = settings();
        let mut broker = broker(json!({ "restore": { "volumeClaimName": "backup" } }));
        let restores = |broker: &Broker, told: Told| {
            pod::restores(&pod::template(&validate(broker, &settings, told).unwrap()).unwrap())
        };
        assert!(restores(&broker, Told::default()));
        assert!(!restores(&broker, Told { id: Some("7".into()), ..Told::default() }));
        // Somebody ordered it to begin anew, and not from an old backup.
        broker.status = Some(BrokerStatus { cluster_id: Some("7".into()), ..BrokerStatus::default() });
        assert!(!restores(&broker, Told::default()));
    }

    #[test]
    fn learning_the_cluster_restarts_nothing_and_settings_do() {
        let settings = settings();
        let pods = |spec: Value, told: Told| {
            pod::template(&validate(&broker(spec), &settings, told).unwrap()).unwrap()
        };
        let told = || Told { id: Some("7".into()), ..Told::default() };
        assert_eq!(pods(json!({}), Told::default()), pods(json!({}), told()));
        assert_ne!(pods(json!({}), told()), pods(json!({ "apiQueues": "Deny" }), told()));
        assert_eq!(
            pods(json!({}), told()),
            pods(json!({ "disruptionBudget": "Block", "stopped": true }), told())
        );
    }
}
