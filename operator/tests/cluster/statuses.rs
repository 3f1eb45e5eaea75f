//! Saves the statuses that occur in a run, for the health checks of Argo CD and Flux in `e2e/gitops`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{LazyLock, Mutex};
use std::{env, fs};

use serde_json::{Value, json};

static DIRECTORY: LazyLock<Option<PathBuf>> =
    LazyLock::new(|| env::var_os("CMQ_STATUSES").map(PathBuf::from));
/// None once recording has stopped.
static SEEN: Mutex<Option<BTreeSet<String>>> = Mutex::new(Some(BTreeSet::new()));

/// Writes an object of our kinds into the directory `CMQ_STATUSES`, if that is set and no earlier object was in the same state.
pub(crate) fn record(object: &Value) {
    let Some(directory) = DIRECTORY.as_deref() else { return };
    if object["apiVersion"] != "cmq.dev/v1alpha1" {
        return;
    }
    if let Some(seen) = SEEN.lock().expect("no holder panics").as_mut()
        && seen.insert(state(object))
    {
        let file = directory.join(format!("{}.json", seen.len()));
        fs::write(file, object.to_string()).expect("CMQ_STATUSES names a directory");
    }
}

/// Ends the recording, so that a run with faults saves the same statuses as one without.
pub(crate) fn stop() {
    *SEEN.lock().expect("no holder panics") = None;
}

/// Everything that decides the health of an object.
fn state(object: &Value) -> String {
    let (metadata, status) = (&object["metadata"], &object["status"]);
    let conditions = status["conditions"].as_array().into_iter().flatten();
    let conditions: Vec<_> = conditions.map(|it| [&it["type"], &it["status"], &it["reason"]]).collect();
    let is_observed = status["observedGeneration"] == metadata["generation"];
    let is_deleting = metadata["deletionTimestamp"].is_string();
    json!([object["kind"], is_observed, is_deleting, conditions]).to_string()
}
