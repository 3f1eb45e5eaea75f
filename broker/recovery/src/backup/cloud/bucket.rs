//! Blocking calls to a bucket, with retries.
//!
//! The retries of `object_store` are off: they have one budget for a whole download, and their random pauses may be over in two seconds.

use std::io;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use hyper::HeaderMap;
use hyper::header::HeaderValue;
use md5::{Digest, Md5};
use object_store::aws::{AmazonS3, AmazonS3Builder, AwsCredentialProvider};
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{ClientOptions, MultipartId, ObjectStore};
use tokio::runtime::{Builder, Runtime};

use super::failure::Failure;
use super::page::{Listed, Page};
use super::raw_key::{PLACEHOLDER, RawKey};
use super::transport::Transport;

/// The first wait between two attempts, and the longest. It doubles.
const PAUSES: RangeInclusive<Duration> = Duration::from_millis(250)..=Duration::from_secs(15);
/// Names on a page of a list. Azure's default of 5,000 could exceed the limit of a response.
const PAGE_NAMES: usize = 1_000;

/// What backups need of an object store.
pub(super) trait Store: ObjectStore + MultipartStore + PaginatedListStore {}

impl<T: ObjectStore + MultipartStore + PaginatedListStore> Store for T {}

/// A bucket, or a container of Azure.
pub(super) struct Bucket {
    store: Box<dyn Store>,
    s3: Option<S3>,
    attempts: u32,
    runtime: Runtime,
}

/// Builds clients for the same S3 bucket, with the same cached credentials.
struct S3 {
    builder: AmazonS3Builder,
    credentials: AwsCredentialProvider,
    transport: Transport,
}

impl Bucket {
    pub(super) fn new(store: impl Store, attempts: u32) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Self { store: Box::new(store), s3: None, attempts, runtime })
    }

    pub(super) fn in_s3(builder: AmazonS3Builder, transport: Transport, attempts: u32) -> io::Result<Self> {
        let builder = builder.with_http_connector(transport.clone());
        let store = builder.clone().build().map_err(io::Error::other)?;
        let credentials = store.credentials().clone();
        let s3 = Some(S3 { builder: builder.with_credentials(credentials.clone()), credentials, transport });
        Ok(Self { s3, ..Self::new(store, attempts)? })
    }

    /// The client and the path that reach the object with this key.
    pub(super) fn locate(self: &Rc<Self>, key: &str) -> io::Result<(Rc<Self>, Path)> {
        // `Path` drops a leading slash, which would name another object.
        if !key.starts_with('/')
            && let Ok(path) = Path::parse(key)
        {
            return Ok((Rc::clone(self), path));
        }
        let s3 = self.s3.as_ref().ok_or_else(|| {
            io::Error::other("a key cannot have //, /./, /../ or control characters; use another one")
        })?;
        let transport = s3.transport.with_raw_key(RawKey::new(key, s3.credentials.clone()));
        Ok((Rc::new(Self::in_s3(s3.builder.clone(), transport, self.attempts)?), Path::from(PLACEHOLDER)))
    }

    pub(super) fn store(&self) -> &dyn Store {
        &*self.store
    }

    /// Makes a call once.
    pub(super) fn run<T, E: Into<Failure>>(
        &self,
        call: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Failure> {
        self.runtime.block_on(call).map_err(Into::into)
    }

    pub(super) fn with_retries<T>(&self, mut attempt: impl FnMut() -> Result<T, Failure>) -> io::Result<T> {
        let mut pauses = pauses(self.attempts).enumerate();
        loop {
            match (attempt(), pauses.next()) {
                (Ok(done), _) => return Ok(done),
                (Err(Failure::Transient(why)), Some((retries, pause))) => {
                    if retries == 0 {
                        eprintln!("{why}; trying again");
                    }
                    std::thread::sleep(pause);
                }
                (Err(failure), _) => return Err(io::Error::new(failure.kind(), failure)),
            }
        }
    }

    /// One page of the objects whose keys have this prefix, and no slash after it.
    pub(super) fn list(&self, prefix: &str, page_token: Option<&str>) -> io::Result<Page> {
        let mut options = PaginatedListOptions {
            delimiter: Some("/".into()),
            max_keys: Some(PAGE_NAMES),
            page_token: page_token.map(str::to_owned),
            ..PaginatedListOptions::default()
        };
        options.extensions.insert(Listed);
        let mut list =
            self.with_retries(|| self.run(self.store.list_paginated(Some(prefix), options.clone())))?;
        Ok(list.result.extensions.remove::<Page>().expect("the transport parses every list"))
    }

    pub(super) fn put_part(
        &self,
        key: &Path,
        id: &MultipartId,
        index: usize,
        part: &Bytes,
    ) -> io::Result<PartId> {
        let s3 = self.s3.as_ref().map(|s3| with_content_md5(s3.builder.clone(), part)).transpose()?;
        let store = s3.as_ref().map_or(self.store(), |s3| s3 as &dyn Store);
        self.with_retries(|| self.run(store.put_part(key, id, index, part.clone().into())))
    }
}

/// A client for one part. Buckets with Object Lock need a signed checksum, and `Content-MD5` is the one that all S3 servers know.
/// `object_store` takes further headers only for a whole client.
fn with_content_md5(builder: AmazonS3Builder, part: &[u8]) -> io::Result<AmazonS3> {
    let digest = BASE64_STANDARD.encode(Md5::digest(part));
    let mut headers = HeaderMap::new();
    headers.insert("content-md5", HeaderValue::from_str(&digest).expect("Base64 is ASCII"));
    builder
        .with_client_options(ClientOptions::new().with_default_headers(headers))
        .build()
        .map_err(io::Error::other)
}

/// The waits between so many attempts.
fn pauses(attempts: u32) -> impl Iterator<Item = Duration> {
    let next = |pause: &Duration| Some((2 * *pause).min(*PAUSES.end()));
    std::iter::successors(Some(*PAUSES.start()), next).take(attempts as usize - 1)
}

#[cfg(test)]
mod tests {
    use cmq_net::http::limits::READS_ADMIN_ANSWER_WITHIN;

    use super::*;
    use crate::backup::cloud::HELP;
    use crate::backup::s3::ATTEMPTS_MAX;
    use crate::backup::{ANSWER_WITHIN, CONNECT_WITHIN};

    #[test]
    fn the_pauses_take_as_long_as_the_help_says() {
        let all: Duration = pauses(ATTEMPTS_MAX).sum();
        assert!(HELP.contains(&format!("default: {ATTEMPTS_MAX}, which take {:.0} s", all.as_secs_f64())));
        assert_eq!(pauses(1).count(), 0);
    }

    #[test]
    fn the_broker_waits_for_attempts_that_all_time_out() {
        let attempts = ATTEMPTS_MAX * (CONNECT_WITHIN + ANSWER_WITHIN);
        assert!(attempts + pauses(ATTEMPTS_MAX).sum::<Duration>() < READS_ADMIN_ANSWER_WITHIN);
    }
}
