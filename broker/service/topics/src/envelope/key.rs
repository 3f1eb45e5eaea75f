//! The RSA key that signs SNS messages, and its certificates.

use std::fmt::Display;
use std::fs::File;
use std::io::Read;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::SignatureScheme;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use sha2::{Digest, Sha256};
use xxhash_rust::xxh3::xxh3_128;

const FILE_BYTES_MAX: u64 = 1 << 20;
const KEY_EXPECTED: &str = "expected an unencrypted RSA private key of 2048 to 4096 bits in PEM";

/// Why the signing key cannot be used. The text never quotes the files.
#[derive(Debug, thiserror::Error)]
#[error("SNS signing: {}: {detail}", path.display())]
pub struct KeyError {
    path: PathBuf,
    detail: String,
}

impl KeyError {
    fn new(path: &Path, detail: impl Display) -> Self {
        Self { path: path.to_owned(), detail: detail.to_string() }
    }
}

/// The PEM files of a [`SigningKey`].
#[derive(Clone, Debug)]
pub struct KeyFiles {
    /// The private key.
    pub key: PathBuf,
    /// The certificate of the key, optionally followed by those of other keys that subscribers may still ask for.
    pub certificates: PathBuf,
}

/// A private key that was checked against its certificate.
#[derive(Debug)]
pub struct SigningKey {
    files: KeyFiles,
    rsa: Box<dyn rustls::sign::Signer>,
    /// Never empty. The first belongs to the key.
    certificates: Vec<Certificate>,
    /// Of the first certificate.
    validity_ms: RangeInclusive<u64>,
}

impl SigningKey {
    /// Loads a key.
    ///
    /// # Errors
    /// A file is unreadable or malformed, the key is not RSA, or it does not belong to the first certificate.
    pub fn read(files: &KeyFiles) -> Result<Self, KeyError> {
        let bad_key = || KeyError::new(&files.key, KEY_EXPECTED);
        let bad_certificate = || KeyError::new(&files.certificates, "expected X.509 certificates in PEM");
        let key = PrivateKeyDer::from_pem_slice(&read(&files.key)?).map_err(|_| bad_key())?;
        let key = rustls::crypto::ring::sign::any_supported_type(&key).map_err(|_| bad_key())?;
        let rsa = key.choose_scheme(&[SignatureScheme::RSA_PKCS1_SHA256]).ok_or_else(bad_key)?;
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(&files.certificates)?).collect();
        let pair = CertifiedKey::new(chain.map_err(|_| bad_certificate())?, key);
        pair.keys_match().map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => KeyError::new(
                &files.key,
                format_args!("does not belong to the first certificate in {}", files.certificates.display()),
            ),
            _ => bad_certificate(),
        })?;
        let validity_ms = cmq_net::tls::validity_ms(&pair.cert[0]).ok_or_else(bad_certificate)?;
        let certificates = pair.cert.iter().map(Certificate::new).collect();
        Ok(Self { files: files.clone(), rsa, certificates, validity_ms })
    }

    pub(super) fn validity_ms(&self) -> RangeInclusive<u64> {
        self.validity_ms.clone()
    }

    pub(super) fn files(&self) -> &KeyFiles {
        &self.files
    }

    pub(super) fn certificates(&self) -> &[Certificate] {
        &self.certificates
    }

    /// Covers the key too, since the first certificate determines it.
    pub(super) fn fingerprint(&self) -> u128 {
        let paths: String = self.certificates.iter().map(|certificate| certificate.path.as_str()).collect();
        xxh3_128(paths.as_bytes())
    }

    /// An RSA PKCS #1 v1.5 signature over the SHA-256 of `text`, in base64.
    pub(super) fn sign(&self, text: &str) -> Result<String, rustls::Error> {
        self.rsa.sign(text.as_bytes()).map(|signature| STANDARD.encode(signature))
    }
}

/// A certificate as subscribers download it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Certificate {
    /// Derived from the content: all brokers agree on it, and validators can cache by URL.
    pub(super) path: String,
    /// Encoded anew, because the file may also hold the private key.
    pub(super) pem: String,
}

impl Certificate {
    fn new(der: &CertificateDer<'_>) -> Self {
        const LINE_BYTES: usize = 48;
        let lines: String = der.chunks(LINE_BYTES).map(|line| STANDARD.encode(line) + "\n").collect();
        Self {
            path: format!(
                "/SimpleNotificationService-{}.pem",
                base16ct::lower::encode_string(&Sha256::digest(der)[..16])
            ),
            pem: format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n"),
        }
    }
}

fn read(path: &Path) -> Result<Vec<u8>, KeyError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| KeyError::new(path, error))? as u64 > FILE_BYTES_MAX {
        return Err(KeyError::new(path, format_args!("is larger than {FILE_BYTES_MAX} bytes")));
    }
    Ok(cmq_base::text::normalize_pem(&bytes))
}
