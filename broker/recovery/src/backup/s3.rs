//! Backups in S3. One is uploaded in parts, and is an object only once all of them are there.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::rc::Rc;

use hyper::header::{ETAG, IF_MATCH, RANGE};
use hyper::http::HeaderValue;
use hyper::{HeaderMap, Method, StatusCode};

use super::http::Body;
use super::name;
use super::place::{Draft, Folder};
use bucket::{Bucket, Call, Failure};

mod bucket;

pub(crate) use bucket::HELP;
pub use bucket::{ATTEMPTS_MAX, DOCUMENT_BYTES_MAX};

/// Bytes of a part: so much of a backup is in memory.
pub const PART_BYTES: usize = 16 << 20;
/// Parts of an object at most, as in S3.
pub const PARTS_MAX: usize = 10_000;
/// Pages of a folder's list at most. S3 puts 1,000 names on each.
pub const PAGES_MAX: usize = 100;

/// The objects of a bucket whose keys begin alike, up to their last slash.
pub(super) struct Prefix {
    bucket: Rc<Bucket>,
    prefix: String,
}

impl Prefix {
    /// The environment says how the bucket is reached.
    pub(super) fn new(bucket: &str, prefix: &str) -> io::Result<Self> {
        Ok(Self { bucket: Rc::new(Bucket::from_environment(bucket)?), prefix: prefix.to_owned() })
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

impl Folder for Prefix {
    fn address(&self, name: &str) -> String {
        format!("s3://{}/{}", self.bucket.name, self.key(name))
    }

    fn backups(&self) -> io::Result<BTreeSet<String>> {
        let (mut backups, mut next) = (BTreeSet::new(), None::<String>);
        for _ in 0..PAGES_MAX {
            let mut query = vec![("list-type", "2"), ("delimiter", "/"), ("prefix", &self.prefix)];
            query.extend(next.as_deref().map(|token| ("continuation-token", token)));
            let page = self.bucket.document(&Call::new(Method::GET, "", &query), "ListBucketResult")?;
            let names = page.texts("Key").filter_map(|key| key.strip_prefix(&self.prefix));
            backups.extend(names.filter(|name| name::cluster(name).is_some()).map(str::to_owned));
            if page.text("IsTruncated") != Some("true") {
                return Ok(backups);
            }
            let token = page.text("NextContinuationToken").ok_or_else(|| lacks("NextContinuationToken"))?;
            next = Some(token.to_owned());
        }
        Err(io::Error::other("the folder has too many objects; give backups a folder of their own"))
    }

    fn create(&self, name: &str, _cluster: u128) -> io::Result<Box<dyn Draft>> {
        let (bucket, key) = (self.bucket.clone(), self.key(name));
        let call = Call::new(Method::POST, &key, &[("uploads", "")]);
        let begun = bucket.document(&call, "InitiateMultipartUploadResult")?;
        let id = begun.text("UploadId").ok_or_else(|| lacks("UploadId"))?.to_owned();
        let has_new_key = name::cluster(name).is_some();
        Ok(Box::new(Upload {
            bucket,
            key,
            id,
            part: Vec::new(),
            tags: Vec::new(),
            has_new_key,
            is_complete: false,
        }))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        let (bucket, key) = (self.bucket.clone(), self.key(name));
        let (head, body) = bucket.call(&Call::new(Method::GET, &key, &[]))?.into_parts();
        let tag = head.headers.get(ETAG).ok_or_else(|| lacks("ETag"))?.clone();
        Ok(Box::new(Download { bucket, key, tag, bytes: 0, body: Some(body) }))
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.bucket.call(&Call::new(Method::DELETE, &self.key(name), &[])).map(drop)
    }
}

fn lacks(what: &str) -> io::Error {
    io::Error::other(format!("an answer of S3 has no {what}"))
}

/// A multipart upload.
struct Upload {
    bucket: Rc<Bucket>,
    key: String,
    id: String,
    /// What is not sent yet.
    part: Vec<u8>,
    /// The ETags of the parts that are.
    tags: Vec<String>,
    /// Whether its name is a dated one. Any other may be that of an older backup.
    has_new_key: bool,
    is_complete: bool,
}

impl Upload {
    fn send_part(&mut self) -> io::Result<()> {
        if self.tags.len() == PARTS_MAX {
            return Err(io::Error::other("the backup is too large for S3; write it to a directory"));
        }
        let number = (self.tags.len() + 1).to_string();
        let query = [("partNumber", number.as_str()), ("uploadId", &self.id)];
        let body = std::mem::take(&mut self.part).into();
        let answer = self.bucket.call(&Call { body, ..Call::new(Method::PUT, &self.key, &query) })?;
        let tag = answer.headers().get(ETAG).and_then(|tag| tag.to_str().ok());
        self.tags.push(tag.ok_or_else(|| lacks("ETag"))?.to_owned());
        Ok(())
    }

    /// Whether it is certain that the object is there. It asks for a list, because a key for backups need not be allowed to read.
    fn is_stored(&self) -> bool {
        let query = [("list-type", "2"), ("max-keys", "1"), ("prefix", &self.key)];
        let list = || self.bucket.document(&Call::new(Method::GET, "", &query), "ListBucketResult");
        self.has_new_key && list().is_ok_and(|page| page.text("Key") == Some(&self.key))
    }
}

impl Write for Upload {
    /// All parts but the last have the same size: some servers insist on it.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.len() == PART_BYTES {
            self.send_part()?;
        }
        let room = PART_BYTES - self.part.len();
        self.part.reserve_exact(room);
        self.part.write(&bytes[..bytes.len().min(room)])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Draft for Upload {
    fn finish(mut self: Box<Self>) -> io::Result<()> {
        self.send_part()?;
        let part = |(number, tag): (usize, &String)| {
            let tag = tag.replace('&', "&amp;").replace('<', "&lt;");
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>")
        };
        let parts: String = (1..).zip(&self.tags).map(part).collect();
        let body = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>").into();
        let query = [("uploadId", self.id.as_str())];
        let call = Call { body, ..Call::new(Method::POST, &self.key, &query) };
        let complete = || match self.bucket.attempt_document(&call, "CompleteMultipartUploadResult") {
            // An attempt before has completed it, and its answer was lost.
            Err(Failure::Missing(_)) if self.is_stored() => Ok(()),
            answer => answer.map(drop),
        };
        self.bucket.with_retries(complete)?;
        self.is_complete = true;
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if !self.is_complete
            && let Err(error) =
                self.bucket.call(&Call::new(Method::DELETE, &self.key, &[("uploadId", &self.id)]))
        {
            eprintln!("parts of an unfinished upload may stay in the bucket: {error}");
        }
    }
}

/// An object that is being read. When the connection breaks, it goes on where it was.
struct Download {
    bucket: Rc<Bucket>,
    key: String,
    /// The rest must be of the same object.
    tag: HeaderValue,
    /// So many were read.
    bytes: u64,
    body: Option<Body>,
}

impl Download {
    fn rest(&self) -> Result<Body, Failure> {
        let range = format!("bytes={}-", self.bytes).try_into().expect("it is ASCII");
        let headers = HeaderMap::from_iter([(RANGE, range), (IF_MATCH, self.tag.clone())]);
        let answer = self.bucket.attempt(&Call { headers, ..Call::new(Method::GET, &self.key, &[]) })?;
        if self.bytes > 0 && answer.status() != StatusCode::PARTIAL_CONTENT {
            return Err(Failure::Lasting(
                "the connection broke, and the server does not send the rest".into(),
            ));
        }
        Ok(answer.into_body())
    }
}

impl Read for Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.bucket.clone().with_retries(|| {
            let mut body = self.body.take().map_or_else(|| self.rest(), Ok)?;
            let length = body.read(buffer)?;
            self.bytes += length as u64;
            self.body = Some(body);
            Ok(length)
        })
    }
}
