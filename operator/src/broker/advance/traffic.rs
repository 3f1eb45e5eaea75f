//! `trafficDistribution` of the client Service, as far as the API server has it.
//!
//! Its version does not tell, because feature gates decide, so a dry run does. A real apply would not do: a field that the server drops
//! still renews the time in `managedFields`, and that change of the Service would start the next reconcile.

use cmq_crds::broker::Broker;
use cmq_crds::broker::network::TrafficDistribution;
use k8s_openapi::api::core::v1::Service;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};

use crate::apply;
use crate::labels::FIELD_MANAGER;

/// The value that every server with the field knows.
const FALLBACK: TrafficDistribution = TrafficDistribution::PreferClose;

/// The Service with the value that the Broker asks for, or else with the fallback, or else without the field.
pub(super) async fn supported(api: &Api<Service>, broker: &Broker, mut service: Service) -> Service {
    let Some(wanted) = broker.spec.service.as_ref().and_then(|service| service.traffic_distribution) else {
        return service;
    };
    // Admission must see the dry run as it sees the apply.
    service.metadata.owner_references = Some(vec![apply::owner_reference(broker)]);
    for value in [wanted].into_iter().chain((wanted != FALLBACK).then_some(FALLBACK)) {
        service.spec.get_or_insert_default().traffic_distribution = Some(value.as_str().to_owned());
        if !is_lacking(api, &service).await {
            return service;
        }
        tracing::debug!(value = value.as_str(), "the API server lacks this traffic distribution");
    }
    service.spec.get_or_insert_default().traffic_distribution = None;
    service
}

/// Whether the server drops or refuses the field. Any other failure is left to the apply, so that a passing one removes nothing.
async fn is_lacking(api: &Api<Service>, service: &Service) -> bool {
    let dry_run = PatchParams::apply(FIELD_MANAGER).force().dry_run();
    match api.patch(&service.name_any(), &dry_run, &Patch::Apply(service)).await {
        Ok(kept) => kept.spec.is_none_or(|spec| spec.traffic_distribution.is_none()),
        Err(kube::Error::Api(status)) => status.message.contains("spec.trafficDistribution"),
        Err(_) => false,
    }
}
