//! The files in the directory of `--identity`.

use serde::{Deserialize, Serialize};

/// The file that holds an [`Issuer`].
pub const ISSUER_FILE: &str = "issuer.yaml";
/// The file with the random bytes from which temporary keys are derived.
pub const SIGNING_KEY_FILE: &str = "signing.key";
/// The optional file that lists the ServiceAccounts whose temporary keys may create queues and topics. It is apart from the others, in
/// which older brokers refuse new fields.
pub const CREATORS_FILE: &str = "may-create.yaml";
/// The least size of [`SIGNING_KEY_FILE`].
pub const SIGNING_KEY_BYTES: usize = 32;
/// The most public keys that an issuer may have.
pub const ISSUER_KEYS_MAX: usize = 64;

/// Whose tokens a broker exchanges for temporary keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Issuer {
    /// What the claim `iss` must be.
    pub issuer: String,
    /// What the claim `aud` must contain.
    pub audience: String,
    /// The member `keys` of the issuer's JWKS.
    pub keys: Vec<Jwk>,
}

/// A public key as in RFC 7517, with numbers in Base64url. Absent members are empty, and unknown ones are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Jwk {
    /// The id by which tokens select the key.
    pub kid: String,
    /// `RSA` or `EC`.
    pub kty: String,
    /// `sig` for a key that verifies signatures.
    #[serde(rename = "use", skip_serializing_if = "String::is_empty")]
    pub usage: String,
    /// The only algorithm that the key is for.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub alg: String,
    /// RSA: the modulus.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub n: String,
    /// RSA: the exponent.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub e: String,
    /// EC: the curve.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub crv: String,
    /// EC: the first coordinate.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub x: String,
    /// EC: the second coordinate.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub y: String,
}

impl Jwk {
    /// The algorithm by which brokers verify the tokens of this key. None: they cannot use it, as with ES512.
    pub fn usable_algorithm(&self) -> Option<&'static str> {
        // A modulus of 2048 to 8192 bits, in Base64 and perhaps with a sign byte.
        let has_usable_size = (342..=1_368).contains(&self.n.len());
        let algorithm = match (self.kty.as_str(), self.crv.as_str()) {
            ("RSA", _) if has_usable_size => "RS256",
            ("EC", "P-256") => "ES256",
            ("EC", "P-384") => "ES384",
            _ => return None,
        };
        let is_for_it = ["", "sig"].contains(&&*self.usage) && ["", algorithm].contains(&&*self.alg);
        (is_for_it && !self.kid.is_empty()).then_some(algorithm)
    }
}
