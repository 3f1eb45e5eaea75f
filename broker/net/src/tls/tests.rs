//! Files that are right, files that are not, and who may pass for the operator.

use std::path::PathBuf;

use cmq_base::testing::until;
use rcgen::CertificateParams;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tempfile::TempDir;
use time::OffsetDateTime;

use super::peer::{NotOperator, OPERATOR_NAME};
use super::testing::{Authority, BROKER_NAME, Leaf, write};
use super::*;
use crate::metrics::{PortMetrics, TlsMetrics};

fn der(leaf: &Leaf) -> CertificateDer<'static> {
    CertificateDer::from_pem_slice(leaf.pem.as_bytes()).unwrap()
}

fn shows(leaf: &Leaf) -> PeerCertificates {
    PeerCertificates([der(leaf)].into())
}

/// What opening a directory says after one of its files was replaced, without the path.
fn refused(name: &str, content: Option<&[u8]>) -> String {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("a"));
    write(dir.path(), &authority.broker(), &[&authority]);
    let path: PathBuf = dir.path().join(name);
    match content {
        None => std::fs::remove_file(&path).unwrap(),
        Some(content) => std::fs::write(&path, content).unwrap(),
    }
    let error = Tls::open(dir.path(), Peers::MayShowCertificate).expect_err(name).to_string();
    let place = format!("TLS: {}: ", path.display());
    error.strip_prefix(&place).unwrap_or_else(|| panic!("{error} names {place}")).to_owned()
}

#[test]
fn pem_is_read_as_windows_and_people_save_it() {
    let (one, other) = (Authority::new("a"), Authority::new("b"));
    let forms: [fn(String) -> Vec<u8>; 5] = [
        |pem| pem.replace("-----BEGIN", "\u{feff}-----BEGIN").replace('\n', "\r\n").into(),
        |pem| format!("\u{feff}{pem}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |pem| pem.replace('\n', " \n    ").into(),
        |pem| pem.replace("\n-----BEGIN", "-----BEGIN").into(),
        |pem| [b"friendlyName: B\xfcro\n", pem.as_bytes()].concat(),
    ];
    for form in forms {
        let dir = TempDir::new().unwrap();
        write(dir.path(), &one.broker(), &[&one, &other]);
        for path in ["tls.crt", "tls.key", "ca.crt"].map(|name| dir.path().join(name)) {
            std::fs::write(&path, form(std::fs::read_to_string(&path).unwrap())).unwrap();
        }
        Tls::open(dir.path(), Peers::MayShowCertificate).unwrap();
        assert_eq!(Files::read(dir.path(), Peers::MayShowCertificate).unwrap().roots().unwrap().len(), 2);
    }
}

#[test]
fn what_is_in_use_is_told() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("a"));
    let leaf = authority.leaf_until("broker", ServerAuth, 2_040);
    write(dir.path(), &leaf, &[&authority]);
    let facts = Tls::open(dir.path(), Peers::MayShowCertificate).unwrap().facts();
    assert_eq!(facts.leaf_sha256, <[u8; 32]>::from(Sha256::digest(der(&leaf))));
    assert_eq!(facts.ca_sha256, Some(Sha256::digest(&authority.pem).into()));
    // 1 January 2040.
    assert_eq!(facts.not_after_ms, 2_208_988_800_000);
    // Who asks for no certificates needs no authority.
    std::fs::remove_file(dir.path().join("ca.crt")).unwrap();
    let anonymous = Tls::open(dir.path(), Peers::Anonymous).unwrap().facts();
    assert_eq!(anonymous, Facts { ca_sha256: None, ..facts });
}

