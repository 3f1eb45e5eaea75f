//! Signatures: requests of a real client, and what must not pass.

use cmq_access::{self as access, LENIENT};

use super::vectors::{REQUESTS, Request, SIGNED_AT_S, keys};
use super::*;

const POLICY: Policy = Policy { clock_skew_seconds: Some(300), ..LENIENT };
const JSON: &str = REQUESTS[0];
const FORM: &str = REQUESTS[2];
const PRESIGNED: &str = REQUESTS[10];

fn verdict(request: &Request) -> Result<Signer, Refused> {
    verify(&keys(), &POLICY, &request.head(SIGNED_AT_S), &request.body).map(|(_, signer)| signer)
}

/// One of the requests with one text in place of another.
fn altered(request: &str, old: &str, new: &str) -> Request {
    assert!(request.contains(old), "{old} in {request}");
    Request::read(request.replacen(old, new, 1).as_bytes()).unwrap()
}

#[test]
fn the_signature_of_a_url_is_of_no_use_in_a_header() {
    let value = |name: &str| {
        PRESIGNED.split(&format!("X-Amz-{name}=")).nth(1).unwrap().split(['&', '\n']).next().unwrap()
    };
    let (credential, signature) = (value("Credential").replace("%2F", "/"), value("Signature"));
    let headers = format!(
        "x-amz-date: {}\nauthorization: AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders=host, Signature={signature}\nhost:",
        value("Date")
    );
    let moved =
        PRESIGNED.replace(&format!("&X-Amz-Signature={signature}"), "").replacen("host:", &headers, 1);
    for expires in ["X-Amz-Expires", "X-Amz-%45xpires"] {
        let refused = verdict(&altered(&moved, "X-Amz-Expires", expires));
        assert!(
            matches!(refused, Err(Refused::IncompleteSignature { part: "X-Amz-Expires", .. })),
            "{expires}: {:?}",
            refused.map(drop)
        );
    }
}

#[test]
fn requests_of_a_real_client() {
    for text in REQUESTS {
        let request = Request::read(text.as_bytes()).unwrap();
        let is_other = text.contains("test");
        let key_id = if is_other { "test/id+1" } else { "AKIDexample" }.to_owned();
        let region = if text.contains("local_1") { "local_1" } else { "eu-west-3" }.to_owned();
        assert_eq!(super::region(&request.headers, &request.query), Some(region.as_str()), "{text}");
        let caller = verdict(&request).unwrap_or_else(|refused| panic!("{refused}: {text}"));
        assert_eq!((caller.key_id, caller.region), (key_id, region), "{text}");
    }
}

#[test]
fn only_calls_that_name_their_attempt_can_be_guarded() {
    for text in REQUESTS {
        let signed = verdict(&Request::read(text.as_bytes()).unwrap()).unwrap().signed;
        assert_eq!(signed.is_some(), text.contains("amz-sdk-request"), "{text}");
    }
    let signed = verdict(&Request::read(REQUESTS[12].as_bytes()).unwrap()).unwrap().signed.unwrap();
    let (_, signature) = REQUESTS[12].split_once("Signature=").unwrap();
    assert_eq!(format!("{:016x}", signed.signature.swap_bytes()), signature[..16]);
    assert_eq!(signed.timestamp_s, SIGNED_AT_S);
}

#[test]
fn no_signed_byte_can_be_changed() {
    let mut refused = 0;
    for text in REQUESTS {
        let unsigned = text.find("user-agent").map(|start| start..start + "user-agent: Boto3/1\n".len());
        // Different paths with dots may mean the same.
        let dotted = if text.contains("/.") { text.find('\n') } else { None };
        for at in dotted.unwrap_or(0)..text.len() {
            let mut bytes = text.as_bytes().to_vec();
            bytes[at] ^= 1;
            let Some(request) = Request::read(&bytes) else { continue };
            let is_unsigned = unsigned.as_ref().is_some_and(|range| range.contains(&at));
            let verdict = verdict(&request);
            assert_eq!(verdict.is_ok(), is_unsigned, "{at}: {}", String::from_utf8_lossy(&bytes));
            refused += usize::from(verdict.is_err());
        }
    }
    assert!(refused > 4_000, "{refused}");
}

#[test]
fn what_means_the_same_has_the_same_signature() {
    for (request, old, new) in [
        (REQUESTS[3], "a+b%2Bc%2Fd%2A%28%C3%A9%29", "%61%20b%2bc/d*(%c3%a9)"),
        (REQUESTS[3], "b=2&a-b=~x", "a-b=%7Ex&b=2"),
        (REQUESTS[4], "a=10&a&", "a=&a=10&"),
        (REQUESTS[5], "//x/./y/..//", "/x/"),
        (REQUESTS[7], "  a   b  ", "a b"),
    ] {
        assert!(verdict(&altered(request, old, new)).is_ok(), "{new}");
    }
}

