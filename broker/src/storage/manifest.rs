//! Checks the manifests of the trees before fjall reads them.
//!
//! A manifest lists the tables of a tree. fjall stores its checksum in the file `current` beside it, but does not compare
//! it when it opens: a flipped bit there loses a table in silence, or ends in an assertion inside a lock, which aborts the
//! process. A tree without that file it takes for half-made, and deletes.

use std::io;
use std::path::Path;

use xxhash_rust::xxh3::xxh3_128;

use super::StoreError;
use super::files::{io_error, write_whole};
use super::offline::{Mend, TreeDamage};

/// Numbers of the trees: fjall's own list of trees, then ours in the order in which they were made.
const TREES: [&str; 4] = ["0", "1", "2", "3"];
/// The kind of checksum, which ends the file `current`.
const CHECKSUM_XXH3: u8 = 0;

/// Checks those that are there; all of them must be when `is_complete`, that is when batches were stored.
pub(super) fn check(db_dir: &Path, is_complete: bool) -> Result<(), StoreError> {
    match damaged_trees(db_dir, is_complete)?.into_iter().next() {
        Some(damage) => Err(damage.into()),
        None => Ok(()),
    }
}

/// What is wrong with each tree, and whether [`mend`] can help.
pub(super) fn damaged_trees(db_dir: &Path, is_complete: bool) -> Result<Vec<TreeDamage>, StoreError> {
    let check = |tree| check_tree(&db_dir.join("keyspaces").join(tree), is_complete).transpose();
    TREES.into_iter().filter_map(check).collect()
}

/// Writes the file `current` of a tree anew, so that it names the newest manifest, or the one before a manifest that does not fit its
/// checksum. A manifest has no checksum but the one in `current`; fjall reads it whole when it opens.
pub(super) fn mend(dir: &Path) -> Result<(), StoreError> {
    let named = std::fs::read(dir.join("current")).ok().and_then(|current| parse(&current));
    let unfit = named.filter(|(number, checksum)| {
        manifest(dir, *number).is_some_and(|(_, bytes)| xxh3_128(&bytes) != *checksum)
    });
    let found = match unfit {
        Some((number, _)) => before(dir, number),
        None => newest_manifest(dir),
    };
    let Some((number, bytes)) = found else {
        let detail = "no manifest is there".to_owned();
        return Err(StoreError::Damaged { place: dir.display().to_string(), detail });
    };
    let mut current = number.to_le_bytes().to_vec();
    current.extend(xxh3_128(&bytes).to_le_bytes());
    current.push(CHECKSUM_XXH3);
    write_whole(&dir.join("current"), &current)
}

/// What the file `current` says: the number of a manifest, and its checksum.
fn parse(current: &[u8]) -> Option<(u64, u128)> {
    let (number, rest) = current.split_first_chunk()?;
    let (checksum, kind) = rest.split_first_chunk()?;
    (kind == [CHECKSUM_XXH3]).then(|| (u64::from_le_bytes(*number), u128::from_le_bytes(*checksum)))
}

fn manifest(dir: &Path, number: u64) -> Option<(u64, Vec<u8>)> {
    Some((number, std::fs::read(dir.join(format!("v{number}"))).ok()?))
}

/// The newest manifest of a tree. What older ones list that it does not is still in the log, or merged.
fn newest_manifest(dir: &Path) -> Option<(u64, Vec<u8>)> {
    let numbers = std::fs::read_dir(dir)
        .ok()?
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.strip_prefix('v')?.parse().ok());
    manifest(dir, numbers.max()?)
}

/// The manifest before another one. After a failed sync, fjall's next change takes the same number, and writes over the manifest that
/// `current` names. The log then has all that the one before lacks. But a power cut can bring it back too, when that is no longer so.
fn before(dir: &Path, number: u64) -> Option<(u64, Vec<u8>)> {
    manifest(dir, number.checked_sub(1)?)
}

fn check_tree(dir: &Path, is_complete: bool) -> Result<Option<TreeDamage>, StoreError> {
    let found = |what, mend| Ok(Some(TreeDamage { path: dir.to_owned(), what, mend }));
    let damage = |what| found(what, newest_manifest(dir).map(|_| Mend::NewestList));
    let current = match std::fs::read(dir.join("current")) {
        Ok(current) => current,
        Err(error) if error.kind() == io::ErrorKind::NotFound && !is_complete => return Ok(None),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return damage("the file \"current\" is missing".to_owned());
        }
        Err(error) => return Err(io_error("read a manifest", dir, &error)),
    };
    let Some((number, checksum)) = parse(&current) else {
        return damage("the file \"current\" is not what it was".to_owned());
    };
    let name = format!("v{number}");
    let bytes = match std::fs::read(dir.join(&name)) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return damage(format!("the manifest {name} that the file \"current\" names is missing"));
        }
        Err(error) => return Err(io_error("read a manifest", dir, &error)),
    };
    if xxh3_128(&bytes) != checksum {
        // Either of the two files may be the damaged one.
        let mend = before(dir, number).map(|_| Mend::OlderList);
        return found(format!("the manifest {name} does not fit its checksum"), mend);
    }
    Ok(None)
}
