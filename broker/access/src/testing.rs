//! An issuer of tokens for tests, with a fresh key.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cmq_admin::access::Jwk;
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING, EcdsaKeyPair, EcdsaSigningAlgorithm,
    KeyPair,
};
use serde_json::json;

pub struct TestIssuer {
    kid: &'static str,
    bits: u16,
    pair: EcdsaKeyPair,
}

impl TestIssuer {
    pub fn es256(kid: &'static str) -> Self {
        Self::new(kid, 256, &ECDSA_P256_SHA256_FIXED_SIGNING)
    }

    pub fn es384(kid: &'static str) -> Self {
        Self::new(kid, 384, &ECDSA_P384_SHA384_FIXED_SIGNING)
    }

    fn new(kid: &'static str, bits: u16, algorithm: &'static EcdsaSigningAlgorithm) -> Self {
        let random = SystemRandom::new();
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        Self { kid, bits, pair: EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap() }
    }

    pub fn jwk(&self) -> Jwk {
        let (x, y) = self.pair.public_key().as_ref()[1..].split_at(usize::from(self.bits / 8));
        let [x, y] = [x, y].map(|coordinate| URL_SAFE_NO_PAD.encode(coordinate));
        Jwk {
            kid: self.kid.into(),
            kty: "EC".into(),
            crv: format!("P-{}", self.bits),
            x,
            y,
            ..Jwk::default()
        }
    }

    pub fn token(&self, claims: &str) -> String {
        self.sign(&json!({"alg": format!("ES{}", self.bits), "kid": self.kid}).to_string(), claims)
    }

    pub fn sign(&self, header: &str, claims: &str) -> String {
        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let signature = self.pair.sign(&SystemRandom::new(), signed.as_bytes()).unwrap();
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    }
}
