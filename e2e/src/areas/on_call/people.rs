//! `spec.people`, with an issuer that is only a key of this test.

use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use serde_json::json;

use super::fails_with;
use crate::areas::teams::{curl, forwarded_address};
use crate::failure::Result;
use crate::scene::{READY_MAX_SECONDS, Scene};
use crate::{check, command, kubectl, wait};

const BROKER: &str = "staff";
/// Nothing calls it, because the spec has the keys.
const ISSUER: &str = "https://issuer.invalid";
/// Seconds in which a kubelet updates a mounted Secret, with room for a busy machine.
const RELOAD_SECONDS: u64 = 180;

/// The Service serves the sign-in, a viewer lists queues and reads no message, and a changed role needs no restart.
pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    let (kubectl, (jwks, token)) = (&scene.kubectl, keys_and_token());
    let roles = |role: &str| json!([{ "group": "support", "role": role }]);
    let people = json!({ "issuer": ISSUER, "clientId": "cmq", "jwks": jwks, "roles": roles("view") });
    kubectl.declare("Broker", BROKER, json!({ "storage": { "size": "1Gi" }, "people": people }))?;
    kubectl.declare(
        "Queue",
        "tickets",
        json!({ "brokerRef": { "name": BROKER }, "deletionPolicy": "Delete" }),
    )?;
    scene.settle("queue", "tickets", 2 * READY_MAX_SECONDS)?;
    let (_, broker) = scene.settle("broker", BROKER, READY_MAX_SECONDS)?;
    check::same(
        "the first deadline",
        &"InternalCertificate",
        &kubectl::text(&broker, "/status/deadlines/0/name"),
    )?;

    let service = format!("{BROKER}-cmq-console");
    let path = format!(
        "/api/v1/namespaces/{}/services/http:{service}:people/proxy/sign-in.json",
        kubectl.namespace()
    );
    let sign_in = || kubectl.run(&["get", "--raw", &path]);
    wait::until("the Service serves the sign-in", 60, sign_in, |text| text.contains(ISSUER))?;

    let pod = || {
        kubectl.get("pod", &format!("{BROKER}-cmq-0")).map(|pod| {
            (pod["metadata"]["uid"].clone(), pod["status"]["containerStatuses"][0]["restartCount"].clone())
        })
    };
    // The API server's proxy would drop the token.
    let mut forward = Command::new("kubectl");
    forward.args(["--namespace", kubectl.namespace(), "port-forward", "--address=127.0.0.1"]);
    command::while_serving(forward.args([&format!("service/{service}"), ":9328"]), |line| {
        let url = format!("http://{}/api/v1/queues", forwarded_address(line)?);
        let get = |path: &str| curl(&["--oauth2-bearer", &token, &format!("{url}{path}")]);
        fails_with(curl(&[&url]), "error: 401")?;
        check::that(get("")?.contains("\"tickets\""), "a viewer does not see the queue")?;
        fails_with(get("/tickets/messages"), "error: 403")?;

        let before = pod()?;
        kubectl.patch("broker", BROKER, &json!({ "spec": { "people": { "roles": roles("read") } } }))?;
        let (took, _) = wait::until("the new role", RELOAD_SECONDS, || get("/tickets/messages"), |_| true)?;
        check::fact(format!("a changed role took effect after {:.0} s", took.as_secs_f64()));
        check::same("the pod and its restarts", &before, &pod()?)
    })
}

/// The key set of a new key, and an ID token of the group `support` that it has signed.
fn keys_and_token() -> (String, String) {
    let random = SystemRandom::new();
    let document = EcdsaKeyPair::generate_pkcs8(&ES256, &random).expect("the system has random bytes");
    let key = EcdsaKeyPair::from_pkcs8(&ES256, document.as_ref(), &random).expect("the key was just made");
    // The first byte says that both coordinates follow.
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let jwk =
        json!({ "kid": "test", "kty": "EC", "crv": "P-256", "x": BASE64.encode(x), "y": BASE64.encode(y) });

    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let claims = json!({
        "iss": ISSUER, "aud": "cmq", "sub": "viewer", "email": "viewer@example.com", "groups": ["support"],
        "iat": now, "exp": now + 3_600,
    });
    let parts = [json!({ "alg": "ES256", "kid": "test" }), claims];
    let signed = parts.map(|part| BASE64.encode(part.to_string())).join(".");
    let signature = key.sign(&random, signed.as_bytes()).expect("the system has random bytes");
    (json!({ "keys": [jwk] }).to_string(), format!("{signed}.{}", BASE64.encode(signature)))
}
