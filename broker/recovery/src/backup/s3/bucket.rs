//! Calls to a bucket: where they go, what their answers say, and which are tried again.

use std::io::{self, Read};
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use cmq_base::flags::whole;
use cmq_base::sigv4::{self, Signer};
use hyper::{HeaderMap, Method, Request, Response, StatusCode, Uri};
use md5::{Digest, Md5};
use rustls::crypto::ring;
use rustls::{ClientConfig, RootCertStore};
use time::OffsetDateTime;

use crate::backup::http::{Body, Server};

/// What `--help` says of the environment.
pub(crate) const HELP: &str = "\
Variables for S3:
  AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY   the access key; AWS_SESSION_TOKEN if it has one
  AWS_REGION or AWS_DEFAULT_REGION           default: us-east-1
  AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL    another server than Amazon's: https://HOST, or https://{bucket}.HOST
  AWS_CA_BUNDLE                              a file with the authorities to trust; default: those of the system
  AWS_MAX_ATTEMPTS                           attempts of each call; default: 9, which take 46 s if they fail at once
Variables for proxies are not used.";

/// Attempts of one call at most, by default. With their timeouts they fit into the time for which a broker waits for the reader of a backup.
pub const ATTEMPTS_MAX: u32 = 9;
/// Bytes of an answer in XML at most.
pub const DOCUMENT_BYTES_MAX: u64 = 4 << 20;
/// The first wait between two attempts, and the longest. It doubles.
const PAUSES: RangeInclusive<Duration> = Duration::from_millis(250)..=Duration::from_secs(15);
/// Stands for the bucket in an endpoint that has it in its host name.
const BUCKET: &str = "{bucket}";
/// Region prefixes and domains of the AWS partitions that are not under `amazonaws.com`.
const PARTITIONS: [(&str, &str); 6] = [
    ("cn-", "amazonaws.com.cn"),
    ("eusc-", "amazonaws.eu"),
    ("eu-isoe-", "cloud.adc-e.uk"),
    ("us-iso-", "c2s.ic.gov"),
    ("us-isob-", "sc2s.sgov.gov"),
    ("us-isof-", "csp.hci.ic.gov"),
];

/// A bucket, and how it is reached.
pub(super) struct Bucket {
    pub(super) name: String,
    server: Server,
    /// What all paths begin with.
    root: String,
    signer: Signer,
    attempts: u32,
}

/// What is asked of an object, or of the bucket if the key is empty.
pub(super) struct Call<'a> {
    pub(super) method: Method,
    pub(super) key: &'a str,
    pub(super) query: &'a [(&'a str, &'a str)],
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl<'a> Call<'a> {
    pub(super) fn new(method: Method, key: &'a str, query: &'a [(&'a str, &'a str)]) -> Self {
        Self { method, key, query, headers: HeaderMap::new(), body: Bytes::new() }
    }
}

/// Why an attempt failed.
pub(super) enum Failure {
    /// The next one may succeed.
    Passing(String),
    /// There is no such bucket, object or upload.
    Missing(String),
    Lasting(String),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Passing(error.to_string())
    }
}

impl Bucket {
    /// See [`HELP`].
    pub(super) fn from_environment(name: &str) -> io::Result<Self> {
        if name.is_empty() {
            return Err(io::Error::other("the bucket is missing: s3://BUCKET/FOLDER/"));
        }
        let needed = |name| variable(name).ok_or_else(|| io::Error::other(format!("set {name}")));
        let region = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
        let signer = Signer {
            id: needed("AWS_ACCESS_KEY_ID")?,
            secret: needed("AWS_SECRET_ACCESS_KEY")?,
            token: variable("AWS_SESSION_TOKEN"),
            region: region.unwrap_or_else(|| "us-east-1".into()),
            service: "s3",
        };
        let endpoint = variable("AWS_ENDPOINT_URL_S3").or_else(|| variable("AWS_ENDPOINT_URL"));
        if endpoint.as_ref().is_some_and(|endpoint| endpoint.contains('@')) {
            return Err(io::Error::other(
                "the endpoint has an @: give the key in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
            ));
        }
        let attempts = variable("AWS_MAX_ATTEMPTS").map_or(Ok(ATTEMPTS_MAX), |text| whole(1..=1_000)(&text));
        let attempts =
            attempts.map_err(|allowed| io::Error::other(format!("AWS_MAX_ATTEMPTS: {allowed}")))?;
        let address = address(name, endpoint.as_deref(), &signer.region);
        let wrong = || io::Error::other(format!("{address} is no address of a bucket: https://HOST/BUCKET"));
        let uri: Uri = address.parse().map_err(|_| wrong())?;
        let tls = (uri.scheme_str() == Some("https")).then(trust).transpose()?;
        let server = Server::at(&uri, tls).ok_or_else(wrong)?;
        Ok(Self {
            name: name.to_owned(),
            server,
            root: uri.path().trim_end_matches('/').to_owned(),
            signer,
            attempts,
        })
    }

