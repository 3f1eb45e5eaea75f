use std::time::Duration;

use super::ledger::Footprint;
use super::policy::Limits;
use super::*;

fn ledger(quotas: &str) -> Ledger {
    let mut ledger = Ledger::default();
    ledger.set_policy(Policy::parse(quotas).unwrap());
    ledger
}

#[test]
fn an_own_entry_replaces_the_wildcard_as_a_whole() {
    let policy =
        Policy::parse("[{namespace: '*', queues: 1, backlog: 1Ki}, {namespace: shop, backlog: 7}]").unwrap();
    assert_eq!(policy.limits("shop"), Limits { backlog_bytes: Some(7), ..Limits::default() });
    assert_eq!(
        policy.limits("bank"),
        Limits { queues: Some(1), backlog_bytes: Some(1_024), ..Limits::default() }
    );
    assert_eq!(Policy::parse("[]").unwrap().limits("shop"), Limits::default());
}

#[test]
fn invalid_files_say_what_is_allowed() {
    for (text, expected) in [
        ("", "[] for no quotas"),
        ("---\n# nothing\n", "[] for no quotas"),
        ("quotas: []", "allowed is a list"),
        ("- namespace: *", r#"namespace: "*""#),
        ("- namespace: a\n  queue: 1", "line 2: "),
        ("[{namespace: a, queues: -1}]", "line 1: "),
        ("[{namespace: team-*}]", "entry 1: namespace is"),
        ("[{namespace: a}, {namespace: a}]", "entry 2: namespace a is listed twice"),
        ("[{namespace: a, sendsPerSecond: 0}]", "at least 1"),
        ("[{namespace: a, backlog: 5GB}]", "such as 5Gi"),
        ("[{namespace: a, backlog: 0}]", "above 0"),
    ] {
        let problem = Policy::parse(text).expect_err(text);
        assert!(problem.contains(expected), "{text}: {problem}");
    }
}

#[test]
fn each_broker_admits_its_share_of_the_rate_and_one_burst() {
    // Messages in ten seconds: the share times ten, and a second's worth or one batch.
    for (rate, brokers, batch, expected) in
        [(100, 1, 1, 1_100), (100, 1, 10, 1_100), (300, 3, 1, 1_100), (2, 1, 10, 30), (1, 5, 1, 3)]
    {
        let (mut ledger, start) =
            (ledger(&format!("[{{namespace: '*', sendsPerSecond: {rate}}}]")), Instant::now());
        for namespace in ["shop", "bank"] {
            let moments = (0..=10_000).map(|ms| start + Duration::from_millis(ms));
            let calls =
                moments.filter(|now| ledger.take_rate(namespace, batch, brokers, *now).is_ok()).count();
            assert_eq!(calls * batch, expected, "{rate} a second, {brokers} brokers, batches of {batch}");
        }
    }
}

#[test]
fn the_backlog_quota_follows_the_last_measurement() {
    let mut ledger = ledger("[{namespace: '*', backlog: 100}]");
    for (bytes, is_admitted) in [(99, true), (100, false), (0, true)] {
        ledger.record(&[("shop".to_owned(), Footprint { queues: 1, bytes, ..Footprint::default() })].into());
        assert_eq!(ledger.check_backlog("shop").is_ok(), is_admitted, "{bytes}");
        assert_eq!(ledger.check_backlog("bank"), Ok(()));
    }
    ledger.record(&Default::default());
    assert!(ledger.stats().is_empty(), "namespaces that are gone have no series");
}
