//! Reads the kubeconfig as kubectl does. The loader of kube-rs applies `NO_PROXY` to the wrong host, and refuses common forms of it.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, anyhow};
use kube::Config;
use kube::config::{ExecAuthCluster, Kubeconfig};
use rustls::pki_types::CertificateDer;

use super::proxy;
use crate::input::variable;
use crate::transport::parse_pem;

/// One context of a kubeconfig.
pub(super) struct Source {
    file: Option<PathBuf>,
    context: Option<String>,
}

impl Source {
    pub(super) fn new(file: Option<PathBuf>, context: Option<String>) -> Self {
        Self { file, context }
    }

    /// Reads the files. The first call pins the context, so that `kubectl config use-context` does not affect an open console.
    pub(super) fn load(&mut self) -> Result<Config> {
        let Kubeconfig { current_context, contexts, clusters, auth_infos, .. } =
            self.read().map_err(|error| anyhow!("{error}"))?;
        self.context = self.context.take().or(current_context).filter(|name| !name.is_empty());
        let Some(name) = &self.context else {
            let in_pod = Config::incluster().ok().filter(|_| self.file.is_none());
            return in_pod.context("there is no current context; pass --context or --kubeconfig");
        };
        let context = contexts.into_iter().find(|it| it.name == *name).and_then(|it| it.context);
        let context = context
            .with_context(|| format!("there is no context {name}; see `kubectl config get-contexts`"))?;
        let cluster = clusters.into_iter().find(|it| it.name == context.cluster).and_then(|it| it.cluster);
        let cluster = ExecAuthCluster::try_from(&cluster.unwrap_or_default())?;
        let user = auth_infos.into_iter().find(|it| Some(&it.name) == context.user.as_ref());

        let mut config = reach(&cluster).with_context(|| format!("cluster {}", context.cluster))?;
        if let Some(namespace) = context.namespace.filter(|name| !name.is_empty()) {
            config.default_namespace = namespace;
        }
        config.auth_info = user.and_then(|it| it.auth_info).unwrap_or_default();
        if let Some(plugin) = &mut config.auth_info.exec {
            plugin.cluster = plugin.provide_cluster_info.then_some(cluster);
        }
        Ok(config)
    }

    /// kubectl with the same files and context.
    pub(super) fn kubectl(&self) -> Command {
        let mut command = Command::new("kubectl");
        if let Some(file) = &self.file {
            command.arg("--kubeconfig").arg(file);
        }
        command.args(self.context.iter().map(|name| format!("--context={name}")));
        command
    }

    fn read(&self) -> Result<Kubeconfig> {
        if let Some(file) = &self.file {
            return Ok(Kubeconfig::read_from(file)?);
        }
        let files = match std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty()) {
            Some(list) => Vec::from_iter(std::env::split_paths(&list)),
            None => Vec::from_iter(std::env::home_dir().map(|home| home.join(".kube/config"))),
        };
        let mut all = Kubeconfig::default();
        for file in files.iter().filter(|file| file.exists()) {
            all = all.merge(Kubeconfig::read_from(file)?)?;
            // kubectl writes an empty context into a file that has none.
            all.current_context.take_if(|name| name.is_empty());
        }
        Ok(all)
    }
}

/// The settings for a cluster, without a user.
fn reach(cluster: &ExecAuthCluster) -> Result<Config> {
    let mut config = Config::new(cluster.server.as_ref().context("it has no server")?.parse()?);
    if let Some(pem) = cluster.certificate_authority_data.as_ref().filter(|pem| !pem.is_empty()) {
        let roots = parse_pem::<CertificateDer<'static>>(pem, "its certificate authority")?;
        config.root_cert = Some(roots.iter().map(|root| root.to_vec()).collect());
    }
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or_default();
    config.tls_server_name.clone_from(&cluster.tls_server_name);
    config.proxy_url = proxy::choose(&config.cluster_url, cluster.proxy_url.clone(), variable)?;
    Ok(config)
}
