//! The form of a request that is signed: whatever means the same has the same form.

use std::ops::Range;

use hyper::header::{GetAll, HeaderName, HeaderValue};
use memchr::memchr2;
use percent_encoding::{
    AsciiSet, NON_ALPHANUMERIC, percent_decode, percent_encode_byte, utf8_percent_encode,
};
use ring::digest::{SHA256, digest};

use super::claim::{Claim, incomplete};
use super::{Head, Refused};

/// What is written as an escape.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Enough for the canonical request of an SDK, with a session token.
const FIRST_CAPACITY: usize = 1 << 10;
const CONTENT_HASH: HeaderName = HeaderName::from_static("x-amz-content-sha256");

const UNSIGNED_BODY: Refused = incomplete(
    "X-Amz-Content-SHA256",
    "the SHA-256 of the body, or absent; this service takes no unsigned bodies",
);
const SIGNED_HEADER: &str = "a header that SignedHeaders names";
const LOST_HEADER: Refused = incomplete(SIGNED_HEADER, "sent with the request; a proxy may have removed it");
/// boto3 signs the headers of a JSON call into a URL, and leaves the action out.
const HEADER_OF_URL: Refused = incomplete(
    SIGNED_HEADER,
    "sent with the request. A URL that is used alone must have Action and sign only the host; \
     generate_presigned_url of boto3 does neither, so use botocore.auth.SigV4QueryAuth",
);

/// SHA-256 by `ring`, which unlike `sha2` has SIMD code for processors without SHA instructions.
fn sha256(bytes: &[u8]) -> [u8; 32] {
    digest(&SHA256, bytes).as_ref().try_into().expect("SHA-256 has 32 bytes")
}

/// A canonical request. It is hashed in one piece, which costs much less than forty small ones.
struct Canonical(Vec<u8>);

impl Canonical {
    fn add(&mut self, bytes: impl AsRef<[u8]>) {
        self.0.extend_from_slice(bytes.as_ref());
    }
}

/// The SHA-256 of the body, in hex digits.
pub(super) fn body_hash(head: &Head<'_>, body: &[u8]) -> Result<[u8; 64], Refused> {
    let body_hash = hex(&sha256(body));
    // The signature would not be right anyway: this is for who wonders why.
    if head.headers.get(CONTENT_HASH).is_some_and(|said| said.as_bytes() != body_hash) {
        return Err(UNSIGNED_BODY);
    }
    Ok(body_hash)
}

/// The SHA-256 of the canonical request.
pub(super) fn hash(head: &Head<'_>, claim: &Claim<'_>, body_hash: &[u8]) -> Result<[u8; 32], Refused> {
    let mut request = Canonical(Vec::with_capacity(FIRST_CAPACITY));
    request.add(head.method);
    request.add("\n");
    add_path(&mut request, head.path);
    request.add("\n");
    add_parameters(&mut request, head.query, claim.is_presigned);
    request.add("\n");
    for name in claim.signed_names() {
        let values = head.headers.get_all(name);
        if values.iter().next().is_none() {
            return Err(if claim.is_presigned { HEADER_OF_URL } else { LOST_HEADER });
        }
        add_header(&mut request, name, &values);
    }
    for part in ["\n", &claim.signed_headers, "\n"] {
        request.add(part);
    }
    request.add(body_hash);
    Ok(sha256(&request.0))
}

/// The path without `.`, `..` and doubled slashes, and with its escapes escaped once more.
fn add_path(request: &mut Canonical, path: &str) {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    for part in &parts {
        request.add("/");
        utf8_percent_encode(part, ESCAPED).for_each(|text| request.add(text));
    }
    if parts.is_empty() || path.ends_with('/') {
        request.add("/");
    }
}

/// The parameters by name, then by value, all escaped in the same way.
fn add_parameters(request: &mut Canonical, query: &str, is_presigned: bool) {
    if query.is_empty() {
        return;
    }
    let mut text = Vec::with_capacity(query.len());
    let mut add = |part: &str| -> Range<usize> {
        let start = text.len();
        escape_again(&mut text, part);
        start..text.len()
    };
    let mut pairs: Vec<_> = query
        .split('&')
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .filter(|(name, _)| !(is_presigned && *name == "X-Amz-Signature"))
        .map(|(name, value)| (add(name), add(value)))
        .collect();
    let texts = |(name, value): &(Range<usize>, Range<usize>)| (&text[name.clone()], &text[value.clone()]);
    pairs.sort_unstable_by(|one, other| texts(one).cmp(&texts(other)));
    for (at, pair) in pairs.iter().enumerate() {
        let (name, value) = texts(pair);
        request.add(if at == 0 { "" } else { "&" });
        request.add(name);
        request.add("=");
        request.add(value);
    }
}

/// Clients sign a blank as `%20` also where they send `+`.
fn escape_again(text: &mut Vec<u8>, encoded: &str) {
    for (at, piece) in encoded.split('+').enumerate() {
        if at > 0 {
            text.extend_from_slice(b"%20");
        }
        for byte in percent_decode(piece.as_bytes()) {
            match byte {
                b'-' | b'.' | b'_' | b'~' => text.push(byte),
                _ if byte.is_ascii_alphanumeric() => text.push(byte),
                _ => text.extend_from_slice(percent_encode_byte(byte).as_bytes()),
            }
        }
    }
}

/// A line with all values of a header. Runs of blanks count as one.
fn add_header(request: &mut Canonical, name: &str, values: &GetAll<'_, HeaderValue>) {
    request.add(name);
    for (at, value) in values.iter().enumerate() {
        request.add(if at == 0 { ":" } else { "," });
        // Most values have no blank, and a session token has hundreds of bytes.
        if memchr2(b' ', b'\t', value.as_bytes()).is_none() {
            request.add(value);
            continue;
        }
        let words =
            value.as_bytes().split(|byte| matches!(byte, b' ' | b'\t')).filter(|word| !word.is_empty());
        for (at, word) in words.enumerate() {
            request.add(if at == 0 { "" } else { " " });
            request.add(word);
        }
    }
    request.add("\n");
}

/// In lower case, as signatures have it.
pub(super) fn hex(hash: &[u8; 32]) -> [u8; 64] {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let pairs = hash.map(|byte| [DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 0xf)]]);
    pairs.as_flattened().try_into().expect("two digits for each byte")
}
