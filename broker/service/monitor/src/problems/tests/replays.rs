//! Which replays are problems.

use cmq_admin::problems::{ListedProblem, ProblemKind, Subject};
use cmq_admin::topics::{ReplaySpan, ReplayState, ReplayStatus, SubscriptionStatus};

use super::{HOUR_MS, kinds};
use crate::problems::rules::Findings;

const NOW_MS: u64 = 100;

fn problems_of(replay: ReplayStatus, status: SubscriptionStatus) -> Vec<ListedProblem> {
    let (mut findings, status) =
        (Findings::new(NOW_MS), SubscriptionStatus { replay: Some(replay), ..status });
    findings.check_subscription(&Subject::topic(None, "t", Some("s")), &status, &[]);
    findings.into_sorted()
}

#[test]
fn a_replay_is_a_problem_only_if_it_has_failed_or_ended_delivery() {
    use ProblemKind::{DeliveryEnded, ReplayFailed};
    let until = ReplaySpan { from_ms: 0, until_ms: Some(NOW_MS - 1), ends_delivery: false };
    let ended = ReplaySpan { ends_delivery: true, ..until };
    let cases: [(_, _, &[ProblemKind]); 7] = [
        (ReplayState::Pending, until, &[]),
        (ReplayState::InProgress, until, &[]),
        (ReplayState::Completed, until, &[]),
        (ReplayState::InProgress, ReplaySpan { until_ms: Some(NOW_MS), ..ended }, &[]),
        (ReplayState::Completed, ended, &[DeliveryEnded]),
        (ReplayState::Failed, until, &[ReplayFailed]),
        (ReplayState::Failed, ended, &[ReplayFailed, DeliveryEnded]),
    ];
    for (state, span, expected) in cases {
        let replay = ReplayStatus { span, state, ..ReplayStatus::default() };
        let problems = problems_of(replay, SubscriptionStatus::default());
        assert_eq!(kinds(&problems), expected, "{state:?}, {span:?}");
    }
}

#[test]
fn a_failed_replay_names_its_cause_and_how_to_end_the_problem() {
    let failure = Some("the archive was deleted".into());
    let replay = ReplayStatus { state: ReplayState::Failed, failure, ..ReplayStatus::default() };
    let problems = problems_of(replay, SubscriptionStatus::default());
    assert_eq!(problems[0].summary, "The replay of t/s has failed: the archive was deleted.");
    assert!(problems[0].remedy.contains("`cmq replay t/s --stop`"), "{}", problems[0].remedy);
}

#[test]
fn a_running_replay_explains_an_old_backlog_only_on_a_fifo_topic() {
    for (topic, state, cause) in [
        ("t.fifo", ReplayState::InProgress, "they follow a replay."),
        ("t.fifo", ReplayState::Completed, "its target is behind."),
        ("t", ReplayState::InProgress, "its target is behind."),
    ] {
        let status = SubscriptionStatus {
            topic: topic.into(),
            oldest_age_ms: Some(HOUR_MS),
            ..SubscriptionStatus::default()
        };
        let problems = problems_of(ReplayStatus { state, ..ReplayStatus::default() }, status);
        assert!(problems[0].summary.ends_with(cause), "{}", problems[0].summary);
    }
}