#[test]
fn names_what_is_wrong() {
    use Refused::{InvalidClientTokenId, MissingAuthenticationToken, SignatureDoesNotMatch};
    let wrong = |part| Refused::IncompleteSignature { part, due: "" };
    for (request, old, new, due) in [
        (JSON, "authorization", "x-other", MissingAuthenticationToken),
        (PRESIGNED, "X-Amz-Algorithm", "Algorithm", MissingAuthenticationToken),
        (JSON, "=AKIDexample/", "=AKIDother/", InvalidClientTokenId),
        (JSON, "=AKIDexample/", "=test/id+1/", SignatureDoesNotMatch),
        (JSON, "Signature=e", "Signature=E", SignatureDoesNotMatch),
        (JSON, "Signature=eee", "Signature=", SignatureDoesNotMatch),
        (JSON, "Signature=", "Signatur=", wrong("Signature")),
        (JSON, "AWS4-HMAC-SHA256", "AWS4-ECDSA-P256-SHA256", wrong("the algorithm")),
        (PRESIGNED, "=AWS4-HMAC-SHA256", "=AWS4-ECDSA-P256-SHA256", wrong("the algorithm")),
        (JSON, "/sqs/", "/s3/", wrong("Credential")),
        (JSON, "/eu-west-3/", "//", wrong("Credential")),
        (JSON, "/20261222/", "/20261221/", wrong("Credential")),
        (JSON, "AKIDexample/", "", wrong("Credential")),
        (JSON, "20261222T200000Z", "20261322T200000Z", wrong("X-Amz-Date")),
        (JSON, "x-amz-date: ", "x-other: ", wrong("X-Amz-Date")),
        (JSON, ";host;", ";", wrong("SignedHeaders")),
        (JSON, ";host;", ";host;host;", wrong("SignedHeaders")),
        (JSON, "=content-type;host;", "=Content-Type;host;", wrong("SignedHeaders")),
        (JSON, ";x-amz-date;x-amz-target;", ";x-amz-target;x-amz-date;", wrong("SignedHeaders")),
        // A signed form that somebody turns into a call of his choice.
        (FORM, "x-amz-date", "x-amz-target: AmazonSQS.PurgeQueue\nx-amz-date", wrong("SignedHeaders")),
        (JSON, "content-type: ", "x-other: ", wrong("a header that SignedHeaders names")),
        (JSON, "user-agent: ", "x-amz-content-sha256: ", wrong("X-Amz-Content-SHA256")),
        (PRESIGNED, "Expires=900", "Expires=0", wrong("X-Amz-Expires")),
        (PRESIGNED, "Expires=900", "Expires=604801", wrong("X-Amz-Expires")),
        (PRESIGNED, "&X-Amz-Expires=900", "", SignatureDoesNotMatch),
        (PRESIGNED, "Expires=900", "%45xpires=0", wrong("X-Amz-Expires")),
        (PRESIGNED, "Expires=900", "Expires=901", SignatureDoesNotMatch),
    ] {
        let error = verdict(&altered(request, old, new)).unwrap_err();
        let text = error.to_string();
        let found = match error {
            Refused::IncompleteSignature { part, .. } => wrong(part),
            other => other,
        };
        assert_eq!(found, due, "{old} to {new}");
        for secret in ["example-secret-key", "eee2374bb7e3"] {
            assert!(!text.contains(secret), "{text}");
        }
    }
}

#[test]
fn a_url_that_signs_the_headers_of_a_json_call_is_told_what_works() {
    let headers = "SignedHeaders=content-type%3Bhost%3Bx-amz-target%3Bx-amzn-query-mode";
    let text = verdict(&altered(PRESIGNED, "SignedHeaders=host", headers)).unwrap_err().to_string();
    assert!(text.contains("SigV4QueryAuth"), "{text}");
}

#[test]
fn every_digit_of_a_signature_counts() {
    let signature = &JSON.split_once("Signature=").unwrap().1[..64];
    let changed = (0..64).map(|at| format!("{}g{}", &signature[..at], &signature[at + 1..]));
    for other in changed.chain([format!("{signature}0"), signature[..56].to_owned()]) {
        assert_eq!(
            verdict(&altered(JSON, signature, &other)),
            Err(Refused::SignatureDoesNotMatch),
            "{other}"
        );
    }
}