    /// An answer that says success.
    pub(super) fn call(&self, call: &Call<'_>) -> io::Result<Response<Body>> {
        self.with_retries(|| self.attempt(call))
    }

    /// An answer in XML with this root.
    pub(super) fn document(&self, call: &Call<'_>, root: &str) -> io::Result<Document> {
        self.with_retries(|| self.attempt_document(call, root))
    }

    pub(super) fn with_retries<T>(&self, mut attempt: impl FnMut() -> Result<T, Failure>) -> io::Result<T> {
        let (server, mut pauses) = (self.server.authority(), pauses(self.attempts).enumerate());
        loop {
            match (attempt(), pauses.next()) {
                (Ok(done), _) => return Ok(done),
                (Err(Failure::Passing(why)), Some((before, pause))) => {
                    if before == 0 {
                        eprintln!("{server}: {why}; trying again");
                    }
                    std::thread::sleep(pause);
                }
                (Err(Failure::Passing(why) | Failure::Missing(why) | Failure::Lasting(why)), _) => {
                    return Err(io::Error::other(format!("{server}: {why}")));
                }
            }
        }
    }

    /// Asks for a document once. The status is not enough: S3 sends 200 before it knows whether an upload can be completed.
    pub(super) fn attempt_document(&self, call: &Call<'_>, root: &str) -> Result<Document, Failure> {
        let document = Document::read(self.attempt(call)?.into_body())?;
        if document.text(root).is_none() {
            return Err(Failure::Passing(format!("the answer is no {root}{}", document.error())));
        }
        Ok(document)
    }

    /// Makes a call once.
    pub(super) fn attempt(&self, call: &Call<'_>) -> Result<Response<Body>, Failure> {
        let request = self.request(call).map_err(|error| Failure::Lasting(error.to_string()))?;
        let answer = self.server.call(self.server.at_any_address(Ok)?, request)?;
        let status = answer.status();
        if status.is_success() || (call.method == Method::DELETE && status == StatusCode::NOT_FOUND) {
            return Ok(answer);
        }
        let bucket_region = answer
            .headers()
            .get("x-amz-bucket-region")
            .and_then(|value| Some(value.to_str().ok()?.to_owned()));
        let is_misdirected = status.is_redirection() || status == StatusCode::BAD_REQUEST;
        let document = Document::read(answer.into_body()).unwrap_or_default();
        let passes = status.is_server_error()
            || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status)
            || document.text("Code") == Some("RequestTimeout");
        let why = format!("{status}{}", document.error());
        let region = &self.signer.region;
        if let Some(actual) = bucket_region.filter(|actual| actual != region && is_misdirected) {
            return Err(Failure::Lasting(format!(
                "{why}; the bucket is not in {region}: set the region to {actual}"
            )));
        }
        Err(match status {
            _ if passes => Failure::Passing(why),
            StatusCode::NOT_FOUND => Failure::Missing(why),
            StatusCode::MOVED_PERMANENTLY => {
                Failure::Lasting(format!("{why}; the bucket is not in {region}: name its region"))
            }
            // S3 redirects until DNS knows a new bucket. `Location` is not followed: messages go only to the configured host.
            StatusCode::TEMPORARY_REDIRECT => {
                Failure::Passing(format!("{why}; check that the bucket is in {region}"))
            }
            _ => Failure::Lasting(why),
        })
    }

    fn request(&self, call: &Call<'_>) -> hyper::http::Result<Request<Bytes>> {
        let target = sigv4::target(&format!("{}/{}", self.root, call.key), call.query);
        let mut request = Request::builder().method(&call.method).uri(target);
        if [Method::PUT, Method::POST].contains(&call.method) {
            request = request.header("content-length", call.body.len());
        }
        if call.method == Method::PUT {
            // Buckets with Object Lock ask for it.
            request = request.header("content-md5", BASE64_STANDARD.encode(Md5::digest(&call.body)));
        }
        let mut request = request.header("host", self.server.authority()).body(call.body.clone())?;
        self.signer.sign(&mut request, OffsetDateTime::now_utc())?;
        request.headers_mut().extend(call.headers.clone());
        Ok(request)
    }
}

