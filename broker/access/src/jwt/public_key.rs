//! The issuer's public keys. A key decides its algorithm, so a token cannot choose a weaker one.

use std::ops::RangeInclusive;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cmq_admin::access::Jwk;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P384_SHA384_FIXED, EcdsaVerificationAlgorithm, RSA_PKCS1_2048_8192_SHA256,
    RsaPublicKeyComponents, UnparsedPublicKey,
};
use xxhash_rust::xxh3::xxh3_64;

const MODULUS_BYTES: RangeInclusive<usize> = 256..=1_024;
/// The first byte of an uncompressed point in SEC 1.
const UNCOMPRESSED: u8 = 4;

pub(crate) struct PublicKey {
    id: String,
    algorithm: &'static str,
    material: Material,
    fingerprint: u64,
}

enum Material {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    Ecdsa(UnparsedPublicKey<Vec<u8>>),
}

impl PublicKey {
    /// None: the key is malformed, or not for signatures of a supported algorithm.
    pub(crate) fn from_jwk(jwk: &Jwk) -> Option<Self> {
        let algorithm = jwk.usable_algorithm()?;
        let material = match algorithm {
            "RS256" => rsa(jwk)?,
            "ES256" => ecdsa(jwk, &ECDSA_P256_SHA256_FIXED, 32)?,
            "ES384" => ecdsa(jwk, &ECDSA_P384_SHA384_FIXED, 48)?,
            _ => return None,
        };
        let fingerprint = xxh3_64([&*jwk.kid, &*jwk.n, &*jwk.x].join(" ").as_bytes());
        Some(Self { id: jwk.kid.clone(), algorithm, material, fingerprint })
    }

    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    /// Names the key in session tokens. Unlike the id it is short, and changes with the key.
    pub(crate) fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    pub(crate) fn verifies(&self, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        algorithm == self.algorithm
            && match &self.material {
                Material::Rsa(key) => key.verify(&RSA_PKCS1_2048_8192_SHA256, message, signature).is_ok(),
                Material::Ecdsa(key) => key.verify(message, signature).is_ok(),
            }
    }
}

fn rsa(jwk: &Jwk) -> Option<Material> {
    // Some libraries write a leading zero as a sign, which ring refuses.
    let unsigned = |text: &str| Some(Vec::from_iter(decode(text)?.into_iter().skip_while(|byte| *byte == 0)));
    let (n, e) = (unsigned(&jwk.n)?, unsigned(&jwk.e)?);
    (MODULUS_BYTES.contains(&n.len()) && !e.is_empty())
        .then_some(Material::Rsa(RsaPublicKeyComponents { n, e }))
}

fn ecdsa(
    jwk: &Jwk,
    algorithm: &'static EcdsaVerificationAlgorithm,
    coordinate_bytes: usize,
) -> Option<Material> {
    let coordinate = |text: &str| decode(text).filter(|bytes| bytes.len() == coordinate_bytes);
    let point = [vec![UNCOMPRESSED], coordinate(&jwk.x)?, coordinate(&jwk.y)?].concat();
    Some(Material::Ecdsa(UnparsedPublicKey::new(algorithm, point)))
}

fn decode(number: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(number.trim_end_matches('=')).ok()
}
