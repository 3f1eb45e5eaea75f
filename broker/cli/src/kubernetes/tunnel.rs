//! A port forward to a Broker. Each connection chooses its pod anew, so an open console outlasts a rollout.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use cmq_crds::bounds::REPLICAS;
use futures_util::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::{BrokerId, conditions, explain};
use crate::terminal;

/// Wait after a failed accept, which usually means that file descriptors have run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Whose rights the tunnel uses.
#[derive(Clone)]
pub(super) enum Rights {
    User(Client),
    /// Those of a team's ServiceAccount, which cover only the Broker's pods, by their names.
    Team(watch::Receiver<Client>),
}

/// Listens on loopback. The tunnel adds no key, so other users of this machine gain nothing by it.
pub(super) async fn listen(
    rights: Rights,
    broker: &BrokerId,
    port: u16,
    pod_port: u16,
) -> Result<SocketAddr> {
    let tunnel = Tunnel { rights, broker: broker.clone(), pod_port };
    // A wrong name or a stopped Broker fails here, with a better error than a closed connection.
    tunnel.choose_pod().await?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
    let listener = listener.with_context(|| format!("cannot listen on port {port}"))?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        loop {
            match listener.accept().await {
                Ok((local, _)) => drop(tokio::spawn(tunnel.clone().serve(local))),
                Err(_) => tokio::time::sleep(ACCEPT_RETRY_DELAY).await,
            }
        }
    });
    Ok(address)
}

#[derive(Clone)]
struct Tunnel {
    rights: Rights,
    broker: BrokerId,
    pod_port: u16,
}

impl Tunnel {
    async fn serve(self, mut local: TcpStream) {
        if let Err(error) = self.relay(&mut local).await {
            terminal::report(&error);
        }
    }

    async fn relay(&self, local: &mut TcpStream) -> Result<()> {
        local.set_nodelay(true)?;
        let mut forwarder =
            self.pods().portforward(&self.choose_pod().await?, &[self.pod_port]).await.map_err(explain)?;
        let mut remote = forwarder.take_stream(self.pod_port).expect("this port was requested");
        // Browsers reset idle connections, and the HTTP client reports a break that matters.
        _ = copy_bidirectional(local, &mut remote).await;
        forwarder.abort();
        Ok(())
    }

    fn pods(&self) -> Api<Pod> {
        let client = match &self.rights {
            Rights::User(client) => client.clone(),
            Rights::Team(latest) => latest.borrow().clone(),
        };
        Api::namespaced(client, &self.broker.namespace)
    }

    async fn pods_by_name(&self) -> Result<Vec<Pod>> {
        let (api, broker) = (&self.pods(), &self.broker);
        let get = |ordinal| async move { api.get_opt(&format!("{}-cmq-{ordinal}", broker.name)).await };
        let mut found = join_all((0..REPLICAS.max).map(get)).await;
        found.retain(|pod| !matches!(pod, Err(kube::Error::Api(status)) if status.is_forbidden()));
        if found.is_empty() {
            bail!(
                "Broker {broker} offers this namespace no self-service. Ask its owner to set spec.selfService, or for the chart's \
                 role cmq-on-call in namespace {}.",
                broker.namespace
            );
        }
        found.into_iter().filter_map(|pod| pod.map_err(explain).transpose()).collect()
    }

    /// Prefers a ready pod. Without a quorum none is ready, and a running one can tell why.
    async fn choose_pod(&self) -> Result<String> {
        let BrokerId { namespace, name } = &self.broker;
        let selector = format!("app.kubernetes.io/name=cmq-broker,app.kubernetes.io/instance={name}");
        let pods = match self.rights {
            Rights::User(_) => {
                self.pods().list(&ListParams::default().labels(&selector)).await.map_err(explain)?.items
            }
            Rights::Team(_) => self.pods_by_name().await?,
        };
        let best = pods.iter().filter_map(|pod| Some((rank(pod)?, pod.name_any()))).min();
        if let Some((_, pod)) = best {
            return Ok(pod);
        }
        let condition = conditions::of_broker(self.pods().into_client(), &self.broker).await;
        bail!(
            "Broker {namespace}/{name} has no running pod; see `kubectl -n {namespace} describe broker {name}`\n{}",
            condition.unwrap_or_default()
        )
    }
}

/// Lower is better; nothing for a pod whose broker does not run.
fn rank(pod: &Pod) -> Option<impl Ord> {
    let status = pod.status.as_ref()?;
    let broker = status.container_statuses.as_ref()?.iter().find(|container| container.name == "broker")?;
    let is_running = broker.state.as_ref()?.running.is_some();
    let mut conditions = status.conditions.iter().flatten();
    let is_ready = conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True");
    // A pod on a lost node is not ready, but its container keeps the last status that the node reported.
    let is_lost = !is_ready && broker.ready;
    is_running.then_some((is_lost, pod.metadata.deletion_timestamp.is_some(), !is_ready))
}
