//! Certificates of cert-manager, where the spec names an issuer; and the names that certificates are for.

use cmq_crds::reference::IssuerRef;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::json;

use super::Model;
use super::meta;
use crate::pki::certificate::Usage;
use crate::pki::cluster;
use crate::{common_metadata, names};

/// Longest common name that X.509 allows, in bytes.
const COMMON_NAME_BYTES_MAX: usize = 64;

/// The kind.
pub(crate) fn resource() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("cert-manager.io", "v1", "Certificate"))
}

/// Every Certificate that the spec asks for, named as the Secret that it fills.
pub(crate) fn certificates(model: &Model<'_>) -> Vec<DynamicObject> {
    let tls = &model.spec.tls;
    let mut all = Vec::new();
    if let Some(issuer) = &tls.internal_issuer_ref {
        let mut add = |secret: String, holder: Vec<String>| {
            all.push(certificate(model, secret, issuer, &in_cluster(model, holder), Usage::Both));
        };
        add(names::tls_secret(model.name), pod_names(model.name, model.namespace));
        add(names::operator_tls_secret(model.name), vec![names::OPERATOR_DNS_NAME.into()]);
        if model.spec.backup.is_some() {
            add(names::backup_tls_secret(model.name), vec![names::BACKUP_DNS_NAME.into()]);
        }
    }
    if let Some(issuer) = tls.client.as_ref().and_then(|client| client.issuer_ref.as_ref()) {
        let clients = client_names(model);
        all.push(certificate(model, names::client_tls_secret(model.name), issuer, &clients, Usage::Server));
    }
    all
}

fn certificate(
    model: &Model<'_>,
    secret: String,
    issuer: &IssuerRef,
    dns_names: &[String],
    usage: Usage,
) -> DynamicObject {
    let group = issuer.group.as_deref().unwrap_or("cert-manager.io");
    let mut usages = vec!["digital signature", "server auth"];
    usages.extend((usage == Usage::Both).then_some("client auth"));
    let mut object = DynamicObject::new(&secret, &resource()).data(json!({
        "spec": {
            "secretName": secret,
            "dnsNames": dns_names,
            "usages": usages,
            "privateKey": { "algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always" },
            "issuerRef": { "group": group, "kind": issuer.kind, "name": issuer.name },
        },
    }));
    // Vault and Venafi require a common name by default. ACME accepts one only if it is among the DNS names.
    let fits = |name: &&String| name.len() <= COMMON_NAME_BYTES_MAX && !name.starts_with('*');
    if let Some(name) = dns_names.iter().filter(|name| !cluster::is_name(name)).find(fits) {
        object.data["spec"]["commonName"] = json!(name);
    }
    if model.spec.common_metadata.is_some() {
        object.data["spec"]["secretTemplate"] = json!(common_metadata::of(model.spec));
    }
    object.metadata = meta(model, secret);
    object
}

/// All DNS names of an internal certificate, sorted: those of its holder, and that of the cluster.
pub(crate) fn in_cluster(model: &Model<'_>, mut holder: Vec<String>) -> Vec<String> {
    holder.push(cluster::name(model.name, model.namespace));
    holder.sort();
    holder
}

/// DNS names of the pods, sorted: every pod by its name, however many there are, the Service of all of them, and the
/// client Service, by which Prometheus checks a pod that it reached by address.
pub(crate) fn pod_names(broker: &str, namespace: &str) -> Vec<String> {
    let pods = format!("{}.{namespace}.svc", names::pods_service(broker));
    vec![format!("*.{pods}"), pods, names::client_host(broker, namespace)]
}

/// DNS names of the client port's certificate, sorted and each once: the client Service in every form that resolves by default, unless
/// the spec omits these, and those that the spec adds.
pub(crate) fn client_names(model: &Model<'_>) -> Vec<String> {
    let (host, namespace) = (names::child(model.name), model.namespace);
    let mut all = vec![
        host.clone(),
        format!("{host}.{namespace}"),
        format!("{host}.{namespace}.svc"),
        format!("{host}.{namespace}.svc.cluster.local"),
    ];
    let domain =
        model.spec.push.as_ref().and_then(|push| push.cluster_domain.as_deref()).or(model.cluster_domain);
    all.extend(domain.map(|domain| format!("{host}.{namespace}.svc.{domain}")));
    if model.spec.tls.external_host().is_some() {
        all.clear();
    }
    all.extend(model.spec.tls.client.iter().flat_map(|client| client.dns_names.clone()));
    // Some issuers make every certificate good for clients too, and this one would then open the ports of another Broker.
    all.retain(|name| !cluster::is_name(name));
    all.sort();
    all.dedup();
    all
}
