//! RS256 is tested in `e2e/clients/access`, with tokens that OpenSSL signs.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::Mac;
use serde_json::json;

use super::*;
use crate::Secret;
use crate::testing::TestIssuer;

const NOW_S: u64 = 2_000;
const CLAIMS: &str = r#"{"iss":"cluster","aud":["other","broker"],"sub":"system:serviceaccount:shop:web","iat":1000,"exp":87400,
    "kubernetes.io":{"pod":{"name":"web-0"}}}"#;

fn exchange(issuers: &[&TestIssuer], audience: &str, signing_byte: u8) -> Exchange {
    let keys = issuers.iter().map(|issuer| issuer.jwk()).collect();
    Exchange::new(Issuer { issuer: "cluster".into(), audience: audience.into(), keys }, &[signing_byte; 32])
        .unwrap()
}

#[test]
fn a_token_is_valid_for_its_lifetime_and_the_leeway() {
    for issuer in [TestIssuer::es256("k"), TestIssuer::es384("k")] {
        let (broker, token) = (exchange(&[&issuer], "broker", 1), issuer.token(CLAIMS) + "\r\n");
        let holder = broker.verify(&token, 940).unwrap();
        assert_eq!((holder.identity.as_str(), holder.pod.as_deref()), ("shop/web", Some("web-0")));
        assert_eq!(broker.verify(&token, 87_459), Ok(holder));
        assert!(matches!(broker.verify(&token, 939), Err(TokenError::Early { .. })));
        assert!(matches!(broker.verify(&token, 87_460), Err(TokenError::Expired { .. })));
    }
}

