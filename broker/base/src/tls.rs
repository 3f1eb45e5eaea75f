//! The cryptography behind every TLS connection of the broker and of `cmq`.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::{ClientConfig, ConfigBuilder, WantsVerifier};

/// The cipher suites, key exchanges and signature algorithms of `ring`.
#[expect(deprecated, reason = "the post-quantum key exchange that ring lacks needs a second C library")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Begins the configuration of a client that speaks TLS 1.2 and 1.3.
pub fn client_config() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("ring supports the default versions")
}
