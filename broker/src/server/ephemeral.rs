//! `--ephemeral`: a broker for one test, which tells its parent where it serves and leaves nothing behind.

use std::fs::Permissions;
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::failure::Failure;
use super::signals::Signals;
use super::{Ports, anonymous, console};
use crate::config::{Config, Port};
use crate::container;

const FREE_PORT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const DEFAULT_REGION: &str = "us-east-1";
/// SDKs need a key, although the broker checks no signatures.
const MADE_UP_KEY: &str = "test";

/// Points `config` at the ports for a test, and at a new directory, which is deleted when the result is dropped.
pub(super) fn prepare(config: &mut Config, signals: &Signals) -> Result<TempDir, Failure> {
    if container::is_in_image() {
        // A container has ports of its own, and its standard input is closed from the start.
        container::use_usual_ports(config);
        if !anonymous::has_credentials(config) && config.console.console_key.is_none() {
            config.allow_anonymous.push(Port::Admin);
        }
        config.allow_anonymous.push(Port::Client);
    } else {
        signals.listen_to_input()?;
        (config.client_addr, config.admin_addr, config.console.console_addr) = (FREE_PORT, FREE_PORT, None);
    }
    let dir = tempfile::Builder::new()
        .prefix("cmq-broker-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir()
        .map_err(|error| Failure::System("create a temporary directory in TMPDIR", error))?;
    config.data_dir = dir.path().to_owned();
    config.push.push_loopback_only = true;
    Ok(dir)
}

/// Where the audit log and the trace log go. The standard output of an ephemeral broker has only its announcement.
pub(super) fn event_output(config: &Config) -> Box<dyn Write + Send> {
    if config.ephemeral { Box::new(io::stderr()) } else { Box::new(io::stdout()) }
}

/// The URLs of the broker, and the variables that point SDKs and `cmq` at it.
pub(super) struct Announcement(Value);

impl Announcement {
    pub(super) fn new(config: &Config, ports: &Ports) -> Self {
        let url = console::local_url(&ports.client, config.client_tls.is_some());
        let admin_url = console::local_url(&ports.admin, config.admin_tls.is_some());
        let region = config.region.as_ref().map_or(DEFAULT_REGION.to_owned(), ToString::to_string);
        Self(json!({
            "url": url,
            "adminUrl": admin_url,
            "env": {
                "AWS_ENDPOINT_URL_SQS": url,
                "AWS_ENDPOINT_URL_SNS": url,
                "AWS_ENDPOINT_URL_STS": url,
                "AWS_REGION": region,
                "AWS_DEFAULT_REGION": region,
                "AWS_ACCESS_KEY_ID": MADE_UP_KEY,
                "AWS_SECRET_ACCESS_KEY": MADE_UP_KEY,
                "CMQ_URL": admin_url,
            },
        }))
    }

    /// A parent that is gone has closed the standard input too, so a failure needs no other consequence.
    pub(super) fn print(self) {
        if let Err(error) = writeln!(io::stdout(), "{}", self.0) {
            tracing::warn!(%error, "cannot write the broker's URLs to standard output");
        }
    }
}
