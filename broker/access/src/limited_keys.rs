//! Which access keys were limited, kept in the data directory. A restart would otherwise take the file that a reload has refused.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::file::{self, Error};
use crate::{Key, Keys};

/// The file in the data directory. It holds no secret.
const FILE: &str = "limited-keys.json";

/// Which fields of a key keep it from being a plain one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Limits {
    has_scope: bool,
    has_identity: bool,
    is_for_inbox: bool,
}

impl Limits {
    pub(crate) fn of(key: &Key) -> Self {
        Self {
            has_scope: key.scope.is_some(),
            has_identity: key.identity().is_some(),
            is_for_inbox: key.is_for_inbox(),
        }
    }

    /// Checks that a key which had these limits may not do more now.
    pub(crate) fn check(self, new: &Key) -> Result<(), String> {
        let field = match Self::of(new) {
            Self { has_scope: false, .. } if self.has_identity => "serviceAccount",
            Self { has_scope: false, .. } if self.has_scope => "namespaces",
            Self { is_for_inbox: false, .. } if self.is_for_inbox => "inbox",
            _ => return Ok(()),
        };
        Err(format!(
            "the key {} has lost its {field}, as in a half-written file; if you mean that, give it a new id",
            new.id()
        ))
    }
}

/// The limits of keys, by id.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LimitedKeys(BTreeMap<String, Limits>);

impl LimitedKeys {
    pub(crate) fn among<'a>(keys: impl Iterator<Item = &'a Key>) -> Self {
        let all = keys.map(|key| (key.id().to_owned(), Limits::of(key)));
        Self(all.filter(|(_, limits)| *limits != Limits::default()).collect())
    }

    fn load(data_dir: &Path) -> io::Result<Self> {
        match fs::read(data_dir.join(FILE)) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                Ok(Self::default())
            }
            bytes => Ok(serde_json::from_slice(&bytes?)?),
        }
    }

    /// Replaces the file in one step, unless it has these limits already.
    pub(crate) fn store(&self, data_dir: &Path) -> io::Result<()> {
        if Self::load(data_dir).is_ok_and(|stored| stored == *self) {
            return Ok(());
        }
        let path = data_dir.join(FILE);
        let next = path.with_extension("next");
        let mut file = File::create(&next)?;
        file.write_all(&serde_json::to_vec(self)?)?;
        file.sync_all()?;
        fs::rename(next, path)
    }
}

/// Reads the file of access keys for the start of the broker of `data_dir`.
///
/// # Errors
/// As [`file::read`], and if a key has lost a limit that it had when this broker last ran.
pub fn read_for_start(path: &Path, data_dir: &Path) -> Result<Keys, Error> {
    let keys = file::read(path)?;
    let refused = |problem| Error::Keys { path: path.to_owned(), problem };
    let LimitedKeys(limited) = LimitedKeys::load(data_dir).map_err(|cause| {
        let record = data_dir.join(FILE);
        refused(format!(
            "cannot compare them with {}: {cause}; check the keys, and delete that file",
            record.display()
        ))
    })?;
    for key in keys.all() {
        limited.get(key.id()).map_or(Ok(()), |limits| limits.check(key)).map_err(refused)?;
    }
    Ok(keys)
}
