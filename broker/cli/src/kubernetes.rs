//! The way to a Broker in Kubernetes: its console key or the token of a team, and a port forward to its console listener.

mod admin_port;
mod conditions;
mod credentials;
mod discovery;
mod kubeconfig;
mod login;
mod namespace;
mod objects;
mod proxy;
mod session;
mod tunnel;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use clap::Args;
use cmq_crds::console::{KEY, PORT, SECRET};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Config};
use tokio::sync::{OnceCell, watch};

use crate::client::Endpoint;
use crate::transport::Tls;
pub(crate) use admin_port::forward_for_backup;
use discovery::BrokerId;
pub(crate) use discovery::Subject;
use kubeconfig::Source;
use login::Login;
use namespace::Role;
pub(crate) use namespace::{Namespace, Owner};
use objects::Objects;
use tunnel::Rights;

const ROLE_REMEDY: &str = "Ask for a RoleBinding to the chart's role cmq-on-call in this namespace.";

#[derive(Args)]
#[command(next_help_heading = "Kubernetes")]
pub(crate) struct Options {
    /// Look for queues and topics in this namespace, also with --token-command [default: that of the context]
    #[arg(short, long, global = true, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
    /// Use this Broker, given as NAME or NAMESPACE/NAME [default: the one with the named queue or topic, or the only one]
    #[arg(short, long, global = true, value_name = "NAME")]
    pub(crate) broker: Option<String>,
    /// Use this context of the kubeconfig
    #[arg(long, global = true, value_name = "NAME")]
    context: Option<String>,
    /// Use this kubeconfig file, instead of $KUBECONFIG or ~/.kube/config
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Impersonate this user
    #[arg(long = "as", global = true, value_name = "USER")]
    impersonate: Option<String>,
    /// All parts of a command share one login, because a credential plugin may ask the user.
    #[arg(skip)]
    connection: OnceCell<(kube::Client, Config)>,
}

impl Options {
    pub(crate) fn is_any_set(&self) -> bool {
        self.namespace.is_some() || self.is_any_set_beside_namespace()
    }

    pub(crate) fn is_any_set_beside_namespace(&self) -> bool {
        let Self { namespace: _, broker, context, kubeconfig, impersonate, connection: _ } = self;
        kubeconfig.is_some() || [broker, context, impersonate].into_iter().any(Option::is_some)
    }

    /// Each option with its value, and the Broker that they led to.
    pub(crate) fn flags<'a>(&'a self, broker: Option<&'a str>) -> [(&'static str, Option<&'a str>); 5] {
        [
            ("--namespace", self.namespace.as_deref()),
            ("--broker", broker),
            ("--context", self.context.as_deref()),
            ("--kubeconfig", self.kubeconfig.as_deref().and_then(Path::to_str)),
            ("--as", self.impersonate.as_deref()),
        ]
    }

    fn client(&self) -> Result<(kube::Client, Config)> {
        let mut source = Source::new(self.kubeconfig.clone(), self.context.clone());
        let mut config = source.load()?;
        config.default_namespace = self.namespace.clone().unwrap_or(config.default_namespace);
        config.auth_info.impersonate = self.impersonate.clone().or(config.auth_info.impersonate);
        Ok((session::start(source, config.clone())?, config))
    }
}

/// Finds the Broker, and forwards a loopback port to it until the process ends.
pub(crate) async fn forward(options: &Options, subject: Subject<'_>, port: u16) -> Result<Endpoint> {
    let (client, config) = connect(options).await?;
    let (namespace, mut objects) = (config.default_namespace.clone(), Objects::list(&client).await?);
    let broker = discovery::find_broker(&client, &objects, options.broker.as_deref(), subject).await?;
    objects.keep_those_on(&client, &broker).await;
    // After `--broker NAMESPACE/NAME`, the namespace of the context counts only if it uses that Broker.
    let runs_broker =
        namespace == broker.namespace || options.namespace.is_none() && objects.declared().is_empty();
    let (address, key, remedy, role) = match Api::<Secret>::namespaced(client.clone(), &broker.namespace)
        .get_opt(SECRET)
        .await
    {
        Err(kube::Error::Api(status)) if status.is_forbidden() => {
            let Login { token, client } = Login::start(client, config, &broker).await?;
            let remedy = "spec.selfService takes up to two minutes to reach them.";
            (tunnel::listen(Rights::Team(client), &broker, port, PORT).await?, token, remedy, Role::Member)
        }
        secret => {
            let address = tunnel::listen(Rights::User(client), &broker, port, PORT).await?;
            let key = console_key(secret.map_err(explain)?, &broker.namespace)?;
            let remedy = "A new console key takes up to two minutes to reach them.";
            (address, watch::channel(key).1, remedy, if runs_broker { Role::Platform } else { Role::OnCall })
        }
    };
    Ok(Endpoint {
        url: format!("http://{address}").parse()?,
        key: Some(key),
        sign_in: None,
        tls: Tls::System,
        name: format!("Broker {broker}"),
        remedy,
        namespace: Some(Namespace::new(namespace, broker, objects, role)),
    })
}

/// A line for each Broker, Queue, Topic and Subscription of the namespace that is not Ready.
pub(crate) async fn objects_not_ready(options: &Options) -> Result<Vec<String>> {
    Ok(conditions::not_ready(&connect(options).await?.0).await)
}

async fn connect(options: &Options) -> Result<(kube::Client, Config)> {
    let connection = options.connection.get_or_try_init(|| async { options.client() }).await;
    connection.cloned().context("cannot use the kubeconfig")
}

fn console_key(secret: Option<Secret>, namespace: &str) -> Result<String> {
    let key = secret.and_then(|secret| secret.data?.remove(KEY)).with_context(|| {
        format!("there is no Secret {namespace}/{SECRET} with the entry `{KEY}`; the operator creates it")
    })?;
    let key = cmq_base::text::decode(&key.0).with_context(|| format!("Secret {namespace}/{SECRET}"))?;
    Ok(key.trim().to_owned())
}

/// An error of the API server, with its remedy.
fn explain(error: kube::Error) -> anyhow::Error {
    use kube::client::UpgradeConnectionError::ProtocolSwitch;
    match error {
        kube::Error::Api(status) if status.is_forbidden() => anyhow!("{}\n{ROLE_REMEDY}", status.message),
        kube::Error::UpgradeConnection(ProtocolSwitch(http::StatusCode::FORBIDDEN)) => {
            anyhow!("pods/portforward is forbidden\n{ROLE_REMEDY}")
        }
        kube::Error::Api(status) if status.code == 404 => {
            anyhow!("CMQ is not installed in this cluster; check --context")
        }
        kube::Error::Api(status) => anyhow!("the Kubernetes API server refuses: {}", status.message),
        error => anyhow!("the call to the Kubernetes API server failed: {}", anyhow!(error).root_cause()),
    }
}
