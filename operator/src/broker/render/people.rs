//! `spec.people`: the port on which people sign in. Its file is in the Secret of [`policy`](super::policy), which pods follow
//! without a restart.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use cmq_admin::access::Jwk;
use cmq_crds::broker::BrokerSpec;
use cmq_crds::broker::people::People;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Model, overrides};
use crate::names::{PEOPLE_PORT, PEOPLE_PORT_NAME};

/// The name and number of the port, if the pods have it.
pub(super) fn port(spec: &BrokerSpec) -> Option<(&'static str, i32)> {
    spec.sharing.people.as_ref().map(|_| (PEOPLE_PORT_NAME, PEOPLE_PORT))
}

/// By default the broker listens on loopback, which no Service reaches.
pub(super) fn address_flag(model: &Model<'_>) -> Option<String> {
    port(model.spec).map(|(_, number)| format!("--people-addr={}:{number}", model.any_address()))
}

/// The text of the file, or why a broker would refuse it.
pub(crate) fn file(people: &People) -> Result<String, String> {
    let file = json!(people).to_string();
    let read = serde_json::from_str::<cmq_admin::people::People>(&file).map_err(|error| error.to_string());
    read.and_then(|people| people.check()).map_err(|problem| format!("spec.people: {problem}"))?;
    if !people.ca_bundle.as_deref().is_none_or(has_authority) {
        return Err("spec.people.caBundle must hold certificates as PEM".into());
    }
    if !people.jwks.as_deref().is_none_or(has_key) {
        return Err("spec.people.jwks must be a JSON Web Key Set with a key that has a kid, and is for RS256 (2048 to 8192 bits), \
                    ES256 or ES384".into());
    }
    Ok(file)
}

fn has_authority(pem: &str) -> bool {
    let certificates = CertificateDer::pem_slice_iter(pem.as_bytes()).flatten();
    let (added, _) = RootCertStore::empty().add_parsable_certificates(certificates);
    added > 0
}

fn has_key(jwks: &str) -> bool {
    let set: Value = serde_json::from_str(jwks).unwrap_or_default();
    let mut keys = set["keys"].as_array().into_iter().flatten();
    keys.any(|key| Jwk::deserialize(key).is_ok_and(|key| is_usable(&key)))
}

fn is_usable(key: &Jwk) -> bool {
    let bytes = |number: &str| {
        BASE64_URL_SAFE_NO_PAD.decode(number.trim_end_matches('=')).map_or(0, |bytes| bytes.len())
    };
    match key.usable_algorithm() {
        Some("RS256") => bytes(&key.n) > 0 && bytes(&key.e) > 0,
        Some("ES256") => [bytes(&key.x), bytes(&key.y)] == [32; 2],
        Some("ES384") => [bytes(&key.x), bytes(&key.y)] == [48; 2],
        _ => false,
    }
}

/// Checks what the schema cannot. The port is reserved only with `spec.people`, because a sidecar may have used it for long.
pub(super) fn check(spec: &BrokerSpec) -> Result<(), String> {
    let Some(people) = &spec.sharing.people else { return Ok(()) };
    if let Some(at) = overrides::user_of_port(spec, (PEOPLE_PORT_NAME, PEOPLE_PORT)) {
        return Err(format!(
            "{at}.ports: {PEOPLE_PORT} and the name {PEOPLE_PORT_NAME} are those of spec.people; allowed are others"
        ));
    }
    file(people).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::certificate;

    #[test]
    fn what_would_keep_a_pod_from_starting_is_refused() {
        let authority = certificate::authority("issuer", jiff::Timestamp::UNIX_EPOCH).unwrap().certificate;
        let jwks = |y: usize| {
            let key =
                json!({ "kid": "a", "kty": "EC", "crv": "P-256", "x": "A".repeat(43), "y": "A".repeat(y) });
            json!(json!({ "keys": [{ "kty": "RSA", "use": "enc", "kid": null }, key] }).to_string())
        };
        for (field, right, wrong) in [
            ("caBundle", json!(authority), json!("LS0tLS1CRUdJTg==")),
            ("jwks", jwks(43), jwks(40)),
            ("scopes", json!(["openid"]), json!(["email"])),
        ] {
            let with = |value| {
                let mut people = json!({ "issuer": "https://a.example", "clientId": "cmq", field: value });
                people["roles"] = json!([{ "group": "a", "role": "view" }]);
                file(&serde_json::from_value(people).unwrap())
            };
            assert_eq!(serde_json::from_str::<Value>(&with(&right).unwrap()).unwrap()[field], right);
            assert!(with(&wrong).unwrap_err().contains(field), "{field}");
        }
    }
}
