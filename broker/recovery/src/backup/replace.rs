//! A backup under a fixed name replaces only an earlier backup of its own cluster. Any other file is kept under a new name.
//!
//! A broker that lost its data starts as a new cluster, and so does a restored one. Neither may destroy what brings the old one back.

use std::io::{self, ErrorKind, Read};

use cmq_base::text::escape;
use cmq_replication::copy::format::{Block, BlockReader};

use super::place::Folder;
use super::{encryption, name};

/// Keeps the file `name` aside, unless a backup of `cluster` may replace it. After an error it must not be replaced.
pub(super) fn keep_foreign(folder: &dyn Folder, name: &str, cluster: u128) -> io::Result<()> {
    let address = escape(folder.address(name));
    let head = read_head(folder, name);
    let finding = match &head {
        Ok(head) if head.is_empty() => return Ok(()),
        Ok(head) => match cluster_of(head) {
            Some(found) if found == cluster => return Ok(()),
            Some(found) => format!("was a backup of another cluster, {found:032x}"),
            None => "was not recognized as a backup of this cluster".to_owned(),
        },
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        // Credentials that may only write are a released set-up, and its backups must not stop.
        Err(error) if error.kind() == ErrorKind::PermissionDenied && folder.may_be_write_only() => {
            eprintln!(
                "warning: {address} is replaced unchecked, because reading it is denied ({error}); allow reading, or let --to name a folder"
            );
            return Ok(());
        }
        Err(error) => format!("could not be read ({error})"),
    };
    let kept = name::kept(name);
    folder.keep_as(name, &kept).map_err(|error| {
        io::Error::other(format!(
            "the file {finding}, and cannot be kept aside: {error}; move it away, or choose another name"
        ))
    })?;
    eprintln!("warning: {address} {finding}; it is kept as {}", escape(folder.address(&kept)));
    Ok(())
}

/// The start of a file, with the header of age or the first block of a plain backup.
fn read_head(folder: &dyn Folder, name: &str) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    folder.open(name)?.take(encryption::HEADER_BYTES_MAX).read_to_end(&mut head)?;
    Ok(head)
}

fn cluster_of(head: &[u8]) -> Option<u128> {
    match BlockReader::new(head).next_block() {
        Ok(Block::Beginning(beginning)) => Some(beginning.cluster_id),
        _ => encryption::cluster_of(head),
    }
}
