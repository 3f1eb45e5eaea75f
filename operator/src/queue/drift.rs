//! Events for direct edits of a Queue's own Broker, which the operator reverts.

use std::collections::BTreeSet;

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use kube::ResourceExt;
use serde_json::json;

use crate::events::Events;
use crate::labels::FIELD_MANAGER;
use crate::reason::Reason;

/// Warns on both objects if applying the Queue's spec has overwritten what somebody else set in the Broker.
pub(super) async fn report(events: &Events, queue: &Queue, before: &Broker, after: &Broker) {
    let fields = reverted_fields(before, after);
    if fields.is_empty() {
        return;
    }
    let note = format!(
        "the change of {} in Broker {} was reverted, because Queue {} owns it. {}",
        fields.join(", "),
        after.name_any(),
        queue.name_any(),
        Reason::ChangeReverted.remedy()
    );
    events.warning(after, Reason::ChangeReverted, "Reconcile", note.clone()).await;
    events.warning(queue, Reason::ChangeReverted, "Reconcile", note).await;
}

/// The changed fields of the spec that another field manager had set. The other changes come from the Queue.
fn reverted_fields(before: &Broker, after: &Broker) -> Vec<String> {
    let (old, new) = (json!(before.spec), json!(after.spec));
    let foreign: BTreeSet<&str> = before
        .managed_fields()
        .iter()
        .filter(|entry| entry.manager.as_deref() != Some(FIELD_MANAGER))
        .filter_map(|entry| entry.fields_v1.as_ref()?.0["f:spec"].as_object())
        .flat_map(|fields| fields.keys().filter_map(|key| key.strip_prefix("f:")))
        .collect();
    foreign
        .into_iter()
        .filter(|field| old[field] != new[field])
        .map(|field| format!("spec.{field}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures;

    #[test]
    fn only_overwritten_edits_of_others_count_as_reverted() {
        let after = fixtures::broker("orders");
        let reverted = |manager: &str, replicas| {
            let mut before = after.clone();
            before.spec.replicas = replicas;
            let entries = json!([{ "manager": manager, "fieldsV1": { "f:spec": { "f:replicas": {} } } }]);
            before.metadata.managed_fields = serde_json::from_value(entries).unwrap();
            reverted_fields(&before, &after)
        };
        assert_eq!(reverted("kubectl", 5), ["spec.replicas"]);
        assert!(reverted("kubectl", after.spec.replicas).is_empty());
        assert!(reverted(FIELD_MANAGER, 5).is_empty());
    }

    #[test]
    fn every_field_of_the_spec_counts() {
        let after = fixtures::broker("orders");
        for (field, edit) in [
            ("undoSeconds", json!(0)),
            ("commonMetadata", json!({ "labels": { "team": "shop" } })),
            ("storage", json!({ "iops": 240 })),
            ("region", json!("eu-west-1")),
        ] {
            let mut before = after.clone();
            before.spec = serde_json::from_value(json!({ field: edit })).unwrap();
            let entries =
                json!([{ "manager": "kubectl", "fieldsV1": { "f:spec": { format!("f:{field}"): {} } } }]);
            before.metadata.managed_fields = serde_json::from_value(entries).unwrap();
            assert_eq!(reverted_fields(&before, &after), [format!("spec.{field}")]);
        }
    }
}