#[test]
fn wrong_files_are_named_with_what_is_expected() {
    let other = Authority::new("b").broker();
    for (name, content, due) in [
        ("tls.crt", None, "No such file"),
        ("ca.crt", None, "No such file"),
        ("tls.key", None, "expected: the private key of tls.crt in PEM"),
        ("tls.crt", Some(&b""[..]), "holds no certificate; expected: the broker's certificate in PEM"),
        (
            "tls.crt",
            Some(b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"),
            "certificate 1: ",
        ),
        ("tls.crt", Some(b"-----BEGIN CERTIFICATE-----\n%%\n-----END CERTIFICATE-----\n"), "is not PEM"),
        ("tls.crt", Some(b"-----BEGIN CERTIFICATE-----\nAAAA\n"), "an END line is missing"),
        ("tls.key", Some(b"-----BEGIN ENCRYPTED PRIVATE KEY-----\n"), "is encrypted"),
        ("tls.key", Some(b"secret"), "holds no private key"),
        (
            "tls.key",
            Some(b"-----BEGIN PRIVATE KEY-----\nsecr%t\n-----END PRIVATE KEY-----\n"),
            "is not PEM; expected",
        ),
        (
            "tls.key",
            Some(b"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"),
            "expected: the private key",
        ),
        ("tls.key", Some(other.key.as_bytes()), "does not belong to the certificate in tls.crt"),
        ("ca.crt", Some(b"none"), "holds no certificate; expected: one or more certificates of authorities"),
        (
            "ca.crt",
            Some(b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"),
            "certificate 1: ",
        ),
        ("ca.crt", Some(&[b' '; FILE_BYTES_MAX as usize + 1]), "is larger than 1048576 bytes"),
    ] {
        let found = refused(name, content);
        assert!(found.contains(due), "{name}: {found}");
        assert!(!found.contains("secr"), "{name}: {found}");
    }
}

#[test]
fn backups_are_for_the_operator_and_who_has_all_names_of_the_broker() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("a"));
    // As in Kubernetes: the certificate of the client port has one of them too.
    let (pods, service) = ("*.orders-cmq-pods.shop.svc", "orders-cmq.shop.svc");
    write(dir.path(), &authority.leaf_for(&[pods, service], ServerAuth, 2_100), &[&authority]);
    let tls = Tls::open(dir.path(), Peers::MayShowCertificate).unwrap();
    let check = |names: &[&str]| tls.check_backup(&shows(&authority.leaf_for(names, ClientAuth, 2_100)));
    assert_eq!(check(&[OPERATOR_NAME]), Ok(()));
    assert_eq!(check(&[BACKUP_NAME]), Ok(()));
    let job = shows(&authority.leaf_for(&[BACKUP_NAME], ClientAuth, 2_100));
    assert_eq!(tls.check_operator(&job), Err(NotOperator::OtherName));
    assert_eq!(check(&[service, pods, "more.example"]), Ok(()));
    for names in [&[service][..], &[pods], &["orders-cmq-0.orders-cmq-pods.shop.svc", service], &["cmq.dev"]]
    {
        assert_eq!(check(names), Err(NotOperator::NoBroker), "{names:?}");
    }
    // A broker without a name has none that others could share.
    write(dir.path(), &authority.leaf_for(&["127.0.0.1"], ServerAuth, 2_100), &[&authority]);
    let tls = Tls::open(dir.path(), Peers::MayShowCertificate).unwrap();
    let nameless = shows(&authority.leaf_for(&["127.0.0.1"], ClientAuth, 2_100));
    assert_eq!(tls.check_backup(&nameless), Err(NotOperator::NoBroker));
}

