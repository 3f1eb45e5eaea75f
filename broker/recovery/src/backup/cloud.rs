//! Backups in S3, Google Cloud Storage and Azure Blob Storage.
//!
//! The crate `object_store` speaks their protocols and fetches credentials. `provider` configures it from the `environment`, `transport`
//! carries its requests, and `bucket` runs and retries its calls.

use std::io::{self, Read};
use std::rc::Rc;

use object_store::ObjectStoreExt;

use super::name;
use super::place::{Draft, Folder, Listing};
use super::s3::PAGES_MAX;
use bucket::Bucket;
use download::Download;
use failure::Failure;
use upload::Upload;

mod bucket;
mod download;
mod environment;
mod failure;
mod page;
mod provider;
mod raw_key;
mod transport;
mod upload;

pub(crate) use environment::HELP;

/// The objects of a bucket whose keys begin alike, up to their last slash.
pub(super) struct Prefix {
    bucket: Rc<Bucket>,
    /// `SCHEME://BUCKET`.
    root: String,
    folder: String,
}

impl Prefix {
    /// The environment says how the bucket is reached. No request is made yet.
    pub(super) fn new(scheme: &str, bucket: &str, folder: &str, instance_metadata: bool) -> io::Result<Self> {
        let prefix = Self {
            bucket: Rc::new(provider::open(scheme, bucket, instance_metadata)?),
            root: format!("{scheme}://{bucket}"),
            folder: folder.to_owned(),
        };
        prefix.bucket.locate(&prefix.key("NAME"))?;
        Ok(prefix)
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.folder)
    }
}

impl Folder for Prefix {
    fn address(&self, name: &str) -> String {
        format!("{}/{}{name}", self.root, self.folder)
    }

    fn backups(&self) -> io::Result<Listing> {
        let (mut backups, mut next) = (Listing::new(), None::<String>);
        for _ in 0..PAGES_MAX {
            let page = self.bucket.list(&self.folder, next.as_deref())?;
            for (key, bytes) in page.objects {
                let name = key.strip_prefix(&self.folder).filter(|name| name::cluster(name).is_some());
                backups.extend(name.map(|name| (name.to_owned(), bytes)));
            }
            next = page.next_token;
            if next.is_none() {
                return Ok(backups);
            }
        }
        Err(io::Error::other("the folder has too many objects; give backups a folder of their own"))
    }

    fn create(&self, name: &str, _cluster: u128) -> io::Result<Box<dyn Draft>> {
        Ok(Box::new(Upload::begin(&self.bucket, self.key(name))?))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        Ok(Box::new(Download::begin(&self.bucket, &self.key(name))?))
    }

    fn may_be_write_only(&self) -> bool {
        true
    }

    /// The copy passes through this process: S3 copies at most 5 GB in one call, and Azure may respond before its copy is complete.
    fn keep_as(&self, name: &str, kept: &str) -> io::Result<()> {
        let mut original = self.open(name)?;
        let mut copy = Box::new(Upload::begin(&self.bucket, self.key(kept))?);
        io::copy(&mut original, &mut copy)?;
        copy.sync()?;
        copy.publish()
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        let (bucket, key) = self.bucket.locate(&self.key(name))?;
        bucket.with_retries(|| bucket.run(bucket.store().delete(&key)).or_else(Failure::unless_not_found))
    }
}
