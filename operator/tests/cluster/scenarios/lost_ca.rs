//! The Secret of a Broker's CA is deleted. Certificates that work stay, until it is restored or a new CA has overlapped with it.

use cmq_operator::pki::certificate::signed_by;
use serde_json::json;

use super::trust::{skip_days, with_client_tls};
use super::{annotate, condition, decoded, delete, get, ready, says, secret, shared};
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

/// An order from before the loss must not count as consent.
const ROTATED_BEFORE: &[Act] = &[with_client_tls, |world| order(world, "old")];

// The operator's own calls fail until pods have loaded the new CA.
pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "lost CA: it is restored",
        &[lose, |world| {
            is_waited_for(world);
            copy(world, "seen-ca", "bus-cmq-ca");
        }],
        |world| {
            is_mended(world);
            assert!(old_clients_connect(world));
        },
    )
    .after(ROTATED_BEFORE),
    Scenario::new(
        "lost CA: a rotation overlaps with it",
        &[
            lose,
            |world| {
                is_waited_for(world);
                order(world, "begin");
            },
            |world| {
                overlaps(world);
                copy(world, "bus-cmq-ca", "seen-next");
                order(world, "finish");
            },
        ],
        |world| {
            is_mended(world);
            assert_eq!(entry(world, "binding", "ca.crt"), entry(world, "seen-next", "ca.crt"));
        },
    )
    .after(ROTATED_BEFORE)
    .robbing(),
    Scenario::new(
        "lost CA: nobody acts before the certificates expire",
        &[
            lose,
            |world| skip_days(world, 77),
            |world| {
                overlaps(world);
                skip_days(world, 7);
            },
        ],
        |world| {
            is_mended(world);
            assert!(!old_clients_connect(world));
        },
    )
    .after(ROTATED_BEFORE)
    .robbing(),
    Scenario::new(
        "lost CA: without clients of it, one order is enough",
        &[lose, |world| order(world, "now")],
        is_mended,
    )
    .after(&[shared])
    .robbing(),
];

fn entry(world: &World, secret: &str, key: &str) -> String {
    decoded(&get(world, "Secret", secret)["data"][key])
}

fn copy(world: &World, from: &str, to: &str) {
    secret(
        world,
        to,
        &[("ca.crt", &entry(world, from, "ca.crt")), ("ca.key", &entry(world, from, "ca.key"))],
    );
}

fn order(world: &World, text: &str) {
    annotate(world, "Broker", "bus", "cmq.dev/rotate-certificates", json!(text));
}

fn lose(world: &World) {
    copy(world, "bus-cmq-ca", "seen-ca");
    delete(world, "Secret", "bus-cmq-ca");
    delete(world, "Pod", "bus-cmq-0");
}

fn old_clients_connect(world: &World) -> bool {
    signed_by(&entry(world, "bus-cmq-client-tls", "tls.crt"), &entry(world, "seen-ca", "ca.crt"))
}

fn is_waited_for(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "False AuthorityMissing");
    says(world, "Broker", "bus", "Restore the Secret, or rotate with overlap");
    assert!(old_clients_connect(world) && get(world, "Secret", "bus-cmq-ca").is_null());
}

fn overlaps(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True AuthorityReplaced");
    assert_eq!(
        entry(world, "binding", "ca.crt"),
        entry(world, "seen-ca", "ca.crt") + &entry(world, "bus-cmq-ca", "ca.crt")
    );
    assert!(old_clients_connect(world));
    ready(world, "Queue", &["work"]);
}

fn is_mended(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "CertificatesReady"), "True CertificatesValid");
    ready(world, "Broker", &["bus"]);
    ready(world, "Queue", &["work"]);
}
