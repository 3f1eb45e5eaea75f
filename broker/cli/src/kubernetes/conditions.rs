//! What the operator reports about objects. It adds to other output, so what the caller may not read is left out.

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::Topic;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, Client, ResourceExt};

use super::BrokerId;
use crate::terminal::note;

/// Why a Broker is not Ready.
pub(super) async fn of_broker(client: Client, broker: &BrokerId) -> Option<String> {
    let api = Api::namespaced_with(client, &broker.namespace, &ApiResource::erase::<Broker>(&()));
    match api.get_opt(&broker.name).await.ok()? {
        Some(object) => Some(format!("It {}", trouble(&object)?)),
        None => Some("It does not exist; check --broker and --namespace.".into()),
    }
}

/// A line for each object of the client's namespace that is not Ready, or whose spec is not in force. Its Broker does not matter:
/// the reference may be the mistake.
pub(super) async fn not_ready(client: &Client) -> Vec<String> {
    let (namespace, mut lines) = (client.default_namespace(), Vec::new());
    for resource in [
        ApiResource::erase::<Broker>(&()),
        ApiResource::erase::<Queue>(&()),
        ApiResource::erase::<Topic>(&()),
        ApiResource::erase::<Subscription>(&()),
    ] {
        let (api, kind) = (Api::default_namespaced_with(client.clone(), &resource), &resource.kind);
        match api.list(&ListParams::default()).await {
            Ok(objects) => lines.extend(objects.iter().filter_map(|object| {
                let trouble = trouble(object)?;
                Some(format!("{kind} {namespace}/{} {trouble}", object.name_any()))
            })),
            Err(kube::Error::Api(status)) => {
                note(format_args!("{kind}s are not checked: {}", status.message))
            }
            Err(_) => {
                note("Not all objects are checked: the Kubernetes API server does not respond.");
                break;
            }
        }
    }
    lines
}

/// What is wrong with an object, as the end of a sentence.
fn trouble(object: &DynamicObject) -> Option<String> {
    let conditions = || object.data["status"]["conditions"].as_array().into_iter().flatten();
    let says = |kind: &str, is_true: bool| {
        let found = conditions().find(|it| it["type"] == kind && (it["status"] == "True") == is_true)?;
        Some(["reason", "message"].map(|field| found[field].as_str().unwrap_or_default()).join(": "))
    };
    if says("Ready", true).is_some() {
        return Some(format!(
            "is not reconciled: {}",
            says("Stalled", true).or_else(|| says("InSync", false))?
        ));
    }
    let unseen = "it has no status; check that the operator runs, and watches this namespace";
    Some(format!("is not Ready: {}", says("Ready", false).as_deref().unwrap_or(unseen)))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn an_object_that_serves_an_earlier_spec_is_in_trouble() {
        let with = |kind, status| {
            let second = json!({ "type": kind, "status": status, "reason": "Why", "message": "so" });
            let conditions = json!([{ "type": "Ready", "status": "True" }, second]);
            trouble(&from_value(json!({ "metadata": {}, "status": { "conditions": conditions } })).unwrap())
        };
        assert_eq!(with("InSync", "True"), None);
        for found in [with("Stalled", "True"), with("InSync", "False")] {
            assert_eq!(found.unwrap(), "is not reconciled: Why: so");
        }
    }
}
