//! Takes over the claims of a former Broker: unasked those that the same manifest has left, and others on order.

use cmq_crds::annotation::ALLOW_REMOVAL;
use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use serde_json::json;

use crate::broker::former::FORMER_BROKER;
use crate::broker::refusal::Refusal;
use crate::broker::status::Outcome;
use crate::broker::volumes::{self, ClaimView};
use crate::context::Context;
use crate::labels::{self, ADOPT, ADOPTED, BROKER_UID, VOLUME, is_on};
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::{apply, consent};

/// Makes the claims those of the Broker, or says what keeps it from them.
pub(super) async fn claims(
    context: &Context,
    broker: &Broker,
    claims: &[ClaimView],
    outcome: &mut Outcome<'_>,
) -> kube::Result<Option<Refusal>> {
    let uid = broker.uid().unwrap_or_default();
    let foreign = volumes::foreign(claims, &uid);
    if foreign.is_empty() {
        return Ok(None);
    }
    let names = Vec::from_iter(foreign.iter().map(|claim| claim.name.as_str())).join(", ");
    let with_data = Vec::from_iter(foreign.iter().copied().filter(|claim| !claim.is_new));
    let surplus =
        volumes::surplus(claims, broker.spec.replicas).filter(|_| !consent::is_named(broker, "replicas"));
    let retained = |why: String| {
        let message = format!("{names}: holds the data of a former Broker; {why}");
        Ok(Some(Refusal::waiting(Reason::VolumesRetained, message)))
    };
    let is_left_to_it =
        |claim: &&ClaimView| claim.former.as_ref().is_some_and(|it| it.is_continued_by(broker));
    let lacking = if is_on(broker, ADOPT) {
        surplus.map(with_consent)
    } else if with_data.iter().all(is_left_to_it) {
        with_data.iter().find_map(|claim| claim.former.as_ref()).and_then(|former| {
            let surplus = surplus.filter(|_| former.had_more_replicas(broker.spec.replicas));
            match (surplus, former.check(broker)) {
                (Some(surplus), Err(held)) => Some(format!("{surplus}; {held}")),
                (surplus, checked) => checked.err().or(surplus.map(with_consent)),
            }
        })
    } else {
        let ways =
            format!("set the annotation {ADOPT}: \"true\" to use that data, or delete the claim to drop it");
        return retained(ways + &surplus.map(|surplus| format!("; {surplus}")).unwrap_or_default());
    };
    if let Some(detail) = lacking {
        outcome.pending_consent = Some(Verdict::user_error(Reason::ConsentRequired, detail.clone()));
        return retained(detail);
    }
    let api = context.api::<PersistentVolumeClaim>(&broker.namespace().unwrap_or_default());
    for claim in foreign {
        let mut labels = json!(labels::of_children(&broker.name_any()));
        (labels[BROKER_UID], labels[VOLUME]) = (json!(uid), json!((!claim.is_new).then_some(ADOPTED)));
        let metadata = json!({ "labels": labels, "annotations": { FORMER_BROKER: null } });
        apply::merge(&api, &claim.name, json!({ "metadata": metadata })).await?;
    }
    context
        .events
        .normal(broker, Reason::StorageReady, "Adopt", format!("goes on with the data of {names}"))
        .await;
    Ok(None)
}

fn with_consent(surplus: String) -> String {
    format!("{surplus}, or consent by the annotation {ALLOW_REMOVAL}=\"replicas\"")
}
