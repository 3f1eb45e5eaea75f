//! Starts RabbitMQ on loopback, apart from any other Erlang node of the machine.

use std::fs::{self, Permissions};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::{Ports, Server};

use crate::delays::Delays;
use crate::tls::Certificate;

/// The nodes of one cluster, which end when this is dropped.
pub struct Nodes {
    servers: Vec<Server>,
    tls_addresses: Vec<SocketAddr>,
    _port_mapper: Server,
}

impl Nodes {
    /// Starts `count` nodes with their files in the new directory `dir`. Each listens with and without TLS.
    ///
    /// # Errors
    /// `rabbitmq-server` or `epmd` is not on the `PATH`, or a node does not start.
    pub(crate) async fn start(dir: &Path, count: usize, tls: &Certificate, delays: &Delays) -> Result<Self> {
        let failed = || Error::io("cannot write the files of RabbitMQ");
        let cookie = dir.join(".erlang.cookie");
        fs::create_dir(dir)
            .and_then(|()| fs::write(&cookie, format!("{:X}", fastrand::u128(..))))
            .and_then(|()| fs::set_permissions(&cookie, Permissions::from_mode(0o400)))
            .map_err(failed())?;
        let mapper_address = Ports::reserve(1)?[0].client;
        let erlang = |program: &str| {
            let mut command = Command::new(program);
            command.env("HOME", dir).env("ERL_EPMD_ADDRESS", "127.0.0.1");
            command.env("ERL_EPMD_PORT", mapper_address.port().to_string());
            command
        };
        let mut port_mapper = Server::spawn("epmd", &mut erlang("epmd"), &dir.join("epmd.log"))?;
        port_mapper.listening(mapper_address).await?;

        let ports = Ports::reserve(count)?;
        let environment = delays.environment(&ports)?;
        let mut servers = Vec::new();
        for (number, ports) in ports.iter().enumerate() {
            let own = dir.join(number.to_string());
            fs::write(own.with_extension("conf"), configuration(ports, count, tls)).map_err(failed())?;
            let mut command = erlang("rabbitmq-server");
            command
                .envs(environment.clone())
                // The script then replaces itself with the node, so that a kill reaches the node.
                .env("RUNNING_UNDER_SYSTEMD", "true")
                .env("RABBITMQ_NODENAME", name(number))
                .env("RABBITMQ_DIST_PORT", ports.peer.port().to_string())
                .env("RABBITMQ_CONFIG_FILE", own.with_extension("conf"))
                .env("RABBITMQ_ENABLED_PLUGINS_FILE", own.with_extension("plugins"))
                .env("RABBITMQ_MNESIA_BASE", &own)
                .env("RABBITMQ_LOGS", "-");
            servers.push(Server::spawn("RabbitMQ", &mut command, &own.with_extension("log"))?);
        }
        for (server, ports) in servers.iter_mut().zip(&ports) {
            server.listening(ports.client).await?;
        }
        let tls_addresses = ports.iter().map(|ports| ports.admin).collect();
        Ok(Self { servers, tls_addresses, _port_mapper: port_mapper })
    }

    /// The processes of the nodes.
    #[must_use]
    pub fn servers(&self) -> &[Server] {
        &self.servers
    }

    /// Where the nodes speak TLS.
    #[must_use]
    pub fn tls_addresses(&self) -> &[SocketAddr] {
        &self.tls_addresses
    }
}

fn name(number: usize) -> String {
    format!("bench{number}@localhost")
}

fn configuration(ports: &Ports, count: usize, tls: &Certificate) -> String {
    let (plain, secure, files) = (ports.client, ports.admin, tls.dir().display());
    let mut text = format!(
        "listeners.tcp.1 = {plain}\n\
         listeners.ssl.1 = {secure}\n\
         ssl_options.certfile = {files}/tls.crt\n\
         ssl_options.keyfile = {files}/tls.key\n\
         ssl_options.verify = verify_none\n\
         distribution.listener.interface = 127.0.0.1\n\
         cluster_formation.peer_discovery_backend = classic_config\n"
    );
    for number in 0..count {
        text += &format!("cluster_formation.classic_config.nodes.{number} = {}\n", name(number));
    }
    text
}