#[test]
fn the_name_and_the_authority_make_the_operator() {
    let (dir, authority, other) = (TempDir::new().unwrap(), Authority::new("a"), Authority::new("b"));
    write(dir.path(), &authority.broker(), &[&authority]);
    let tls = Tls::open(dir.path(), Peers::MayShowCertificate).unwrap();
    let check = |leaf: &Leaf| tls.check_operator(&shows(leaf));
    assert_eq!(check(&authority.operator()), Ok(()));
    assert_eq!(tls.check_operator(&PeerCertificates::default()), Err(NotOperator::NoCertificate));
    for name in ["orders-cmq-0.orders-cmq-pods.shop.svc", "operator.cmq.dev.evil.example", "cmq.dev"] {
        let leaf = authority.leaf(name, ClientAuth);
        assert_eq!(check(&leaf), Err(NotOperator::OtherName), "{name}");
    }
    for stranger in [
        other.operator(),
        authority.leaf_until(OPERATOR_NAME, ClientAuth, 2_020),
        authority.leaf(OPERATOR_NAME, ServerAuth),
    ] {
        let refused = check(&stranger);
        assert!(matches!(refused, Err(NotOperator::NotVouchedFor(_))), "{refused:?}");
        assert_eq!(tls.check_backup(&shows(&stranger)), refused);
    }
    // The bundle of a rotation vouches for both, and what it vouches for counts at once.
    write(dir.path(), &authority.broker(), &[&authority, &other]);
    let files = Files::read(dir.path(), Peers::MayShowCertificate).unwrap();
    tls.replace(State::new(&files, Peers::MayShowCertificate).unwrap());
    assert_eq!(tls.check_operator(&shows(&authority.operator())), Ok(()));
    assert_eq!(tls.check_operator(&shows(&other.operator())), Ok(()));
}

#[test]
fn operator_and_backups_need_the_cluster_that_the_broker_has() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("shared"));
    let (ours, theirs) = ("cmq-cluster-name.orders.example", "cmq-cluster-name.billing.example");
    let port = |names: &[&str]| {
        write(dir.path(), &authority.leaf_for(names, ServerAuth, 2_100), &[&authority]);
        Tls::open(dir.path(), Peers::MayShowCertificate).unwrap()
    };
    let (old, new) = (port(&[BROKER_NAME]), port(&[BROKER_NAME, ours]));
    let unnamed = Err(NotOfCluster::Unnamed { own: ours.into() }.into());
    let other = Err(NotOfCluster::Other { own: ours.into(), shown: theirs.into() }.into());
    for (clusters, due) in [
        (&[ours][..], Ok(())),
        (&[theirs, ours], Ok(())),
        (&[theirs], other),
        (&[], unnamed.clone()),
        (&["*.orders.example"], unnamed),
    ] {
        let [operator, backup, broker] = [OPERATOR_NAME, BACKUP_NAME, BROKER_NAME]
            .map(|role| shows(&authority.leaf_for(&[&[role], clusters].concat(), ClientAuth, 2_100)));
        assert_eq!((old.check_operator(&operator), new.check_operator(&operator)), (Ok(()), due.clone()));
        for caller in [&operator, &backup, &broker] {
            assert_eq!((old.check_backup(caller), new.check_backup(caller)), (Ok(()), due.clone()));
        }
        for caller in [&backup, &broker] {
            assert_eq!(new.check_operator(caller), due.clone().and(Err(NotOperator::OtherName)));
        }
    }
}

#[test]
fn an_intermediate_certificate_that_ends_sooner_tells_the_end() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("a"));
    let mut chain = authority.broker();
    chain.pem += &authority.leaf_until("intermediate", ServerAuth, 2_040).pem;
    write(dir.path(), &chain, &[&authority]);
    assert_eq!(Tls::open(dir.path(), Peers::Anonymous).unwrap().facts().not_after_ms, 2_208_988_800_000);
}

/// The port of other brokers, whose files are followed. Its directory is a link, so that all files change at once.
struct Followed {
    place: TempDir,
    tls: Tls,
    metrics: TlsMetrics,
    _stop: watch::Sender<bool>,
}

impl Followed {
    fn start(leaf: &Leaf, authority: &Authority) -> Self {
        let place = TempDir::new().unwrap();
        mount(&place, leaf, authority);
        let tls = Tls::open(&place.path().join("tls"), Peers::MustShowCertificate).unwrap();
        let (metrics, (_stop, stopped)) = (PortMetrics::detached().tls, watch::channel(false));
        tokio::spawn(watch_files(tls.clone(), metrics.clone(), stopped));
        Self { place, tls, metrics, _stop }
    }

