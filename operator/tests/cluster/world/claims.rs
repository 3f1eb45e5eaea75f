//! Volumes: bound after a second if their class exists, grown after three, gone with their claim once no pod uses it.

use serde_json::{Value, json};

use crate::cluster::api::admission::bytes;
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::{Store, place};
use crate::cluster::broker::Brokers;

use super::{NO_RESIZER, Timers, all, change, ends, uid};

pub(super) fn step(store: &mut Store, brokers: &mut Brokers, timers: &mut Timers) {
    for claim in all(store, "PersistentVolumeClaim") {
        let requested = &claim["spec"]["resources"]["requests"]["storage"];
        let capacity = &claim["status"]["capacity"]["storage"];
        if ends(&claim) {
            if !in_use(store, &claim) {
                change(store, &claim, false, |claim| claim["metadata"]["finalizers"] = json!([]));
            }
        } else if capacity.is_null() {
            let class = claim["spec"]["storageClassName"].as_str().unwrap_or_default();
            let exists = store.get(named("StorageClass"), "", class).is_some();
            if exists && timers.over(format!("bind {}", uid(&claim)), 1) {
                let name = format!("pv-{}", uid(&claim));
                change(store, &claim, false, |claim| claim["spec"]["volumeName"] = json!(name));
                change(store, &claim, true, |claim| {
                    claim["status"] = json!({ "phase": "Bound", "capacity": { "storage": requested } });
                });
            }
        } else if bytes(requested) > bytes(capacity)
            && store.get(named("ConfigMap"), &place(&claim).0, NO_RESIZER).is_none()
            && timers.over(format!("grow {} {requested}", uid(&claim)), 3)
        {
            change(store, &claim, true, |claim| claim["status"]["capacity"]["storage"] = requested.clone());
        }
    }
    let kept = all(store, "PersistentVolumeClaim").iter().map(|claim| uid(claim)).collect();
    brokers.keep_volumes(&kept);
}

/// Whether a pod that was put on a node mounts a claim; one that waits for a node does not hold it.
fn in_use(store: &Store, claim: &Value) -> bool {
    let (namespace, name) = place(claim);
    let mut pods = store.list(named("Pod"), Some(&namespace));
    pods.any(|pod| claim_of(pod) == Some(&name) && pod["status"]["phase"] == "Running")
}

/// The claim that a broker pod has its data on.
pub(super) fn claim_of(pod: &Value) -> Option<&str> {
    mounted(pod, "data")
}

/// The claim behind a volume of a pod.
pub(super) fn mounted<'a>(pod: &'a Value, volume: &str) -> Option<&'a str> {
    let mut volumes = pod["spec"]["volumes"].as_array()?.iter();
    volumes.find(|found| found["name"] == volume)?["persistentVolumeClaim"]["claimName"].as_str()
}
