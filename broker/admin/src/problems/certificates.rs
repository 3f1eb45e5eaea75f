//! When the certificates of a broker expire.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The time in which a certificate is valid, together with its intermediate certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CertificateLife {
    /// What the broker uses it for.
    pub name: CertificateName,
    /// When it becomes valid, in Unix milliseconds.
    pub not_before_ms: u64,
    /// When it expires, in Unix milliseconds.
    pub not_after_ms: u64,
}

/// What a broker uses a certificate for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CertificateName {
    /// The certificate of the client port.
    Client,
    /// The certificate of the admin port.
    Admin,
    /// The CA of the admin port.
    AdminCa,
    /// The certificate of the peer port.
    Peer,
    /// The CA of the peer port.
    PeerCa,
    /// The certificate with which subscribers verify SNS messages.
    SnsSigning,
    /// A use that a newer broker knows.
    #[serde(other)]
    Other,
}

impl CertificateName {
    /// All that this version knows.
    pub const ALL: &[Self] =
        &[Self::Client, Self::Admin, Self::AdminCa, Self::Peer, Self::PeerCa, Self::SnsSigning];
}
