//! The directory of `--identity` and the files of `--deny` and `--people`: read at the start, and followed from then on.

use std::fmt::Display;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use cmq_admin::access::{
    CREATORS_FILE, ISSUER_FILE, SIGNING_KEY_BYTES, SIGNING_KEY_FILE, Subject, TOKEN_POLICY_FILE,
};
use cmq_base::file_watch::{self, FileWatcher};
use cmq_base::text::{self, yaml};
use cmq_metrics::FileMetrics;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

use crate::exchange::Exchange;
use crate::people;

const FILE_BYTES_MAX: u64 = 4 << 20;
const SUBJECTS_FORM: &str = "a list such as [shop/web, old-team/*], or [] for nobody";

/// Why a file cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{}: {problem}", path.display())]
pub struct SettingsError {
    path: PathBuf,
    problem: String,
}

impl SettingsError {
    fn new(path: &Path, problem: impl Display) -> Self {
        Self { path: path.to_owned(), problem: problem.to_string() }
    }
}

/// The files from which a `T` was read.
pub struct Source<T> {
    paths: Vec<PathBuf>,
    fingerprint: u128,
    parse: fn(&[Content]) -> Result<T, SettingsError>,
    /// How many items a `T` has, for its metric.
    count: fn(&T) -> usize,
    items: usize,
}

struct Content {
    path: PathBuf,
    bytes: Vec<u8>,
}

/// Reads the directory of `--identity`.
///
/// # Errors
/// A file is missing or malformed, the issuer has no usable key, or the signing key is too short.
pub fn read_identity(dir: &Path) -> Result<(Exchange, Source<Exchange>), SettingsError> {
    let parse = |files: &[Content]| {
        let (issuer, signing_key) = (&files[0], &files[1]);
        if signing_key.bytes.len() < SIGNING_KEY_BYTES {
            let problem = format!("is too short; fill it with: head -c {SIGNING_KEY_BYTES} /dev/urandom");
            return Err(SettingsError::new(&signing_key.path, problem));
        }
        let exchange = Exchange::new(issuer.yaml("{issuer, audience, keys}")?, &signing_key.bytes)
            .map_err(|problem| SettingsError::new(&issuer.path, problem))?;
        if let ids @ [_, ..] = exchange.unusable_key_ids() {
            tracing::warn!(
                ?ids,
                "the tokens of some keys of the issuer cannot be verified: let it sign with RS256, ES256 or ES384"
            );
        }
        let optional = |name| files.iter().find(|file| file.path.ends_with(name));
        let creators = optional(CREATORS_FILE).map(|file| file.yaml(SUBJECTS_FORM)).transpose()?;
        let exchange = exchange.with_creators(creators.unwrap_or_default());
        let Some(policy) = optional(TOKEN_POLICY_FILE) else { return Ok(exchange) };
        exchange
            .with_policy(
                policy.yaml("{selfService, selfServiceNamespaces, formerIssuers: [{issuer, until}]}")?,
            )
            .map_err(|problem| SettingsError::new(&policy.path, problem))
    };
    let paths = [ISSUER_FILE, SIGNING_KEY_FILE, TOKEN_POLICY_FILE, CREATORS_FILE].map(|name| dir.join(name));
    Source::open(paths.into(), parse, |it| it.key_ids().count())
}

/// Reads the file of `--deny`.
///
/// # Errors
/// The file is missing, empty or malformed.
pub fn read_deny_list(path: &Path) -> Result<(Vec<Subject>, Source<Vec<Subject>>), SettingsError> {
    Source::open(vec![path.to_owned()], |files| files[0].yaml(SUBJECTS_FORM), Vec::len)
}

/// Reads the file of `--people`.
///
/// # Errors
/// The file is missing, empty or malformed.
pub fn read_people(path: &Path) -> Result<(people::Settings, Source<people::Settings>), SettingsError> {
    let parse = |files: &[Content]| {
        people::Settings::new(files[0].yaml("{issuer, clientId, roles: [{group, role, namespace}]}")?)
            .map_err(|problem| SettingsError::new(&files[0].path, problem))
    };
    Source::open(vec![path.to_owned()], parse, |settings| settings.people().roles.len())
}

impl<T> Source<T> {
    fn open(
        paths: Vec<PathBuf>,
        parse: fn(&[Content]) -> Result<T, SettingsError>,
        count: fn(&T) -> usize,
    ) -> Result<(T, Self), SettingsError> {
        let files = read_all(&paths)?;
        let value = parse(&files)?;
        let items = count(&value);
        Ok((value, Self { paths, fingerprint: fingerprint(&files), parse, count, items }))
    }

    /// Calls `apply` with each valid change until `stop` turns true. An invalid change is reported once, and has no effect.
    pub async fn watch(self, apply: impl Fn(T), metrics: FileMetrics, stop: watch::Receiver<bool>) {
        metrics.took(self.items);
        let (watched, read) = (self.paths.clone(), self.paths.clone());
        let mut watcher = FileWatcher::new(
            self.fingerprint,
            move || Ok(watched.clone()),
            move || read_all(&read),
            |files: &Vec<Content>| fingerprint(files),
        );
        while file_watch::pause(&stop).await {
            let change;
            (watcher, change) = file_watch::look(watcher).await;
            match change.map(|files| (self.parse)(&files?)) {
                None => {}
                Some(Ok(value)) => {
                    let items = (self.count)(&value);
                    apply(value);
                    metrics.took(items);
                    tracing::info!(file = %self.paths[0].display(), items, "access settings reloaded");
                }
                Some(Err(error)) => {
                    metrics.reloads.refused_because(&error);
                    tracing::error!(%error, "the changed access settings are invalid, and the old ones stay in force");
                }
            }
        }
    }
}

