//! Has the list of problems show the watched files, the ports and the certificates of this process.

use cmq_admin::problems::CertificateName;
use cmq_metrics::Metrics;
use cmq_monitor::problems::Report;
use cmq_net::tls::Tls;

use super::Inputs;

/// The manifests and the SNS signing key report for themselves.
pub(super) fn source(inputs: &Inputs, metrics: &Metrics) -> impl Fn(&mut Report) + Send + Sync + use<> {
    let files = [
        ("--access-keys", &metrics.access.file.reloads),
        ("--identity", &metrics.access.identity.reloads),
        ("--deny", &metrics.access.deny_list.reloads),
        ("--people", &metrics.access.people.reloads),
        ("--quotas", &metrics.quotas.reloads),
        ("--client-tls", &metrics.client_port.tls.reloads),
        ("--admin-tls", &metrics.admin_port.tls.reloads),
        ("--peer-tls", &metrics.peer_tls.reloads),
    ]
    .map(|(flag, reloads)| (flag, reloads.clone()));
    let [client, admin, peer] = [&inputs.client_tls, &inputs.admin_tls, &inputs.peer_tls].map(Clone::clone);
    let ports = [("client", metrics.client_port.clone()), ("admin", metrics.admin_port.clone())];
    let access = metrics.access.clone();
    move |report| {
        if access.is_issuer_down() {
            report.unreachable_issuer();
        }
        for (flag, reloads) in &files {
            report.watched_files(flag, reloads.refusal());
        }
        for (name, port) in &ports {
            report.refused_connection(name, port.since_refusal());
        }
        report.certificate(CertificateName::Client, client.as_ref().map(Tls::validity_ms));
        report.certificate(CertificateName::Admin, admin.as_ref().map(Tls::validity_ms));
        report.certificate(CertificateName::AdminCa, admin.as_ref().and_then(Tls::authority_validity_ms));
        report.certificate(CertificateName::Peer, peer.as_ref().map(Tls::validity_ms));
        report.certificate(CertificateName::PeerCa, peer.as_ref().and_then(Tls::authority_validity_ms));
    }
}
