//! SQS requests with Signature Version 4, and the headers that the SDKs for Go, Java and JavaScript sign.
//!
//! An SDK's own signer would take more CPU time from the shared cores than the broker needs for the request.

use std::fs;
use std::path::Path;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::Program;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};
use time::OffsetDateTime;
use time::macros::format_description;

use crate::tls::Certificate;

/// An access key.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The access key id.
    pub id: String,
    /// The secret access key.
    pub secret: String,
    /// The session token of a temporary key.
    pub token: Option<String>,
}

impl Credentials {
    /// The key that [`Self::with_tls`] gives to a broker.
    pub(crate) fn of_benchmark() -> Self {
        Self { id: "AKIDbench".into(), secret: "a-secret-of-the-benchmark".into(), token: None }
    }

    /// `broker` with the flags for TLS and for this key, whose file goes into `dir`.
    pub(crate) fn with_tls(&self, broker: Program, tls: &Certificate, dir: &Path) -> Result<Program> {
        let (keys, Self { id, secret, .. }) = (dir.join("keys.yaml"), self);
        fs::write(&keys, format!("- {{id: {id}, secret: {secret}}}"))
            .map_err(Error::io("cannot write a key"))?;
        Ok(broker.with(&[
            "--access-keys",
            &keys.to_string_lossy(),
            "--client-tls",
            &tls.dir().to_string_lossy(),
        ]))
    }
}

/// The JSON parameters of a request, hashed once.
pub struct Payload {
    json: String,
    hash: String,
}

impl From<String> for Payload {
    fn from(json: String) -> Self {
        Self { hash: base16ct::lower::encode_string(&Sha256::digest(&json)), json }
    }
}

/// Signs with the time of its creation, so it lasts as long as the broker's `--clock-skew`.
pub struct Signer {
    key: Hmac<Sha256>,
    key_id: String,
    timestamp: String,
    scope: String,
    token: Option<String>,
}

impl Signer {
    /// Derives the signing key.
    #[must_use]
    pub fn new(credentials: &Credentials) -> Self {
        let form = format_description!("[year][month][day]T[hour][minute][second]Z");
        let timestamp = OffsetDateTime::now_utc().format(form).expect("the time has all these parts");
        let scope = format!("{}/us-east-1/sqs/aws4_request", &timestamp[..8]);
        let hmac = |key: &[u8]| Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
        let secret = hmac(format!("AWS4{}", credentials.secret).as_bytes());
        let key =
            scope.split('/').fold(secret, |key, part| hmac(&key.chain_update(part).finalize().into_bytes()));
        Self { key, key_id: credentials.id.clone(), timestamp, scope, token: credentials.token.clone() }
    }

    /// A whole request. Its invocation id is new, so the replay guard has to remember it.
    #[must_use]
    pub fn request(&self, action: &str, payload: &Payload) -> Vec<u8> {
        let Self { key_id, timestamp, scope, .. } = self;
        let (invocation, length) = (format!("{:032x}", fastrand::u128(..)), payload.json.len().to_string());
        let target = ["AmazonSQS.", action].concat();
        let headers = [
            ("amz-sdk-invocation-id", Some(invocation.as_str())),
            ("amz-sdk-request", Some("attempt=1; max=3")),
            ("content-length", Some(&length)),
            ("content-type", Some("application/x-amz-json-1.0")),
            ("host", Some(crate::tls::HOST)),
            ("x-amz-date", Some(timestamp)),
            ("x-amz-security-token", self.token.as_deref()),
            ("x-amz-target", Some(&target)),
        ];
        let mut request = String::with_capacity(payload.json.len() + 1024) + "POST / HTTP/1.1\r\n";
        let mut canonical = String::with_capacity(1024) + "POST\n/\n\n";
        let mut names = String::with_capacity(128);
        for (name, value) in headers.into_iter().filter_map(|(name, value)| Some((name, value?))) {
            request.extend([name, ": ", value, "\r\n"]);
            canonical.extend([name, ":", value, "\n"]);
            names.extend([name, ";"]);
        }
        names.pop();
        canonical.extend(["\n", &names, "\n", &payload.hash]);
        let to_sign = format!(
            "AWS4-HMAC-SHA256\n{timestamp}\n{scope}\n{}",
            base16ct::lower::encode_string(&Sha256::digest(canonical))
        );
        let signature =
            base16ct::lower::encode_string(&self.key.clone().chain_update(to_sign).finalize().into_bytes());
        request.extend(["authorization: AWS4-HMAC-SHA256 Credential=", key_id, "/", scope]);
        request.extend([", SignedHeaders=", &names, ", Signature=", &signature, "\r\n\r\n", &payload.json]);
        request.into_bytes()
    }
}