#[test]
fn wrong_claims_are_refused_with_the_remedy() {
    let issuer = TestIssuer::es256("k");
    let broker = exchange(&[&issuer], "broker", 1);
    for (old, new, expected) in [
        ("cluster", "cluster/", "use a token of \"cluster\""),
        (r#"["other","broker"]"#, r#""broker2""#, "set the audience"),
        (r#"["other","broker"]"#, "[]", "set the audience"),
        ("87400", "87401", "set expirationSeconds"),
        (r#""exp""#, r#""nbf":2061,"exp""#, "check the clocks"),
        (r#""exp""#, r#""x""#, "missing field `exp`"),
        (r#""iat""#, r#""x""#, "missing field `iat`"),
        (r#""iat""#, r#""s\u0075b":"system:serviceaccount:bank:web","iat""#, "duplicate field `sub`"),
        ("serviceaccount", "node", "sub must be"),
        ("shop:web", "shop:*", "sub must be"),
        ("shop:web", "shop/web", "sub must be"),
        ("shop:web", "shop:web:x", "sub must be"),
    ] {
        let refusal = broker.verify(&issuer.token(&CLAIMS.replace(old, new)), NOW_S).unwrap_err();
        assert!(refusal.to_string().contains(expected), "{new}: {refusal}");
    }
}

#[test]
fn only_the_configured_key_and_its_algorithm_verify() {
    let (issuer, stranger) = (TestIssuer::es256("k"), TestIssuer::es256("k"));
    let broker = exchange(&[&issuer], "broker", 1);
    let header = |alg| json!({"alg": alg, "kid": "k", "jwk": stranger.jwk()}).to_string();
    let unsigned = |alg| issuer.sign(&header(alg), CLAIMS).rsplit_once('.').unwrap().0.to_owned();
    let mac = Secret::new(&issuer.jwk().x).hmac_sha256().chain_update(unsigned("HS256")).finalize();
    for (token, expected) in [
        (unsigned("none") + ".", TokenError::Signature),
        (unsigned("ES256") + ".", TokenError::Signature),
        (unsigned("HS256") + "." + &URL_SAFE_NO_PAD.encode(mac.into_bytes()), TokenError::Signature),
        (issuer.sign(&header("RS256"), CLAIMS), TokenError::Signature),
        (stranger.sign(&header("ES256"), CLAIMS), TokenError::Signature),
        (TestIssuer::es256("new").token(CLAIMS), TokenError::UnknownKey),
        (unsigned("none"), TokenError::Malformed),
        (issuer.sign(r#"{"alg":"ES256"}"#, CLAIMS), TokenError::Malformed),
        (issuer.sign(r#"{"alg":"ES256","kid":"k","crit":["b64"]}"#, CLAIMS), TokenError::Malformed),
        (issuer.token(&(" ".repeat(TOKEN_BYTES_MAX) + CLAIMS)), TokenError::Malformed),
    ] {
        assert_eq!(broker.verify(&token, NOW_S), Err(expected), "{token}");
    }
}

#[test]
fn a_temporary_key_works_only_under_the_same_files() {
    let (issuer, next) = (TestIssuer::es256("k"), TestIssuer::es256("next"));
    let broker = exchange(&[&issuer], "broker", 1);
    let issued = broker.issue(broker.verify(&issuer.token(CLAIMS), NOW_S).unwrap(), NOW_S + 1, [1; 12]);
    assert!(!issued.session_token.contains(&issued.secret));
    let find = |at: Exchange| at.temporary_key(&issued.id, &issued.session_token, NOW_S);

    let key = find(exchange(&[&next, &issuer], "broker", 1)).unwrap();
    assert!(key.secret.hmac_aws4().finalize() == Secret::new(&issued.secret).hmac_aws4().finalize());
    assert_eq!((key.sender(), key.pod()), ("shop/web", Some("web-0")));
    assert!(find(exchange(&[&issuer], "broker", 2)).is_none());
    assert!(find(exchange(&[&issuer], "other", 1)).is_none());
    assert!(find(exchange(&[&next], "broker", 1)).is_none());
    assert!(find(exchange(&[&TestIssuer::es256("k")], "broker", 1)).is_none());
}

#[test]
fn an_altered_or_expired_key_is_refused_whether_cached_or_not() {
    let issuer = TestIssuer::es256("k");
    let broker = exchange(&[&issuer], "broker", 1);
    let holder = broker.verify(&issuer.token(CLAIMS), NOW_S).unwrap();
    let TemporaryKey { id, session_token, .. } = broker.issue(holder, NOW_S + 1, [1; 12]);
    for cached_keys in [0, 1] {
        for at in 0..session_token.len() {
            let mut altered = session_token.clone().into_bytes();
            altered[at] ^= 1;
            assert!(broker.temporary_key(&id, str::from_utf8(&altered).unwrap(), NOW_S).is_none(), "{at}");
        }
        assert!(broker.temporary_key("ASIA00", &session_token, NOW_S).is_none());
        assert!(broker.temporary_key(&id, &session_token, NOW_S + 1).is_none());
        assert_eq!(broker.cache.read().len(), cached_keys);
        assert!(broker.temporary_key(&id, &session_token, NOW_S).is_some());
    }
}

#[test]
fn tokens_and_keys_outlast_a_renamed_issuer_for_the_given_time() {
    let issuer = TestIssuer::es256("k");
    let (before, token) = (exchange(&[&issuer], "broker", 1), issuer.token(CLAIMS));
    let renamed = || Exchange { issuer: "renamed".into(), ..exchange(&[&issuer], "broker", 1) };
    let policy = json!({"formerIssuers": [{"issuer": "cluster", "until": NOW_S + 1}]});
    let after = renamed().with_policy(serde_json::from_value(policy).unwrap()).unwrap();
    for (issuing, random) in [(&before, 1), (&after, 2)] {
        let key = issuing.issue(issuing.verify(&token, NOW_S).unwrap(), NOW_S + 900, [random; 12]);
        let works = |at: &Exchange, now_s| at.temporary_key(&key.id, &key.session_token, now_s).is_some();
        assert!(works(&before, NOW_S) && works(&after, NOW_S));
        assert!(!works(&after, NOW_S + 1) && !works(&renamed(), NOW_S));
    }
    assert!(after.verify(&issuer.token(&CLAIMS.replace("cluster", "renamed")), NOW_S + 1).is_ok());
    assert!(matches!(after.verify(&token, NOW_S + 1), Err(TokenError::Issuer { .. })));
    assert_eq!(after.verify(&TestIssuer::es256("k").token(CLAIMS), NOW_S), Err(TokenError::Signature));
}
