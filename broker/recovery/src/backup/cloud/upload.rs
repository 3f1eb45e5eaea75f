//! A multipart upload. It becomes an object only once all parts are there.

use std::io::{self, Write};
use std::rc::Rc;

use bytes::Bytes;
use object_store::MultipartId;
use object_store::multipart::PartId;
use object_store::path::Path;

use super::bucket::Bucket;
use super::failure::Failure;
use crate::backup::name;
use crate::backup::place::Draft;
use crate::backup::s3::{PART_BYTES, PARTS_MAX};

pub(super) struct Upload {
    bucket: Rc<Bucket>,
    key: String,
    path: Path,
    id: MultipartId,
    /// What is not sent yet.
    buffer: Vec<u8>,
    parts: Vec<PartId>,
    sent_bytes: u64,
    is_complete: bool,
}

impl Upload {
    pub(super) fn begin(bucket: &Rc<Bucket>, key: String) -> io::Result<Self> {
        let (bucket, path) = bucket.locate(&key)?;
        let id = bucket.with_retries(|| bucket.run(bucket.store().create_multipart(&path)))?;
        Ok(Self {
            bucket,
            key,
            path,
            id,
            buffer: Vec::new(),
            parts: Vec::new(),
            sent_bytes: 0,
            is_complete: false,
        })
    }

    fn send_part(&mut self) -> io::Result<()> {
        if self.parts.len() == PARTS_MAX {
            return Err(io::Error::other(
                "the backup is too large for an object store; write it to a directory",
            ));
        }
        let part = Bytes::from(std::mem::take(&mut self.buffer));
        let id = self.bucket.put_part(&self.path, &self.id, self.parts.len(), &part)?;
        self.parts.push(id);
        self.sent_bytes += part.len() as u64;
        Ok(())
    }

    /// Whether it is certain that the object is there. It asks for a list, because a key for backups need not be allowed to read.
    fn is_stored(&self) -> bool {
        // A name without a date may be that of an older backup.
        if self.key.rsplit('/').next().and_then(name::cluster).is_none() {
            return false;
        }
        let object = (self.key.clone(), Some(self.sent_bytes));
        self.bucket.list(&self.key, None).is_ok_and(|page| page.objects.contains(&object))
    }
}

impl Write for Upload {
    /// All parts but the last have the same size: some servers insist on it.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() == PART_BYTES {
            self.send_part()?;
        }
        let room = PART_BYTES - self.buffer.len();
        self.buffer.reserve_exact(room);
        self.buffer.write(&bytes[..bytes.len().min(room)])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Draft for Upload {
    fn sync(&mut self) -> io::Result<()> {
        self.send_part()
    }

    fn publish(mut self: Box<Self>) -> io::Result<()> {
        let (bucket, mut attempts) = (&self.bucket, 0);
        bucket.with_retries(|| {
            attempts += 1;
            match bucket.run(bucket.store().complete_multipart(&self.path, &self.id, self.parts.clone())) {
                // An earlier attempt has completed the upload, and its response was lost.
                Err(failure)
                    if !matches!(failure, Failure::Transient(_)) && attempts > 1 && self.is_stored() =>
                {
                    Ok(())
                }
                result => result.map(drop),
            }
        })?;
        self.is_complete = true;
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        let bucket = &self.bucket;
        let abort = || {
            bucket
                .run(bucket.store().abort_multipart(&self.path, &self.id))
                .or_else(Failure::unless_not_found)
        };
        if !self.is_complete
            && let Err(error) = bucket.with_retries(abort)
        {
            eprintln!("parts of an unfinished upload may stay in the bucket: {error}");
        }
    }
}
