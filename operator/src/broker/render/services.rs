//! ServiceAccount and Services.

use cmq_crds::broker::network::ServiceType;
use k8s_openapi::api::core::v1::{Service, ServiceAccount, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::Model;
use super::{annotated_meta, common_meta, meta, people};
use crate::labels;
use crate::names::{self, CLIENT_PORT, CLIENT_PORT_NAME, PORTS};

/// Whom the pods run as. A broker never speaks with the API server, so there is no token.
pub(crate) fn service_account(model: &Model<'_>) -> ServiceAccount {
    ServiceAccount {
        metadata: common_meta(model),
        automount_service_account_token: Some(false),
        ..ServiceAccount::default()
    }
}

/// The headless Service. Pods have their names before they are ready: peers must find each other to become so.
pub(crate) fn pods(model: &Model<'_>) -> Service {
    Service {
        metadata: meta(model, names::pods_service(model.name)),
        spec: Some(ServiceSpec {
            cluster_ip: Some("None".into()),
            publish_not_ready_addresses: Some(true),
            selector: Some(labels::selector(model.name)),
            ports: Some(PORTS.map(|(name, number)| port(name, number)).into()),
            ..ServiceSpec::default()
        }),
        ..Service::default()
    }
}

/// Where clients connect: any pod that serves.
pub(crate) fn client(model: &Model<'_>) -> Service {
    let wanted = model.spec.service.clone().unwrap_or_default();
    let kind = match wanted.kind {
        ServiceType::ClusterIp => "ClusterIP",
        ServiceType::NodePort => "NodePort",
        ServiceType::LoadBalancer => "LoadBalancer",
    };
    let (annotations, ranges) = (wanted.annotations, wanted.load_balancer_source_ranges);
    Service {
        metadata: annotated_meta(model, annotations),
        spec: Some(ServiceSpec {
            type_: Some(kind.into()),
            load_balancer_class: wanted.load_balancer_class,
            load_balancer_source_ranges: (!ranges.is_empty()).then_some(ranges),
            traffic_distribution: wanted.traffic_distribution.map(|value| value.as_str().to_owned()),
            selector: Some(labels::selector(model.name)),
            ports: Some(vec![port(CLIENT_PORT_NAME, CLIENT_PORT)]),
            ..ServiceSpec::default()
        }),
        ..Service::default()
    }
}

/// Where an Ingress finds the console. It is apart from the client Service, whose load balancer must not publish plain HTTP.
pub(crate) fn console(model: &Model<'_>) -> Option<Service> {
    let (name, number) = people::port(model.spec)?;
    Some(Service {
        metadata: meta(model, names::console_service(model.name)),
        spec: Some(ServiceSpec {
            selector: Some(labels::selector(model.name)),
            ports: Some(vec![port(name, number)]),
            // Each broker has its own counters, and the console computes rates from successive responses.
            session_affinity: Some("ClientIP".into()),
            ..ServiceSpec::default()
        }),
        ..Service::default()
    })
}

fn port(name: &str, number: i32) -> ServicePort {
    ServicePort {
        name: Some(name.into()),
        port: number,
        protocol: Some("TCP".into()),
        target_port: Some(IntOrString::String(name.into())),
        ..ServicePort::default()
    }
}
