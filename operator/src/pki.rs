//! Authorities, certificates, and their rotation.
//!
//! A Broker's authority is in a Secret that only the operator reads; the pods mount another one with their leaf, its key and the
//! *bundle*, the authorities that they trust. The operator's own certificate is made when it is needed and is nowhere kept.
//! `rotation` decides, `store` writes; what a certificate holds is in [`certificate`].

pub mod certificate;
pub(crate) mod cluster;
pub(crate) mod identity;
pub(crate) mod rotation;
pub(crate) mod store;

pub(crate) use identity::{IdentityError, Source, identity};

/// The cipher suites, key exchanges and signature algorithms of `ring`, which the brokers use too.
#[expect(deprecated, reason = "the post-quantum key exchange that ring lacks needs a second C library")]
pub(crate) fn crypto_provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}
