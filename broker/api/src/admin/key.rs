//! The key of the console.

use std::fs::File;
use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cmq_base::{hex, text};
use hyper::StatusCode;
use hyper::header::AUTHORIZATION;
use hyper::http::request::Parts;
use subtle::ConstantTimeEq;
use tempfile::NamedTempFile;

use super::error::ApiError;

const KEY_CHARS: RangeInclusive<usize> = 16..=256;
const FILE_BYTES_MAX: u64 = 4 << 10;

/// A file with a bearer token. It is read for each call, so a key that is replaced or deleted stops working at once.
#[derive(Clone, Debug)]
pub struct ConsoleKey(Arc<Path>);

impl ConsoleKey {
    /// The key in this file, which need not exist yet.
    pub fn new(path: PathBuf) -> Self {
        Self(path.into())
    }

    /// The file.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Reads the key.
    ///
    /// # Errors
    /// The file cannot be read, or holds no valid key. The error never quotes it.
    pub fn read(&self) -> io::Result<String> {
        let text = text::read(File::open(&self.0)?, FILE_BYTES_MAX)?;
        let key = text.trim();
        let is_token = |byte: u8| byte.is_ascii_alphanumeric() || b"._~+/=-".contains(&byte);
        if KEY_CHARS.contains(&key.len()) && key.bytes().all(is_token) {
            return Ok(key.to_owned());
        }
        let (min, max) = KEY_CHARS.into_inner();
        Err(io::Error::other(format!(
            "a key is {min} to {max} letters, digits and ._~+/=-, as from `openssl rand -hex 16`"
        )))
    }

    /// Writes a random key that only this user can read, and returns it. None: the file exists.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn generate_if_missing(&self) -> io::Result<Option<String>> {
        if self.0.try_exists()? {
            return Ok(None);
        }
        let mut random = [0; 16];
        getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()))?;
        let key = hex::encode(&random);
        let mut file = NamedTempFile::new_in(self.0.parent().unwrap_or(Path::new(".")))?;
        writeln!(file, "{key}")?;
        file.as_file().sync_all()?;
        file.persist(&self.0)?;
        Ok(Some(key))
    }

    pub(super) async fn check(&self, head: &Parts) -> Result<(), ApiError> {
        let refused = |code, message: &str| {
            ApiError::new(StatusCode::UNAUTHORIZED, code, message)
                .allowing("Authorization: Bearer KEY, with the console key")
        };
        let given =
            bearer_token(head).ok_or_else(|| refused("key_missing", "this call needs the console key"))?;
        let wrong = || refused("key_wrong", "this is not the console key of this broker");
        // A team's token is longer than any key. While it waited for the file, its call would hold a place beyond the team's share.
        if given.len() > *KEY_CHARS.end() {
            return Err(wrong());
        }
        let file = self.clone();
        let key = tokio::task::spawn_blocking(move || file.read()).await?.map_err(|error| {
            let message = format!("the broker cannot read its console key (--console-key): {error}");
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "key_unavailable", message)
        })?;
        if key.as_bytes().ct_eq(given.as_bytes()).into() { Ok(()) } else { Err(wrong()) }
    }
}

pub(crate) fn bearer_token(head: &Parts) -> Option<&str> {
    let (scheme, token) = head.headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}
