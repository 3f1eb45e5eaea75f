//! The flags for identities, the audit log, and what the volumes protect.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

/// Who may call besides the holders of static keys, who may not, and what is recorded.
#[derive(Clone, Debug, Args)]
pub struct AccessOptions {
    /// Let clients exchange ServiceAccount tokens for temporary keys, with issuer.yaml and signing.key from this directory. Every call must
    /// then be signed. The broker reloads the files when they change.
    #[arg(long, env = "CMQ_IDENTITY", value_name = "DIR")]
    pub identity: Option<PathBuf>,
    /// Exchange tokens without TLS on an address other than loopback. Use this only if the network encrypts, as a service mesh does.
    #[arg(long, env = "CMQ_IDENTITY_ALLOW_PLAIN_HTTP")]
    pub identity_allow_plain_http: bool,
    /// Refuse the ServiceAccounts that this YAML file lists, whatever their grants. The broker reloads it when it changes.
    #[arg(long, env = "CMQ_DENY", value_name = "FILE")]
    pub deny: Option<PathBuf>,
    /// Write an audit log of these calls to standard output, as JSON lines.
    #[arg(long, env = "CMQ_AUDIT", value_enum, ignore_case = true, default_value = "none")]
    pub audit: AuditLevel,
    /// State that the volumes are encrypted. The broker encrypts nothing itself, so with keys or tokens it otherwise refuses
    /// `KmsMasterKeyId` and `SqsManagedSseEnabled`.
    #[arg(long, env = "CMQ_VOLUMES_ENCRYPTED")]
    pub volumes_encrypted: bool,
}

/// The values of `--audit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum AuditLevel {
    /// Write no audit log.
    None,
    /// Log failed calls, token exchanges, changes, and admin calls that read messages.
    Changes,
    /// Log every call.
    All,
}
