//! Turns the console's flags into its options, and tells the user how to get in.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use cmq_access::Access;
use cmq_api::admin::{ConsoleKey, ConsoleOptions, ConsolePort};
use tokio::net::TcpListener;

use super::Ports;
use crate::config::{Config, Port, Switch};
use crate::container;

/// The generated key, in the data directory.
pub(crate) const KEY_FILE: &str = "console.key";
/// How long the link in the log of the first start signs in.
///
/// Beyond it: the console asks for the key in console.key.
const LINK_LASTS: Duration = Duration::from_mins(10);

pub(super) fn key(config: &Config) -> ConsoleKey {
    ConsoleKey::new(config.console.console_key.clone().unwrap_or_else(|| config.data_dir.join(KEY_FILE)))
}

pub(super) fn options(config: &Config, ports: &Ports, access: Access) -> ConsoleOptions {
    let flags = &config.console;
    let host_name = || rustix::system::uname().nodename().to_string_lossy().into_owned();
    ConsoleOptions {
        port: match ports.console {
            Some(_) => ConsolePort::Own { admin_key: guards_admin_port(config).then(|| key(config)) },
            None => ConsolePort::Admin(flags.console_key.clone().map(ConsoleKey::new)),
        },
        is_read_only: flags.console_changes == Switch::Off,
        assets: cmq_console::file,
        name: flags.name.clone().unwrap_or_else(host_name),
        client_url: client_url(config, &ports.client).unwrap_or_default(),
        access,
    }
}

/// Whether the key of a console with its own port is asked for on the admin port too. Beside a certificate it is not: in a pod, only a
/// port forward reaches the console, and everybody reaches the admin port.
fn guards_admin_port(config: &Config) -> bool {
    config.admin_tls.is_none() && !config.allow_anonymous.contains(&Port::Admin)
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
pub(super) fn announce(config: &Config, key: &ConsoleKey, url: &str) {
    match login(config, key) {
        Ok(login) => tracing::info!("console: {url}/{login}"),
        Err(error) => tracing::warn!("console: {url}/ refuses all calls: {}: {error}", key.path().display()),
    }
}

/// What follows the link. More people read a log than may use the console, so it never has the lasting key.
fn login(config: &Config, key: &ConsoleKey) -> io::Result<String> {
    let mut place = std::path::absolute(key.path())?.display().to_string();
    if container::is_in_image() && config.console.console_key.is_none() {
        // The image has no shell.
        place += ", which `docker cp` can fetch";
    }
    match (&config.console.console_key, config.console.console_addr) {
        (None, None) => Ok(String::new()),
        (None, Some(_)) if let Some(stand_in) = key.generate_if_missing(LINK_LASTS)? => {
            let minutes = LINK_LASTS.as_secs() / 60;
            Ok(format!(
                "#key={stand_in} (this link works for {minutes} minutes; the lasting key is in {place})"
            ))
        }
        _ => key.read().map(|_| format!(" (the key is in {place})")),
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
    fn only_the_default_key_is_generated_and_it_is_never_logged() {
        let dir = tempfile::tempdir().unwrap();
        let mut config = Config { data_dir: dir.path().into(), ..Cli::parse_from(["cmq-broker"]).serve };
        let start = |config: &Config| login(config, &key(config));
        assert_eq!(start(&config).unwrap(), "");

        config.console.console_addr = Some(config.admin_addr);
        let (first, second) = (start(&config).unwrap(), start(&config).unwrap());
        let generated = key(&config).read().unwrap();
        assert!(first.starts_with("#key=") && !second.contains("#key="), "{first} {second}");
        for line in [first, second] {
            assert!(line.contains(KEY_FILE) && !line.contains(&generated), "{line}");
        }
        assert_eq!(key(&config).path().metadata().unwrap().mode() & 0o777, 0o600);

        config.console.console_key = Some(dir.path().join("not-mounted"));
        assert_eq!(start(&config).unwrap_err().kind(), io::ErrorKind::NotFound);
    }
}
