//! `status.deadlines`, and the condition that tells a person to act.

use cmq_operator::pki::certificate;
use serde_json::{Value, json};

use super::trust::{skip_days, with_client_tls};
use super::{annotate, broker, condition, decoded, events, get, ready, secret, set, text};
use crate::cluster::api::issuer::ISSUER;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

fn deadlines(world: &World) -> Vec<Value> {
    get(world, "Broker", "bus")["status"]["deadlines"].as_array().cloned().unwrap_or_default()
}

fn names(world: &World) -> String {
    Vec::from_iter(deadlines(world).iter().map(|deadline| text(&deadline["name"]))).join(" ")
}

fn time(world: &World, name: &str) -> String {
    text(&deadlines(world).iter().find(|deadline| deadline["name"] == name).expect("it is listed")["time"])
}

fn entry(world: &World, secret: &str, key: &str) -> String {
    decoded(&get(world, "Secret", secret)["data"][key])
}

fn expiry(world: &World, secret: &str, key: &str) -> String {
    certificate::read(&entry(world, secret, key)).unwrap().not_after.to_string()
}

fn is_quiet(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True CertificatesValid");
}

/// Sees that the condition says this.
fn warns(world: &World, part: &str) {
    assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True DeadlineNear");
    let status = get(world, "Broker", "bus")["status"].take();
    assert!(status["conditions"].to_string().contains(part), "{status:#}");
}

/// Puts a copy of the pods' certificate into the Secret `signing`, where nobody renews it.
fn give_signing_certificate(world: &World) {
    let [leaf, key] = ["tls.crt", "tls.key"].map(|key| entry(world, "bus-cmq-tls", key));
    secret(world, "signing", &[("tls.crt", &leaf), ("tls.key", &key)]);
}

fn plain(world: &World) {
    broker(world, "bus", json!({}));
}

const NOTICE: Scenario = Scenario::new(
    "deadlines: the notice of a new CA for clients",
    &[
        |world| {
            assert_eq!(
                names(world),
                "InternalCertificate InternalAuthority ClientCertificate ClientAuthority"
            );
            assert_eq!(time(world, "ClientCertificate"), expiry(world, "bus-cmq-client-tls", "tls.crt"));
            assert_eq!(time(world, "ClientAuthority"), expiry(world, "bus-cmq-ca", "ca.crt"));
            is_quiet(world);
            skip_days(world, 731);
        },
        |world| {
            let change = time(world, "ClientAuthorityChange");
            assert_eq!(change[..19], entry(world, "bus-cmq-ca", "next.after")[..19]);
            warns(world, &format!("from {} on: let all clients load ca.crt again", &change[..10]));
            ready(world, "Queue", &["work"]);
            skip_days(world, 91);
        },
    ],
    |world| {
        is_quiet(world);
        assert!(!names(world).contains("Change"));
        assert_eq!(time(world, "ClientAuthority"), expiry(world, "bus-cmq-ca", "ca.crt"));
        assert_eq!(events(world, "DeadlineNear")[0]["type"], "Warning");
    },
)
.after(&[with_client_tls]);

pub(super) const SCENARIOS: &[Scenario] = &[
    NOTICE,
    Scenario::new(
        "deadlines: nobody renews the certificate that signs SNS messages",
        &[
            |world| {
                set(
                    world,
                    "Broker",
                    "bus",
                    "/spec/push",
                    json!({ "snsSigningSecretRef": { "name": "signing" } }),
                )
            },
            |world| {
                assert_eq!(time(world, "SnsSigningCertificate"), expiry(world, "signing", "tls.crt"));
                is_quiet(world);
                skip_days(world, 76);
            },
            |world| {
                warns(world, "SnsSigningCertificate expires on");
                give_signing_certificate(world);
            },
        ],
        is_quiet,
    )
    .after(&[plain, give_signing_certificate]),
    Scenario::new("deadlines come near during a pause", &[|world| skip_days(world, 76)], |world| {
        warns(world, "InternalCertificate expires on");
    })
    .after(&[plain, |world| annotate(world, "Broker", "bus", "cmq.dev/paused", json!("true"))]),
    Scenario::new(
        "deadlines: the former name of the token issuer needs nobody",
        &[
            |world| set(world, "ConfigMap", ISSUER, "/data/name", json!("https://renamed.test")),
            |world| {
                assert!(names(world).ends_with("FormerIssuer"));
                is_quiet(world);
                skip_days(world, 2);
            },
        ],
        |world| assert_eq!(names(world), "InternalCertificate InternalAuthority"),
    )
    .after(&[super::access::with_tokens]),
];
