//! The issuer of ServiceAccount tokens.

use serde_json::{Value, json};

use super::kinds::named;
use super::store::Store;
use crate::scenarios::SHOP;

/// The ConfigMap whose entry `kid` is the issuer's only key. Without it, the server has no issuer.
pub(crate) const ISSUER: &str = "issuer";

/// The issuer's document at a path, if there is one.
pub(super) fn document(path: &str, store: &Store) -> Option<Value> {
    let kid = || store.get(named("ConfigMap"), SHOP, ISSUER).map(|map| map["data"]["kid"].clone());
    match path {
        "/.well-known/openid-configuration" => kid().map(|_| json!({ "issuer": "https://cluster.test" })),
        "/openid/v1/jwks" => kid().map(|kid| json!({ "keys": [{ "kid": kid, "kty": "RSA" }] })),
        _ => None,
    }
}
