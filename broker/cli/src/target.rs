//! Which broker a command talks to.

use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::client::{Client, Endpoint};
use crate::kubernetes::{self, Subject};
use crate::transport::{Tls, parse_url};

const LOCAL_URL: &str = "http://127.0.0.1:9326";
const PLUGIN_NAME: &str = "kubectl-cmq";
const KEY_FILE_BYTES_MAX: u64 = 4 << 10;

#[derive(Args)]
#[command(next_help_heading = "Connection")]
pub(crate) struct Target {
    /// Admin or console URL of a broker [env: CMQ_URL] [default: http://127.0.0.1:9326]
    #[arg(long, global = true)]
    #[allow(rustdoc::bare_urls, rustdoc::broken_intra_doc_links, reason = "the comment is help text")]
    url: Option<String>,
    /// File with the console key, if the broker asks for one
    #[arg(long, global = true, env = "CMQ_CONSOLE_KEY", hide_env_values = true, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// Directory with ca.crt, tls.crt and tls.key, for an admin port with TLS
    #[arg(long, global = true, env = "CMQ_ADMIN_TLS", value_name = "DIR")]
    tls: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) kubernetes: kubernetes::Options,
}

impl Target {
    /// `CMQ_URL` does not count here: a forgotten variable must not redirect `kubectl cmq purge`.
    pub(crate) fn is_kubernetes(&self) -> bool {
        let program = PathBuf::from(std::env::args_os().next().unwrap_or_default());
        let is_plugin = program.file_stem().is_some_and(|name| name == PLUGIN_NAME);
        self.kubernetes.is_any_set() || (is_plugin && self.url.is_none())
    }

    /// A client of the broker that has `subject`.
    pub(crate) async fn connect(&self, subject: Subject<'_>) -> Result<Client> {
        self.connect_through(0, subject).await
    }

    /// The same, with the local port for a port forward; 0 takes a free one.
    pub(crate) async fn connect_through(&self, port: u16, subject: Subject<'_>) -> Result<Client> {
        if !self.is_kubernetes() {
            return Client::new(self.direct()?);
        }
        ensure!(self.url.is_none(), "--url cannot be combined with the options for Kubernetes");
        Client::new(kubernetes::forward(&self.kubernetes, subject, port).await?)
    }

    fn direct(&self) -> Result<Endpoint> {
        let link =
            self.url.clone().or_else(|| std::env::var("CMQ_URL").ok()).unwrap_or_else(|| LOCAL_URL.into());
        let (url, key) = match link.split_once("#key=") {
            Some((url, key)) => (url, Some(key.to_owned())),
            None => (link.as_str(), self.key_file.as_deref().map(read_key).transpose()?),
        };
        Ok(Endpoint {
            url: parse_url(url).context("invalid --url or CMQ_URL")?,
            key,
            tls: self.tls.clone().map_or(Tls::System, Tls::Mutual),
            name: url.to_owned(),
            remedy: "Name a running broker with --url, and its credentials with --key-file or --tls. For Kubernetes, pass -n.",
        })
    }
}

fn read_key(path: &Path) -> Result<String> {
    let text = File::open(path).and_then(|file| cmq_base::text::read(file, KEY_FILE_BYTES_MAX));
    Ok(text.with_context(|| format!("cannot read the key file {}", path.display()))?.trim().to_owned())
}
