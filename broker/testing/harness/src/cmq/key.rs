//! Signatures of CMQ calls.

use std::time::UNIX_EPOCH;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use super::PATH;

/// An access key.
pub(super) struct Key {
    id: String,
    mac: Hmac<Sha256>,
}

impl Key {
    pub(super) fn new(id: &str, secret: &str) -> Key {
        let mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("HMAC takes keys of any length");
        Key { id: id.to_owned(), mac }
    }

    /// Signs a form for a POST to `localhost`. The nonce is random, so the replay guard accepts a repeated call.
    pub(super) fn sign(&self, form: &str) -> String {
        let added = [
            ("SecretId", self.id.clone()),
            ("SignatureMethod", "HmacSHA256".to_owned()),
            ("Timestamp", UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().to_string()),
            ("Nonce", fastrand::u64(..).to_string()),
        ];
        let mut pairs: Vec<(String, String)> = form_urlencoded::parse(form.as_bytes()).into_owned().collect();
        pairs.extend(added.map(|(name, value)| (name.to_owned(), value)));
        pairs.sort_unstable();
        let parts: Vec<String> = pairs.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let text = format!("POSTlocalhost{PATH}?{}", parts.join("&"));
        let signature = STANDARD.encode(self.mac.clone().chain_update(text).finalize().into_bytes());
        let mut signed = form_urlencoded::Serializer::new(String::new());
        signed.extend_pairs(pairs).append_pair("Signature", &signature).finish()
    }
}
