//! `cmq-broker health`: a readiness probe for an image that has no shell and no curl.

mod tls;

use std::ffi::OsStr;
use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Parser};
use cmq_base::output::say;

use crate::config::{self, Cli, Config};
use crate::container;

/// For connecting, and for each read. Shorter than the timeout of the image's `HEALTHCHECK`, so that the reason is recorded.
const TIMEOUT: Duration = Duration::from_secs(4);
/// `/readyz` responds with one line.
const RESPONSE_BYTES_MAX: u64 = 4_096;

/// Which broker to probe.
#[derive(Debug, Args)]
pub struct HealthArgs {
    /// Probe the broker that has this --admin-addr. In the container image, the probe reads it from the running broker instead.
    #[arg(long, env = "CMQ_ADMIN_ADDR", value_name = "IP:PORT", default_value = "127.0.0.1:9326",
          value_parser = config::address)]
    admin_addr: SocketAddr,
    /// Pass the broker's --admin-tls, if it has one. The probe then uses TLS, and does not verify the certificate.
    #[arg(long, env = "CMQ_ADMIN_TLS", value_name = "DIR")]
    admin_tls: Option<PathBuf>,
}

/// Prints what `/readyz` says, and succeeds if the broker is ready.
pub fn run(args: &HealthArgs) -> ExitCode {
    let (bound, uses_tls) = match container::is_in_image().then(running_broker).flatten() {
        Some(broker) => (broker.admin_addr, broker.admin_tls.is_some()),
        None => (args.admin_addr, args.admin_tls.is_some()),
    };
    let address = reachable(bound);
    let (is_ready, text) = probe(address, uses_tls)
        .unwrap_or_else(|error| (false, format!("not ready: no response from {address}: {error}")));
    say(text.trim().escape_debug());
    if is_ready { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The settings of this container's broker. A `HEALTHCHECK` inherits the container's variables, but not its arguments.
fn running_broker() -> Option<Config> {
    let identity = |process: &Path| ["exe", "ns/mnt"].map(|link| fs::read_link(process.join(link)).ok());
    let own = identity(Path::new("/proc/self"));
    let processes = fs::read_dir("/proc").ok()?.flatten().map(|entry| entry.path());
    processes.filter(|process| identity(process) == own).find_map(|process| {
        let command_line = fs::read(process.join("cmdline")).ok()?;
        let arguments = command_line.strip_suffix(b"\0")?.split(|byte| *byte == 0).map(OsStr::from_bytes);
        let cli = Cli::try_parse_from(arguments).ok()?;
        cli.command.is_none().then_some(cli.serve)
    })
}

fn reachable(bound: SocketAddr) -> SocketAddr {
    match bound {
        _ if !bound.ip().is_unspecified() => bound,
        SocketAddr::V4(_) => (Ipv4Addr::LOCALHOST, bound.port()).into(),
        SocketAddr::V6(_) => (Ipv6Addr::LOCALHOST, bound.port()).into(),
    }
}

/// Returns whether the broker is ready, and the body of its response.
fn probe(address: SocketAddr, uses_tls: bool) -> io::Result<(bool, String)> {
    let stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let response = if uses_tls { get_readyz(tls::connect(stream)?)? } else { get_readyz(stream)? };
    let not_http = || io::Error::other("the port does not speak HTTP; if it has TLS, add --admin-tls");
    let (head, body) = response.split_once("\r\n\r\n").ok_or_else(not_http)?;
    Ok((head.starts_with("HTTP/1.1 200 "), body.to_owned()))
}

fn get_readyz(mut stream: impl Read + Write) -> io::Result<String> {
    stream.write_all(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut response = Vec::new();
    match stream.take(RESPONSE_BYTES_MAX).read_to_end(&mut response) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(io::ErrorKind::TimedOut.into()),
        Err(error) if response.is_empty() => Err(error),
        // The status decides, however the connection ends after it.
        _ => Ok(String::from_utf8_lossy(&response).into_owned()),
    }
}
