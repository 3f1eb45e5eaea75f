//! Reads and checks the variables that say how an object store is reached. No error repeats a value that may hold a secret.

use std::io;
use std::path::Path;
use std::sync::Arc;

use cmq_base::flags::whole;
use hyper::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use rustls::{ClientConfig, RootCertStore};

use crate::backup::s3::ATTEMPTS_MAX;

/// What `--help` says of the environment.
pub(crate) const HELP: &str = "\
Variables for S3 (s3://BUCKET/):
  AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY   an access key; AWS_SESSION_TOKEN if it has one
  AWS_ROLE_ARN, AWS_WEB_IDENTITY_TOKEN_FILE  or a role; optional: AWS_ROLE_SESSION_NAME, AWS_ENDPOINT_URL_STS
  AWS_CONTAINER_CREDENTIALS_FULL_URI         or EKS Pod Identity, with AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE
  AWS_REGION or AWS_DEFAULT_REGION           default: us-east-1
  AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL    another server than Amazon's: https://HOST, or https://{bucket}.HOST
  AWS_CA_BUNDLE, AWS_MAX_ATTEMPTS            override CMQ_BACKUP_CA_BUNDLE and CMQ_BACKUP_MAX_ATTEMPTS
  AWS_EC2_METADATA_DISABLED                  true overrides --instance-metadata

Variables for Google Cloud Storage (gs://BUCKET/):
  GOOGLE_SERVICE_ACCOUNT_KEY                 the key of a service account, as JSON
  GOOGLE_APPLICATION_CREDENTIALS             or a file with it
  GOOGLE_BASE_URL                            another server than Google's

Variables for Azure Blob Storage (az://CONTAINER/):
  AZURE_STORAGE_ACCOUNT_NAME                 the storage account
  AZURE_STORAGE_ACCOUNT_KEY                  its key; or AZURE_STORAGE_SAS_TOKEN
  AZURE_CLIENT_ID, AZURE_TENANT_ID           or an identity, with AZURE_FEDERATED_TOKEN_FILE or AZURE_CLIENT_SECRET
  AZURE_STORAGE_ENDPOINT                     another server than Azure's public one; for identities, AZURE_AUTHORITY_HOST

Variables for all three:
  CMQ_BACKUP_PROXY                           http://[USER:PASSWORD@]HOST[:PORT], for https endpoints; HTTPS_PROXY is not used
  CMQ_BACKUP_CA_BUNDLE                       a file with the authorities to trust; default: those of the system
  CMQ_BACKUP_MAX_ATTEMPTS                    attempts of each call; default: 9, which take 46 s if they fail at once";

pub(super) const CA_BUNDLE: &str = "CMQ_BACKUP_CA_BUNDLE";
pub(super) const MAX_ATTEMPTS: &str = "CMQ_BACKUP_MAX_ATTEMPTS";

/// Without the end of line that a Secret made from a file has.
pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().map(|text| text.trim().to_owned()).filter(|text| !text.is_empty())
}

/// The name of the variable that counts: `preferred`, unless only `fallback` is set.
pub(super) fn either<'a>(preferred: &'a str, fallback: &'a str) -> &'a str {
    if variable(preferred).is_none() && variable(fallback).is_some() { fallback } else { preferred }
}

/// The URL in a variable, without a slash at the end.
pub(super) fn endpoint(name: &str) -> io::Result<Option<String>> {
    let Some(url) = variable(name) else { return Ok(None) };
    let scheme = url.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
    let problem = if url.contains('@') {
        "the endpoint has an @; credentials have variables of their own, which --help lists"
    } else if url.contains('?') || !matches!(scheme.as_deref(), Some("http" | "https")) {
        "an endpoint is https://HOST or http://HOST, with an optional port and path"
    } else {
        return Ok(Some(url.trim_end_matches('/').to_owned()));
    };
    Err(io::Error::other(format!("{name}: {problem}")))
}

pub(super) fn attempts(name: &str) -> io::Result<u32> {
    let attempts = variable(name).map_or(Ok(ATTEMPTS_MAX), |text| whole(1..=1_000)(&text));
    attempts.map_err(|allowed| io::Error::other(format!("{name}: {allowed}")))
}

/// `HTTPS_PROXY` is not read: where it is set for other programs, it would reroute backups that work.
pub(super) fn proxy() -> io::Result<Option<Intercept>> {
    let Some(url) = variable("CMQ_BACKUP_PROXY") else { return Ok(None) };
    parse_proxy(&url).map(Some).ok_or_else(|| {
        io::Error::other(
            "CMQ_BACKUP_PROXY must be http://[USER:PASSWORD@]HOST[:PORT], with the password percent-encoded",
        )
    })
}

fn parse_proxy(url: &str) -> Option<Intercept> {
    // The matcher only parses the URL here: it has no exceptions, so every destination gives the same.
    let proxy = Matcher::builder()
        .https(url.to_owned())
        .build_strict()
        .ok()?
        .intercept(&Uri::from_static("https://localhost"))?;
    let authority = proxy.uri().authority()?;
    let is_port_valid = authority.port().is_some() || authority.as_str() == authority.host();
    // With an unencoded `/` or `@`, part of a password would be taken for the host, which errors print.
    let is_encoded = url.matches('@').count() == usize::from(proxy.basic_auth().is_some());
    (url.starts_with("http://") && is_port_valid && is_encoded).then_some(proxy)
}

/// Trusts the authorities in the file that a variable names, or those of the system.
pub(super) fn trust(name: &str) -> Result<Arc<ClientConfig>, String> {
    let found = match variable(name) {
        Some(file) => rustls_native_certs::load_certs_from_paths(Some(Path::new(&file)), None),
        None => rustls_native_certs::load_native_certs(),
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    if roots.is_empty() {
        let why = found.errors.first().map(|error| format!(" ({error})")).unwrap_or_default();
        return Err(format!("no authority to trust{why}; name a PEM file in {name}"));
    }
    Ok(Arc::new(cmq_base::tls::client_config().with_root_certificates(roots).with_no_client_auth()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_of_a_proxy_is_optional() {
        for url in ["http://localhost", "http://[::1]/", "http://u:p%40@localhost", "http://localhost:3128"] {
            assert!(parse_proxy(url).is_some(), "{url}");
        }
        for url in ["localhost", "http://localhost:70000", "http://u:1/p@localhost", "http://u:p@p@localhost"]
        {
            assert!(parse_proxy(url).is_none(), "{url}");
        }
    }
}
