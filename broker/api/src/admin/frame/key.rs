//! The key of the console.

use std::fmt;
use std::fs::File;
use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use cmq_base::text;
use hyper::StatusCode;
use hyper::header::AUTHORIZATION;
use hyper::http::request::Parts;
use subtle::ConstantTimeEq;
use tempfile::NamedTempFile;

use super::error::ApiError;

const KEY_CHARS: RangeInclusive<usize> = 16..=256;
const FILE_BYTES_MAX: u64 = 4 << 10;

/// A file with a bearer token. It is read for each call, so a key that is replaced or deleted stops working at once.
#[derive(Clone)]
pub struct ConsoleKey {
    path: Arc<Path>,
    stand_in: Arc<OnceLock<StandIn>>,
}

/// A second key that may go into a log: it is only in memory, and expires.
struct StandIn {
    key: String,
    /// It ends with this key, so that replacing the file locks everybody out.
    original: String,
    until: Instant,
}

impl fmt::Debug for ConsoleKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConsoleKey").field("path", &self.path).finish_non_exhaustive()
    }
}

impl ConsoleKey {
    /// The key in this file, which need not exist yet.
    pub fn new(path: PathBuf) -> Self {
        Self { path: path.into(), stand_in: Arc::default() }
    }

    /// The file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the key.
    ///
    /// # Errors
    /// The file cannot be read, or holds no valid key. The error never quotes it.
    pub fn read(&self) -> io::Result<String> {
        let text = text::read(File::open(&self.path)?, FILE_BYTES_MAX)?;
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

    /// Writes a random key that only this user can read. Returns another one, which this value and its clones take in its place for as
    /// long as `stand_in_lasts`. None: the file exists.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn generate_if_missing(&self, stand_in_lasts: Duration) -> io::Result<Option<String>> {
        if self.path.try_exists()? {
            return Ok(None);
        }
        let (original, key) = (random_key()?, random_key()?);
        let mut file = NamedTempFile::new_in(self.path.parent().unwrap_or(Path::new(".")))?;
        writeln!(file, "{original}")?;
        file.as_file().sync_all()?;
        file.persist(&self.path)?;
        let stand_in = StandIn { key: key.clone(), original, until: Instant::now() + stand_in_lasts };
        Ok(self.stand_in.set(stand_in).ok().map(|()| key))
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
        let is_given = |key: &str| bool::from(key.as_bytes().ct_eq(given.as_bytes()));
        let stand_in = self.stand_in.get().filter(|it| it.original == key && Instant::now() < it.until);
        if is_given(&key) || stand_in.is_some_and(|it| is_given(&it.key)) { Ok(()) } else { Err(wrong()) }
    }
}

fn random_key() -> io::Result<String> {
    let mut random = [0; 16];
    getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(base16ct::lower::encode_string(&random))
}

pub(crate) fn bearer_token(head: &Parts) -> Option<&str> {
    let (scheme, token) = head.headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

#[cfg(test)]
mod tests {
    use hyper::Request;

    use super::*;

    async fn takes(key: &ConsoleKey, given: &str) -> bool {
        let request = Request::builder().header(AUTHORIZATION, format!("Bearer {given}"));
        key.check(&request.body(()).unwrap().into_parts().0).await.is_ok()
    }

    #[tokio::test]
    async fn a_stand_in_ends_with_its_time_its_process_and_its_key() {
        let dir = tempfile::tempdir().unwrap();
        let expired = ConsoleKey::new(dir.path().join("expired"));
        let stand_in = expired.generate_if_missing(Duration::ZERO).unwrap().unwrap();
        assert!(!takes(&expired, &stand_in).await && takes(&expired, &expired.read().unwrap()).await);

        let key = ConsoleKey::new(dir.path().join("key"));
        let stand_in = key.generate_if_missing(Duration::from_hours(1)).unwrap().unwrap();
        assert!(takes(&key, &stand_in).await);
        assert!(!takes(&ConsoleKey::new(key.path().into()), &stand_in).await);
        std::fs::write(key.path(), "a-key-that-replaces-it").unwrap();
        assert!(!takes(&key, &stand_in).await);
    }
}
