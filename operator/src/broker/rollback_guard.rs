//! Keeps a rollback to 0.2.0 from storing plain backups, resuming pushes, or showing all metrics to teams.
//!
//! Every operator applies a Broker's ConfigMap before its StatefulSet and CronJob, and 0.2.0 stops at a child whose controller is not
//! the Broker. So while a field that 0.2.0 lacks is set, the Broker owns its ConfigMap with `controller: false`. The same holds while
//! teams have their Role: 0.2.0 would leave it, and start pods that do not guard their metrics.
//!
//! The CRDs of 0.2.0 also prune these fields, and the record of [`crate::consent`] with them. This operator sees the pruned spec during
//! the rollback and after the next upgrade. So the ConfigMap lists the fields, and this operator stops too if one of them was pruned.

use cmq_crds::annotation::ALLOW_REMOVAL;
use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::apply::{self, ApplyError};
use crate::context::Context;
use crate::remembered::Remembered;

const KIND: &str = "ConfigMap";
/// On the ConfigMap: the [`Record`] as JSON.
const ANNOTATION: &str = "cmq.dev/rollback-fence";

/// The guarded fields that a spec had, and what tells their removal by a user from pruning.
#[derive(Serialize, Deserialize)]
struct Record {
    fields: Vec<String>,
    /// A user who removes a field changes this or `consent`. Pruning changes neither.
    generation: Option<i64>,
    /// The annotation `cmq.dev/allow-removal` of the Broker.
    consent: Option<String>,
}

impl Record {
    fn of(broker: &Broker) -> Self {
        let (backup, push) = (broker.spec.backup.as_ref(), broker.spec.push.as_ref());
        // The fields that 0.2.0 would drop from the CronJob or the StatefulSet.
        let fields = [
            ("backup.encryptTo", backup.is_some_and(|backup| !backup.encrypt_to.is_empty())),
            ("backup.gcs", backup.is_some_and(|backup| backup.place.gcs.is_some())),
            ("backup.azure", backup.is_some_and(|backup| backup.place.azure.is_some())),
            ("push.paused", push.is_some_and(|push| push.paused)),
        ];
        Self {
            fields: fields.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name.into()).collect(),
            generation: broker.metadata.generation,
            consent: broker.annotations().get(ALLOW_REMOVAL).cloned(),
        }
    }

    /// The fields that `map` lists, and that have left the spec although no user is known to have removed them.
    fn pruned(&self, broker: &Broker, map: &ConfigMap) -> Option<String> {
        let mut before: Self = serde_json::from_str(map.annotations().get(ANNOTATION)?).ok()?;
        before.fields.retain(|field| !self.fields.contains(field));
        let is_edited = before.generation != self.generation || before.consent != self.consent;
        let is_removed = is_edited && !has_stopped_at(broker, map);
        (!before.fields.is_empty() && !is_removed).then(|| before.fields.join(", "))
    }
}

/// Whether an operator of either version has reported [`ApplyError::NotOurs`] for `map`. Later edits were made to a pruned spec.
fn has_stopped_at(broker: &Broker, map: &ConfigMap) -> bool {
    let stop = Remembered::StoppedAt { kind: KIND, name: &map.name_any() };
    broker.status.as_ref().is_some_and(|status| stop.is_among(&status.conditions))
}

/// Applies the ConfigMap, guarded if the spec needs that. Fails if a guarded field was pruned.
pub(super) async fn apply_config_map(
    context: &Context,
    broker: &Broker,
    present: Option<&ConfigMap>,
    mut wanted: ConfigMap,
    role_remains: bool,
) -> Result<(), ApplyError> {
    let record = Record::of(broker);
    let mut reference = apply::owner_reference(broker);
    let present = present.filter(|map| apply::owned(&map.metadata, KIND, &reference).is_ok());
    if let Some(fields) = present.and_then(|map| record.pruned(broker, map)) {
        let owner = format!(
            "records that a rollback dropped {fields} from the spec. Apply the manifest again, or consent by removing the \
             annotation {ANNOTATION} from the ConfigMap"
        );
        return Err(ApplyError::NotOurs { kind: KIND.into(), name: wanted.name_any(), owner });
    }
    if !record.fields.is_empty() || broker.spec.sharing.self_service || role_remains {
        reference.controller = Some(false);
    }
    if !record.fields.is_empty() {
        wanted.annotations_mut().insert(ANNOTATION.into(), json!(record).to_string());
    }
    let maps = context.api::<ConfigMap>(&broker.namespace().unwrap_or_default());
    apply::child_of(&maps, KIND, reference, wanted).await.map(drop)
}
