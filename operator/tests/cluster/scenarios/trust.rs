//! Certificates and access keys: they change without a failed call, and no pod starts without them.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use cmq_net::tls::is_cluster_name;
use cmq_operator::pki::certificate::{self, LEAF_LIFE, Pair, Usage};
use serde_json::json;

use super::{
    annotate, condition, get, orders, orders_are_placed, ready, remember_pods, same_pod, secret, set, shared,
};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

/// The Secret of the client port's certificate.
const CLIENT_TLS: &str = "bus-cmq-client-tls";
const PODS_TLS: &str = "bus-cmq-tls";
const OPERATOR_TLS: &str = "bus-cmq-operator-tls";
const BACKUP_TLS: &str = "bus-cmq-backup-tls";
const CLUSTER: &str = "cmq-cluster-name.bus-cmq-pods.shop.svc";

/// Sees that a spec waits for its Secret, and that its pods serve on.
fn waits(world: &World, reason: &str) {
    assert_eq!(condition(world, "Broker", "bus", "Reconciling"), format!("True {reason}"));
    assert!(same_pod(world, "bus-cmq-0"), "a pod that started now could not read it");
}

pub(super) fn ask_for_keys(world: &World) {
    let keys = json!({ "keysSecretRef": { "name": "keys", "key": "keys.yaml" } });
    set(world, "Broker", "bus", "/spec/access", keys);
}

/// Asks for keys, and deletes their Secret as soon as the StatefulSet names it.
fn lose_keys_in_the_roll(world: &World) {
    secret(world, "keys", &[("keys.yaml", "- {id: a, secret: b}")]);
    ask_for_keys(world);
    let world = world.clone();
    tokio::spawn(async move {
        while !get(&world, "StatefulSet", "bus-cmq")["spec"].to_string().contains("CMQ_ACCESS_KEYS") {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        super::delete(&world, "Secret", "keys");
    });
}

fn is_closed(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "Ready"), "False SecretMissing");
    assert!(get(world, "Pod", "bus-cmq-0").is_null(), "it would take any call");
}

pub(super) fn skip_days(world: &World, days: i64) {
    world.server.write(|store| store.skip_days(days));
}

/// A Queue whose clients get their authorities from a binding.
pub(super) fn with_client_tls(world: &World) {
    super::broker(world, "bus", json!({ "tls": { "client": {} } }));
    super::queue(world, "work", json!({ "brokerRef": { "name": "bus" }, "bindingSecretName": "binding" }));
}

/// Sees that clients are given so many authorities, of which the oldest signs, and that nothing is under way.
fn clients_get(world: &World, authorities: usize) {
    let entry = |secret: &str, key: &str| super::decoded(&get(world, "Secret", secret)["data"][key]);
    let bundle = entry("binding", "ca.crt");
    assert_eq!(bundle.matches("BEGIN CERTIFICATE").count(), authorities);
    assert!(certificate::signed_by(&entry(CLIENT_TLS, "tls.crt"), &bundle));
    ready(world, "Broker", &["bus"]);
}

/// Puts a copy of the pods' certificate into the Secret `public`, where nobody renews it.
fn give_certificate(world: &World) {
    let data = get(world, "Secret", "bus-cmq-tls")["data"].take();
    let [leaf, key] = ["tls.crt", "tls.key"].map(|key| super::decoded(&data[key]));
    secret(world, "public", &[("tls.crt", &leaf), ("tls.key", &key)]);
    set(world, "Broker", "bus", "/spec/tls/client", json!({ "secretRef": { "name": "public" } }));
}

/// A Broker whose internal certificates come from the CA in the Secret `inner`.
fn with_issuer(world: &World) {
    let authority = certificate::authority("inner", world.server.write(|store| store.now())).unwrap();
    secret(world, "inner", &[("ca.crt", &authority.certificate), ("ca.key", &authority.key)]);
    super::broker(world, "bus", json!({ "tls": { "internalIssuerRef": { "name": "inner" } } }));
}

