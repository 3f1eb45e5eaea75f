//! Checks the manifests of the trees before fjall reads them.
//!
//! A manifest lists the tables of a tree. fjall stores its checksum in the file `current` beside it, but does not compare
//! it when it opens: a flipped bit there loses a table in silence, or ends in an assertion inside a lock, which aborts the
//! process. A tree without that file it takes for half-made, and deletes.

use std::collections::BTreeSet;
use std::fs::DirEntry;
use std::io;
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_128;

use super::StoreError;
use super::files::{io_error, sync_dir, write_whole};
use super::offline::{Mend, TreeDamage};
use super::tables::TABLES_DIR;

/// Numbers of the trees: fjall's own list of trees, then ours in the order in which they were made.
const TREES: [&str; 4] = ["0", "1", "2", "3"];
/// The kind of checksum, which ends the file `current`.
const CHECKSUM_XXH3: u8 = 0;
/// Wrong bits up to which a checksum itself counts as damaged. A damaged manifest changes about 64, and so few less than once in 10^18.
const FLIPPED_BITS_MAX: u32 = 16;

/// Checks those that are there; all of them must be when `is_complete`, that is when batches were stored.
pub(super) fn check(db_dir: &Path, is_complete: bool) -> Result<(), StoreError> {
    match damaged_trees(db_dir, is_complete)?.into_iter().next() {
        Some(damage) => Err(damage.into()),
        None => Ok(()),
    }
}

/// Makes the newest manifests durable. A process may have been killed before it did, and fjall deletes what only older ones list.
pub(super) fn sync(db_dir: &Path) -> Result<(), StoreError> {
    tree_folders(db_dir).filter(|folder| folder.exists()).try_for_each(|folder| sync_dir(&folder))
}

/// What is wrong with each tree, and whether [`mend`] can help.
pub(super) fn damaged_trees(db_dir: &Path, is_complete: bool) -> Result<Vec<TreeDamage>, StoreError> {
    let check = |dir: PathBuf| {
        check_tree(&dir, is_complete).map_err(|error| io_error("read a manifest", &dir, &error)).transpose()
    };
    tree_folders(db_dir).filter_map(check).collect()
}

fn tree_folders(db_dir: &Path) -> impl Iterator<Item = PathBuf> {
    TREES.into_iter().map(|tree| db_dir.join("keyspaces").join(tree))
}

/// The folders with the tables of our trees.
pub(super) fn table_folders(db_dir: &Path) -> impl Iterator<Item = PathBuf> {
    tree_folders(db_dir).skip(1).map(|tree| tree.join(TABLES_DIR))
}

/// Writes the file `current` of a tree anew. A manifest has no checksum but the one in `current`; fjall reads it whole when it opens.
///
/// `dir` is the folder of the damaged tree, or a copy of it.
pub(super) fn mend(dir: &Path, damage: &TreeDamage) -> Result<(), StoreError> {
    let Some(Mend::NewestList(number) | Mend::OlderList(number)) = damage.mend else {
        return Err(damage.clone().into());
    };
    let path = dir.join(format!("v{number}"));
    let bytes = std::fs::read(&path).map_err(|error| io_error("read a manifest", &path, &error))?;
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

/// None: it is not there.
fn if_there<T>(read: io::Result<T>) -> io::Result<Option<T>> {
    match read {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// The numbers of the manifests of a tree.
fn numbers(dir: &Path) -> io::Result<BTreeSet<u64>> {
    let number = |entry: DirEntry| entry.file_name().to_str()?.strip_prefix('v')?.parse().ok();
    let entries = if_there(std::fs::read_dir(dir))?.into_iter().flatten();
    entries.filter_map(|entry| entry.map(number).transpose()).collect()
}

fn check_tree(dir: &Path, is_complete: bool) -> io::Result<Option<TreeDamage>> {
    let found = |what, mend| Ok(Some(TreeDamage { path: dir.to_owned(), what, mend }));
    // What older manifests list that the newest does not is still in the log, or merged.
    let take_newest = |what| found(what, numbers(dir)?.pop_last().map(Mend::NewestList));
    let Some(current) = if_there(std::fs::read(dir.join("current")))? else {
        return if is_complete {
            take_newest("the file \"current\" is missing".to_owned())
        } else {
            Ok(None)
        };
    };
    let Some((number, checksum)) = parse(&current) else {
        return take_newest("the file \"current\" is not what it was".to_owned());
    };
    let name = format!("v{number}");
    let Some(bytes) = if_there(std::fs::read(dir.join(&name)))? else {
        return take_newest(format!("the manifest {name} that the file \"current\" names is missing"));
    };
    match (xxh3_128(&bytes) ^ checksum).count_ones() {
        0 => return Ok(None),
        1..=FLIPPED_BITS_MAX => {
            let what = "the checksum in the file \"current\" is damaged";
            return found(what.to_owned(), Some(Mend::NewestList(number)));
        }
        _ => {}
    }
    // Either of the two files may be the damaged one. After a failed sync, fjall's next change takes the same number, and writes over the
    // manifest that `current` names. The log then has all that the one before lacks. But a power cut can bring that one back too, when
    // this is no longer so.
    let before = numbers(dir)?.into_iter().find(|other| number.checked_sub(1) == Some(*other));
    found(format!("the manifest {name} does not fit its checksum"), before.map(Mend::OlderList))
}
