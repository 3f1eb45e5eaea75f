//! A Broker of the released type as [`build`](super::build) sees it: checked, with what the cluster adds.

use cmq_crds::broker::backup::Restore;
use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::current::{self, OwnBrokerSpec};
use kube::ResourceExt;

use crate::broker::cluster::Told;
use crate::broker::refusal::Refusal;
use crate::broker::render;
use crate::compat::HasReleased;
use crate::context::Settings;
use crate::labels::RESTART_AT;

/// A checked Broker.
pub struct Model<'a> {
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
}

impl Model<'_> {
    /// Whether the disruption budget lets no pod go.
    pub fn blocks_evictions(&self) -> bool {
        self.with_current(|model| model.blocks_evictions())
    }

    /// Pods that should run.
    pub fn replicas(&self) -> i32 {
        self.with_current(|model| model.replicas())
    }

    /// The broker's image.
    pub fn image(&self) -> &str {
        self.spec.image.as_deref().unwrap_or(&self.settings.broker_image)
    }

    /// Calls `render` with the same model in the current types.
    pub(super) fn with_current<T>(&self, render: impl FnOnce(&render::Model<'_>) -> T) -> T {
        render(&render::Model {
            name: self.name,
            namespace: self.namespace,
            uid: self.uid,
            spec: &OwnBrokerSpec::from(self.spec.clone()).into(),
            settings: self.settings,
            cluster_id: self.cluster_id.clone(),
            restore: self.restore.cloned().map(Into::into).as_ref(),
            replaced_volume: self.replaced_volume.clone(),
            force_new_cluster: self.force_new_cluster,
            restart_at: self.restart_at,
            is_at_risk: self.is_at_risk,
            lacks_copies: self.lacks_copies,
            has_open_revision: false,
            volume_cap: None,
            cluster_domain: None,
        })
    }
}

/// The model of a Broker whose spec is right.
///
/// # Errors
/// With the field that is wrong, and what is allowed.
pub fn validate<'a>(broker: &'a Broker, settings: &'a Settings, told: Told) -> Result<Model<'a>, Refusal> {
    let current = current::Broker::from_released(broker);
    render::model::check(&current.spec)?;
    let model = render::Model::unchecked(&current, settings, told);
    Ok(Model {
        name: broker.metadata.name.as_deref().unwrap_or_default(),
        namespace: broker.metadata.namespace.as_deref().unwrap_or_default(),
        uid: broker.metadata.uid.as_deref().unwrap_or_default(),
        spec: &broker.spec,
        settings,
        cluster_id: model.cluster_id,
        restore: model.restore.and(broker.spec.restore.as_ref()),
        replaced_volume: model.replaced_volume,
        force_new_cluster: None,
        restart_at: broker.annotations().get(RESTART_AT).map(String::as_str),
        is_at_risk: model.is_at_risk,
        lacks_copies: model.lacks_copies,
    })
}