fn back_up(world: &World) {
    secret(world, "s3", &[("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
    let s3 = json!({ "bucket": "backups", "credentialsSecretRef": { "name": "s3" } });
    set(world, "Broker", "bus", "/spec/backup", json!({ "schedule": "0 3 * * *", "s3": s3 }));
}

/// Puts a certificate into a Secret, from the CA in another.
fn sign(world: &World, authority: &str, name: &str, dns_names: &[String]) {
    let entry = |key: &str| super::decoded(&get(world, "Secret", authority)["data"][key]);
    let authority = Pair { certificate: entry("ca.crt"), key: entry("ca.key") };
    let now = world.server.write(|store| store.now());
    let leaf = certificate::leaf(&authority, name, dns_names, Usage::Both, now, LEAF_LIFE).unwrap();
    secret(
        world,
        name,
        &[("tls.crt", &leaf.certificate), ("tls.key", &leaf.key), ("ca.crt", &authority.certificate)],
    );
}

fn requested_names(world: &World, certificate: &str) -> Vec<String> {
    serde_json::from_value(get(world, "Certificate", certificate)["spec"]["dnsNames"].take()).unwrap()
}

fn issued_names(world: &World, secret: &str) -> Vec<String> {
    certificate::read(&super::decoded(&get(world, "Secret", secret)["data"]["tls.crt"])).unwrap().dns_names
}

/// Does what cert-manager does for a Certificate.
fn issue(world: &World, name: &str) {
    sign(world, "inner", name, &requested_names(world, name));
}

fn issue_as_for_0_5_0(world: &World) {
    for name in [PODS_TLS, OPERATOR_TLS, BACKUP_TLS] {
        let names = requested_names(world, name).into_iter().filter(|name| name != CLUSTER);
        sign(world, "inner", name, &Vec::from_iter(names));
    }
}

fn pods_wait(world: &World) {
    assert!(!requested_names(world, PODS_TLS).contains(&CLUSTER.into()));
    assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True CertificatesRotating");
}

/// Sees that a broker finds its cluster in the certificates of these Secrets, and that nothing is under way.
fn name_the_cluster(world: &World, secrets: &[&str]) {
    for secret in secrets {
        assert!(
            issued_names(world, secret).into_iter().filter(|name| is_cluster_name(name)).eq([CLUSTER]),
            "{secret}"
        );
    }
    assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True CertificatesValid");
    ready(world, "Broker", &["bus"]);
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "rotate certificates",
        &[|world| annotate(world, "Broker", "orders", "cmq.dev/rotate-certificates", json!("1"))],
        |world| {
            ready(world, "Broker", &["orders"]);
            ready(world, "Queue", &["orders"]);
            assert!(same_pod(world, "orders-cmq-0"), "certificates need no new pod");
        },
    )
    .after(&[orders, orders_are_placed, remember_pods]),
    Scenario::new(
        "rotate certificates twice",
        &[
            |world| annotate(world, "Broker", "bus", "cmq.dev/rotate-certificates", json!("1")),
            |world| annotate(world, "Broker", "bus", "cmq.dev/rotate-certificates", json!("2")),
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            ready(world, "Queue", &["work", "dead"]);
        },
    )
    .after(&[shared]),
    Scenario::new(
        "access keys come later",
        &[
            ask_for_keys,
            |world| {
                is_closed(world);
                assert_eq!(condition(world, "Queue", "work", "Ready"), "False SecretMissing");
                secret(world, "keys", &[("keys.yaml", "- {id: a, secret: b}")]);
            },
            |world| {
                ready(world, "Broker", &["bus"]);
                // The pods keep the key that was to go.
                secret(world, "keys", &[("keys.yaml", "")]);
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True SecretInvalid");
                secret(world, "keys", &[("keys.yaml", "- {id: c, secret: d}")]);
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(!same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[super::open::open, remember_pods]),
    Scenario::new(
        "an issuer is named, and no longer",
        &[
            |world| {
                let issuer = json!({ "issuerRef": { "name": "public" } });
                set(world, "Broker", "bus", "/spec/tls/client", issuer);
            },
            |world| {
                waits(world, "CertificatesPending");
                assert!(get(world, "Certificate", CLIENT_TLS).is_object());
                secret(world, CLIENT_TLS, &[]);
                let whole = get(world, "Secret", "bus-cmq-tls")["data"].clone();
                super::edit(world, "Secret", CLIENT_TLS, &mut |secret| {
                    secret["data"] = whole.clone();
                    secret["metadata"]["annotations"] =
                        json!({ "cert-manager.io/certificate-name": CLIENT_TLS });
                });
            },
            |world| set(world, "Broker", "bus", "/spec/tls/client", json!({})),
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(get(world, "Certificate", CLIENT_TLS).is_null());
            assert_eq!(get(world, "Secret", CLIENT_TLS)["metadata"]["ownerReferences"][0]["kind"], "Broker");
        },
    )
    .after(&[shared, remember_pods]),
    Scenario::new(
        "TLS for clients goes with a change that is taken back",
        &[|world| {
            super::allow_removal(world, "Broker", "bus", "tls.client");
            super::edit(world, "Broker", "bus", &mut |broker| {
                broker["spec"]["tls"] = json!({});
                broker["spec"]["image"] = json!("registry.test/cmq-broker:bad");
            });
        }],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "Ready"), "True RolloutStuck");
            let status = &get(world, "Broker", "bus")["status"];
            assert_eq!(status["address"], "https://bus-cmq.shop.svc:9324", "as the pods say");
            assert!(status["certificates"]["clientNotAfter"].is_string());
        },
    )
    .after(&[|world| super::broker(world, "bus", json!({ "tls": { "client": {} } }))]),
    Scenario::new(
        "a certificate comes without its first half",
        &[
            |world| {
                secret(world, "public", &[("tls.key", "x")]);
                set(world, "Broker", "bus", "/spec/tls/client", json!({ "secretRef": { "name": "public" } }));
            },
            |world| {
                waits(world, "SecretInvalid");
                let whole = get(world, "Secret", "bus-cmq-tls")["data"].clone();
                super::edit(world, "Secret", "public", &mut |secret| secret["data"] = whole.clone());
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(!same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[shared, remember_pods]),
    Scenario::new(
        "a certificate goes while the only pod restarts for it",
        &[|world| {
            give_certificate(world);
            let world = world.clone();
            tokio::spawn(async move {
                let mut changes = world.server.changes();
                while get(&world, "Pod", "bus-cmq-0")["metadata"]["deletionTimestamp"].is_null() {
                    changes.changed().await.unwrap();
                }
                super::delete(&world, "Secret", "public");
            });
        }],
        |world| {
            assert!(!same_pod(world, "bus-cmq-0"));
            assert_eq!(get(world, "StatefulSet", "bus-cmq")["status"]["readyReplicas"], 1);
            assert_eq!(get(world, "Broker", "bus")["status"]["address"], "http://bus-cmq.shop.svc:9324");
        },
    )
    .after(&[|world| super::broker(world, "bus", json!({})), remember_pods]),
    Scenario::new(
        "access keys for three pods never come",
        &[ask_for_keys, |world| {
            is_closed(world);
            let claim = |pod| get(world, "PersistentVolumeClaim", &format!("data-bus-cmq-{pod}"));
            assert!((0..3).all(|pod| claim(pod).is_object()));
            set(world, "Broker", "bus", "/spec/access", json!({ "anonymous": true }));
        }],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[super::open::three_open]),
    Scenario::new(
        "access keys come with a change that is taken back",
        &[
            |world| {
                secret(world, "keys", &[("keys.yaml", "- {id: a, secret: b}")]);
                ask_for_keys(world);
                set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:bad"));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "False CallsNotChecked");
                assert_eq!(condition(world, "Queue", "work", "Ready"), "False CallsNotChecked");
                set(world, "Broker", "bus", "/spec/image", json!(null));
            },
        ],
        |world| ready(world, "Queue", &["work"]),
    )
    .after(&[super::open::open]),
    Scenario::new(
        "a certificate is due while the spec is invalid",
        &[|world| {
            set(world, "Broker", "bus", "/spec/memory", json!("1Mi"));
            super::delete(world, "Secret", "bus-cmq-tls");
        }],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True Invalid");
            assert!(get(world, "Secret", "bus-cmq-tls").is_object());
            assert!(same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[shared, remember_pods]),
    Scenario::new(
        "an issuer for the pods, and none for clients",
        &[|world| {
            secret(world, "bus-cmq-tls", &[]);
            annotate(
                world,
                "Secret",
                "bus-cmq-tls",
                "cert-manager.io/certificate-name",
                json!("bus-cmq-tls"),
            );
        }],
        |world| assert!(get(world, "Secret", "bus-cmq-tls").is_object(), "what cert-manager made stays"),
    )
    .after(&[|world| {
        let tls = json!({ "internalIssuerRef": { "name": "inner" }, "client": {} });
        super::broker(world, "bus", json!({ "tls": tls }));
    }]),
    Scenario::new(
        "an order to rotate what cert-manager makes",
        &[|world| {
            issue(world, PODS_TLS);
            issue(world, OPERATOR_TLS);
            annotate(world, "Broker", "bus", "cmq.dev/rotate-certificates", json!("1"));
        }],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True CertificatesNotRotated")
        },
    )
    .after(&[with_issuer]),
    Scenario::new(
        "certificates of 0.5.0 get the name of their cluster",
        &[|world| {
            for name in [PODS_TLS, BACKUP_TLS] {
                let names = issued_names(world, name).into_iter().filter(|name| name != CLUSTER);
                sign(world, "bus-cmq-ca", name, &Vec::from_iter(names));
            }
        }],
        |world| {
            name_the_cluster(world, &[PODS_TLS, BACKUP_TLS]);
            assert!(same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[shared, back_up, remember_pods]),
    Scenario::new(
        "cert-manager names the cluster for the pods last",
        &[
            |world| {
                pods_wait(world);
                issue(world, BACKUP_TLS);
            },
            |world| {
                pods_wait(world);
                issue(world, OPERATOR_TLS);
                let world = world.clone();
                tokio::spawn(async move {
                    while !requested_names(&world, PODS_TLS).iter().any(|name| name == CLUSTER) {
                        tokio::time::sleep(Duration::from_millis(100)).await;
                    }
                    issue(&world, PODS_TLS);
                });
            },
        ],
        |world| {
            name_the_cluster(world, &[PODS_TLS, OPERATOR_TLS, BACKUP_TLS]);
            assert!(same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[with_issuer, back_up, issue_as_for_0_5_0, remember_pods]),
    Scenario::new(
        "the pods' certificate waits for that of backups",
        &[|world| issue(world, OPERATOR_TLS)],
        pods_wait,
    )
    .after(&[with_issuer, back_up, issue_as_for_0_5_0]),
    Scenario::new(
        "a certificate for clients names no cluster",
        &[|world| {
            let names = json!(["queues.example.com", "cmq-cluster-name.main-cmq-pods.rival.svc"]);
            set(
                world,
                "Broker",
                "bus",
                "/spec/tls/client",
                json!({ "issuerRef": { "name": "public" }, "dnsNames": names }),
            );
        }],
        |world| {
            let names = requested_names(world, CLIENT_TLS);
            assert!(
                names.contains(&"queues.example.com".into())
                    && !names.iter().any(|name| is_cluster_name(name))
            );
        },
    )
    .after(&[shared]),
    Scenario::new(
        "access keys that are not UTF-8",
        &[|world| {
            let keys = BASE64_STANDARD.encode(b"- {id: c, secret: d} # M\xfcller has left");
            super::edit(world, "Secret", "keys", &mut |secret| secret["data"]["keys.yaml"] = json!(keys));
        }],
        |world| assert_eq!(condition(world, "Broker", "bus", "Ready"), "True SecretInvalid"),
    )
    .after(&[
        shared,
        |world| secret(world, "keys", &[("keys.yaml", "- {id: a, secret: b}")]),
        ask_for_keys,
    ]),
    Scenario::new(
        "access keys go when the roll has begun",
        &[lose_keys_in_the_roll, |world| {
            is_closed(world);
            secret(world, "keys", &[("keys.yaml", "- {id: a, secret: b}")]);
        }],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[super::open::three_open]),
    Scenario::new(
        "clients get the next authority long before it signs",
        &[
            |world| skip_days(world, 731),
            |world| {
                clients_get(world, 2);
                skip_days(world, 89);
            },
            |world| {
                clients_get(world, 2);
                skip_days(world, 2);
            },
        ],
        |world| clients_get(world, 1),
    )
    .after(&[with_client_tls]),
    Scenario::new(
        "an order to rotate does not wait for clients",
        &[|world| annotate(world, "Broker", "bus", "cmq.dev/rotate-certificates", json!("1"))],
        |world| clients_get(world, 1),
    )
    .after(&[with_client_tls, |world| skip_days(world, 731)]),
    Scenario::new(
        "further names for clients, in any order",
        &[|world| {
            let names = json!(["queues.example.com", "api.example.com", "bus-cmq"]);
            set(world, "Broker", "bus", "/spec/tls/client/dnsNames", names);
        }],
        |world| clients_get(world, 1),
    )
    .after(&[with_client_tls]),
    Scenario::new(
        "a given certificate expires",
        &[
            |world| skip_days(world, 91),
            |world| {
                assert_eq!(
                    condition(world, "Broker", "bus", "CertificatesReady"),
                    "False CertificateExpired"
                );
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True CertificateExpired");
                let ends = get(world, "Broker", "bus")["status"]["certificates"].take();
                let pods = super::decoded(&get(world, "Secret", "bus-cmq-tls")["data"]["tls.crt"]);
                assert_eq!(ends["internalNotAfter"], certificate::read(&pods).unwrap().not_after.to_string());
                annotate(world, "Broker", "bus", "cmq.dev/restart-at", json!("now"));
            },
            |world| {
                assert!(!same_pod(world, "bus-cmq-0"), "it holds up no roll");
                give_certificate(world);
            },
        ],
        |world| assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True CertificatesValid"),
    )
    .after(&[shared, give_certificate, remember_pods]),
    Scenario::new(
        "a given certificate is renewed without its key",
        &[|world| {
            let entry = |secret: &str, key: &str| super::decoded(&get(world, "Secret", secret)["data"][key]);
            let (renewed, old_key) = (entry("bus-cmq-tls", "tls.crt"), entry("public", "tls.key"));
            assert_ne!(renewed, entry("public", "tls.crt"));
            secret(world, "public", &[("tls.crt", &renewed), ("tls.key", &old_key)]);
        }],
        |world| assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "False SecretInvalid"),
    )
    .after(&[shared, give_certificate, |world| skip_days(world, 91)]),
    Scenario::new(
        "the key of the next authority goes",
        &[|world| {
            let current = super::decoded(&get(world, "Secret", "bus-cmq-ca")["data"]["ca.crt"]);
            secret(world, "seen", &[("ca.crt", &current)]);
            super::edit(world, "Secret", "bus-cmq-ca", &mut |secret| {
                secret["data"].as_object_mut().unwrap().remove("next.key");
            });
        }],
        |world| {
            let entry = |secret: &str, key: &str| super::decoded(&get(world, "Secret", secret)["data"][key]);
            assert!(certificate::signed_by(&entry(CLIENT_TLS, "tls.crt"), &entry("seen", "ca.crt")));
        },
    )
    .after(&[with_client_tls, |world| skip_days(world, 731)]),
    Scenario::new(
        "a certificate is due while a claim is not ours",
        &[
            |world| {
                super::edit(world, "PersistentVolumeClaim", "data-bus-cmq-2", &mut |claim| {
                    claim["metadata"]["labels"][cmq_operator::labels::BROKER_UID] = json!("former");
                });
            },
            |world| skip_days(world, 91),
        ],
        |world| assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True CertificatesValid"),
    )
    .after(&[super::three]),
];

#[test]
fn a_rotation_is_not_over_before_the_order_is_followed() {
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
    static IS_REVOKED_AT_THE_END: AtomicBool = AtomicBool::new(false);
    const SCENARIO: Scenario = Scenario::new(
        "an order comes while the next authority waits",
        &[|world| {
            let leaked = get(world, "Secret", "bus-cmq-ca")["data"]["next.key"].take();
            annotate(world, "Broker", "bus", "cmq.dev/rotate-certificates", json!("1"));
            let world = world.clone();
            tokio::spawn(async move {
                let mut changes = world.server.changes();
                for state in ["True CertificatesRotating", "True CertificatesValid"] {
                    while condition(&world, "Broker", "bus", "CertificatesReady") != state {
                        changes.changed().await.unwrap();
                    }
                }
                let signs = get(&world, "Secret", "bus-cmq-ca")["data"]["ca.key"].take();
                IS_REVOKED_AT_THE_END.store(signs != leaked, Relaxed);
            });
        }],
        |_| assert!(IS_REVOKED_AT_THE_END.load(Relaxed), "a key from before the order still signed"),
    )
    .after(&[with_client_tls, |world| skip_days(world, 731)]);
    SCENARIO.record();
}
