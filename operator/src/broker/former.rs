//! What a deleted Broker notes on its claims, so that the same manifest takes them back, and no other.

use std::collections::BTreeSet;

use cmq_crds::broker::{Broker, BrokerSpec};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::{Resource, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::volumes::ClaimView;
use crate::consent;
use crate::labels::{ADOPT, KEPT, VOLUME, is_on};

/// On a kept claim: [`Former`] as JSON.
pub(super) const FORMER_BROKER: &str = "cmq.dev/former-broker";

/// The Broker that has left a claim.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Former {
    /// A copy of the claim, such as one that was restored into a new namespace, has another UID.
    claim_uid: String,
    /// The Queue whose own Broker it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    queue: Option<String>,
    /// The protective fields of its spec.
    spec: Value,
    /// Its `spec.restore`.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    restore: Value,
    /// The fields that its annotation `cmq.dev/allow-removal` named.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    used_consents: BTreeSet<String>,
}

impl Former {
    /// What a Broker that ends now leaves on a claim.
    pub(super) fn of(broker: &Broker, claim: &ClaimView) -> Self {
        let spec = if has_served(broker) || claim.adopted { protective_fields(broker) } else { json!({}) };
        Self {
            claim_uid: claim.uid.clone(),
            queue: owning_queue(broker).map(Into::into),
            spec,
            restore: json!(broker.spec.restore),
            used_consents: consent::named_by(broker),
        }
    }

    /// None unless a Broker has left this very claim, and none has used it since.
    pub(crate) fn read(claim: &PersistentVolumeClaim) -> Option<Self> {
        let former: Self = serde_json::from_str(claim.annotations().get(FORMER_BROKER)?).ok()?;
        let is_kept = claim.labels().get(VOLUME).is_some_and(|state| state == KEPT);
        (is_kept && claim.uid().as_ref() == Some(&former.claim_uid)).then_some(former)
    }

    /// Whether it was the own Broker of this Queue; with None, of no Queue.
    pub(crate) fn is_of(&self, queue: Option<&str>) -> bool {
        self.queue.as_deref() == queue
    }

    /// Whether a Broker comes of the same manifest. One that asks for another backup does not want the old data.
    pub(super) fn is_continued_by(&self, heir: &Broker) -> bool {
        self.is_of(owning_queue(heir))
            && heir.spec.restore.as_ref().is_none_or(|wanted| json!(wanted) == self.restore)
    }

    pub(super) fn had_more_replicas(&self, replicas: i32) -> bool {
        self.spec["replicas"].as_i64() > Some(replicas.into())
    }

    /// Fails with the consent that a Broker lacks to go on with the claim.
    pub(super) fn check(&self, heir: &Broker) -> Result<(), String> {
        check((&self.spec, &self.used_consents), &heir.spec, heir)
    }
}

/// Fails with the consent that `object` lacks to replace a Broker that is being deleted by one with this `spec`.
pub(crate) fn check_heir(leaving: &Broker, spec: &BrokerSpec, object: &impl Resource) -> Result<(), String> {
    if has_served(leaving) && !is_on(object, ADOPT) {
        check((&protective_fields(leaving), &consent::named_by(leaving)), spec, object)
    } else {
        Ok(())
    }
}

fn check(
    former: (&Value, &BTreeSet<String>),
    spec: &impl Serialize,
    object: &impl Resource,
) -> Result<(), String> {
    consent::check_take_back("Broker", former, &json!(spec), object).map_err(|held| {
        format!("compared with the deleted Broker whose volumes it takes back, the spec {held}")
    })
}

/// The name of the Queue whose own Broker this is. That Queue may be gone, or be a new one of the same name.
pub(crate) fn owning_queue(broker: &Broker) -> Option<&str> {
    broker.owner_references().iter().find(|owner| owner.kind == "Queue").map(|owner| &*owner.name)
}

pub(crate) fn has_served(broker: &Broker) -> bool {
    broker.status.as_ref().is_some_and(|status| status.cluster_id.is_some())
}

fn protective_fields(broker: &Broker) -> Value {
    consent::protective_fields("Broker", &json!(broker.spec))
}
