//! The [`Sharing`] fields of a Broker's spec.
//!
//! The public functions of this crate take the Broker type of 0.2.0, which cannot hold them. So they travel as the review of
//! [`crate::consent`] does: each Broker gets them as it is read, in an annotation that exists only in memory.

use cmq_crds::broker::Broker;
use cmq_crds::broker::sharing::Sharing;
use kube::ResourceExt;
use serde::Deserialize;
use serde_json::{Value, json};

/// The API server refuses this key, so no user can forge it.
const ANNOTATION: &str = "cmq.dev/sharing (in memory)";

/// Copies the fields from the spec of an object, if it has any.
pub(crate) fn carry(object: &mut Value) {
    if let Ok(sharing) = Sharing::deserialize(&object["spec"])
        && sharing != Sharing::default()
    {
        object["metadata"]["annotations"][ANNOTATION] = json!(sharing).to_string().into();
    }
}

/// The fields of a Broker that was read through [`crate::watch`].
pub(crate) fn of(broker: &Broker) -> Sharing {
    broker.annotations().get(ANNOTATION).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}
