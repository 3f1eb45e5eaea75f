//! Disruption budgets: whether a pod may be evicted.

use serde_json::Value;

use super::kinds::named;
use super::refusal::Refusal;
use super::store::Store;

/// A pod that does not serve can always go, as our budgets say.
pub(super) fn check(store: &Store, namespace: &str, pod: &str) -> Result<(), Refusal> {
    let Some(pod) = store.get(named("Pod"), namespace, pod) else { return Ok(()) };
    if !serves(pod) {
        return Ok(());
    }
    let budgets = store.list(named("PodDisruptionBudget"), Some(namespace));
    let budgets: Vec<_> = budgets.filter(|budget| covers(budget, pod)).collect();
    if budgets.len() > 1 {
        let message = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
        return Err(Refusal { message: message.into(), ..Refusal::internal() });
    }
    for budget in budgets {
        let serving =
            store.list(named("Pod"), Some(namespace)).filter(|other| covers(budget, other) && serves(other));
        let set = pod["metadata"]["ownerReferences"][0]["name"].as_str().unwrap_or_default();
        let wanted =
            store.get(named("StatefulSet"), namespace, set).and_then(|set| set["spec"]["replicas"].as_i64());
        let most = budget["spec"]["maxUnavailable"].as_i64().expect("our budgets have it");
        if serving.count() as i64 <= wanted.unwrap_or(0) - most {
            return Err(Refusal::too_many(
                "Cannot evict pod as it would violate the pod's disruption budget.",
            ));
        }
    }
    Ok(())
}

fn covers(budget: &Value, pod: &Value) -> bool {
    let mut labels = budget["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
    labels.all(|(name, value)| pod["metadata"]["labels"][name] == *value)
}

fn serves(pod: &Value) -> bool {
    let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
    pod["metadata"]["deletionTimestamp"].is_null()
        && conditions.any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}
