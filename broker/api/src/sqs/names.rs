//! What queues are called: by name, by URL, by ARN.

use cmq_cluster::account::{AccountId, partition};
use cmq_cluster::types::NAME_BYTES_MAX;
use cmq_topics::Origin;
use hyper::header::HeaderMap;
use memchr::{memchr2, memrchr};

use super::value::is_word;
use crate::gate::Gate;

/// Characters of a host with its port.
const HOST_CHARS_MAX: usize = 260;
/// Characters of a proxy's path prefix.
const PREFIX_CHARS_MAX: usize = 256;
/// Bytes of an ARN. Responses and task handles repeat it.
const ARN_BYTES_MAX: usize = NAME_BYTES_MAX + 256;
/// The region where the caller names none.
const REGION: &str = "us-east-1";

/// How a caller reaches the broker, and so how queues are called in its answers: another caller may know another address.
#[derive(Clone, Debug)]
pub(crate) struct Names {
    /// Scheme, host, port, and a proxy's path prefix.
    base: String,
    region: String,
    account: AccountId,
}

impl Names {
    /// Names for the sender of a request. What a proxy says of the address that was called counts: at worst a caller misleads
    /// itself.
    pub(crate) fn new(headers: &HeaderMap, host: &str, is_tls: bool, region: Option<&str>) -> Self {
        let scheme =
            forwarded(headers, "x-forwarded-proto").filter(|scheme| matches!(*scheme, "http" | "https"));
        let scheme = scheme.unwrap_or(if is_tls { "https" } else { "http" });
        // It stands before every queue of a listing.
        let is_host = |host: &&str| {
            let is_allowed = |c: u8| c.is_ascii_alphanumeric() || b"-._:[]".contains(&c);
            (1..=HOST_CHARS_MAX).contains(&host.len()) && host.bytes().all(is_allowed)
        };
        // Some proxies leave out the port there.
        let name = || host.rsplit_once(':').map(|(name, _port)| name);
        let forwarded_host =
            forwarded(headers, "x-forwarded-host").filter(|forwarded| Some(*forwarded) != name());
        let host = [forwarded_host, Some(host)].into_iter().flatten().find(is_host);
        let host = host.unwrap_or("localhost");
        Self {
            base: [scheme, "://", host, forwarded_prefix(headers).unwrap_or_default()].concat(),
            region: region.unwrap_or(REGION).to_owned(),
            account: AccountId::default(),
        }
    }

    /// The same names in the account of a broker, and in its region if it has one.
    pub(crate) fn at(self, gate: &Gate) -> Self {
        let region = gate.region().map_or(self.region, str::to_owned);
        Self { base: self.base, region, account: gate.account() }
    }

    /// The same address, as subscriptions store it.
    pub(crate) fn into_origin(self) -> Origin {
        Origin { region: self.region, account: self.account.to_string(), base_url: self.base }
    }

    /// The URL of a queue.
    pub(super) fn url(&self, queue: &str) -> String {
        format!("{}/{}/{queue}", self.base, self.account)
    }

    /// The ARN of a queue.
    pub(super) fn arn(&self, queue: &str) -> String {
        self.account.arn("sqs", &self.region, queue)
    }

    /// The ARN of a principal of an account, such as `root`.
    pub(super) fn principal(&self, account: &str, principal: &str) -> String {
        format!("arn:{}:iam::{account}:{principal}", partition(&self.region))
    }
}

/// What the first proxy wrote into a header. Scanning the few headers of a request costs less than parsing and hashing the name.
fn forwarded<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let name = headers.keys().find(|key| key.as_str() == name)?;
    Some(headers.get(name)?.to_str().ok()?.split(',').next()?.trim())
}

/// The path under which a proxy serves the broker, without a trailing slash.
pub(super) fn forwarded_prefix(headers: &HeaderMap) -> Option<&str> {
    let prefix = forwarded(headers, "x-forwarded-prefix")?.trim_end_matches('/');
    let is_plain = prefix.bytes().all(|c| c.is_ascii_alphanumeric() || b"/-._~%".contains(&c));
    (prefix.starts_with('/') && prefix.len() <= PREFIX_CHARS_MAX && is_plain).then_some(prefix)
}

