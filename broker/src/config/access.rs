//! The flags for identities and the audit log.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

/// Who may call besides the holders of static keys, who may not, and what is recorded.
#[derive(Clone, Debug, Args)]
pub struct AccessOptions {
    /// Directory with issuer.yaml and signing.key: clients can exchange ServiceAccount tokens for temporary keys, and every call must be
    /// signed. Changes take effect without a restart.
    #[arg(long, env = "CMQ_IDENTITY", value_name = "DIR")]
    pub identity: Option<PathBuf>,
    /// Exchange tokens without TLS on an address other than loopback. Only for a network that encrypts, such as a service mesh.
    #[arg(long, env = "CMQ_IDENTITY_ALLOW_PLAIN_HTTP")]
    pub identity_allow_plain_http: bool,
    /// YAML file with a list of ServiceAccounts that are refused whatever their grants. Changes take effect without a restart.
    #[arg(long, env = "CMQ_DENY", value_name = "FILE")]
    pub deny: Option<PathBuf>,
    /// Which calls are written to standard output as JSON lines.
    #[arg(long, env = "CMQ_AUDIT", value_enum, ignore_case = true, default_value = "none")]
    pub audit: AuditLevel,
}

/// The values of `--audit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum AuditLevel {
    /// No audit log.
    None,
    /// Failed calls, token exchanges, changes, and admin calls that read messages.
    Changes,
    /// Every call.
    All,
}
