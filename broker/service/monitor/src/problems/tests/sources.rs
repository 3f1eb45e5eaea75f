//! What the parts of the process report.

use cmq_admin::Cluster;
use cmq_admin::problems::{CertificateLife, CertificateName, ProblemKind, ProblemList};
use serde_json::{from_value, json};

use super::*;
use crate::problems::{Report, Sources};

const DAY_MS: u64 = 24 * HOUR_MS;

fn empty_report() -> Report {
    Sources::default().report(&Cluster::default())
}

#[test]
fn the_notice_of_a_certificate_follows_its_life() {
    let at = |life_ms: u64, now_ms: u64| {
        let mut report = empty_report();
        report.certificate(CertificateName::Peer, Some(1..=life_ms));
        report.problems_of_certificates(now_ms).next().map(|problem| problem.kind)
    };
    let (expiring, invalid) = (Some(ProblemKind::CertificateExpiring), Some(ProblemKind::CertificateInvalid));
    assert_eq!([1, 19, 21, 24].map(|hour| at(DAY_MS, hour * HOUR_MS)), [None, None, expiring, expiring]);
    assert_eq!([60, 74, 76].map(|day| at(90 * DAY_MS, day * DAY_MS)), [None, None, expiring]);
    assert_eq!([3_619, 3_621].map(|day| at(3_650 * DAY_MS, day * DAY_MS)), [None, expiring]);
    assert_eq!([0, DAY_MS + 1].map(|now_ms| at(DAY_MS, now_ms)), [invalid, invalid]);
}

#[test]
fn the_reason_for_a_refusal_is_one_short_line() {
    let summary = |reason: &str| {
        let mut report = empty_report();
        report.watched_files("--deny", Some(reason.into()));
        report.problems.remove(0).summary
    };
    assert!(summary("a\u{1b}b.\n").ends_with(r"the old ones: a\u{1b}b."));
    assert!(summary("first\nsecond").ends_with(": first (the log has more)."));
    assert!(summary(&"é".repeat(10_000)).chars().count() < 600);
}

#[test]
fn a_refused_connection_is_a_problem_for_five_minutes() {
    let after = |seconds: Option<u64>| {
        let mut report = empty_report();
        report.refused_connection("client", seconds.map(std::time::Duration::from_secs));
        kinds(&report.problems)
    };
    assert_eq!([None, Some(299), Some(300)].map(after), [vec![], vec![ProblemKind::LimitReached], vec![]]);
}

#[test]
fn the_lists_of_older_and_newer_brokers_are_read() {
    let mut list = json!({"problems": [], "omitted": [], "stale": false, "blockedMessages": 0});
    assert_eq!(from_value::<ProblemList>(list.clone()).unwrap(), ProblemList::default());
    list["certificates"] = json!([{"name": "unheard_of", "notBeforeMs": 1, "notAfterMs": 2}]);
    let known = [CertificateLife { name: CertificateName::Other, not_before_ms: 1, not_after_ms: 2 }];
    assert_eq!(from_value::<ProblemList>(list).unwrap().certificates, known);
}
