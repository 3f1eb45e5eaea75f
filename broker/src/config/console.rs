//! The flags of the web console, which `cmq` uses too.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;

use super::{Switch, address};

/// Where the console listens, who may use it, and what it shows.
#[derive(Clone, Debug, Args)]
pub struct ConsoleFlags {
    /// Serve the console and `cmq` on this separate address. It uses plain HTTP, and always asks for the console key. Default: the admin
    /// port serves them.
    #[arg(long, env = "CMQ_CONSOLE_ADDR", value_name = "IP:PORT", value_parser = address)]
    pub console_addr: Option<SocketAddr>,
    /// Ask users of the console and the admin API for the key in this file. A new key takes effect at once. Without --admin-tls, it guards the
    /// admin port, and allows every call there. Default with --console-addr: console.key in the data directory, which the broker generates if
    /// it is missing.
    #[arg(long, env = "CMQ_CONSOLE_KEY", value_name = "FILE")]
    pub console_key: Option<PathBuf>,
    /// Allow changes through the console's port, and with the console key. With off, they allow only reads and backups.
    #[arg(long, env = "CMQ_CONSOLE_CHANGES", value_enum, value_name = "on|off", default_value = "on")]
    pub console_changes: Switch,
    /// Show this name for the broker in the console and `cmq`. Default: the host name.
    #[arg(long, env = "CMQ_NAME", value_name = "TEXT")]
    pub name: Option<String>,
    /// Show this URL as the address for SDKs, in the console and in the links of SNS envelopes. Default: that of --client-addr.
    #[arg(long, env = "CMQ_CLIENT_URL", value_name = "URL", value_parser = url)]
    pub client_url: Option<String>,
}

/// The URL goes into snippets that people paste, so it has no character that a shell or a string literal treats specially.
fn url(text: &str) -> Result<String, &'static str> {
    let url = text.trim_end_matches('/');
    let rest = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:/[]%".contains(&byte);
    rest.filter(|rest| rest.bytes().all(is_plain))
        .map(|_| url.to_owned())
        .ok_or("allowed: a URL without a query, such as https://queues.example.com:9324")
}