/// The queue that a URL names, whatever its host; a bare name does too.
pub(super) fn of_url(url: &str) -> &str {
    let path = url[..memchr2(b'?', b'#', url.as_bytes()).unwrap_or(url.len())].trim_end_matches('/');
    &path[memrchr(b'/', path.as_bytes()).map_or(0, |slash| slash + 1)..]
}

/// The queue whose URL has this path, which ends in `ACCOUNT/NAME` or, as in ElasticMQ and LocalStack, `queue/NAME`.
pub(crate) fn of_path(path: &str) -> Option<&str> {
    let mut segments = path.trim_end_matches('/').rsplit('/');
    let (name, parent) = (segments.next()?, segments.next()?);
    (parent == "queue" || parent.parse::<AccountId>().is_ok()).then_some(name)
}

/// The last segment of a path, if it could name a queue. It may also be a proxy's prefix, so `QueueUrl` takes precedence.
pub(crate) fn last_in_path(path: &str) -> Option<&str> {
    let name = of_url(path);
    is_word(name.strip_suffix(".fifo").unwrap_or(name), NAME_BYTES_MAX).then_some(name)
}

/// The queue that an ARN names, whatever its region; None: it is no ARN of a queue.
pub(crate) fn of_arn(arn: &str) -> Option<&str> {
    let mut parts = arn.splitn(6, ':');
    let is_arn = arn.len() <= ARN_BYTES_MAX && parts.next() == Some("arn");
    let (_partition, service) = (parts.next()?, parts.next()?);
    let (_region, _account, name) = (parts.next()?, parts.next()?, parts.next()?);
    (is_arn && service == "sqs" && (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(':'))
        .then_some(name)
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

    use super::*;

    #[test]
    fn urls_have_the_address_that_the_caller_used() {
        let mut headers = HeaderMap::new();
        let names = Names::new(&headers, "mq.shop.svc:9324", false, None);
        assert_eq!(names.url("orders"), "http://mq.shop.svc:9324/000000000000/orders");
        assert_eq!(names.arn("orders"), "arn:aws:sqs:us-east-1:000000000000:orders");
        headers.insert("x-forwarded-proto", HeaderValue::from_static("https, http"));
        headers.insert("x-forwarded-host", HeaderValue::from_static("mq.example"));
        let names = Names::new(&headers, "10.0.0.1:9324", false, Some("eu-west-1"));
        assert_eq!(names.url("orders.fifo"), "https://mq.example/000000000000/orders.fifo");
        assert_eq!(names.arn("orders"), "arn:aws:sqs:eu-west-1:000000000000:orders");
        let names = Names::new(&headers, "mq.example:8443", false, None);
        assert_eq!(names.url("orders"), "https://mq.example:8443/000000000000/orders");
        headers.insert("x-forwarded-host", HeaderValue::from_str(&"long.".repeat(100)).unwrap());
        headers.insert("x-forwarded-proto", HeaderValue::from_static("gopher"));
        let names = Names::new(&headers, "10.0.0.1:9324", false, None);
        assert_eq!(names.url("orders"), "http://10.0.0.1:9324/000000000000/orders");
    }

    #[test]
    fn queues_by_url_and_by_arn() {
        for url in ["orders", "http://else/000000000000/orders", "/000000000000/orders/", "orders/?x=/y"] {
            assert_eq!(of_url(url), "orders", "{url}");
        }
        assert_eq!(of_url(""), "");
        for (path, queue) in [
            ("/000000000000/q", Some("q")),
            ("/123456789012/q/", Some("q")),
            ("/", None),
            ("/000000000000/", None),
            ("/12/q", None),
            ("/000000000000/q/r", None),
        ] {
            assert_eq!(of_path(path), queue, "{path}");
        }
        assert_eq!(of_arn("arn:aws:sqs:eu-west-1:123456789012:orders.fifo"), Some("orders.fifo"));
        for wrong in [
            "orders",
            "arn:aws:sns:eu-west-1:123456789012:orders",
            "arn:aws:sqs:eu-west-1:1:",
            "arn:aws:sqs:r:1:a:b",
        ] {
            assert_eq!(of_arn(wrong), None, "{wrong}");
        }
    }
}
