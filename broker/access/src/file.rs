//! The file of access keys.

use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use cmq_admin::access::KeyEntry;
use cmq_base::text::{self, yaml};
use cmq_cluster::Scope;
use xxhash_rust::xxh3::xxh3_128;

use super::{Key, Keys};

/// Bytes of the file at most.
///
/// Beyond it: the broker does not start, or refuses the changed file of access keys.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// Why a file of access keys cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It cannot be read.
    #[error("access keys {path}: {cause}")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// What the system says.
        cause: std::io::Error,
    },
    /// It is larger than any list of keys.
    #[error("access keys {0}: the file is larger than {FILE_BYTES_MAX} bytes")]
    TooLarge(PathBuf),
    /// It is not a YAML list of `{id, secret}`.
    #[error("access keys {path}: not a list of {{id, secret}}: {cause}")]
    Form {
        /// The file.
        path: PathBuf,
        /// Line, column and what is wrong there; never shows a secret.
        cause: String,
    },
    /// It holds no list, too many keys, one that cannot be, or an id twice; or its change looks half written.
    #[error("access keys {path}: {problem}")]
    Keys {
        /// The file.
        path: PathBuf,
        /// What is wrong; never shows a secret.
        problem: String,
    },
}

/// Reads a file of access keys: a YAML list of `{id, secret}`. With `[]`, no key is valid.
///
/// # Errors
/// The file cannot be read, is empty, has another form, or holds too many keys, an empty one or an id twice.
pub fn read(path: &Path) -> Result<Keys, Error> {
    parse(path, &text(path)?)
}

/// The text of the file.
pub(super) fn text(path: &Path) -> Result<String, Error> {
    File::open(path).and_then(|file| text::read(file, FILE_BYTES_MAX)).map_err(|cause| match cause.kind() {
        ErrorKind::FileTooLarge => Error::TooLarge(path.to_owned()),
        _ => Error::Unreadable { path: path.to_owned(), cause },
    })
}

/// Tells one text from another.
pub(super) fn fingerprint(text: &str) -> u128 {
    xxh3_128(text.as_bytes())
}

/// The keys of the text.
pub(super) fn parse(path: &Path, text: &str) -> Result<Keys, Error> {
    let path = || path.to_owned();
    yaml::check_buffering(text)
        .map_err(|limit| Error::Form { path: path(), cause: format!("{limit} at line {}", limit.line) })?;
    let options = serde_saphyr::options! { with_snippet: false, budget: yaml::budget(text) };
    let lists: Vec<Vec<KeyEntry>> =
        serde_saphyr::from_multiple_with_options(&yaml::join_json_stream(text), options)
            .map_err(|cause| Error::Form { path: path(), cause: explain(&cause, text) })?;
    // A file is empty whenever it is being written over, so that must not revoke the keys.
    if lists.is_empty() {
        return Err(Error::Keys {
            path: path(),
            problem: "the file is empty; write [] to revoke all keys".into(),
        });
    }
    let keys = Vec::from_iter(lists.into_iter().flatten());
    KeyEntry::check_all(&keys).map_err(|problem| Error::Keys { path: path(), problem })?;
    let keys = keys.into_iter().map(|KeyEntry { key, service_account, may_create, inbox }| {
        let scope = service_account.map(Scope::of_identity).or(key.namespaces.map(Scope::new));
        let scope = scope.map(|scope| scope.for_static_key(&key.id).with_creation(may_create));
        Key::new(&key.id, &key.secret, scope).for_inbox(inbox)
    });
    Ok(Keys::new(keys, fingerprint(text)))
}

/// Names no field of the file: a missing space or quote turns a secret into the name of one.
fn explain(error: &serde_saphyr::Error, text: &str) -> String {
    use serde_saphyr::Error as Yaml;
    let line = error.location().map_or(1, |place| place.line());
    match yaml::root_cause(error) {
        Yaml::SerdeUnknownField { expected, .. } => {
            format!("unknown field, expected one of {} at line {line}", expected.join(", "))
        }
        Yaml::DuplicateMappingKey { .. } => {
            format!("a field is repeated at line {line}; begin each key with `- `")
        }
        Yaml::NullIntoString { .. } | Yaml::TaggedScalarCannotDeserializeIntoString { .. } => {
            format!("the secret or id is empty at line {line}; quote it if it begins with !, & or #")
        }
        error => match yaml::explain(error, text) {
            (what, Some(remedy)) => format!("{what} at line {line}; allowed: {remedy}"),
            (what, None) => format!("{what} at line {line}"),
        },
    }
}

#[cfg(test)]
mod tests {
    use cmq_admin::access::ACCESS_KEYS_MAX;

    use super::*;

    fn check(text: &str, due: Result<usize, &str>) {
        let found =
            parse(Path::new("keys.yaml"), text).map(|keys| keys.count()).map_err(|error| error.to_string());
        match (&found, due) {
            (Ok(keys), Ok(due)) => assert_eq!(*keys, due, "{text}"),
            (Err(error), Err(due)) => assert!(error.contains(due), "{text}\n{error}"),
            _ => panic!("{text}\n{found:?}"),
        }
    }

