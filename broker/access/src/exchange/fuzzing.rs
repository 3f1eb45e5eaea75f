//! Tokens and session tokens. No mutation passes a signature, so each input also goes to the parser behind that check.

use cmq_admin::access::{Issuer, Jwk};
use cmq_base::fuzzing::{Target, texts_as_seeds};

use super::{Exchange, Holder, Session};

pub(crate) const TOKEN: Target =
    Target { name: "identity_token", run: token, seeds: || texts_as_seeds(&TOKENS) };
pub(crate) const SESSION: Target =
    Target { name: "session_token", run: session, seeds: || texts_as_seeds(&SESSIONS) };

const NOW_S: u64 = 100;
const TOKENS: [&str; 2] = [
    "eyJhbGciOiJFUzI1NiIsImtpZCI6ImsifQ.e30.AAAA",
    r#"{"iss":"i","aud":["a"],"sub":"system:serviceaccount:shop:web","iat":99,"exp":999,"kubernetes.io":{"pod":{"name":"web-0"}}}"#,
];
const SESSIONS: [&str; 2] = ["1:3e7:1f:shop/web:web-0", "1:3e7:1f:shop/web::AAAA"];

fn exchange() -> Exchange {
    let (x, y) = ("A".repeat(43), "A".repeat(43));
    let key = Jwk { kid: "k".into(), kty: "EC".into(), crv: "P-256".into(), x, y, ..Jwk::default() };
    Exchange::new(Issuer { issuer: "i".into(), audience: "a".into(), keys: vec![key] }, &[7; 32])
        .expect("the issuer is valid")
}

fn token(input: &[u8]) {
    let exchange = exchange();
    assert!(exchange.verify(&String::from_utf8_lossy(input), NOW_S).is_err());
    if let Ok(holder) = exchange.check_claims(input, 0, NOW_S) {
        let session = Session { holder: Holder { token_id: None, ..holder }, expires_s: NOW_S };
        assert!(session.encode().bytes().all(|byte| byte.is_ascii_graphic()));
        assert_eq!(Session::decode(&session.encode()), Some(session));
    }
}

fn session(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    assert!(exchange().temporary_key("ASIA", &text, NOW_S).is_none());
    if let Some(session) = Session::decode(&text) {
        assert_eq!(Session::decode(&session.encode()), Some(session));
    }
}
