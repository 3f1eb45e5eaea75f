//! The way to the admin port of a Broker, for the one call that the console key cannot make: a complete backup.

use anyhow::{Context, Result, bail};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;

use super::tunnel::{self, Rights};
use super::{BrokerId, Namespace, Options, connect, explain};
use crate::client::Endpoint;
use crate::transport::Tls;

const PORT: u16 = 9326;

/// Forwards a loopback port to the admin port, with a certificate that permits backups. Its key stays in memory.
pub(crate) async fn forward_for_backup(options: &Options, namespace: &Namespace) -> Result<Endpoint> {
    let (client, broker) = (connect(options).await?.0, namespace.broker());
    let mut entries = certificate(&client, broker).await?.data.unwrap_or_default();
    let mut entry = |name: &str| {
        entries.remove(name).map(|pem| pem.0).with_context(|| format!("the Secret lacks {name}"))
    };
    let tls = Tls::Forwarded {
        host: broker.host(),
        ca: entry("ca.crt")?,
        certificate: entry("tls.crt")?,
        key: entry("tls.key")?,
    };
    let address = tunnel::listen(Rights::User(client), broker, 0, PORT).await?;
    Ok(Endpoint {
        url: format!("https://{address}").parse()?,
        key: None,
        sign_in: None,
        tls,
        name: format!("the admin port of Broker {broker}"),
        remedy: "Check the Broker's certificates with `kubectl describe broker`.",
        namespace: None,
    })
}

/// The certificate of backup Jobs goes first, because it permits nothing else. It exists only with `spec.backup`.
async fn certificate(client: &kube::Client, BrokerId { namespace, name }: &BrokerId) -> Result<Secret> {
    let secrets = Api::<Secret>::namespaced(client.clone(), namespace);
    let names = [format!("{name}-cmq-backup-tls"), format!("{name}-cmq-tls")];
    for name in &names {
        match secrets.get(name).await {
            Err(kube::Error::Api(status)) if status.is_forbidden() || status.code == 404 => {}
            found => return found.map_err(explain),
        }
    }
    bail!("ask for the right to read the Secret {} in {namespace}, or use spec.backup", names.join(" or "))
}
