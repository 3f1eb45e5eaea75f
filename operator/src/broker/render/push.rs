//! `spec.push` as environment variables.

use super::Model;
use super::pod::CONFIG_DIR;

/// Namespaces whose Services SDK calls may subscribe. The ConfigMap holds the default, so a Broker without `spec.push` has
/// the same pod template under every operator version.
pub(super) const NAMESPACES: &str = "CMQ_PUSH_NAMESPACES";
/// The DNS domain of the cluster. The ConfigMap holds the one that the operator has detected.
pub(super) const CLUSTER_DOMAIN: &str = "CMQ_PUSH_CLUSTER_DOMAIN";
/// Volume with the key and certificate that sign SNS messages.
pub(super) const SIGNING_VOLUME: &str = "sns-signing";

/// The variables that the spec sets. In the pod template, they take precedence over the ConfigMap.
pub(super) fn variables(model: &Model<'_>) -> impl Iterator<Item = (&'static str, Option<String>)> {
    let push = model.spec.push.clone().unwrap_or_default();
    let list = |items: &[String]| (!items.is_empty()).then(|| items.join(","));
    let namespaces = if push.allowed_namespaces.iter().any(|name| name == "*") {
        Some("*".to_owned())
    } else {
        list(&push.allowed_namespaces).map(|others| format!("{},{others}", model.namespace))
    };
    let signing_file = |name| signing_secret(model).map(|_| format!("{CONFIG_DIR}/{SIGNING_VOLUME}/{name}"));
    [
        ("CMQ_PUSH_ALLOWED_NETWORKS", list(&push.allowed_networks)),
        (NAMESPACES, namespaces),
        (CLUSTER_DOMAIN, push.cluster_domain),
        ("CMQ_SNS_SIGNING_KEY", signing_file("tls.key")),
        ("CMQ_SNS_SIGNING_CERT", signing_file("tls.crt")),
    ]
    .into_iter()
    .filter(|(_, value)| value.is_some())
}

/// Name of the Secret that is mounted as [`SIGNING_VOLUME`].
pub(crate) fn signing_secret(model: &Model<'_>) -> Option<String> {
    Some(model.spec.push.as_ref()?.sns_signing_secret_ref.as_ref()?.name.clone())
}