#[test]
fn another_secret_signs_nothing() {
    let keys = access::keys_of([("AKIDexample", "example-secret-kez")]);
    let request = Request::read(JSON.as_bytes()).unwrap();
    let verdict = verify(&keys, &POLICY, &request.head(SIGNED_AT_S), &request.body);
    assert_eq!(verdict.err(), Some(Refused::SignatureDoesNotMatch));
}

#[test]
fn signatures_count_for_a_time() {
    const ANY: Option<u64> = None;
    for (text, skew, from, to) in [
        (JSON, Some(300), Some(-300), Some(300)),
        (JSON, Some(0), Some(0), Some(0)),
        (JSON, ANY, None, None),
        (PRESIGNED, Some(300), Some(-300), Some(900)),
        (PRESIGNED, ANY, None, Some(900)),
    ] {
        let policy = Policy { clock_skew_seconds: skew, ..LENIENT };
        let request = Request::read(text.as_bytes()).unwrap();
        let is_good = |after: i64| {
            let now_s = SIGNED_AT_S.saturating_add_signed(after);
            match verify(&keys(), &policy, &request.head(now_s), &request.body) {
                Ok(_) => true,
                Err(Refused::RequestExpired { .. }) => false,
                Err(other) => panic!("{other}"),
            }
        };
        assert!(is_good(from.unwrap_or(i64::MIN)) && is_good(to.unwrap_or(i64::MAX)), "{skew:?} {text}");
        assert!(from.is_none_or(|from| !is_good(from - 1)), "{skew:?} {text}");
        assert!(to.is_none_or(|to| !is_good(to + 1)), "{skew:?} {text}");
    }
}

#[test]
fn regions_without_a_check() {
    for (credential, due) in [
        ("a/20261222/us-east-1/sqs/aws4_request", Some("us-east-1")),
        ("a/b/c/us-east-1/sqs/aws4_request", Some("us-east-1")),
        ("a/1/us-east-1/s3/aws4_request", Some("us-east-1")),
        ("a/1//sqs/aws4_request", None),
        ("a/1/<b>/sqs/aws4_request", None),
        ("a", None),
        ("", None),
    ] {
        let mut headers = HeaderMap::new();
        for slash in ["/", "%2F", "%2f"] {
            let query = format!("Action=ListQueues&X-Amz-Credential={}", credential.replace('/', slash));
            assert_eq!(region(&headers, &query), due, "{query}");
        }
        let authorization = format!("{ALGORITHM} Credential={credential},SignedHeaders=host,Signature=0");
        headers.insert(AUTHORIZATION, authorization.parse().unwrap());
        assert_eq!(region(&headers, ""), due, "{authorization}");
    }
    assert_eq!(region(&HeaderMap::new(), "Action=ListQueues"), None);
}

#[test]
fn hosts_of_http_2() {
    let mut request = Request::read(JSON.as_bytes()).unwrap();
    request.headers.remove(HOST);
    assert!(verdict(&request).is_err());
    let (mut head, ()) = hyper::Request::post("http://127.0.0.1:9324/").body(()).unwrap().into_parts();
    head.headers = request.headers;
    name_host(&mut head);
    request.headers = head.headers;
    assert!(verdict(&request).is_ok());
}

#[test]
fn urls_without_an_expiry_count_within_the_clock_skew() {
    const QUERY: &str = "Action=PurgeQueue&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Date=20261222T200000Z\
        &X-Amz-Credential=AKIDexample%2F20261222%2Feu-west-3%2Fsqs%2Faws4_request&X-Amz-SignedHeaders=host";
    let mut headers = HeaderMap::new();
    headers.insert(HOST, HeaderValue::from_static("mq"));
    headers.insert("x-forwarded-prefix", HeaderValue::from_static("/mq"));
    for (variant, signature) in [
        ("plain", "cb81434ddfea34590217bc98a9432b71bb78a8a10361c24959b3e0c8c48e1152"),
        ("unsigned payload", "754235da634f2a79aec6f6f8d9b9fb8de6e926b590472f8dba8c8df3edd4493b"),
        ("stripped prefix", "75754fd1f7fe8b236de7acef460a7ca1f62a22f30a79cf4185cd46434939f809"),
    ] {
        let query = format!("{QUERY}&X-Amz-Signature={signature}");
        let verdict = |path, after_s: u64| {
            let head =
                Head { method: "GET", path, query: &query, headers: &headers, now_s: SIGNED_AT_S + after_s };
            verify(&keys(), &POLICY, &head, b"").map(drop)
        };
        assert_eq!(verdict("/jobs", 300), Ok(()), "{variant}");
        assert_eq!(verdict("/other", 0), Err(Refused::SignatureDoesNotMatch), "{variant}");
        assert!(matches!(verdict("/jobs", 301), Err(Refused::RequestExpired { .. })), "{variant}");
    }
}
