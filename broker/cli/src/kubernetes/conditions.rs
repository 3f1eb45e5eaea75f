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
        Some(object) => Some(format!("It is not Ready: {}", why_not_ready(&object)?)),
        None => Some("It does not exist; check --broker and --namespace.".into()),
    }
}

/// A line for each object of the client's namespace that is not Ready. Its Broker does not matter: the reference may be the mistake.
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
                let reason = why_not_ready(object)?;
                Some(format!("{kind} {namespace}/{} is not Ready: {reason}", object.name_any()))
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

fn why_not_ready(object: &DynamicObject) -> Option<String> {
    let mut conditions = object.data["status"]["conditions"].as_array().into_iter().flatten();
    let Some(ready) = conditions.find(|condition| condition["type"] == "Ready") else {
        return Some("it has no status; check that the operator runs, and watches this namespace".into());
    };
    let [status, reason, message] =
        ["status", "reason", "message"].map(|field| ready[field].as_str().unwrap_or_default());
    (status != "True").then(|| format!("{reason}: {message}"))
}
