//! Turns the console's flags into its options, and tells the user how to get in.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use cmq_access::Access;
use cmq_api::admin::{ConsoleKey, ConsoleOptions, ConsolePort};
use tokio::net::TcpListener;

use super::Ports;
use crate::config::{Config, Switch};

/// The generated key, in the data directory.
const KEY_FILE: &str = "console.key";

pub(super) fn key(config: &Config) -> ConsoleKey {
    ConsoleKey::new(config.console.console_key.clone().unwrap_or_else(|| config.data_dir.join(KEY_FILE)))
}

pub(super) fn options(config: &Config, ports: &Ports, access: Access) -> ConsoleOptions {
    let flags = &config.console;
    let host_name = || rustix::system::uname().nodename().to_string_lossy().into_owned();
    ConsoleOptions {
        port: match ports.console {
            Some(_) => ConsolePort::Own,
            None => ConsolePort::Admin(flags.console_key.clone().map(ConsoleKey::new)),
        },
        is_read_only: flags.console_changes == Switch::Off,
        assets: cmq_console::file,
        name: flags.name.clone().unwrap_or_else(host_name),
        client_url: client_url(config, &ports.client).unwrap_or_default(),
        access,
    }
}

/// Where SDKs find the client port.
pub(super) fn client_url(config: &Config, client: &TcpListener) -> Option<String> {
    config.console.client_url.clone().or_else(|| local_url(client, config.client_tls.is_some()))
}

/// Where a browser finds the console. None: the admin port takes only certificates.
pub(super) fn url(config: &Config, ports: &Ports) -> Option<String> {
    match &ports.console {
        Some(listener) => local_url(listener, false),
        None if config.admin_tls.is_some() && config.console.console_key.is_none() => None,
        None => local_url(&ports.admin, config.admin_tls.is_some()),
    }
}

/// Logs the link, after generating the key if that is due. Without a usable key the console stays shut, and clients are served.
pub(super) fn announce(config: &Config, url: &str) {
    match login(config) {
        Ok(login) => tracing::info!("console: {url}/{login}"),
        Err(error) => {
            tracing::warn!("console: {url}/ refuses all calls: {}: {error}", key(config).path().display())
        }
    }
}

/// What follows the link. Only a new key is logged, because an image without a shell has no easier way to show it.
fn login(config: &Config) -> io::Result<String> {
    let key = key(config);
    match (&config.console.console_key, config.console.console_addr) {
        (None, None) => Ok(String::new()),
        (None, Some(_)) if let Some(generated) = key.generate_if_missing()? => {
            Ok(format!("#key={generated}"))
        }
        _ => key.read().map(|_| format!(" (the key is in {})", key.path().display())),
    }
}

pub(super) fn local_url(listener: &TcpListener, has_tls: bool) -> Option<String> {
    let mut address = listener.local_addr().ok()?;
    match &mut address {
        SocketAddr::V4(any) if any.ip().is_unspecified() => any.set_ip(Ipv4Addr::LOCALHOST),
        SocketAddr::V6(any) if any.ip().is_unspecified() => any.set_ip(Ipv6Addr::LOCALHOST),
        _ => {}
    }
    Some(format!("{}://{address}", if has_tls { "https" } else { "http" }))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use clap::Parser;

    use super::*;
    use crate::config::Cli;

    #[test]
    fn only_the_default_key_is_generated_and_it_is_logged_once() {
        let dir = tempfile::tempdir().unwrap();
        let mut config = Config { data_dir: dir.path().into(), ..Cli::parse_from(["cmq-broker"]).serve };
        assert_eq!(login(&config).unwrap(), "");

        config.console.console_addr = Some(config.admin_addr);
        let (first, second) = (login(&config).unwrap(), login(&config).unwrap());
        let generated = key(&config).read().unwrap();
        assert_eq!(first, format!("#key={generated}"));
        assert!(second.contains(KEY_FILE) && !second.contains(&generated), "{second}");
        assert_eq!(key(&config).path().metadata().unwrap().mode() & 0o777, 0o600);

        config.console.console_key = Some(dir.path().join("not-mounted"));
        assert_eq!(login(&config).unwrap_err().kind(), io::ErrorKind::NotFound);
    }
}
