//! Which ports may serve callers without a credential: those on loopback, and those of `--allow-anonymous`.

use std::fmt;
use std::net::SocketAddr;

use crate::config::{Config, Port};
use crate::container;

/// Whether the broker tells its callers apart, which an open admin port would make pointless.
pub(super) fn has_credentials(config: &Config) -> bool {
    checks_clients(config) || config.people.is_some()
}

/// Whether calls to the client port must be signed.
pub(super) fn checks_clients(config: &Config) -> bool {
    config.access_keys.is_some() || config.access.identity.is_some()
}

/// Refuses the flags if they leave a port open that nobody has asked to be.
pub(super) fn check(config: &Config) -> Result<(), OpenPorts> {
    let is_public = |addr: SocketAddr| !addr.ip().to_canonical().is_loopback();
    let Config { client_addr, peer_addr, admin_addr, console, .. } = config;
    let has_key = console.console_key.is_some() || console.console_addr.is_some();
    let admin_needs_one = is_public(*admin_addr) || has_credentials(config);
    let ports = [
        (Port::Client, *client_addr, is_public(*client_addr) && !checks_clients(config)),
        (Port::Peer, *peer_addr, is_public(*peer_addr) && !config.is_alone() && config.peer_tls.is_none()),
        (Port::Admin, *admin_addr, admin_needs_one && !has_key && config.admin_tls.is_none()),
    ];
    let refused =
        ports.iter().filter(|(port, _, is_open)| *is_open && !config.allow_anonymous.contains(port));
    let refused = Vec::from_iter(refused.map(|(port, addr, _)| (*port, *addr)));
    if refused.is_empty() {
        return Ok(());
    }
    Err(OpenPorts { refused, allowed: config.allow_anonymous.clone(), is_in_image: container::is_in_image() })
}

/// The ports that keep a broker from starting.
#[derive(Debug, thiserror::Error)]
pub(crate) struct OpenPorts {
    refused: Vec<(Port, SocketAddr)>,
    allowed: Vec<Port>,
    is_in_image: bool,
}

impl OpenPorts {
    /// In the image, a flag would also take the default ports away.
    fn setting(&self, flag: &str) -> String {
        match self.is_in_image {
            true => format!("CMQ_{}", flag.to_uppercase().replace('-', "_")),
            false => format!("--{flag}"),
        }
    }

    fn protection(&self, port: Port) -> String {
        let flags: &[&str] = match port {
            Port::Client => &["access-keys", "identity"],
            Port::Peer => &["peer-tls"],
            Port::Admin => &["console-key", "admin-tls"],
        };
        let settings = Vec::from_iter(flags.iter().map(|flag| self.setting(flag)));
        format!("the {port} port with {}", settings.join(" or "))
    }
}

impl fmt::Display for OpenPorts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let places = self.refused.iter().map(|(port, addr)| format!("the {port} port ({addr})"));
        let protections = self.refused.iter().map(|(port, _)| self.protection(*port));
        // The new list replaces the old one, so it repeats that.
        let open = self.allowed.iter().chain(self.refused.iter().map(|(port, _)| port));
        write!(
            f,
            "anybody who reaches {} could read and delete messages. Protect {}. Or let anybody in with {}={}",
            Vec::from_iter(places).join(" or "),
            Vec::from_iter(protections).join(", and "),
            self.setting("allow-anonymous"),
            Vec::from_iter(open.map(Port::to_string)).join(","),
        )?;
        if self.is_in_image { f.write_str(". For tests, pass --ephemeral") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches;

    use super::*;
    use crate::config::{self, Cli};

    fn refusal(flags: &str) -> Option<OpenPorts> {
        let matches = config::command().get_matches_from(format!("cmq-broker {flags}").split_whitespace());
        check(&Cli::from_arg_matches(&matches).unwrap().serve).err()
    }

    #[test]
    fn a_port_is_open_only_on_loopback_or_on_order() {
        let public = "--client-addr=0.0.0.0:1 --peer-addr=[::]:2 --admin-addr=192.0.2.1:3";
        for (flags, expected) in [
            ("", ""),
            ("--join --client-addr=[::1]:1 --admin-addr=[::ffff:127.0.0.2]:3", ""),
            ("PUBLIC", "client admin"),
            ("PUBLIC --join --client-tls=d", "client peer admin"),
            ("PUBLIC --join --allow-anonymous=client", "peer admin"),
            ("PUBLIC --join --allow-anonymous=peer,admin", "client"),
            ("PUBLIC --join --allow-anonymous=client,peer,admin", ""),
            ("PUBLIC --join --access-keys=f --peer-tls=d --admin-tls=d", ""),
            ("PUBLIC --identity=d --console-key=f", ""),
            ("PUBLIC --people=f --console-addr=0.0.0.0:4", "client"),
            ("--access-keys=f", "admin"),
            ("--identity=d", "admin"),
            ("--people=f", "admin"),
            ("--access-keys=f --allow-anonymous=client", "admin"),
            ("--access-keys=f --allow-anonymous=admin", ""),
        ] {
            let refused = refusal(&flags.replace("PUBLIC", public)).into_iter().flat_map(|open| open.refused);
            assert_eq!(
                Vec::from_iter(refused.map(|(port, _)| port.to_string())).join(" "),
                expected,
                "{flags}"
            );
        }
    }

    #[test]
    fn the_refusal_names_both_remedies_for_each_port() {
        let open = refusal("--join --peer-addr=0.0.0.0:2 --people=f --allow-anonymous=client").unwrap();
        assert_eq!(
            open.to_string(),
            "anybody who reaches the peer port (0.0.0.0:2) or the admin port (127.0.0.1:9326) could read and delete messages. \
             Protect the peer port with --peer-tls, and the admin port with --console-key or --admin-tls. Or let anybody in with \
             --allow-anonymous=client,peer,admin"
        );
        let in_image = OpenPorts { is_in_image: true, ..open }.to_string();
        assert!(
            in_image.contains("with CMQ_PEER_TLS,") && in_image.contains("CMQ_ALLOW_ANONYMOUS=client,peer")
        );
    }
}
