//! What temporary keys and grants cost, against a static key for all queues, on the same broker.

use std::path::Path;
use std::{fs, slice};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cmq_harness::error::{Error, Result};
use cmq_harness::http;
use cmq_harness::process::Server;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::json;
use time::OffsetDateTime;

use super::{Bench, alternate};
use crate::cmq;
use crate::contender::broker::ProductionClient;
use crate::contender::{Load, run};
use crate::report::{Bound, Section, spread};
use crate::signer::{Credentials, Signer};
use crate::stats::Series;
use crate::tls::Certificate;

const QUEUE: &str = "orders";
/// Grants of the queue. That of the caller is checked last.
const GRANTS: usize = 8;
const RATIO_MIN: f64 = 0.95;

/// Compares the two kinds of keys on single messages, where the cost of a request weighs most.
///
/// # Errors
/// The broker does not start, or a request fails.
pub async fn measure(bench: &Bench) -> Result<Section> {
    let tls = Certificate::create(bench.dir.path().join("tls"))?;
    let static_key =
        Credentials { id: "AKIDbench".into(), secret: "a-secret-of-the-benchmark".into(), token: None };
    let token = write_files(bench.dir.path(), &static_key)?;
    let flags =
        [("client-tls", "tls"), ("identity", ""), ("access-keys", "keys.yaml"), ("manifests", "queue.yaml")]
            .map(|(flag, name)| format!("--{flag}={}", bench.dir.path().join(name).display()));
    let broker = bench.start_broker_with("access", &flags.each_ref().map(String::as_str)).await?;
    let temporary_key = exchange(&broker, &tls, &token).await?;

    let how = format!(
        "Messages a second by signed SQS over TLS, at a queue with {GRANTS} grants; {} pairs of rounds.",
        bench.pairs
    );
    let mut section =
        Section::new("Temporary keys and grants", how, &["Load", "Static key", "Temporary key", "Ratio"]);
    for load in [Load::Send, Load::Cycle] {
        let pairs = alternate(
            bench.pairs,
            &[&broker],
            async || rate(bench, &broker, &tls, &static_key, load).await,
            async || rate(bench, &broker, &tls, &temporary_key, load).await,
        )
        .await?;
        let series = |figure: fn(&(f64, f64)) -> f64| pairs.iter().map(figure).collect::<Series>();
        let (fixed, temporary, ratio) =
            (series(|pair| pair.0), series(|pair| pair.1), series(|pair| pair.1 / pair.0));
        section.row([load.name().into(), spread(&fixed, 0), spread(&temporary, 0), spread(&ratio, 2)]);
        section.gate(
            &format!("{}: temporary to static key", load.name()),
            ratio.median(),
            Bound::AtLeast(RATIO_MIN),
        );
    }
    // An instrumented broker writes its profile only at an orderly stop.
    broker.stop().await?;
    Ok(section)
}

/// Runs one round, and leaves the queue empty.
async fn rate(
    bench: &Bench,
    broker: &Server,
    tls: &Certificate,
    key: &Credentials,
    load: Load,
) -> Result<f64> {
    let mut clients = Vec::new();
    for _ in 0..bench.plan.connections {
        clients.push(ProductionClient::connect(broker.client, tls, key, QUEUE, load).await?);
    }
    let sample = run(clients, load, bench.plan, slice::from_ref(broker)).await?;
    let purge = Signer::new(key).request("PurgeQueue", &json!({"QueueUrl": QUEUE}).to_string().into());
    tls.connect(broker.client).await?.call(&purge).await?;
    Ok(sample.round.rate())
}

/// Writes the broker's files, and returns a token that it accepts.
fn write_files(dir: &Path, static_key: &Credentials) -> Result<String> {
    let (random, algorithm) = (SystemRandom::new(), &ECDSA_P256_SHA256_FIXED_SIGNING);
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).expect("the system has random bytes");
    let pair = EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).expect("the key was just made");
    let [x, y] = [1..33, 33..65].map(|range| URL_SAFE_NO_PAD.encode(&pair.public_key().as_ref()[range]));
    let key = json!({"kid": "k", "kty": "EC", "crv": "P-256", "x": x, "y": y});
    let grant = |number| json!({"serviceAccount": format!("worker-{number}"), "rights": ["send", "receive", "manage"]});
    let queue = json!({
        "apiVersion": "cmq.dev/v1alpha1",
        "kind": "Queue",
        "metadata": {"namespace": "shop", "name": QUEUE},
        "spec": {"grants": Vec::from_iter((1..=GRANTS).map(grant))},
    });
    for (name, text) in [
        ("issuer.yaml", json!({"issuer": "bench", "audience": "cmq", "keys": [key]}).to_string()),
        ("signing.key", format!("{:032x}", fastrand::u128(..))),
        ("keys.yaml", json!([{"id": static_key.id, "secret": static_key.secret}]).to_string()),
        ("queue.yaml", queue.to_string()),
    ] {
        fs::write(dir.join(name), text).map_err(Error::io(format!("cannot write {name}")))?;
    }

    let now_s = OffsetDateTime::now_utc().unix_timestamp();
    let claims = json!({
        "iss": "bench", "aud": "cmq", "iat": now_s, "exp": now_s + 600,
        "sub": format!("system:serviceaccount:shop:worker-{GRANTS}"),
        "kubernetes.io": {"pod": {"name": "worker-7d4b9c6f58-x2k9q"}},
    });
    let signed = [json!({"alg": "ES256", "kid": "k"}), claims]
        .map(|part| URL_SAFE_NO_PAD.encode(part.to_string()))
        .join(".");
    let signature = pair.sign(&random, signed.as_bytes()).expect("the system has random bytes");
    Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

async fn exchange(broker: &Server, tls: &Certificate, token: &str) -> Result<Credentials> {
    let form = format!("Action=AssumeRoleWithWebIdentity&WebIdentityToken={token}");
    let mut connection = tls.connect(broker.client).await?;
    let xml = String::from_utf8_lossy(connection.call(&http::post("/", cmq::FORM, form.as_bytes())).await?)
        .into_owned();
    let element = |name: &str| {
        let text = xml.split_once(&format!("<{name}>")).and_then(|(_, rest)| rest.split('<').next());
        text.map(str::to_owned).ok_or_else(|| Error::refused("the token exchange", xml.as_bytes()))
    };
    Ok(Credentials {
        id: element("AccessKeyId")?,
        secret: element("SecretAccessKey")?,
        token: Some(element("SessionToken")?),
    })
}