    #[test]
    fn reads_lists_of_keys() {
        check("- id: AKIDa\n  secret: one\n- id: other\n  secret: 'two # three'\n", Ok(2));
        check("[{id: a, secret: b}]", Ok(1));
        check("[]\n", Ok(0));
        check("---\n- {id: a, secret: b}\n---\n- {id: c, secret: d}\n---\n", Ok(2));
        check(r#"{"id": "a", "secret": "b"} {"id": "c", "secret": "d"}"#, Ok(2));
        check("- {id: '1234', secret: \"0x12\"}", Ok(1));
    }

    #[test]
    fn says_what_is_wrong() {
        for empty in ["", "# nobody\n", "---\n", "null"] {
            check(empty, Err("keys.yaml: the file is empty; write [] to revoke all keys"));
        }
        check("id: a\nsecret: b", Err("keys.yaml: not a list of {id, secret}"));
        for secret in ["", "!abc", "&abc", "#abc"] {
            check(&format!("- id: a\n  secret: {secret}\n"), Err("quote it if it begins with !, & or #"));
        }
        check("- id: a\n  secret: *abc", Err("begins with ! or * at line 2; allowed: such text in quotes"));
        check(
            "- id: a\n  secret: b\u{feff}---\n- {id: c, secret: d}",
            Err("key 1: secret has a byte order mark"),
        );
        check(
            "- {id: a, secret: b}\n\u{feff}- {id: c, secret: d}",
            Err("remove the byte order mark in line 2"),
        );
        check("- id: a", Err("missing field `secret`"));
        check(
            "- id: a\n  secret: b\n  region: c",
            Err("expected one of id, secret, namespaces, serviceAccount, mayCreate, inbox at line 3"),
        );
        check("- id: a\n  id: b\n  secret: c", Err("not a list"));
        check("- id: a\n  secret: ''", Err("key 1: secret must have 1 to 256 characters"));
        check(
            "- {id: a, secret: b}\n- {id: ' c', secret: d}",
            Err("key 2: id must have 1 to 256 characters"),
        );
        check("- {id: a, secret: b}\n- {id: a, secret: c}", Err("key 2: an earlier key has the same id"));
        check("- {id: a, secret: b, namespace: shop}", Err("unknown field"));
        check("- {id: a, secret: b, namespaces: shop}", Err("not a list"));
        for names in ["'*'", "''", "Shop", &"n".repeat(64), &"n,".repeat(65)] {
            let text = format!("- {{id: a, secret: b, namespaces: [{names}]}}");
            check(&text, Err("key 1: namespaces may have 64 names"));
        }
        check("- id: [\n", Err("not a list"));
        let many: String =
            (0..=ACCESS_KEYS_MAX).map(|key| format!("- {{id: k{key}, secret: s}}\n")).collect();
        check(&many, Err("more than 10000 keys"));
    }

    #[test]
    fn a_malformed_service_account_is_no_key_for_everything() {
        check("- {id: a, secret: b, serviceAccount: shop/web}", Ok(1));
        for account in ["", "null", "''", "web", "shop/*"] {
            check(&format!("- id: a\n  secret: b\n  serviceAccount: {account}\n"), Err("NAMESPACE/NAME"));
        }
        check("- {id: a, secret: b, serviceAccount: shop/web, namespaces: []}", Err("not both"));
    }

    #[test]
    fn a_key_creates_for_exactly_one_namespace() {
        check("- {id: a, secret: b, namespaces: [shop], mayCreate: true}", Ok(1));
        for rest in ["", ", namespaces: []", ", namespaces: [shop, bank]"] {
            check(&format!("- {{id: a, secret: b, mayCreate: true{rest}}}"), Err("exactly one name"));
        }
        check("- {id: a, secret: b, serviceAccount: shop/web, mayCreate: true, inbox: true}", Err("neither"));
    }

    #[test]
    fn errors_do_not_show_secrets() {
        for text in [
            "- id: a\n  secret: {hidden: hidden}",
            "- id: a\n  secret: hidden\n  more: hidden",
            "- id: a\n  secret: 'hidden",
            "- {id: a, secret:hidden}",
            "- id: a\n  secret: !hidden",
            "- id: a\n  secret: *hidden",
            "- {id: a, secret: abc,hidden}",
            "- {id: a, secret: b, hidden, hidden}",
            "- id: a\n  secret: ' hidden'",
        ] {
            let error = parse(Path::new("keys.yaml"), text).unwrap_err().to_string();
            assert!(!error.contains("hidden"), "{error}");
        }
    }

    #[test]
    fn files_that_cannot_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let missing = folder.path().join("missing.yaml");
        assert!(read(&missing).unwrap_err().to_string().contains("missing.yaml: "));
        let large = folder.path().join("large.yaml");
        std::fs::write(&large, " ".repeat(FILE_BYTES_MAX as usize + 1)).unwrap();
        assert!(read(&large).unwrap_err().to_string().contains("larger than 4194304 bytes"));
        let good = folder.path().join("good.yaml");
        std::fs::write(&good, "- {id: AKIDa, secret: s}").unwrap();
        assert_eq!(read(&good).unwrap().count(), 1);
    }

    #[test]
    fn an_id_that_no_signature_can_name_is_refused() {
        for id in ["shop team", "shop,team", "büro"] {
            check(&format!("- {{id: '{id}', secret: s}}"), Err("key 1: id must"));
        }
    }
}
