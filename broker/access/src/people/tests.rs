//! Tokens against an issuer on loopback.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use cmq_admin::people::{Role, RoleBinding};
use cmq_base::testing::until;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::*;
use crate::settings::read_people;
use crate::testing::TestIssuer;

/// Serves a discovery document and keys, or status 502 while it has none.
#[derive(Clone)]
struct Issuer {
    url: String,
    keys: Arc<Mutex<Option<Value>>>,
    fetches: Arc<AtomicUsize>,
}

impl Issuer {
    async fn start(key: &TestIssuer) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let issuer = Self { url, keys: Arc::default(), fetches: Arc::default() };
        issuer.publish(key);
        tokio::spawn(issuer.clone().serve(listener));
        issuer
    }

    async fn serve(self, listener: TcpListener) {
        loop {
            let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
            let request = lines.next_line().await.unwrap().unwrap_or_default();
            while lines.next_line().await.unwrap().is_some_and(|line| !line.is_empty()) {}
            let keys = self.keys.lock().clone();
            let (status, body) = match keys {
                None => (502, json!({})),
                Some(keys) if request.starts_with("GET /keys ") => (200, keys),
                Some(_) => {
                    assert!(request.starts_with("GET /.well-known/openid-configuration "), "{request}");
                    self.fetches.fetch_add(1, Ordering::Relaxed);
                    let keys = format!("{}keys", self.url);
                    (
                        200,
                        json!({"issuer": self.url, "jwks_uri": keys, "token_endpoint": "https://tokens.test/t"}),
                    )
                }
            };
            let response = format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}");
            _ = lines.get_mut().write_all(response.as_bytes()).await;
        }
    }

    fn publish(&self, key: &TestIssuer) {
        *self.keys.lock() = Some(json!({"keys": [{"kty": "RSA", "use": "enc", "kid": null}, key.jwk()]}));
    }
}

fn people(issuer: &str) -> People {
    let roles =
        [("all", Role::Read, None), ("shop", Role::View, Some("shop")), ("bank", Role::Admin, Some("bank"))];
    let roles = roles.map(|(group, role, namespace)| RoleBinding {
        group: group.into(),
        role,
        namespace: namespace.map(Into::into),
    });
    People::new(issuer.into(), "cmq".into(), roles.into())
}

/// Also returns what the last fetch has reported.
fn start(people: People) -> (SignIn, Arc<AtomicBool>) {
    let (sign_in, is_up) = (SignIn::new(Settings::new(people).unwrap()), Arc::new(AtomicBool::new(true)));
    let (fetching, report) = (sign_in.clone(), is_up.clone());
    tokio::spawn(async move { fetching.fetch_keys(|is_up| report.store(is_up, Ordering::Relaxed)).await });
    (sign_in, is_up)
}

/// Valid claims, except for `changes`, in which a null removes a claim.
fn claims(issuer: &str, changes: &Value) -> String {
    let now_s = wall_clock::now().as_secs();
    let mut claims = json!({"iss": issuer, "aud": "cmq", "iat": now_s, "exp": now_s + 600, "email": "a@example.com", "groups": ["all"]});
    claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    claims.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    claims.to_string()
}

/// Repeats a call that a busy machine has kept from getting the keys in time.
async fn verdict(sign_in: &SignIn, token: &str) -> Result<SignedIn, SignInError> {
    for _ in 0..10 {
        match sign_in.verify(token).await {
            Err(SignInError::IssuerUnavailable(why)) if why.contains("not responded yet") => {}
            verdict => return verdict,
        }
    }
    panic!("no fetch has ended");
}

const ISSUER: &str = "https://login.test";

fn with_inline_key(key: &TestIssuer) -> SignIn {
    let mut people = people(ISSUER);
    people.jwks = Some(json!({"keys": [key.jwk()]}).to_string());
    SignIn::new(Settings::new(people).unwrap())
}

