//! SNS message signatures, with a key that can be rotated while the broker runs.

use std::ops::RangeInclusive;
use std::sync::Arc;

use cmq_base::file_watch::{self, FileWatcher};
use serde::Serialize;
use tokio::sync::watch;

use super::key::{Certificate, SigningKey};

/// Maximum number of certificates kept from earlier versions of the files.
const RETIRED_MAX: usize = 64;

/// A shared handle to the signing key. The default has no key, and signs nothing.
#[derive(Clone, Debug, Default)]
pub struct Signer(watch::Sender<Keyring>);

#[derive(Debug, Default)]
struct Keyring {
    key: Option<Arc<SigningKey>>,
    /// Newest first. Messages that were signed before a rotation still refer to these.
    retired: Vec<Certificate>,
    /// Why the latest change of the files is not taken.
    refusal: Option<String>,
}

impl Signer {
    /// Signs with `key` from now on, and returns a task that reloads its files until `stop` turns true.
    pub fn watch(&self, key: SigningKey, stop: watch::Receiver<bool>) -> impl Future<Output = ()> + use<> {
        let files = key.files().clone();
        let paths = vec![files.key.clone(), files.certificates.clone()];
        let read = move || SigningKey::read(&files);
        let mut watcher =
            FileWatcher::new(key.fingerprint(), move || Ok(paths.clone()), read, SigningKey::fingerprint);
        self.install(key);
        let signer = self.clone();
        async move {
            while file_watch::pause(&stop).await {
                let change;
                (watcher, change) = file_watch::look(watcher).await;
                match change {
                    Some(Ok(key)) => signer.install(key),
                    Some(Err(error)) => {
                        signer.0.send_modify(|keyring| keyring.refusal = Some(error.to_string()));
                        tracing::error!("{error}; the previous key stays in use");
                    }
                    None => {}
                }
            }
        }
    }

    fn install(&self, key: SigningKey) {
        tracing::info!(certificate = %key.certificates()[0].path, "SNS signing key loaded");
        self.0.send_modify(|keyring| {
            keyring.refusal = None;
            if let Some(previous) = keyring.key.replace(Arc::new(key)) {
                keyring.retired.insert(0, previous.certificates()[0].clone());
                keyring.retired.truncate(RETIRED_MAX);
            }
        });
    }

    /// The PEM certificate at the path of a `SigningCertURL`.
    pub fn certificate(&self, path: &str) -> Option<String> {
        let keyring = self.0.borrow();
        let mut known = keyring.key.as_ref()?.certificates().iter().chain(&keyring.retired);
        known.find(|certificate| certificate.path == path).map(|certificate| certificate.pem.clone())
    }

    /// The Unix milliseconds in which the certificate of its key is valid.
    pub fn validity_ms(&self) -> Option<RangeInclusive<u64>> {
        self.0.borrow().key.as_deref().map(SigningKey::validity_ms)
    }

    /// Why the latest change of its files is not taken. None: it is.
    pub fn refusal(&self) -> Option<String> {
        self.0.borrow().refusal.clone()
    }

    /// Whether it signs anything.
    pub fn has_key(&self) -> bool {
        self.0.borrow().key.is_some()
    }

    /// Signs those of `members` that have a value. They must be sorted by name.
    pub(super) fn sign(&self, members: &[(&str, Option<&str>)]) -> Option<Signature> {
        let key = self.0.borrow().key.clone()?;
        let text: String =
            members.iter().filter_map(|&(name, value)| Some([name, "\n", value?, "\n"])).flatten().collect();
        let base64 = key
            .sign(&text)
            .inspect_err(|error| tracing::error!(%error, "cannot sign an SNS message"))
            .ok()?;
        Some(Signature { base64, certificate_path: key.certificates()[0].path.clone() })
    }
}

/// The signature of an SNS message.
#[derive(Clone, Debug)]
pub struct Signature {
    base64: String,
    certificate_path: String,
}

/// The members that a signature adds to a document.
#[derive(Serialize)]
pub(super) struct SignatureMembers<'a> {
    #[serde(rename = "SignatureVersion")]
    version: &'static str,
    #[serde(rename = "Signature")]
    signature: &'a str,
    #[serde(rename = "SigningCertURL")]
    certificate_url: String,
}

impl Signature {
    pub(super) fn members(&self, base_url: &str) -> SignatureMembers<'_> {
        let certificate_url = format!("{base_url}{}", self.certificate_path);
        // Version 1 is SHA-1, with which `ring` does not sign.
        SignatureMembers { version: "2", signature: &self.base64, certificate_url }
    }
}