/// The waits between so many attempts.
fn pauses(attempts: u32) -> impl Iterator<Item = Duration> {
    let next = |pause: &Duration| Some((2 * *pause).min(*PAUSES.end()));
    std::iter::successors(Some(*PAUSES.start()), next).take(attempts as usize - 1)
}

/// Without the end of line that a Secret made from a file has.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().map(|text| text.trim().to_owned()).filter(|text| !text.is_empty())
}

fn address(bucket: &str, endpoint: Option<&str>, region: &str) -> String {
    let partition = PARTITIONS.iter().find(|(prefix, _)| region.starts_with(prefix));
    let domain = partition.map_or("amazonaws.com", |(_, domain)| domain);
    match endpoint {
        Some(endpoint) if endpoint.contains(BUCKET) => endpoint.replace(BUCKET, bucket),
        Some(endpoint) => format!("{}/{bucket}", endpoint.trim_end_matches('/')),
        // Amazon's certificate is not for such a host.
        None if bucket.contains('.') => format!("https://s3.{region}.{domain}/{bucket}"),
        None => format!("https://{bucket}.s3.{region}.{domain}"),
    }
}

fn trust() -> io::Result<Arc<ClientConfig>> {
    let found = match variable("AWS_CA_BUNDLE") {
        Some(file) => rustls_native_certs::load_certs_from_paths(Some(Path::new(&file)), None),
        None => rustls_native_certs::load_native_certs(),
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    if roots.is_empty() {
        let why = found.errors.first().map(|error| format!(" ({error})")).unwrap_or_default();
        return Err(io::Error::other(format!(
            "no authority to trust{why}; name a PEM file in AWS_CA_BUNDLE"
        )));
    }
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().map_err(io::Error::other)?;
    Ok(Arc::new(config.with_root_certificates(roots).with_no_client_auth()))
}

/// Name and text of each element of an answer.
#[derive(Default)]
pub(super) struct Document(Vec<(String, String)>);

impl Document {
    fn read(body: Body) -> io::Result<Self> {
        let text = io::read_to_string(body.take(DOCUMENT_BYTES_MAX))?;
        // Blanks keep the connection open while the server works.
        let tree = roxmltree::Document::parse(text.trim_start());
        let tree = tree.map_err(|error| io::Error::other(format!("the answer is no XML: {error}")))?;
        let elements = tree.descendants().filter(roxmltree::Node::is_element);
        Ok(Self(
            elements.map(|it| (it.tag_name().name().into(), it.text().unwrap_or_default().into())).collect(),
        ))
    }

    pub(super) fn texts(&self, element: &str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(name, _)| name == element).map(|(_, text)| text.as_str())
    }

    pub(super) fn text(&self, element: &str) -> Option<&str> {
        self.texts(element).next()
    }

    /// What it says of an error, as the end of a sentence.
    fn error(&self) -> String {
        self.texts("Code")
            .chain(self.texts("Message"))
            .flat_map(|text| [": ", text.trim_end_matches('.')])
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use cmq_net::http::limits::READS_ADMIN_ANSWER_WITHIN;

    use super::*;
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

    #[test]
    fn the_region_decides_the_partition() {
        for (region, expected) in [
            ("cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn"),
            ("eusc-de-east-1", "https://b.s3.eusc-de-east-1.amazonaws.eu"),
            ("us-gov-west-1", "https://b.s3.us-gov-west-1.amazonaws.com"),
            ("us-isob-east-1", "https://b.s3.us-isob-east-1.sc2s.sgov.gov"),
        ] {
            assert_eq!(address("b", None, region), expected);
        }
    }

    #[test]
    fn the_bucket_is_in_the_host_or_in_the_path() {
        for (bucket, endpoint, expected) in [
            ("b", None, "https://b.s3.eu-west-3.amazonaws.com"),
            ("b.c", None, "https://s3.eu-west-3.amazonaws.com/b.c"),
            ("b", Some("http://b.example:9000/"), "http://b.example:9000/b"),
            ("b", Some("https://{bucket}.cos.example"), "https://b.cos.example"),
        ] {
            assert_eq!(address(bucket, endpoint, "eu-west-3"), expected);
        }
    }
}
