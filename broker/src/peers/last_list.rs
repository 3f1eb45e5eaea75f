//! The file in which a volume remembers `--peers`. A list that differs from the catalogue may be newer than it, or older.

use std::path::{Path, PathBuf};

use super::PeerAddress;
use crate::storage::write_whole;

const FILE: &str = "peers";

/// The last list with which a broker called all addresses of its catalogue.
#[derive(Clone, Debug)]
pub(super) struct LastList(PathBuf);

impl LastList {
    pub(super) fn of(dir: &Path) -> Self {
        Self(dir.join(FILE))
    }

    /// A file that cannot be read counts as an empty list.
    pub(super) fn is(&self, list: &[PeerAddress]) -> bool {
        std::fs::read_to_string(&self.0).unwrap_or_default() == text(list)
    }

    pub(super) fn set(&self, list: &[PeerAddress]) {
        if !self.is(list)
            && let Err(error) = write_whole(&self.0, text(list).as_bytes())
        {
            tracing::error!(%error, "cannot note the list of --peers");
        }
    }
}

fn text(list: &[PeerAddress]) -> String {
    Vec::from_iter(list.iter().map(ToString::to_string)).join(",")
}