    fn uses(&self, leaf: &Leaf) -> bool {
        self.tls.facts().leaf_sha256[..] == Sha256::digest(der(leaf))[..]
    }
}

fn mount(place: &TempDir, leaf: &Leaf, authority: &Authority) {
    let (files, link) = (TempDir::new_in(place).unwrap().keep(), place.path().join("next"));
    write(&files, leaf, &[authority]);
    std::os::unix::fs::symlink(files, &link).unwrap();
    std::fs::rename(link, place.path().join("tls")).unwrap();
}

/// A certificate for all uses, which is valid from and until so many seconds from now.
fn valid_within(authority: &Authority, [from, until]: [i64; 2]) -> Leaf {
    let mut params = CertificateParams::new([BROKER_NAME.to_owned()]).unwrap();
    let at = |seconds| OffsetDateTime::now_utc() + time::Duration::seconds(seconds);
    (params.not_before, params.not_after) = (at(from), at(until));
    authority.sign(&params)
}

#[tokio::test]
async fn a_certificate_that_others_would_refuse_does_not_replace_one_that_works() {
    let authority = Authority::new("a");
    let good = valid_within(&authority, [-60, 3_600]);
    let wrong = [
        authority.leaf(BROKER_NAME, ServerAuth),
        authority.leaf(BROKER_NAME, ClientAuth),
        valid_within(&authority, [-60, -30]),
        valid_within(&authority, [1_800, 3_600]),
        valid_within(&Authority::new("b"), [-60, 3_600]),
    ];
    let ports = wrong.each_ref().map(|leaf| {
        let port = Followed::start(&good, &authority);
        mount(&port.place, leaf, &authority);
        port
    });
    for (number, port) in ports.iter().enumerate() {
        until("a look", || port.metrics.reloads.is_refused.get() == 1 || !port.uses(&good)).await;
        assert!(port.uses(&good), "certificate {number}");
    }
}

#[tokio::test]
async fn a_certificate_that_is_held_back_is_taken_when_it_begins_or_the_old_one_ends() {
    let authority = Authority::new("a");
    let ports = [([-60, 3_600], [4, 3_600]), ([-60, 4], [1_800, 3_600])].map(|(old, new)| {
        let port = Followed::start(&valid_within(&authority, old), &authority);
        let new = valid_within(&authority, new);
        mount(&port.place, &new, &authority);
        (port, new)
    });
    for (port, new) in &ports {
        until("the new certificate", || port.uses(new)).await;
        assert_eq!(port.metrics.reloads.is_refused.get(), 0);
    }
}

#[tokio::test]
async fn an_authority_that_is_removed_is_not_kept_with_the_certificate() {
    let (leaked, other) = (Authority::new("a"), Authority::new("b"));
    let leaf = valid_within(&leaked, [-60, 3_600]);
    let port = Followed::start(&leaf, &leaked);
    let before = port.tls.facts();
    mount(&port.place, &leaf, &other);
    until("a look", || port.metrics.reloads.is_refused.get() == 1 || port.tls.facts() != before).await;
    assert!(matches!(port.tls.check_backup(&shows(&leaf)), Err(NotOperator::NotVouchedFor(_))));
}

#[test]
fn the_date_of_the_authority_is_that_of_the_issuer() {
    let dir = TempDir::new().unwrap();
    let (old, new) = (Authority::until("same", 2_040), Authority::until("same", 2_100));
    let end_ms = |issuer: &Authority, peers| {
        write(dir.path(), &issuer.broker(), &[&new, &old]);
        Tls::open(dir.path(), peers).unwrap().authority_validity_ms().map(|life| *life.end())
    };
    assert_eq!(end_ms(&old, Peers::MayShowCertificate), Some(2_208_988_800_000));
    assert_eq!(end_ms(&new, Peers::MayShowCertificate), Some(4_102_444_800_000));
    assert_eq!(end_ms(&Authority::new("other"), Peers::MayShowCertificate), Some(4_102_444_800_000));
    assert_eq!(end_ms(&old, Peers::Anonymous), None);
}
