//! A backup under a fixed name replaces only an earlier backup of its own cluster. Any other file is kept under a new name.
//!
//! A broker that lost its data starts as a new cluster, and so does a restored one. Neither may destroy what brings the old one back.

use std::io::{self, ErrorKind, Read, Write};

use cmq_base::text::escape;
use cmq_replication::backup::format::{Block, BlockReader};

use super::place::{Draft, Folder};
use super::{encryption, name};

/// What a backup finds under its name.
pub(super) enum Previous {
    /// Nothing, or an earlier backup of the same cluster.
    Replaceable,
    /// Anything else, with what was found out about it.
    Foreign(String),
    /// The credentials may write, but not read.
    Unreadable(io::Error),
}

impl Previous {
    pub(super) fn read(folder: &dyn Folder, name: &str, cluster: u128) -> Self {
        match read_head(folder, name) {
            Ok(head) if head.is_empty() => Self::Replaceable,
            Ok(head) => match cluster_of(&head) {
                Some(found) if found == cluster => Self::Replaceable,
                Some(found) => Self::Foreign(format!("was a backup of another cluster, {found:032x}")),
                None => Self::Foreign("was not recognized as a backup of this cluster".to_owned()),
            },
            Err(error) if error.kind() == ErrorKind::NotFound => Self::Replaceable,
            Err(error) if error.kind() == ErrorKind::PermissionDenied && folder.may_be_write_only() => {
                Self::Unreadable(error)
            }
            Err(error) => Self::Foreign(format!("could not be read ({error})")),
        }
    }

    /// If the old file cannot be checked, each cluster also writes a file of its own, which no other replaces.
    pub(super) fn safeguard(
        &self,
        draft: Box<dyn Draft>,
        folder: &dyn Folder,
        name: &str,
        cluster: u128,
    ) -> io::Result<Box<dyn Draft>> {
        let Self::Unreadable(error) = self else { return Ok(draft) };
        let own = format!("{name}.of-{cluster:032x}");
        eprintln!(
            "warning: {} is replaced unchecked, because reading it is denied ({error}). So the backup also goes to {}. Allow reading, or \
             let --to name a folder",
            escape(folder.address(name)),
            escape(folder.address(&own))
        );
        match folder.create(&own, cluster) {
            Ok(own) => Ok(Box::new(Both(own, draft))),
            // Credentials for exactly one key made backups in earlier releases, and must not stop.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                eprintln!("warning: that second file cannot be written ({error})");
                Ok(draft)
            }
            Err(error) => Err(error),
        }
    }

    /// Keeps a foreign file under a new name. After an error it must not be replaced.
    pub(super) fn keep_if_foreign(&self, folder: &dyn Folder, name: &str) -> io::Result<()> {
        let Self::Foreign(finding) = self else { return Ok(()) };
        let kept = name::kept(name);
        folder.keep_as(name, &kept).map_err(|error| {
            io::Error::other(format!(
                "the file {finding}, and cannot be kept aside: {error}; move it away, or choose another name"
            ))
        })?;
        eprintln!(
            "warning: {} {finding}; it is kept as {}",
            escape(folder.address(name)),
            escape(folder.address(&kept))
        );
        Ok(())
    }
}

/// Two files with the same content. The first is published first.
struct Both(Box<dyn Draft>, Box<dyn Draft>);

impl Write for Both {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write_all(bytes)?;
        self.1.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().and_then(|()| self.1.flush())
    }
}

impl Draft for Both {
    fn sync(&mut self) -> io::Result<()> {
        self.0.sync().and_then(|()| self.1.sync())
    }

    fn publish(self: Box<Self>) -> io::Result<()> {
        self.0.publish()?;
        self.1.publish()
    }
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
