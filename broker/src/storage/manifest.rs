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
use super::offline::TreeDamage;

/// Numbers of the trees: fjall's own list of trees, then ours in the order in which they were made.
const TREES: [&str; 4] = ["0", "1", "2", "3"];
/// Number of the manifest, its checksum, and which kind of checksum it is.
const CURRENT_BYTES: usize = 8 + 16 + 1;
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

/// Writes the file `current` of a tree anew, so that it names the newest manifest. A manifest has no checksum but
/// the one in `current`; fjall reads it whole when it opens.
pub(super) fn mend(dir: &Path) -> Result<(), StoreError> {
    let Some((number, bytes)) = newest_manifest(dir) else {
        let detail = "no manifest is there".to_owned();
        return Err(StoreError::Damaged { place: dir.display().to_string(), detail });
    };
    let mut current = number.to_le_bytes().to_vec();
    current.extend(xxh3_128(&bytes).to_le_bytes());
    current.push(CHECKSUM_XXH3);
    write_whole(&dir.join("current"), &current)
}

/// The newest manifest of a tree. What older ones list that it does not is still in the log, or merged.
fn newest_manifest(dir: &Path) -> Option<(u64, Vec<u8>)> {
    let manifests = std::fs::read_dir(dir).ok()?.filter_map(|entry| {
        let path = entry.ok()?.path();
        let number = path.file_name()?.to_str()?.strip_prefix('v')?.parse::<u64>().ok()?;
        Some((number, path))
    });
    let (number, path) = manifests.max()?;
    Some((number, std::fs::read(path).ok()?))
}

fn check_tree(dir: &Path, is_complete: bool) -> Result<Option<TreeDamage>, StoreError> {
    let damage = |what: String, is_mendable| {
        Ok(Some(TreeDamage {
            path: dir.to_owned(),
            what,
            is_mendable: is_mendable && newest_manifest(dir).is_some(),
        }))
    };
    let current = match std::fs::read(dir.join("current")) {
        Ok(current) => current,
        Err(error) if error.kind() == io::ErrorKind::NotFound && !is_complete => return Ok(None),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return damage("the file \"current\" is missing".to_owned(), true);
        }
        Err(error) => return Err(io_error("read a manifest", dir, &error)),
    };
    let Ok(current) = <&[u8; CURRENT_BYTES]>::try_from(&current[..]) else {
        return damage("the file \"current\" has not the right length".to_owned(), true);
    };
    let (number, rest) = current.split_first_chunk::<8>().expect("8 of 25 bytes");
    let (checksum, kind) = rest.split_first_chunk::<16>().expect("16 of 17 bytes");
    if kind != [CHECKSUM_XXH3] {
        return damage("the file \"current\" is not what it was".to_owned(), true);
    }
    let name = format!("v{}", u64::from_le_bytes(*number));
    let bytes = match std::fs::read(dir.join(&name)) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return damage(format!("the manifest {name} that the file \"current\" names is missing"), true);
        }
        Err(error) => return Err(io_error("read a manifest", dir, &error)),
    };
    if xxh3_128(&bytes) != u128::from_le_bytes(*checksum) {
        // Either of the two files may be the damaged one.
        return damage(format!("the manifest {name} does not fit its checksum"), false);
    }
    Ok(None)
}
