//! How everything that belongs to a Broker is called. All of it derives from the Broker's name, so that it is found again
//! without looking anything up.

use cmq_crds::bounds::REPLICAS;

/// Ends the names of a Broker's children, so that they do not collide with an application of the Broker's name.
const SUFFIX: &str = "cmq";

/// Port of clients, by number and name.
pub(crate) const CLIENT_PORT: i32 = 9324;
/// Name of [`CLIENT_PORT`].
pub(crate) const CLIENT_PORT_NAME: &str = "client";
/// Port between pods.
pub(crate) const PEER_PORT: i32 = 9325;
/// Name of [`PEER_PORT`].
pub(crate) const PEER_PORT_NAME: &str = "peer";
/// Port of probes, metrics and the admin API.
pub(crate) const ADMIN_PORT: i32 = 9326;
/// Name of [`ADMIN_PORT`].
pub(crate) const ADMIN_PORT_NAME: &str = "admin";
/// Port on which people sign in, with `spec.people`.
pub(crate) const PEOPLE_PORT: i32 = 9328;
/// Name of [`PEOPLE_PORT`].
pub(crate) const PEOPLE_PORT_NAME: &str = "people";
/// The ports that every pod has, by name and number.
pub(crate) const PORTS: [(&str, i32); 3] =
    [(CLIENT_PORT_NAME, CLIENT_PORT), (PEER_PORT_NAME, PEER_PORT), (ADMIN_PORT_NAME, ADMIN_PORT)];

/// Container of the broker.
pub(crate) const CONTAINER: &str = "broker";
/// Volume and claim template of the data.
pub(crate) const DATA_VOLUME: &str = "data";

/// The DNS name in the operator's certificate: to a broker, the name is the permission.
pub const OPERATOR_DNS_NAME: &str = "operator.cmq.dev";
/// The DNS name in the certificate of backups, which permits nothing else.
pub(crate) const BACKUP_DNS_NAME: &str = "backup.cmq.dev";

/// The StatefulSet, client Service, disruption budget, ServiceAccount, ConfigMap, NetworkPolicy, CronJob and PodMonitor of a Broker.
pub(crate) fn child(broker: &str) -> String {
    format!("{broker}-{SUFFIX}")
}

/// The headless Service, which gives each pod a DNS name.
pub(crate) fn pods_service(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-pods")
}

/// The Service of the console, with `spec.people`.
pub(crate) fn console_service(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-console")
}

/// The Secret of the authority; only the operator reads it.
pub(crate) fn authority_secret(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-ca")
}

/// The Secret that the pods mount: leaf, key and bundle of the admin and peer ports.
pub(crate) fn tls_secret(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-tls")
}

/// The Secret of the client port's certificate, where the operator or cert-manager makes it.
pub(crate) fn client_tls_secret(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-client-tls")
}

/// The Secret of the operator's own certificate, where cert-manager makes it.
pub(crate) fn operator_tls_secret(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-operator-tls")
}

/// The Secret of the certificate with which Jobs ask for backups.
pub(crate) fn backup_tls_secret(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-backup-tls")
}

/// The Secret with the token issuer, the signing key, the deny list, the quotas and the roles of people.
pub(crate) fn access_secret(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-access")
}

/// The Secret with the generated access keys.
pub(crate) fn keys_secret(broker: &str) -> String {
    format!("{broker}-{SUFFIX}-keys")
}

/// The pod of an ordinal.
pub(crate) fn pod(broker: &str, ordinal: i32) -> String {
    format!("{broker}-{SUFFIX}-{ordinal}")
}

/// The claim of an ordinal.
pub(crate) fn claim(broker: &str, ordinal: i32) -> String {
    format!("{DATA_VOLUME}-{broker}-{SUFFIX}-{ordinal}")
}

/// The ordinal of a pod of this Broker; nothing for any other name, or for a pod that no Broker can have.
pub(crate) fn pod_ordinal(broker: &str, name: &str) -> Option<i32> {
    let number = name.strip_prefix(&child(broker))?.strip_prefix('-')?;
    let canonical = number == "0" || !number.starts_with(['0', '+', '-']);
    number.parse().ok().filter(|ordinal| canonical && *ordinal < REPLICAS.max)
}

/// The ordinal of a claim of this Broker; nothing for any other name.
pub(crate) fn claim_ordinal(broker: &str, name: &str) -> Option<i32> {
    pod_ordinal(broker, name.strip_prefix(DATA_VOLUME)?.strip_prefix('-')?)
}

/// Where clients in the cluster connect: host name of the client Service.
pub(crate) fn client_host(broker: &str, namespace: &str) -> String {
    format!("{}.{namespace}.svc", child(broker))
}

/// The same as an address, by TLS if pods are `encrypted`.
pub(crate) fn client_address(broker: &str, namespace: &str, encrypted: bool) -> String {
    let scheme = if encrypted { "https" } else { "http" };
    format!("{scheme}://{}:{CLIENT_PORT}", client_host(broker, namespace))
}

/// Host name of one pod, for as long as the pod exists, ready or not.
pub fn pod_host(broker: &str, namespace: &str, ordinal: i32) -> String {
    format!("{}.{}.{namespace}.svc", pod(broker, ordinal), pods_service(broker))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinals_of_pods_and_claims() {
        for (name, expected) in [
            ("orders-cmq-0", Some(0)),
            ("orders-cmq-8", Some(8)),
            ("orders-cmq-9", None),
            ("orders-cmq-2000000000", None),
            ("orders-cmq-01", None),
            ("orders-cmq-+1", None),
            ("orders-cmq-", None),
            ("orders-cmq-pods", None),
            ("orders-cmq-cmq-0", None),
            ("other-cmq-0", None),
            ("data-orders-cmq-0", None),
        ] {
            assert_eq!(pod_ordinal("orders", name), expected, "{name}");
            assert_eq!(claim_ordinal("orders", &format!("data-{name}")), expected, "claim of {name}");
        }
        assert_eq!(
            pod_ordinal("data-orders", "data-orders-cmq-4"),
            Some(4),
            "a pod whose name looks like a claim's"
        );
        assert_eq!(claim_ordinal("orders", "orders-cmq-0"), None);
    }
}
