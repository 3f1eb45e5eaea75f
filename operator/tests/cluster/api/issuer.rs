//! The issuer of ServiceAccount tokens.

use serde_json::{Value, json};

use super::kinds::named;
use super::store::Store;
use crate::cluster::scenarios::SHOP;

/// The ConfigMap whose entry `kid` is the issuer's only key; `name` and `curve` are optional. Without it, the server has no issuer.
pub(crate) const ISSUER: &str = "issuer";

/// The issuer's document at a path, if there is one.
pub(super) fn document(path: &str, store: &Store) -> Option<Value> {
    let data = &store.get(named("ConfigMap"), SHOP, ISSUER)?["data"];
    let (name, curve) =
        (data["name"].as_str().unwrap_or("https://cluster.test"), data["curve"].as_str().unwrap_or("P-256"));
    match path {
        "/.well-known/openid-configuration" => Some(json!({ "issuer": name })),
        "/openid/v1/jwks" => Some(json!({ "keys": [{ "kid": data["kid"], "kty": "EC", "crv": curve }] })),
        _ => None,
    }
}
