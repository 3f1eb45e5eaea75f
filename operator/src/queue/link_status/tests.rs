use cmq_admin::SourceCounts;
use serde_json::json;

use super::*;
use crate::fixtures::queue;
use crate::verdict::Verdict;

const URL: &str = "http://127.0.0.1:9324/000000000000/orders";

fn bridge() -> Queue {
    queue("orders", 0, json!({ "source": { "url": URL, "secretRef": { "name": "aws" } } }))
}

fn open(url: &str) -> Link<Source> {
    Link::Open(Source { url: url.into(), ..Source::default() })
}

fn report(state: SourceState, ready: u64, last_move_second: Option<u64>) -> Report {
    Report {
        url: URL.into(),
        state,
        reason: None,
        counts: Some(SourceCounts { ready, ..SourceCounts::default() }),
        last_move_ms: last_move_second.map(|second| second * 1_000 + 7),
    }
}

/// Writes the status, and returns the condition as `STATUS REASON`.
fn look(queue: &mut Queue, link: &Link<Source>, report: Option<&Report>, serves: bool) -> String {
    let (finding, counts) = source(queue, link, report, serves);
    let said = finding.as_ref().map(|it| format!("{} {}", it.state.as_str(), it.reason)).unwrap_or_default();
    let generation = queue.metadata.generation.unwrap();
    let status = queue.status.get_or_insert_default();
    status.conditions = condition::merge(&[], Vec::from_iter(finding), generation, Timestamp::UNIX_EPOCH);
    status.source = counts;
    said
}

#[test]
fn drained_is_said_only_of_the_present_source_and_while_somebody_counts() {
    let (mut orders, empty) = (bridge(), report(SourceState::Drained, 0, None));
    let starting = report(SourceState::Starting, 0, None);
    assert_eq!(look(&mut orders, &open(URL), None, true), "Unknown SourceMoving");
    assert_eq!(look(&mut orders, &open(URL), Some(&empty), true), "True Drained");
    assert_eq!(look(&mut orders, &open(URL), Some(&starting), true), "True Drained", "a pod restarts");
    assert_eq!(look(&mut orders, &open(URL), None, true), "True Drained", "the operator restarts");
    assert_eq!(look(&mut orders, &Link::Unknown, Some(&empty), false), "Unknown SourceMoving");
    assert_eq!(look(&mut orders, &open(URL), Some(&empty), true), "True Drained");
    orders.metadata.generation = Some(2);
    for link in [Link::Unknown, Link::Unknown, open("http://127.0.0.1:9324/000000000000/other")] {
        assert_eq!(look(&mut orders, &link, Some(&empty), true), "Unknown SourceMoving");
    }
}

#[test]
fn the_condition_stays_until_the_broker_has_ended_the_source() {
    let (mut orders, full) = (bridge(), report(SourceState::Moving, 5, None));
    let missing = Link::Broken(Verdict::waiting(Reason::SecretMissing, ""));
    assert_eq!(look(&mut orders, &missing, Some(&full), true), "False SecretMissing");
    assert_eq!(look(&mut orders, &Link::Unknown, Some(&full), true), "False SecretMissing");
    assert_eq!(look(&mut orders, &open(URL), Some(&full), true), "False SourceMoving");
    (orders.spec.definition.source, orders.metadata.generation) = (None, Some(2));
    assert_eq!(look(&mut orders, &Link::Unknown, Some(&full), true), "Unknown SourceMoving");
    assert_eq!(look(&mut orders, &Link::Removed, Some(&full), true), "");
    assert_eq!(look(&mut orders, &Link::Unknown, Some(&full), true), "");
    assert_eq!(orders.status.unwrap().source, None);
}

#[test]
fn counts_and_the_last_move_change_in_steps() {
    let mut shown = None;
    for (ready, moved, expected) in [
        (1_234, Some(100), (1_200, 100)),
        (1_299, Some(160), (1_200, 100)),
        (0, Some(220), (0, 220)),
        (0, Some(819), (0, 220)),
        (0, Some(820), (0, 820)),
        (1, Some(500), (1, 820)),
        (0, None, (0, 820)),
    ] {
        let status = counts(&report(SourceState::Moving, ready, moved), shown).unwrap();
        assert_eq!((status.ready, status.last_move_time.as_ref().unwrap().0.as_second()), expected);
        shown = Some(status);
    }
}
