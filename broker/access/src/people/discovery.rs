//! Asks an issuer for its discovery document, and then for its public keys.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cmq_admin::access::Jwk;
use cmq_admin::people::{People, secure_origin};
use http_body_util::{BodyExt, Empty, Limited};
use hyper::header::{ACCEPT, USER_AGENT};
use hyper::{Request, StatusCode};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Deserialize;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::jwt::PublicKey;

const RESPONSE_WITHIN: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1 << 20;

type Https = Client<HttpsConnector<HttpConnector>, Empty<Bytes>>;

/// What an issuer publishes.
#[derive(Clone)]
pub(super) struct Discovered {
    pub(super) keys: Arc<[PublicKey]>,
    pub(super) token_endpoint: Option<String>,
}

#[derive(Deserialize)]
struct Document {
    issuer: String,
    jwks_uri: String,
    token_endpoint: Option<String>,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<serde_json::Value>,
}

pub(super) async fn fetch(people: &People) -> Result<Discovered, String> {
    let ca_bundle = people.ca_bundle.clone();
    // The CAs of the system are files.
    let client =
        spawn_blocking(move || client(ca_bundle.as_deref())).await.map_err(|error| error.to_string())??;
    let url = format!("{}/.well-known/openid-configuration", people.issuer.trim_end_matches('/'));
    let Document { issuer, jwks_uri, token_endpoint } = serde_json::from_slice(&get(&client, &url).await?)
        .map_err(|error| format!("{url} is no discovery document: {error}"))?;
    if issuer != people.issuer {
        return Err(format!("the issuer calls itself {issuer:?}, and `issuer` must be exactly that"));
    }
    if secure_origin(&jwks_uri).is_none() {
        return Err(format!("its jwks_uri {jwks_uri:?} is no https URL"));
    }
    let keys =
        parse_keys(&get(&client, &jwks_uri).await?).map_err(|problem| format!("{jwks_uri} {problem}"))?;
    Ok(Discovered { keys, token_endpoint })
}

/// Skips keys of other kinds and forms, since issuers publish keys for encryption too. The error lacks its subject.
pub(super) fn parse_keys(json: &[u8]) -> Result<Arc<[PublicKey]>, String> {
    let set: KeySet =
        serde_json::from_slice(json).map_err(|error| format!("is no JSON Web Key Set: {error}"))?;
    let keys =
        Vec::from_iter(set.keys.iter().filter_map(|key| PublicKey::from_jwk(&Jwk::deserialize(key).ok()?)));
    if keys.is_empty() {
        return Err(
            "has no usable key; a key needs a kid, and must be for RS256 (2048 to 8192 bits), ES256 or ES384"
                .into(),
        );
    }
    Ok(keys.into())
}

pub(super) fn parse_roots(pem: &str) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
    if roots.is_empty() { Err("caBundle must hold certificates as PEM".into()) } else { Ok(roots) }
}

fn client(ca_bundle: Option<&str>) -> Result<Https, String> {
    let roots = ca_bundle.map(parse_roots).transpose()?.unwrap_or_else(|| {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        roots
    });
    let tls = cmq_base::tls::client_config().with_root_certificates(roots).with_no_client_auth();
    let connector = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1().build();
    Ok(Client::builder(TokioExecutor::new()).build(connector))
}

async fn get(client: &Https, url: &str) -> Result<Bytes, String> {
    let exchange = async {
        let request = Request::get(url).header(ACCEPT, "application/json").header(USER_AGENT, "cmq-broker");
        let response = client.request(request.body(Empty::new())?).await?;
        if response.status() != StatusCode::OK {
            return Err(format!("status {}", response.status()).into());
        }
        let body = Limited::new(response.into_body(), RESPONSE_BYTES_MAX).collect().await?;
        Ok::<_, Box<dyn Error + Send + Sync>>(body.to_bytes())
    };
    let result = timeout(RESPONSE_WITHIN, exchange).await;
    let result =
        result.map_err(|_| format!("{url}: no response for {} seconds", RESPONSE_WITHIN.as_secs()))?;
    result.map_err(|error| {
        let causes = std::iter::successors(error.source(), |&cause| cause.source());
        causes.fold(format!("{url}: {error}"), |text, cause| format!("{text}: {cause}"))
    })
}