#[tokio::test]
async fn a_refusal_says_why() {
    let key = TestIssuer::es256("k");
    let (sign_in, valid) = (with_inline_key(&key), claims(ISSUER, &json!({})));
    let changed = |changes| key.token(&claims(ISSUER, &changes));
    for (token, why) in [
        (changed(json!({"iss": "https://login.test/"})), "issuer is"),
        (changed(json!({"aud": ["other"]})), "audience is"),
        (changed(json!({"aud": ["cmq", "wiki"], "azp": "wiki"})), "audience is [\"wiki\"]"),
        (changed(json!({"exp": 1_000})), "the token expired"),
        (changed(json!({"exp": null})), "missing field `exp`"),
        (changed(json!({"nbf": u32::MAX})), "check the clocks"),
        (changed(json!({"email": null})), "nameClaim"),
        (changed(json!({"email": "a\nb"})), "nameClaim"),
        (changed(json!({"email_verified": false})), "has not verified"),
        (key.sign(r#"{"alg":"none"}"#, &valid), "the algorithm"),
        (key.sign(r#"{"alg":"HS256","kid":"k"}"#, &valid), "its algorithm"),
        (TestIssuer::es256("k").token(&valid), "signature is wrong"),
        (TestIssuer::es256("other").token(&valid), "not one of the issuer"),
        ("0123456789abcdef".into(), "takes no console key"),
    ] {
        let error = sign_in.verify(&token).await.unwrap_err().to_string();
        assert!(error.contains(why), "{why}: {error}");
    }
}

#[tokio::test]
async fn a_person_has_the_highest_role_of_their_groups_in_each_scope() {
    let key = TestIssuer::es256("k");
    let sign_in = with_inline_key(&key);
    let scopes = async |groups| {
        let person = sign_in.verify(&key.token(&claims(ISSUER, &json!({"groups": groups})))).await.unwrap();
        person.scopes.map(|scopes| json!(Vec::from_iter(scopes.iter().map(|it| (&it.namespace, it.role)))))
    };
    assert_eq!(sign_in.origins(), [ISSUER, "https:"]);
    assert_eq!(scopes(json!("shop")).await, Ok(json!([["shop", "view"]])));
    assert_eq!(
        scopes(json!(["shop", "other", "bank", "all"])).await,
        Ok(json!([[null, "read"], ["bank", "admin"], ["shop", "read"]]))
    );
    assert!(scopes(json!(["All", "shop "])).await.unwrap_err().contains("no group in the claim"));
    assert!(scopes(json!(null)).await.unwrap_err().contains("lists no groups"));
}

#[tokio::test]
async fn a_new_key_counts_at_once_and_known_keys_outlast_an_outage() {
    let [old, new, next] = ["old", "new", "next"].map(TestIssuer::es256);
    let issuer = Issuer::start(&old).await;
    let (sign_in, is_up) = start(people(&issuer.url));
    let verify =
        async |key: &TestIssuer| verdict(&sign_in, &key.token(&claims(&issuer.url, &json!({})))).await;
    assert_eq!(verify(&old).await.unwrap().name, "a@example.com");
    assert_eq!(sign_in.origins(), [issuer.url.trim_end_matches('/'), "https://tokens.test"]);

    issuer.publish(&new);
    verify(&new).await.unwrap();
    assert_eq!(verify(&old).await, Err(SignInError::UnknownKey));

    *issuer.keys.lock() = None;
    assert!(verify(&next).await.unwrap_err().to_string().contains("status 502"));
    until("the report of the outage", || !is_up.load(Ordering::Relaxed)).await;
    verify(&new).await.unwrap();
    let mut changed = people(&issuer.url);
    changed.roles.remove(0);
    sign_in.set(Settings::new(changed).unwrap());
    assert!(verify(&new).await.unwrap().scopes.is_err());

    // The keys of one issuer do not vouch for another.
    let other = format!("{}other", issuer.url);
    sign_in.set(Settings::new(people(&other)).unwrap());
    let refused = verdict(&sign_in, &new.token(&claims(&other, &json!({})))).await;
    assert!(matches!(refused, Err(SignInError::IssuerUnavailable(_))), "{refused:?}");
}

#[tokio::test]
async fn unknown_keys_cause_few_fetches_and_hold_up_nobody() {
    let key = TestIssuer::es256("k");
    let issuer = Issuer::start(&key).await;
    let (begun, (sign_in, _)) = (Instant::now(), start(people(&issuer.url)));
    let [valid, unknown] =
        [&key, &TestIssuer::es256("x")].map(|it| it.token(&claims(&issuer.url, &json!({}))));
    verdict(&sign_in, &valid).await.unwrap();
    let mut calls = tokio::task::JoinSet::new();
    for _ in 0..100 {
        let (sign_in, unknown) = (sign_in.clone(), unknown.clone());
        calls.spawn(async move { sign_in.verify(&unknown).await });
    }
    let first = calls.join_next().await.unwrap().unwrap();
    assert!(matches!(first, Err(SignInError::IssuerUnavailable(_))), "{first:?}");
    sign_in.verify(&valid).await.unwrap();
    assert!(calls.join_all().await.iter().all(Result::is_err));
    assert!(issuer.fetches.load(Ordering::Relaxed) as u64 <= 1 + begun.elapsed().as_secs());
}

#[tokio::test]
async fn an_issuer_must_have_the_name_that_the_file_gives_it() {
    let key = TestIssuer::es256("k");
    let issuer = Issuer::start(&key).await;
    let without_slash = issuer.url.trim_end_matches('/');
    let error =
        verdict(&start(people(without_slash)).0, &key.token(&claims(without_slash, &json!({})))).await;
    assert!(error.unwrap_err().to_string().contains(&format!("calls itself {:?}", issuer.url)));
}

#[test]
fn an_invalid_file_names_its_field() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let valid =
        "issuer: https://login.test\nclientId: cmq\nroles:\n- group: dev\n  role: read\n  namespace: shop\n";
    let problem = |text: &str| {
        std::fs::write(file.path(), text).unwrap();
        read_people(file.path()).err().map(|error| error.to_string())
    };
    assert_eq!(problem(valid), None);
    assert_eq!(problem(&format!("\u{feff}{}", valid.replace('\n', "\r\n"))), None);
    for (old, new, expected) in [
        ("https", "http", "issuer must be an https URL"),
        ("clientId", "clientID", "clientID"),
        ("role: read", "role: write", "operate"),
        ("shop", "", "roles[0].namespace"),
        ("shop", "'*'", "roles[0].namespace"),
        ("namespace", "namespaces", "namespaces"),
        ("roles:", "scopes: [email]\nroles:", "includes openid"),
        ("roles:", "caBundle: ca.crt\nroles:", "caBundle must hold"),
        ("roles:", "jwks: '{\"keys\": []}'\nroles:", "jwks has no usable key"),
    ] {
        let problem = problem(&valid.replace(old, new)).unwrap_or_default();
        assert!(problem.contains(expected), "{expected}: {problem}");
    }
}
