//! Where backups are kept: in a directory, or in an object store.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::path::Path;

use super::cloud::Prefix;
use super::directory::Directory;
use super::newest;

/// The files of a folder that have [names of backups](super::name), the oldest first, and their bytes where these are known.
pub(super) type Listing = BTreeMap<String, Option<u64>>;

/// What has backups by name.
pub(super) trait Folder {
    /// How a person names a file of it.
    fn address(&self, name: &str) -> String;
    fn backups(&self) -> io::Result<Listing>;
    /// Begins a backup of a cluster.
    fn create(&self, name: &str, cluster: u128) -> io::Result<Box<dyn Draft>>;
    fn open(&self, name: &str) -> io::Result<Box<dyn Read>>;
    /// Whether the right to write here may come without the right to read.
    fn may_be_write_only(&self) -> bool;
    /// Makes a file durable under the new name `kept`. It may lose its old name.
    fn keep_as(&self, name: &str, kept: &str) -> io::Result<()>;
    /// A file that is gone already is as good.
    fn delete(&self, name: &str) -> io::Result<()>;
}

/// A file that nobody sees under its name yet. Dropped, it is removed.
pub(super) trait Draft: Write {
    /// Stores all that was written. Nothing may be written afterwards.
    fn sync(&mut self) -> io::Result<()>;
    /// Gives it its name, after [`Draft::sync`].
    fn publish(self: Box<Self>) -> io::Result<()>;
}

/// A folder, or one file of it.
pub(super) struct Place {
    pub(super) folder: Box<dyn Folder>,
    pub(super) name: Option<String>,
}

impl Place {
    /// The place that a flag names; none for standard input or output.
    pub(super) fn named(text: &str, instance_metadata: bool) -> io::Result<Option<Self>> {
        let (folder, name): (Box<dyn Folder>, _) = match text.split_once("://") {
            Some((scheme, rest)) => {
                let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
                let (prefix, name) = split(key);
                (Box::new(Prefix::new(scheme, bucket, prefix, instance_metadata)?), name)
            }
            None if text == "-" => return Ok(None),
            None => {
                let (dir, name) = if Path::new(text).is_dir() { (text, "") } else { split(text) };
                (Box::new(Directory(std::path::absolute(Path::new(".").join(dir))?)), name)
            }
        };
        Ok(Some(Self { folder, name: (!name.is_empty()).then(|| name.to_owned()) }))
    }
}

/// Splits behind the last slash.
fn split(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |slash| slash + 1))
}

/// The backup that a flag names, or the newest of a folder, and its address.
pub(crate) fn open(text: &str, instance_metadata: bool) -> io::Result<(Box<dyn Read>, String)> {
    let Some(Place { folder, name }) = Place::named(text, instance_metadata)? else {
        return Ok((Box::new(io::stdin().lock()), "standard input".into()));
    };
    let name = match name {
        Some(name) => name,
        None => newest::choose(&folder.backups()?).map_err(io::Error::other)?.to_owned(),
    };
    Ok((folder.open(&name)?, folder.address(&name)))
}
