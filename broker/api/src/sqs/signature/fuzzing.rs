//! Signed requests.

use cmq_access::LENIENT;
use cmq_base::fuzzing::{Target, texts_as_seeds};
use hyper::header::{AUTHORIZATION, HeaderValue};

use super::claim::{ALGORITHM, Claim};
use super::vectors::{REQUESTS, Request, SIGNED_AT_S, keys};
use super::{Refused, canonical, hex, region, sign, verify};

pub(crate) const SIGNATURE: Target =
    Target { name: "sqs_signature", run: signature, seeds: || texts_as_seeds(&REQUESTS) };

fn signature(input: &[u8]) {
    let Some(mut request) = Request::read(input) else { return };
    let said = region(&request.headers, &request.query).map(str::to_owned);
    match verify(&keys(), &LENIENT, &request.head(SIGNED_AT_S), &request.body) {
        Ok((_, caller)) => assert_eq!(said, Some(caller.region)),
        Err(Refused::SignatureDoesNotMatch) => {
            let Some(authorization) = signed_rightly(&request) else { return };
            request.headers.insert(AUTHORIZATION, authorization);
            let keys = keys();
            let caller = verify(&keys, &LENIENT, &request.head(SIGNED_AT_S), &request.body);
            assert_eq!(caller.map(|(_, caller)| caller.region).ok(), said, "only the signature was wrong");
        }
        Err(_) => return,
    }
    request.body.push(b'x');
    assert!(verify(&keys(), &LENIENT, &request.head(SIGNED_AT_S), &request.body).is_err());
}

/// The header with the signature that the request should have. None where another header would change what is signed.
fn signed_rightly(request: &Request) -> Option<HeaderValue> {
    let head = request.head(SIGNED_AT_S);
    let claim = Claim::read(&head).ok()?;
    if claim.is_presigned || claim.signed_names().any(|name| name == AUTHORIZATION) {
        return None;
    }
    let credential = claim.credential(super::SERVICE).ok()?;
    let hash = canonical::hash(&head, &claim, &canonical::body_hash(&head, &request.body).ok()?).ok()?;
    let signature = sign(&keys().find(credential.key_id)?.secret, &credential, &claim.stamp, &hash);
    let (id, scope, names) = (credential.key_id, credential.scope, &claim.signed_headers);
    let signature = hex(&signature);
    let signature = String::from_utf8_lossy(&signature);
    let text = format!("{ALGORITHM} Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}");
    HeaderValue::from_bytes(text.as_bytes()).ok()
}
