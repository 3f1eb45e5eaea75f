//! Changes the size of claims.

use std::collections::{BTreeMap, BTreeSet};

use cmq_crds::broker::Broker;
use cmq_crds::broker::storage::Storage;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::api::storage::v1::StorageClass;
use kube::Api;
use serde_json::json;

use crate::apply;
use crate::broker::observe::Observed;
use crate::broker::refusal::Refusal;
use crate::broker::render::{Model, stateful_set};
use crate::broker::volumes::{self, ClaimView, Growth, Template, Wanted};
use crate::broker::{Error, set};
use crate::context::Context;
use crate::labels::ASKED_BYTES;
use crate::reason::Reason;

/// In the answer to a growth that the storage class does not allow.
const NEVER_GROWS: &str = "must support resize";
/// In the response of Kubernetes before 1.32 to any lowered storage request.
const NEVER_LOWERED: &str = "can not be less than previous value";

/// The next step towards the volumes that are wanted, taken as far as the sizes of claims are concerned.
pub(super) async fn grow(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    observed: &Observed,
) -> Result<Growth, Error> {
    let Storage { size, storage_class_name, .. } = &model.spec.storage;
    let wanted = Wanted {
        pods: model.replicas(),
        bytes: cmq_admin::byte_size(size).unwrap_or_default(),
        class: storage_class_name.as_deref(),
        used: observed.used_bytes(),
    };
    if let Some(class) = wanted.class
        && observed.claims.iter().any(|claim| claim.bound && claim.class.as_deref() != Some(class))
        && is_missing(context, class).await?
    {
        let message = format!("storage class {class} does not exist");
        return Ok(Growth::Refused(Refusal::new(Reason::ClassMissing, message)));
    }
    let template = observed.set.as_ref().and_then(set::claim).map(Template::asked);
    let classes = growing_classes(context, wanted.bytes, &observed.claims).await?;
    let grows = |claim: &ClaimView| classes.get(claim.class.as_ref()?).copied();
    let mut growth = volumes::growth(&wanted, template, &observed.claims, grows);
    // Later claims need the labels too. As for a new size, nothing changes around a pod that may have the only copy.
    let claim_template = observed.set.as_ref().and_then(set::claim);
    if matches!(growth, Growth::Settled | Growth::Replace(_))
        && claim_template.is_some_and(|claim| !stateful_set::has_common_metadata(model, claim))
        && !observed.claims.iter().any(|claim| claim.ending)
    {
        growth = Growth::Recreate;
    }
    match &growth {
        Growth::Claims(claims) => {
            let api = context.api::<PersistentVolumeClaim>(model.namespace);
            for name in claims {
                let metadata = json!({ "annotations": { ASKED_BYTES: wanted.bytes.to_string() } });
                let body = json!({
                    "metadata": metadata,
                    "spec": { "resources": { "requests": { "storage": stateful_set::whole_size(size) } } },
                });
                let Err(error) = apply::merge(&api, name, body).await else { continue };
                let refusal = Refusal::of_api(&error).ok_or(error)?;
                if refusal.message.contains(NEVER_LOWERED) {
                    // The larger request has to stay. Recording the new size ends the attempts to lower it.
                    apply::merge(&api, name, json!({ "metadata": metadata })).await?;
                    continue;
                }
                context.metrics.resize("refused");
                return Ok(if refusal.message.contains(NEVER_GROWS) {
                    match volumes::growth(&wanted, template, &observed.claims, |_| Some(false)) {
                        growth @ (Growth::Replace(_) | Growth::Recreate | Growth::Settled) => growth,
                        _ => Growth::Refused(Refusal { reason: Reason::ResizeRefused, ..refusal }),
                    }
                } else {
                    Growth::Refused(refusal)
                });
            }
            context.metrics.resize("begun");
            let note = format!("{} to {size}", claims.join(", "));
            context.events.normal(broker, Reason::Resizing, "Resize", note).await;
        }
        Growth::Refused(_) | Growth::Settled | Growth::Recreate | Growth::Replace(_) => {}
    }
    Ok(growth)
}

/// Whether a storage class is known not to exist. The empty name asks for a volume without a class.
async fn is_missing(context: &Context, class: &str) -> kube::Result<bool> {
    if class.is_empty() {
        return Ok(false);
    }
    match Api::<StorageClass>::all(context.client.clone()).get_opt(class).await {
        Err(kube::Error::Api(status)) if status.is_forbidden() => Ok(false),
        found => Ok(found?.is_none()),
    }
}

/// Whether the classes of claims that would grow can do so, as far as they may be read.
async fn growing_classes(
    context: &Context,
    wanted: u64,
    claims: &[ClaimView],
) -> kube::Result<BTreeMap<String, bool>> {
    let growing = claims.iter().filter(|claim| claim.request < wanted);
    let names: BTreeSet<String> = growing.filter_map(|claim| claim.class.clone()).collect();
    let api: Api<StorageClass> = Api::all(context.client.clone());
    let mut known = BTreeMap::new();
    for name in names {
        let found = api.get_opt(&name).await;
        match found {
            Ok(Some(class)) => _ = known.insert(name, class.allow_volume_expansion.unwrap_or(false)),
            Ok(None) => {}
            Err(kube::Error::Api(status)) if status.is_forbidden() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(known)
}
