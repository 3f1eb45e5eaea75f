//! `spec.trace`, which the Queue type of 0.2.0 cannot hold. It travels as the fields of [`crate::sharing`] do.

use cmq_crds::queue::Queue;
use serde_json::Value;

use crate::labels;

/// The API server refuses this key, so no user can forge it.
const ANNOTATION: &str = "cmq.dev/trace (in memory)";

/// Copies the field from the spec of a Queue.
pub(crate) fn carry(kind: &str, object: &mut Value) {
    if kind == "Queue" && object["spec"]["trace"] == true {
        object["metadata"]["annotations"][ANNOTATION] = "true".into();
    }
}

/// The field of a Queue that was read through [`crate::watch`].
pub(super) fn of(queue: &Queue) -> bool {
    labels::is_on(queue, ANNOTATION)
}
