//! AWS Signature Version 4 for outgoing requests. It covers the body, so that the server refuses one that was damaged on its way.

use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use http::Request;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha2::{Digest, Sha256};
use time::OffsetDateTime;
use time::macros::format_description;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const IN_PATH: &AsciiSet = &IN_QUERY.remove(b'/');

/// Path and query in the form that is signed.
pub fn target(path: &str, query: &[(&str, &str)]) -> String {
    let pair = |(name, value): &(&str, &str)| format!("{name}={}", utf8_percent_encode(value, IN_QUERY));
    let mut pairs: Vec<_> = query.iter().map(pair).collect();
    pairs.sort();
    let mark = if pairs.is_empty() { "" } else { "?" };
    format!("{}{mark}{}", utf8_percent_encode(path, IN_PATH), pairs.join("&"))
}

/// An access key, and where it is used.
pub struct Signer {
    /// The access key id.
    pub id: String,
    /// The secret access key.
    pub secret: String,
    /// The session token of temporary credentials.
    pub token: Option<String>,
    /// The region, such as `eu-west-3`.
    pub region: String,
    /// The signing name of the service, such as `s3`.
    pub service: &'static str,
}

impl Signer {
    /// Signs a request to a [`target`]. `now` is in UTC.
    pub fn sign(&self, request: &mut Request<Bytes>, now: OffsetDateTime) -> http::Result<()> {
        let stamp = now.format(format_description!("[year][month][day]T[hour][minute][second]Z"));
        let (stamp, body) = (stamp.expect("a time has all these parts"), sha256(request.body()));
        let token = self.token.iter().map(|token| ("x-amz-security-token", token));
        for (name, value) in token.chain([("x-amz-content-sha256", &body), ("x-amz-date", &stamp)]) {
            request.headers_mut().insert(name, value.try_into()?);
        }
        let headers = request.headers();
        // A proxy may change how the length is told.
        let mut names: Vec<_> =
            headers.keys().map(|name| name.as_str()).filter(|name| *name != "content-length").collect();
        names.sort_unstable();
        let line = |name: &&str| format!("{name}:{}\n", String::from_utf8_lossy(headers[*name].as_bytes()));
        let (lines, names): (String, _) = (names.iter().map(line).collect(), names.join(";"));
        let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
        let canonical = format!("{}\n{path}\n{query}\n{lines}\n{names}\n{body}", request.method());

        let scope = format!("{}/{}/{}/aws4_request", &stamp[..8], self.region, self.service);
        let key =
            scope.split('/').fold(format!("AWS4{}", self.secret).into_bytes(), |key, part| hmac(&key, part));
        let signed = format!("{ALGORITHM}\n{stamp}\n{scope}\n{}", sha256(canonical.as_bytes()));
        let (id, signature) = (&self.id, base16ct::lower::encode_string(&hmac(&key, &signed)));
        let value =
            format!("{ALGORITHM} Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}");
        request.headers_mut().insert("authorization", value.try_into()?);
        Ok(())
    }
}

fn sha256(bytes: &[u8]) -> String {
    base16ct::lower::encode_string(&Sha256::digest(bytes))
}

fn hmac(key: &[u8], text: &str) -> Vec<u8> {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.chain_update(text).finalize().into_bytes().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_signed_as_botocore_signs_it() {
        let token = Some("to/ken=".into());
        let signer = Signer {
            id: "id".into(),
            secret: "se/cret".into(),
            token,
            region: "eu-west-3".into(),
            service: "s3",
        };
        let target = target("/b/a é+~", &[("uploadId", "x/y= z"), ("partNumber", "2")]);
        let mut request = Request::put(target).header("host", "s3.example:9000").body("body".into()).unwrap();
        signer.sign(&mut request, time::macros::datetime!(2030-01-31 03:00 UTC)).unwrap();
        assert_eq!(
            request.headers()["authorization"],
            "AWS4-HMAC-SHA256 Credential=id/20300131/eu-west-3/s3/aws4_request, \
             SignedHeaders=host;x-amz-content-sha256;x-amz-date;x-amz-security-token, \
             Signature=056e84dc084f308011af68cac2e9f290ab603b2a72732f6b62c831ad4f4af0b0"
        );
    }
}
