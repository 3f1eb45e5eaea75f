//! An object that is being read. When the connection breaks, the download resumes where it was.

use std::io::{self, Read};
use std::rc::Rc;

use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use object_store::path::Path;
use object_store::{GetOptions, GetRange, GetResult};

use super::bucket::Bucket;
use super::failure::Failure;
use super::transport::Streamed;
use crate::backup::http::in_time;

pub(super) struct Download {
    /// None after a failure.
    chunks: Option<BoxStream<'static, object_store::Result<Bytes>>>,
    unread: Bytes,
    received_bytes: u64,
    size: u64,
    /// The rest must be of the same object.
    e_tag: String,
    key: Path,
    bucket: Rc<Bucket>,
}

impl Download {
    pub(super) fn begin(bucket: &Rc<Bucket>, key: &str) -> io::Result<Self> {
        let (bucket, key) = bucket.locate(key)?;
        let object = bucket.with_retries(|| get(&bucket, &key, GetOptions::default()))?;
        let e_tag = object.meta.e_tag.clone().ok_or_else(|| io::Error::other("the response has no ETag"))?;
        let size = object.meta.size;
        Ok(Self {
            chunks: Some(object.into_stream()),
            unread: Bytes::new(),
            received_bytes: 0,
            size,
            e_tag,
            key,
            bucket,
        })
    }

    fn rest(&self) -> Result<GetResult, Failure> {
        let (range, if_match) = (Some(GetRange::Offset(self.received_bytes)), Some(self.e_tag.clone()));
        get(&self.bucket, &self.key, GetOptions { if_match, range, ..GetOptions::default() })
    }

    fn receive(&mut self) -> Result<(), Failure> {
        let mut chunks = match self.chunks.take() {
            Some(chunks) => chunks,
            None => self.rest()?.into_stream(),
        };
        let chunk = self.bucket.run(in_time(chunks.next()))?;
        self.unread =
            chunk.ok_or_else(|| Failure::Transient("the response ends before the object".into()))??;
        self.received_bytes += self.unread.len() as u64;
        self.chunks = Some(chunks);
        Ok(())
    }
}

fn get(bucket: &Bucket, key: &Path, mut options: GetOptions) -> Result<GetResult, Failure> {
    options.extensions.insert(Streamed);
    bucket.run(bucket.store().get_opts(key, options))
}

impl Read for Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() && self.received_bytes < self.size {
            self.bucket.clone().with_retries(|| self.receive())?;
        }
        (&mut self.unread).reader().read(buffer)
    }
}
