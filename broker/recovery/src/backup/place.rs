//! Where backups are kept: in a directory, or in an object store.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::path::Path;

use super::cloud::Prefix;
use super::directory::Directory;
use super::name;

/// What has backups by name.
pub(super) trait Folder {
    /// How a person names a file of it.
    fn address(&self, name: &str) -> String;
    /// Its files with [names of backups](super::name), the oldest first.
    fn backups(&self) -> io::Result<BTreeSet<String>>;
    /// Begins a backup of a cluster.
    fn create(&self, name: &str, cluster: u128) -> io::Result<Box<dyn Draft>>;
    fn open(&self, name: &str) -> io::Result<Box<dyn Read>>;
    /// A file that is gone already is as good.
    fn delete(&self, name: &str) -> io::Result<()>;
}

/// A file that nobody sees under its name yet. Dropped, it is removed.
pub(super) trait Draft: Write {
    /// Makes it durable, and gives it its name.
    fn finish(self: Box<Self>) -> io::Result<()>;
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
        None => newest(&*folder)?,
    };
    Ok((folder.open(&name)?, folder.address(&name)))
}

fn newest(folder: &dyn Folder) -> io::Result<String> {
    let last = folder.backups()?.pop_last().ok_or_else(|| io::Error::other("this folder has no backup"))?;
    if name::is_ahead(&last) {
        let problem =
            format!("{last} is dated in the future, so others may be newer; name the backup to restore");
        return Err(io::Error::other(problem));
    }
    Ok(last)
}