impl Content {
    fn read(path: &Path) -> Result<Self, SettingsError> {
        let mut bytes = Vec::new();
        let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
        if read.map_err(|error| SettingsError::new(path, error))? as u64 > FILE_BYTES_MAX {
            return Err(SettingsError::new(path, format!("is larger than {FILE_BYTES_MAX} bytes")));
        }
        Ok(Self { path: path.to_owned(), bytes })
    }

    /// An empty file is an error, since it may be one that was truncated.
    fn yaml<T: DeserializeOwned>(&self, form: &str) -> Result<T, SettingsError> {
        let invalid =
            |what: &str| SettingsError::new(&self.path, format!("{what}; the file must hold {form}"));
        let text = text::decode(&self.bytes).map_err(|error| SettingsError::new(&self.path, error))?;
        yaml::check_buffering(&text).map_err(|limit| invalid(&format!("{limit} at line {}", limit.line)))?;
        let options = serde_saphyr::options! { with_snippet: false, budget: yaml::budget(&text) };
        let documents: Vec<T> =
            serde_saphyr::from_multiple_with_options(&text, options).map_err(|error| {
                let line =
                    error.location().map(|place| format!(" at line {}", place.line())).unwrap_or_default();
                invalid(&(yaml::explain(yaml::root_cause(&error), &text).0 + &line))
            })?;
        match <[T; 1]>::try_from(documents) {
            Ok([document]) => Ok(document),
            Err(documents) if documents.is_empty() => Err(invalid("is empty")),
            Err(_) => Err(invalid("has several documents")),
        }
    }
}

/// Only the token policy and the creators may be absent, and neither is the first file.
fn read_all(paths: &[PathBuf]) -> Result<Vec<Content>, SettingsError> {
    let is_optional = |path: &Path| path.ends_with(TOKEN_POLICY_FILE) || path.ends_with(CREATORS_FILE);
    let is_absent = |path: &Path| is_optional(path) && matches!(path.try_exists(), Ok(false));
    let others = paths[1..].iter().filter(|path| !is_absent(path));
    paths[..1].iter().chain(others).map(|path| Content::read(path)).collect()
}

fn fingerprint(files: &[Content]) -> u128 {
    xxh3_128(&Vec::from_iter(files.iter().flat_map(|file| xxh3_64(&file.bytes).to_le_bytes())))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::testing::TestIssuer;

    #[test]
    fn only_an_explicit_empty_list_denies_nobody() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            fs::write(file.path(), text).unwrap();
            read_deny_list(file.path()).map(|(list, _)| list.len()).map_err(|error| error.to_string())
        };
        assert_eq!(read("[]"), Ok(0));
        assert_eq!(read("\u{feff}---\r\n- shop/web\r\n- old/*\r\n"), Ok(2));
        for text in ["", "# nobody", "null", "[web]", "['*']", "deny: [a/b]", "[a/b", "[]\n---\n[a/b]"] {
            assert!(read(text).is_err_and(|error| error.contains("[] for nobody")), "{text}");
        }
    }

    #[test]
    fn an_identity_directory_must_be_complete() {
        let (dir, key) = (tempfile::tempdir().unwrap(), TestIssuer::es256("k").jwk());
        let valid = format!(
            "issuer: i\naudience: a\nkeys:\n- {{kid: k, kty: EC, crv: P-256, x: '{}', y: '{}', x5c: []}}\n",
            key.x, key.y
        );
        let problem = |issuer: &str, key_bytes| {
            fs::write(dir.path().join(ISSUER_FILE), issuer).unwrap();
            fs::write(dir.path().join(SIGNING_KEY_FILE), vec![0xff; key_bytes]).unwrap();
            read_identity(dir.path()).err().map(|error| error.to_string())
        };
        assert_eq!(problem(&format!("{valid}- {{kid: other, kty: OKP}}"), 32), None);
        assert_eq!(read_identity(dir.path()).unwrap().0.unusable_key_ids(), ["other"]);
        assert!(problem(&valid, 31).unwrap().contains("signing.key: is too short"));
        for (old, new, expected) in [
            ("audience: a\n", "", "missing field `audience`"),
            ("audience: a", "audience: ''", "must not be empty"),
            ("P-256", "P-521", "no usable key"),
            ("kty: EC", "kty: oct", "no usable key"),
            ("kty: EC", "kty: RSA, n: AQAB, e: AQAB", "no usable key"),
            ("kid: k", "kid: k, use: enc", "no usable key"),
            ("kid: k", "kid: k, alg: HS256", "no usable key"),
        ] {
            let problem = problem(&valid.replace(old, new), 32).unwrap();
            assert!(problem.contains(expected), "{problem}");
        }
    }
}
